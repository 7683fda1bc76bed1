//! Moves on to the cluster that has replaced the one which this client has followed, as after the loss of all disks.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use proto::meta::meta_client::MetaClient;
use proto::meta::{StatusRequest, WatchRequest, WatchRoute};
use tokio::sync::watch;
use transport::{Client as Connection, RpcError, deadline};

use super::follow::{Expected, LAST_KNOWN_AFTER};
use super::{Client, TRY_LIMIT};
use crate::state::ClusterState;

/// A watch has a message each second.
const CURRENT_FOR: Duration = Duration::from_secs(2);

impl Client {
    /// Lets this client follow another cluster once most of its seeds belong to that one. For a process that keeps no samples.
    pub fn follow_successors(&self) {
        self.follows_successor.store(true, Ordering::Relaxed);
    }

    /// The cluster that this client has followed before the present one.
    pub fn former_cluster(&self) -> Option<u128> {
        *self.former_cluster.read()
    }

    /// Connections to the cluster that has taken the place of this client's, if there is one and the client may not follow it.
    pub async fn unfollowed_successor(&self) -> Vec<Connection> {
        if self.follows_successor.load(Ordering::Relaxed) || self.age().is_none_or(|age| age < LAST_KNOWN_AFTER) {
            return Vec::new();
        }
        self.seeds_of_successor().await.into_iter().map(|seed| self.config.nodes.client_of_any_cluster(seed)).collect()
    }

    /// Whether the state has just been confirmed by meta.
    pub fn is_current(&self) -> bool {
        self.age().is_some_and(|age| age < CURRENT_FOR)
    }

    /// Follows the cluster behind the gateway, if that knows the ring of this scraper.
    pub(super) async fn follow_successor_at_gateway(
        &self,
        address: &str,
        sender: &watch::Sender<Arc<ClusterState>>,
    ) -> Result<(), RpcError> {
        let request = WatchRequest { is_of_other_cluster: true, ..self.watch_request(WatchRoute::Replica) };
        let gateway = self.config.nodes.client_of_any_cluster(address);
        self.follow_one(gateway, request, Expected::Continuation, sender).await.map(drop)
    }

    /// Follows the cluster of the seeds, if that is allowed and another one.
    pub(super) async fn follow_successor_at_seeds(&self, sender: &watch::Sender<Arc<ClusterState>>) {
        if !self.follows_successor.load(Ordering::Relaxed) {
            return;
        }
        for seed in self.seeds_of_successor().await {
            let request =
                WatchRequest { version: 0, known_incarnations: Vec::new(), ..self.watch_request(WatchRoute::Replica) };
            let connection = self.config.nodes.client_of_any_cluster(seed);
            match self.follow_one(connection, request, Expected::Replacement, sender).await {
                Ok(_) => return,
                Err(error) => tracing::debug!(%error, seed, "can't follow the state of another cluster"),
            }
        }
    }

    /// The seeds that belong to another cluster, if most do.
    async fn seeds_of_successor(&self) -> Vec<&String> {
        let seeds = &self.config.seeds;
        let are_others = join_all(seeds.iter().map(|seed| self.is_of_other_cluster(seed))).await;
        let others: Vec<_> =
            seeds.iter().zip(are_others).filter_map(|(seed, is_other)| is_other.then_some(seed)).collect();
        if 2 * others.len() > seeds.len() { others } else { Vec::new() }
    }

    async fn is_of_other_cluster(&self, address: &str) -> bool {
        let mut client = MetaClient::new(self.config.nodes.client_at(address));
        let reply = deadline(&self.config.clock, TRY_LIMIT, client.status(StatusRequest::default())).await;
        reply.is_err_and(|error| error.is_misaddressed())
    }
}
