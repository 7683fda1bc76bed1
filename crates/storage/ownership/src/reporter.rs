//! Reports the bucket, the settings and the health of a process to the leader of meta.

use std::time::Duration;

use bucket::Bucket;
use cluster_state::{Client, PROTECTED_HISTORY};
use model::NodeId;
use proto::ownership::owner_client::OwnerClient;
use proto::ownership::{ReportReply, ReportRequest};
use stdx::Clock;
use tokio::sync::watch;
use transport::RpcError;

use crate::reports::REPORT_INTERVAL;
use crate::{Guard, NotOwner, Ownership, OwnershipError, Settings};

/// The timeout of a report.
const REQUEST_LIMIT: Duration = Duration::from_secs(5);
/// How often a process that has the cluster's bucket proves that again: the ingesters may have moved to another one.
const PROOF_INTERVAL: Duration = Duration::from_secs(600);

/// The part of each process in finding those that differ.
pub struct Reporter {
    /// The client of meta.
    pub client: Client,
    /// The name of the process for operators: the address of its HTTP server.
    pub process: String,
    /// Its node, if it is an ingester.
    pub node: Option<NodeId>,
    /// Its bucket, if one of its roles needs the cluster's.
    pub bucket: Option<Bucket>,
    /// Returns its settings, which a reload may change.
    pub settings: Box<dyn Fn() -> Settings + Send + Sync>,
    /// Examines the process.
    pub health: Box<dyn Fn() -> proto::health::Process + Send + Sync>,
    /// Receives the settings in effect.
    pub in_effect: watch::Sender<Settings>,
    /// The clock.
    pub clock: Clock,
}

impl Reporter {
    /// Never returns.
    pub async fn run(&self) {
        if self.client.watch().wait_for(|state| state.feature_level >= PROTECTED_HISTORY).await.is_err() {
            return;
        }
        let other_bucket_url = watch::Sender::new(String::new());
        tokio::join!(self.prove_bucket(&other_bucket_url), self.report(other_bucket_url.subscribe()));
    }

    /// Looks for the leader's incarnation in the bucket of this process.
    async fn prove_bucket(&self, other_bucket_url: &watch::Sender<String>) {
        let Some(bucket) = &self.bucket else { return };
        let guard = Guard::new(&self.client, bucket, &self.clock);
        loop {
            let proof = guard.confirm().await;
            let is_other = match &proof {
                Ok(()) => false,
                // If the leader itself is not the owner, it reports that.
                Err(OwnershipError::NotOwner(NotOwner::OtherBucket | NotOwner::Outdated)) => {
                    matches!(guard.decision().await, Ok((Ownership::Owner, _)))
                }
                Err(error) => {
                    tracing::debug!(%error, "can't compare the bucket with that of the cluster");
                    !other_bucket_url.borrow().is_empty()
                }
            };
            let url = if is_other { bucket.url() } else { "" };
            other_bucket_url.send_if_modified(|known| std::mem::replace(known, url.to_owned()) != url);
            self.clock.sleep_about(if proof.is_ok() { PROOF_INTERVAL } else { REPORT_INTERVAL }).await;
        }
    }

    /// Reports once more before an orderly stop.
    ///
    /// # Errors
    /// If no leader answers within `limit`.
    pub async fn report_last(&self, limit: Duration) -> Result<(), RpcError> {
        self.send(String::new(), limit).await.map(drop)
    }

    async fn send(&self, other_bucket_url: String, limit: Duration) -> Result<ReportReply, RpcError> {
        let request = &ReportRequest {
            process: self.process.clone(),
            node_id: self.node.map_or(0, |node| node.0),
            other_bucket_url,
            settings: (self.settings)(),
            health: Some((self.health)()),
        };
        self.client
            .ask_leader(limit, |leader| async move { OwnerClient::new(leader).report(request.clone()).await })
            .await
    }

    async fn report(&self, mut other_bucket_url: watch::Receiver<String>) {
        let mut logged = Vec::new();
        loop {
            let url = other_bucket_url.borrow_and_update().clone();
            match self.send(url, REQUEST_LIMIT).await {
                // A new leader has not received its own report yet.
                Ok(reply) if reply.settings.is_empty() => {}
                Ok(reply) => {
                    for difference in reply.differences.iter().filter(|it| !logged.contains(*it)) {
                        tracing::warn!(difference, "this process differs from the cluster");
                    }
                    logged = reply.differences;
                    self.in_effect.send_replace(reply.settings);
                }
                Err(error) => tracing::debug!(%error, "can't report the settings to meta"),
            }
            tokio::select! {
                () = self.clock.sleep_about(REPORT_INTERVAL) => {}
                Ok(()) = other_bucket_url.changed() => {}
            }
        }
    }
}
