//! Keeps what a client has received, so that its process can send it to other watchers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::{NodeId, ShardId};
use proto::meta::LeaderHint;
use stdx::Instant;
use tokio::sync::watch;

use super::Client;
use crate::recent::Recent;
use crate::state::{Change, ClusterState};

/// The leaders of shards are forgotten if none has arrived for this long: only the leader of meta knows them, and repeats some of them
/// every second.
const LEADERS_TIMEOUT: Duration = Duration::from_secs(5);

/// A client that keeps the changes that it receives. Cheap to clone.
#[derive(Clone)]
pub struct Relay(Client);

/// What a relay has received.
#[derive(Clone, Default)]
pub struct Relayed {
    /// The newest state.
    pub state: Arc<ClusterState>,
    /// The changes that led to it. Those of several versions may be listed under the last of them.
    pub recent: Recent,
    /// The leaders of shards. It is the same allocation for as long as they are the same.
    pub leaders: Arc<BTreeMap<ShardId, NodeId>>,
    leaders_at: Option<Instant>,
}

impl Relay {
    /// Makes a client keep changes from now on.
    ///
    /// # Panics
    /// If the client does not follow the catalog, which other watchers may need.
    pub fn new(client: &Client) -> Self {
        assert!(client.config.catalog, "a relay follows the catalog");
        client.relayed.write().get_or_insert_with(|| {
            let state = client.state();
            Relayed { recent: Recent::after(state.version), state, ..Relayed::default() }
        });
        Self(client.clone())
    }

    /// What it has received; `None` if it has had no message for longer than `limit`.
    pub fn received(&self, limit: Duration) -> Option<Relayed> {
        self.0.age().filter(|age| *age <= limit)?;
        self.0.relayed.read().clone().filter(|relayed| relayed.state.version > 0)
    }

    /// See [`Client::settings_version`].
    pub fn settings_version(&self) -> Option<u64> {
        self.0.settings_version()
    }

    /// A watch on its state.
    pub fn watch(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.0.watch()
    }
}

impl Relayed {
    pub(super) fn take_leaders(&mut self, hints: &[LeaderHint], now: Instant) {
        if !hints.is_empty() {
            self.leaders_at = Some(now);
        } else if self.leaders_at.take_if(|at| now.saturating_duration_since(*at) > LEADERS_TIMEOUT).is_some() {
            self.leaders = Arc::default();
        }
        for (shard, node) in hints.iter().map(|hint| (ShardId(hint.shard), NodeId(hint.node_id))) {
            if self.leaders.get(&shard) != Some(&node) {
                Arc::make_mut(&mut self.leaders).insert(shard, node);
            }
        }
    }

    /// Takes the next state, with the changes from the present one; `None` if it has arrived as a whole.
    pub(super) fn take_state(&mut self, state: Arc<ClusterState>, changes: Option<Vec<Change>>) {
        match changes {
            Some(changes) => self.recent.push(state.version, changes.into()),
            None => self.recent = Recent::after(state.version),
        }
        let exists = |shard: &ShardId| state.shard_map.as_ref().is_none_or(|map| map.shards.contains_key(shard));
        if !self.leaders.keys().all(exists) {
            Arc::make_mut(&mut self.leaders).retain(|shard, _| exists(shard));
        }
        self.state = state;
    }
}
