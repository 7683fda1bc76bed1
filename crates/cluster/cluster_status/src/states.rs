//! The states of nodes and shards.

use proto::meta as wire;
use serde::{Deserialize, Serialize};

/// The membership of a node. It says nothing about whether the node answers.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum NodeState {
    /// It is a member.
    #[default]
    Up,
    /// Its replicas are being moved to other nodes.
    Draining,
    /// It is removed permanently.
    Gone,
    /// A state of a later version.
    #[serde(other)]
    Unknown,
}

/// Where a shard is between its creation and its removal.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ShardStage {
    /// It has had no leader yet.
    Starting,
    /// It is written and read.
    #[default]
    Serving,
    /// It gives its slots away, and is read until it has shipped its samples.
    Retired,
    /// A stage of a later version.
    #[serde(other)]
    Unknown,
}

impl NodeState {
    /// The name in the JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Draining => "draining",
            Self::Gone => "gone",
            Self::Unknown => "unknown",
        }
    }
}

impl From<wire::NodeState> for NodeState {
    fn from(state: wire::NodeState) -> Self {
        match state {
            wire::NodeState::Up => Self::Up,
            wire::NodeState::Draining => Self::Draining,
            wire::NodeState::Gone => Self::Gone,
        }
    }
}

impl From<wire::ShardStage> for ShardStage {
    fn from(stage: wire::ShardStage) -> Self {
        match stage {
            wire::ShardStage::Starting => Self::Starting,
            wire::ShardStage::Serving => Self::Serving,
            wire::ShardStage::Retired => Self::Retired,
        }
    }
}
