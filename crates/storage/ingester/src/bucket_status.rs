//! The bucket's capabilities: probed once when the node starts, and reported with its heartbeats.

use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, Usability};
use model::NodeId;
use parking_lot::Mutex;
use stdx::{Backoff, Clock, Rng};

/// A store that does not respond within this time counts as unavailable.
const DEADLINE: Duration = Duration::from_secs(10);
const SHORTEST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(300);

/// The result of the last probe, for operators. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct BucketStatus(Arc<Mutex<String>>);

impl BucketStatus {
    /// The result as a sentence; empty until the first probe has finished.
    pub(crate) fn message(&self) -> String {
        self.0.lock().clone()
    }

    /// Probes the bucket until it is usable. Logs each result that differs from the previous one.
    pub(crate) async fn follow(self, bucket: Bucket, node: NodeId, incarnation: u64, clock: Clock) {
        let bucket = bucket.with_deadline(DEADLINE);
        let mut backoff = Backoff::new(SHORTEST_PAUSE, LONGEST_PAUSE, Rng::from_seed(incarnation));
        loop {
            let probe = bucket.probe(&format!("{node}-{incarnation:016x}")).await;
            let url = bucket.url();
            let before = std::mem::replace(&mut *self.0.lock(), probe.message.clone());
            if before != probe.message {
                match probe.usability {
                    Usability::Good => tracing::info!(url, result = probe.message, "the bucket is usable"),
                    Usability::Limited => tracing::warn!(url, result = probe.message, "the bucket lacks some features"),
                    Usability::Unusable | Usability::Unavailable => tracing::error!(
                        url,
                        result = probe.message,
                        "the bucket is not usable; blocks stay on the disks of the ingesters until it is"
                    ),
                }
            }
            if matches!(probe.usability, Usability::Good | Usability::Limited) {
                return;
            }
            clock.sleep(backoff.next_pause()).await;
        }
    }
}
