//! Reports the bucket, the settings and the health of a process to the leader of meta.

use std::time::Duration;

use bucket::Bucket;
use cluster_state::Client;
use model::NodeId;
use proto::health::{ActivityState, Check, Problem, Process};
use proto::ownership::owner_client::OwnerClient;
use proto::ownership::{ReportReply, ReportRequest};
use stdx::Clock;
use tokio::sync::watch;
use transport::{Client as Connection, RpcError, deadline};

use crate::reports::{REPORT_INTERVAL, of_cluster};
use crate::{Guard, NotOwner, Ownership, OwnershipError, Settings};

/// The timeout of a report.
const REQUEST_LIMIT: Duration = Duration::from_secs(5);
/// How often a process that has the cluster's bucket proves that again: the ingesters may have moved to another one.
const PROOF_INTERVAL: Duration = Duration::from_secs(600);

/// What a process has learned from the replies to its reports.
#[derive(Clone, Copy, Debug, Default)]
pub struct Standing {
    /// The id of a cluster, and whether it lacks the samples of a predecessor.
    history: Option<(u128, bool)>,
    /// The clock of the process minus the cluster's time.
    pub clock_offset_ms: i64,
}

impl Standing {
    /// Whether the cluster that the client follows may have replaced another one, whose samples it lacks.
    pub fn lacks_history(&self, client: &Client) -> bool {
        match self.history {
            Some((cluster_id, lacks_history)) if cluster_id == client.state().cluster_id => lacks_history,
            _ => client.former_cluster().is_some(),
        }
    }
}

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
    pub health: Box<dyn Fn() -> Process + Send + Sync>,
    /// Receives the settings in effect.
    pub in_effect: watch::Sender<Settings>,
    /// Receives what else the leader replies.
    pub standing: watch::Sender<Standing>,
    /// The clock.
    pub clock: Clock,
}

impl Reporter {
    /// Never returns.
    pub async fn run(&self) {
        self.client.reached(1).await;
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
        let successor = self.client.unfollowed_successor().await;
        let cluster_id = self.client.state().cluster_id;
        let mut health = (self.health)();
        if !successor.is_empty() {
            return self.tell_successor(successor, cluster_id, health, limit).await.map(|()| ReportReply::default());
        }
        health.activities.extend(self.client.former_cluster().map(|former| of_cluster(former, ActivityState::Failing)));
        let request = &ReportRequest {
            process: self.process.clone(),
            node_id: self.node.map_or(0, |node| node.0),
            other_bucket_url,
            settings: (self.settings)(),
            health: Some(health),
        };
        let sent_ms = self.clock.wall_ms();
        let report = |leader| async move { OwnerClient::new(leader).report(request.clone()).await };
        let reply = self.client.ask_leader(limit, report).await?;
        self.standing.send_modify(|standing| {
            standing.history = reply.lacks_history.map(|lacks| (cluster_id, lacks)).or(standing.history);
            // The leader has read its time at some point of the call.
            let own_ms = reply.time_ms.max(sent_ms).min(self.clock.wall_ms());
            standing.clock_offset_ms = if reply.time_ms == 0 { 0 } else { own_ms.saturating_sub(reply.time_ms) };
        });
        Ok(reply)
    }

    /// Tells the cluster that has replaced that of this process about both. It refuses all other requests of the process.
    async fn tell_successor(
        &self,
        nodes: Vec<Connection>,
        own_id: u128,
        health: Process,
        limit: Duration,
    ) -> Result<(), RpcError> {
        let text = format!("belongs to the former cluster {own_id:032x}, and is locked out of this one: restart it");
        let health = Process {
            node_id: 0,
            problems: vec![Problem { check: Check::LockedOut.into(), text }],
            activities: vec![of_cluster(own_id, ActivityState::Failing)],
            work: None,
            ..health
        };
        let request = ReportRequest { process: self.process.clone(), health: Some(health), ..ReportRequest::default() };
        let mut outcome = Ok(());
        // Only one of them leads.
        for node in nodes {
            outcome = deadline(&self.clock, limit, OwnerClient::new(node).report(request.clone())).await.map(drop);
            if outcome.is_ok() {
                break;
            }
        }
        outcome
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
