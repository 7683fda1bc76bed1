//! Keeps the samples of an HA pair about which its election can't decide yet, and asks again.
//!
//! A staleness marker waits for the result of its scrape, and a failed scrape waits for the result of the other replica. Those results
//! come in later requests, perhaps to another receiver. The samples are kept in memory, so a crash loses them.

use std::time::Duration;

use futures::StreamExt;
use futures::channel::mpsc;
use model::TenantId;
use parking_lot::Mutex;
use record::PushedBatch;
use stdx::{Backoff, Clock};
use tokio::sync::watch;

use crate::members::PairLabels;

/// About 50 MiB. Further samples are dropped, as they would be if the other replica works.
const MOST_SAMPLES: usize = 250_000;
/// The shortest and the longest pause between two attempts. The requests of one scrape are at most a few seconds apart.
pub(crate) const PAUSES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(4));

pub(crate) struct Undecided {
    sender: mpsc::UnboundedSender<Scrapes>,
    receiver: Mutex<Option<mpsc::UnboundedReceiver<Scrapes>>>,
    sample_count: watch::Sender<usize>,
    is_stopping: watch::Sender<bool>,
}

/// The undecided samples of one request.
pub(crate) struct Scrapes {
    pub(crate) tenant: TenantId,
    pub(crate) series: PushedBatch,
    /// Whether the wait is over, so that the election has to decide with what it knows.
    pub(crate) is_final: bool,
    cluster_label: String,
    replica_label: String,
    wait: Duration,
}

impl Scrapes {
    pub(crate) fn pairs(&self) -> PairLabels<'_> {
        PairLabels { cluster: &self.cluster_label, replica: &self.replica_label }
    }
}

impl Undecided {
    pub(crate) fn new() -> Self {
        let (sender, receiver) = mpsc::unbounded();
        let receiver = Mutex::new(Some(receiver));
        Self { sender, receiver, sample_count: watch::Sender::new(0), is_stopping: watch::Sender::new(false) }
    }

    pub(crate) fn add(&self, tenant: &TenantId, series: PushedBatch, pairs: PairLabels<'_>, wait: Duration) {
        let count = series.sample_count();
        let add_if_room = |kept: &mut usize| {
            let has_room = *kept + count <= MOST_SAMPLES;
            *kept += if has_room { count } else { 0 };
            has_room
        };
        if count == 0 || !self.sample_count.send_if_modified(add_if_room) {
            return;
        }
        let (cluster_label, replica_label) = (pairs.cluster.to_owned(), pairs.replica.to_owned());
        // The receiver is gone only when the process stops.
        drop(self.sender.unbounded_send(Scrapes {
            tenant: tenant.clone(),
            series,
            is_final: false,
            cluster_label,
            replica_label,
            wait,
        }));
    }

    /// Passes each request to `decide` again and again, until its wait is over. `decide` returns the request with the samples that
    /// are still undecided. Only the first call does that, and it never returns.
    pub(crate) async fn run<F: Future<Output = Scrapes>>(&self, clock: &Clock, decide: impl Fn(Scrapes) -> F) {
        let Some(receiver) = self.receiver.lock().take() else { return };
        let decide = &decide;
        let repeat = |mut scrapes: Scrapes| async move {
            let count = scrapes.series.sample_count();
            let until = clock.now() + scrapes.wait;
            let mut backoff = Backoff::without_jitter(PAUSES.0, PAUSES.1);
            while !scrapes.is_final && !scrapes.series.is_empty() {
                let pause = backoff.next_pause().min(until.saturating_duration_since(clock.now()));
                let is_stopping = clock.timeout(pause, self.stopping()).await.is_some();
                scrapes.is_final = is_stopping || clock.now() >= until;
                scrapes = decide(scrapes).await;
            }
            self.sample_count.send_modify(|kept| *kept -= count);
        };
        receiver.for_each_concurrent(None, repeat).await;
    }

    async fn stopping(&self) {
        // The sender is in `self`.
        drop(self.is_stopping.subscribe().wait_for(|is_stopping| *is_stopping).await);
    }

    /// Lets [`Self::run`] decide all requests at once, and waits for that.
    pub(crate) async fn end_waits(&self) {
        self.is_stopping.send_replace(true);
        drop(self.sample_count.subscribe().wait_for(|kept| *kept == 0).await);
    }
}
