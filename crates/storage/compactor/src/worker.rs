//! Asks the scheduler for tasks, and runs them.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::Client;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::compaction as wire;
use proto::compaction::compaction_client::CompactionClient;
use proto::compaction::work_request::Outcome;
use stdx::Clock;
use transport::{ErrorKind, RpcError};

use crate::merge::{MergeError, Merger};

/// How long a request to the scheduler is retried.
const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// The pause after a request without an answer.
const PAUSE: Duration = Duration::from_secs(5);
/// The largest task: one with thousands of inputs.
const MESSAGE_BYTES: usize = 64 << 20;

/// The scheduler, as a worker reaches it.
pub trait WorkSource: Send + Sync {
    /// Renews the lease of a worker, and gets its next task.
    fn work(&self, request: wire::WorkRequest) -> BoxFuture<'_, Result<wire::WorkReply, RpcError>>;
}

/// The scheduler of the leader of meta.
pub struct ThroughMeta(pub Client);

impl WorkSource for ThroughMeta {
    fn work(&self, request: wire::WorkRequest) -> BoxFuture<'_, Result<wire::WorkReply, RpcError>> {
        async move {
            self.0.reached(1).await;
            let ask = |leader| {
                let mut client = CompactionClient::new(leader).max_decoding_message_size(MESSAGE_BYTES);
                let request = request.clone();
                async move { client.work(request).await }
            };
            self.0.ask_leader(REQUEST_LIMIT, ask).await
        }
        .boxed()
    }
}

/// The status of compaction, for operators.
///
/// # Errors
/// If no leader of meta answers within `limit`.
pub async fn status(client: &Client, limit: Duration) -> Result<wire::StatusReply, RpcError> {
    let ask = |leader| async move { CompactionClient::new(leader).status(wire::StatusRequest {}).await };
    client.ask_leader(limit, ask).await
}

/// Runs one task after another.
pub struct Worker {
    /// Its name for operators.
    pub name: String,
    /// A random number of its process.
    pub incarnation: u64,
    /// Whether it is an ingester, which works only while no compactor has a lease.
    pub is_stand_in: bool,
    /// Where its tasks come from.
    pub source: Arc<dyn WorkSource>,
    /// What runs them.
    pub merger: Merger,
    /// The clock.
    pub clock: Clock,
}

impl Worker {
    /// Never returns. It can be dropped at any time: the scheduler then gives its task to another worker.
    pub async fn run(self) {
        let mut request = self.request(&[], None);
        let mut backoff = stdx::Backoff::up_to(PAUSE);
        loop {
            let Some(reply) = self.ask(request.clone()).await else {
                self.clock.sleep(backoff.next_pause()).await;
                continue;
            };
            backoff.reset();
            let pause = Duration::from_millis(reply.wait_ms.into());
            request = match reply.task {
                Some(task) => self.run_task(&task, pause).await,
                None => {
                    self.clock.sleep(pause).await;
                    self.request(&[], None)
                }
            };
        }
    }

    /// Runs a task until it ends or is not wanted any more, and returns the next request.
    async fn run_task(&self, task: &wire::Task, interval: Duration) -> wire::WorkRequest {
        let renewals = async {
            loop {
                self.clock.sleep(interval).await;
                if self.ask(self.request(&task.id, None)).await.is_some_and(|reply| !reply.continues) {
                    return;
                }
            }
        };
        self.merger.metrics.running_tasks.set(1);
        let result = match futures::future::select(self.merger.run(task), pin!(renewals)).await {
            futures::future::Either::Left((result, _)) => Some(result),
            futures::future::Either::Right(_) => None,
        };
        self.merger.metrics.running_tasks.set(0);
        match result {
            Some(Ok(done)) => self.request(&task.id, Some(Outcome::Done(done))),
            Some(Err(error)) => {
                let message = stdx::error_chain(&error);
                tracing::warn!(error = message, "a compaction task failed");
                let damaged_input = match error {
                    MergeError::DamagedInput { input, .. } => u32::try_from(input).ok(),
                    _ => None,
                };
                self.request(&task.id, Some(Outcome::Failed(wire::Failed { message, damaged_input })))
            }
            None => self.request(&[], None),
        }
    }

    fn request(&self, task: &[u8], outcome: Option<Outcome>) -> wire::WorkRequest {
        let Self { name, incarnation, is_stand_in, .. } = self;
        let task = bytes::Bytes::copy_from_slice(task);
        wire::WorkRequest { name: name.clone(), incarnation: *incarnation, is_stand_in: *is_stand_in, task, outcome }
    }

    async fn ask(&self, request: wire::WorkRequest) -> Option<wire::WorkReply> {
        let reply = self.source.work(request).await;
        match &reply {
            Err(error) if error.kind == ErrorKind::Rejected => tracing::warn!(%error, "meta refuses this compactor"),
            Err(error) => tracing::debug!(%error, "the compactor can't reach the leader of meta"),
            Ok(_) => {}
        }
        reply.ok()
    }
}
