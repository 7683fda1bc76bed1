//! From where a node has the state that it sends to a watcher.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Change, ClusterState, Relay};
use model::{NodeId, ShardId};
use proto::meta::WatchRequest;
use tokio::sync::watch;
use transport::{ErrorKind, RpcError};

use super::Replica;

/// A source without contact to meta for this long closes its watches, because its state may be stale. Longer than an election takes.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(3);

/// The source of one watch, with a receiver that tells when it may have changed.
pub(super) enum Source {
    Replica(Replica, watch::Receiver<u64>),
    Relay(Relay, watch::Receiver<Arc<ClusterState>>),
}

/// What a source has at one moment.
pub(super) struct Current {
    pub(super) state: Arc<ClusterState>,
    /// The changes after the version of the watcher; `None` if some of them are not kept.
    pub(super) changes: Option<Vec<Arc<[Change]>>>,
    pub(super) leaders: Arc<BTreeMap<ShardId, NodeId>>,
    pub(super) settings_version: Option<u64>,
}

/// Whether this node has no replica of meta, but a state that is recent enough and newer than the watcher's.
///
/// The state must be newer, or two such nodes could confirm to each other for ever that theirs is current.
pub(super) fn stands_in_for_replica(relay: &Relay, own: Option<NodeId>, request: &WatchRequest) -> bool {
    state_without_replica(relay, own, max_age(request.takes_last_known))
        .is_some_and(|state| state.version > request.version)
}

/// The state that this node has received within `max_age`, if the node has no replica of meta.
pub(super) fn state_without_replica(
    relay: &Relay,
    own: Option<NodeId>,
    max_age: Duration,
) -> Option<Arc<ClusterState>> {
    let state = relay.received(max_age)?.state;
    let has_replica = state.shard_map.as_ref()?.replicas(ShardId::META).contains(&own?);
    (!has_replica).then_some(state)
}

/// How long ago a relay may have received its last message.
fn max_age(takes_last_known: bool) -> Duration {
    if takes_last_known { Duration::MAX } else { CONTACT_TIMEOUT }
}

impl Source {
    pub(super) fn of_replica(replica: &Replica) -> Self {
        Self::Replica(replica.clone(), replica.group.watch_applied())
    }

    pub(super) fn of_relay(relay: &Relay) -> Self {
        Self::Relay(relay.clone(), relay.watch())
    }

    /// What it has for a watcher with this version. A source without contact has something only if the watcher `takes_last_known`.
    pub(super) async fn current(&mut self, version: u64, takes_last_known: bool) -> Result<Current, RpcError> {
        let lost = |message| RpcError::new(ErrorKind::Unavailable, message);
        match self {
            Self::Replica(replica, applied) => {
                applied.borrow_and_update();
                if !takes_last_known && !replica.group.is_in_touch(CONTACT_TIMEOUT).await {
                    return Err(lost("this metadata replica has no contact to its group"));
                }
                let view = replica.group.view().await.1;
                let changes = view.changes_since(version);
                let leaders = replica.leader.shard_leaders();
                let settings_version = view.settings_version();
                Ok(Current { changes, leaders, settings_version, state: Arc::new(view.into_state()) })
            }
            Self::Relay(relay, states) => {
                states.borrow_and_update();
                let received = relay
                    .received(max_age(takes_last_known))
                    .ok_or_else(|| lost("this relay has no contact to meta"))?;
                Ok(Current {
                    changes: received.recent.since(version),
                    state: received.state,
                    leaders: received.leaders,
                    settings_version: relay.settings_version(),
                })
            }
        }
    }

    /// Waits until it may have changed, and returns the versions of its state and its settings; `None` if it has stopped.
    pub(super) async fn next_versions(&mut self) -> Option<(u64, Option<u64>)> {
        match self {
            Self::Replica(replica, applied) => {
                applied.changed().await.ok()?;
                let view = replica.group.view().await.1;
                Some((view.state().version, view.settings_version()))
            }
            Self::Relay(relay, states) => {
                states.changed().await.ok()?;
                Some((states.borrow().version, relay.settings_version()))
            }
        }
    }
}
