//! Requests to the leader of meta.

use std::time::Duration;

use cluster_state::Client;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::state::shared_state_client::SharedStateClient;
use proto::state::{GetReply, GetRequest, ListReply, ListRequest, SwapReply, SwapRequest};
use transport::RpcError;

use crate::table::MESSAGE_BYTES;

/// The connection to meta. Requests fail if no leader has answered within their limit.
pub trait Meta: Send + Sync {
    /// Returns once this process follows the state of the cluster.
    fn followed(&self) -> BoxFuture<'_, ()>;

    /// How often this process has seen another state replace the one that it knew. Versions of different states say nothing about
    /// each other.
    fn generation(&self) -> u64;

    /// The [version of the settings](crate::Table::settings_version) that meta has just announced, if it has.
    fn announced_settings(&self) -> Option<u64>;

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
    fn followed(&self) -> BoxFuture<'_, ()> {
        self.reached(1).map(drop).boxed()
    }

    fn generation(&self) -> u64 {
        self.state().generation
    }

    fn announced_settings(&self) -> Option<u64> {
        self.settings_version()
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
