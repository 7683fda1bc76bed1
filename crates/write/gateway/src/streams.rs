//! Counts the open streams of one method, which are a gateway's share of the scrapers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// Clones share the count.
#[derive(Clone, Default)]
pub(crate) struct Streams(Arc<AtomicU32>);

impl Streams {
    pub(crate) fn count(&self) -> u32 {
        self.0.load(Ordering::Relaxed)
    }

    /// Counts a stream while its task runs. That is canceled only when the gateway stops.
    pub(crate) async fn counting(self, task: impl Future<Output = ()>) {
        self.0.fetch_add(1, Ordering::Relaxed);
        task.await;
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
