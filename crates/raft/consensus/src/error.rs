//! Errors of a group.

use std::io;

use model::{NodeId, ShardId};
use stdx::{Classified, ErrorClass};
use transport::{ErrorKind, RpcError};

/// Why a proposal failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This replica can't propose now. The leader is a hint: it may be stale, or unknown.
    #[error("group {0} is led by another replica")]
    NotLeader(ShardId, Option<NodeId>),
    /// The leader changed before the entry was committed: it may still be committed, or never. A retry must be idempotent.
    #[error("the outcome in group {0} is unknown: its leader changed")]
    Unknown(ShardId),
    /// The group has stopped on this node.
    #[error("group {0} has stopped on this node")]
    Stopped(ShardId),
    /// The change of membership is not possible now.
    #[error("group {0} can't change its members: {1}")]
    Membership(ShardId, String),
}

/// Why a group could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum GroupError {
    /// The disk failed.
    #[error("open group {0}")]
    Io(ShardId, #[source] io::Error),
    /// The snapshot on disk is damaged: this replica lacks entries that it had acknowledged.
    #[error("the snapshot of group {0} is damaged: {1}")]
    Damaged(ShardId, String),
    /// openraft refused to start or has stopped.
    #[error("group {0} can't run: {1}")]
    Fatal(ShardId, String),
}

impl Classified for GroupError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Io(..) => ErrorClass::Setup,
            Self::Damaged(..) => ErrorClass::Corrupt,
            Self::Fatal(..) => ErrorClass::Bug,
        }
    }
}

impl From<ProposeError> for RpcError {
    fn from(error: ProposeError) -> Self {
        let kind = match &error {
            ProposeError::NotLeader(_, leader) => ErrorKind::NotLeader(*leader),
            ProposeError::Unknown(_) => ErrorKind::Unknown,
            ProposeError::Stopped(_) | ProposeError::Membership(..) => ErrorKind::Unavailable,
        };
        Self::new(kind, error.to_string())
    }
}
