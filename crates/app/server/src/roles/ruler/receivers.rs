//! Tells the ruler whether the receivers are missing, as the doctor sees it.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::Client;
use futures::FutureExt;
use proto::health::{Activity, ActivityKind};
use ruler::ReceiversMissing;
use transport::Role;

/// How long meta may take to answer. The undivided rules wait for that.
const LIMIT: Duration = Duration::from_secs(1);

pub(super) fn missing(client: &Client) -> ReceiversMissing {
    let client = client.clone();
    Arc::new(move || ask(client.clone()).boxed())
}

async fn ask(client: Client) -> bool {
    let is_receiver = |it: &Activity| it.kind() == ActivityKind::Role && it.name == Role::Receiver.name();
    match client.status(LIMIT).await {
        Ok(status) => status.findings.is_some_and(|findings| findings.missing.iter().any(is_receiver)),
        Err(error) => {
            tracing::debug!(%error, "can't tell whether a receiver runs");
            false
        }
    }
}
