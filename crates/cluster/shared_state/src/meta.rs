//! Requests to the leader of meta.

use std::time::Duration;

use cluster_state::{Client, level_of};
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::state::shared_state_client::SharedStateClient;
use proto::state::{GetReply, GetRequest, ListReply, ListRequest, SwapReply, SwapRequest};
use transport::RpcError;

use crate::table::MESSAGE_BYTES;

/// The connection to meta. Requests fail if no leader has answered within their limit.
pub trait Meta: Send + Sync {
    /// The id and the feature level of the cluster as far as this process knows, once it knows them.
    fn cluster(&self) -> BoxFuture<'_, (u128, u32)>;

    /// How often this process has seen another state replace the one that it knew. Versions of different states say nothing about
    /// each other.
    fn generation(&self) -> u64;

    /// The [version of the settings](crate::Table::settings_version) that meta has just announced, if it has.
    fn announced_settings(&self) -> Option<u64>;

    /// The feature level that the leader has.
    fn newest_level(&self, limit: Duration) -> BoxFuture<'_, Result<u32, RpcError>>;

    /// Reads values.
    fn get(&self, request: GetRequest, limit: Duration) -> BoxFuture<'_, Result<GetReply, RpcError>>;

    /// Lists keys.
    fn list(&self, request: ListRequest, limit: Duration) -> BoxFuture<'_, Result<ListReply, RpcError>>;

    /// Changes a value.
    fn swap(&self, request: SwapRequest, limit: Duration) -> BoxFuture<'_, Result<SwapReply, RpcError>>;
}

fn service(leader: transport::Client) -> SharedStateClient<transport::Client> {
    SharedStateClient::new(leader).max_decoding_message_size(MESSAGE_BYTES)
}

impl Meta for Client {
    fn cluster(&self) -> BoxFuture<'_, (u128, u32)> {
        self.reached(1).map(|state| (state.cluster_id, level_of(state.feature_level))).boxed()
    }

    fn generation(&self) -> u64 {
        self.state().generation
    }

    fn announced_settings(&self) -> Option<u64> {
        self.settings_version()
    }

    fn newest_level(&self, limit: Duration) -> BoxFuture<'_, Result<u32, RpcError>> {
        async move { Ok(level_of(self.status(limit).await?.feature_level)) }.boxed()
    }

    fn get(&self, request: GetRequest, limit: Duration) -> BoxFuture<'_, Result<GetReply, RpcError>> {
        self.ask_leader(limit, move |leader| {
            let request = request.clone();
            async move { service(leader).get(request).await }
        })
        .boxed()
    }

    fn list(&self, request: ListRequest, limit: Duration) -> BoxFuture<'_, Result<ListReply, RpcError>> {
        self.ask_leader(limit, move |leader| {
            let request = request.clone();
            async move { service(leader).list(request).await }
        })
        .boxed()
    }

    fn swap(&self, request: SwapRequest, limit: Duration) -> BoxFuture<'_, Result<SwapReply, RpcError>> {
        self.ask_leader(limit, move |leader| {
            let request = request.clone();
            async move { service(leader).swap(request).await }
        })
        .boxed()
    }
}
