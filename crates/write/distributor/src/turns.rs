//! Lets the backlogs of rings pass a gateway in turn, so that they do not delay present samples: docs/adr/0022-uplinks.md.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use proto::entry::Record;
use proto::entry::record::Record as Body;
use tokio::sync::{Semaphore, SemaphorePermit};

/// The bytes of all backlogs that ingesters work on at once. Present samples wait behind at most these.
const CREDIT_BYTES: u32 = 1 << 20;
/// A scrape of this age, in ms, belongs to a backlog. It is longer than the usual timeout of a scrape.
const BACKLOG_AGE_MS: i64 = 15_000;

pub(crate) struct Turns {
    /// It is fair, and each ring has one place in its queue.
    credit: Semaphore,
    places: Mutex<BTreeMap<String, Weak<tokio::sync::Mutex<()>>>>,
}

/// The ring of a batch, if that is part of a backlog.
pub fn backlog_ring(records: &[Record], now_ms: i64) -> Option<&str> {
    let is_old = |record: &&Record| match &record.record {
        Some(Body::Scrape(scrape)) => now_ms.saturating_sub(scrape.timestamp_ms) > BACKLOG_AGE_MS,
        _ => false,
    };
    records.iter().find(is_old).map(|record| record.ring.as_str())
}

impl Turns {
    pub(crate) fn new() -> Self {
        Self { credit: Semaphore::new(CREDIT_BYTES as usize), places: Mutex::default() }
    }

    /// Waits until a batch of a ring's backlog may be sent. The credit returns when the result is dropped.
    pub(crate) async fn take(&self, ring: &str, bytes: usize) -> SemaphorePermit<'_> {
        let place = self.place_of(ring);
        let _place = place.lock().await;
        let bytes = bytes.min(CREDIT_BYTES as usize) as u32;
        self.credit.acquire_many(bytes).await.expect("the semaphore is never closed")
    }

    fn place_of(&self, ring: &str) -> Arc<tokio::sync::Mutex<()>> {
        let mut places = self.places.lock();
        places.get(ring).and_then(Weak::upgrade).unwrap_or_else(|| {
            let place = Arc::default();
            places.retain(|_, other| other.strong_count() > 0);
            places.insert(ring.to_owned(), Arc::downgrade(&place));
            place
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::future::join_all;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_ring_with_many_batches_does_not_starve_the_others() {
        let turns = Turns::new();
        let order = Mutex::new(String::new());
        let send = async |ring: &str| {
            let _credit = turns.take(ring, usize::MAX).await;
            order.lock().push_str(ring);
            stdx::Clock::system().sleep(Duration::from_millis(20)).await;
        };
        join_all(["a", "a", "a", "a", "a", "b", "b", "c"].map(send)).await;
        assert_eq!(*order.lock(), "aabcabaa");
    }
}
