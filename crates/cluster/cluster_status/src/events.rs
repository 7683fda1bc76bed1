//! The events of a cluster.

use std::time::Duration;

use cluster_state::Client;
use proto::health::event_log_client::EventLogClient;
use proto::health::{self as wire, ListRequest};
use serde::{Deserialize, Serialize};
use transport::RpcError;

/// A change of state.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Event {
    /// When it was logged.
    pub time_ms: i64,
    /// One of [`stdx::event::kinds`].
    pub kind: String,
    /// Whether something has failed.
    pub is_warning: bool,
    /// The address of the process that has logged it.
    pub process: String,
    /// What has happened.
    pub text: String,
}

impl Event {
    /// The events that a cluster keeps, the oldest first.
    ///
    /// # Errors
    /// If no leader of meta answers within `limit`.
    pub async fn load(client: &Client, limit: Duration) -> Result<Vec<Self>, RpcError> {
        let list = |leader| async move { EventLogClient::new(leader).list(ListRequest {}).await };
        let events = client.ask_leader(limit, list).await?.events.into_iter();
        Ok(events
            .map(|wire::Event { time_ms, kind, is_warning, process, text }| Self {
                time_ms,
                kind,
                is_warning,
                process,
                text,
            })
            .collect())
    }
}

/// Adds events to those of a cluster.
///
/// # Errors
/// If they are rejected, or no leader of meta answers within `limit`.
pub async fn add_events(client: &Client, events: &[wire::Event], limit: Duration) -> Result<(), RpcError> {
    let add = |leader| async move { EventLogClient::new(leader).add(wire::Events { events: events.to_vec() }).await };
    client.ask_leader(limit, add).await.map(drop)
}
