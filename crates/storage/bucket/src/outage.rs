//! A circuit breaker, which ends reads quickly while the store answers none.
//!
//! A read that waits for the store keeps the place of its query or rule in a queue. Without the breaker, each read would find out
//! about an outage by itself, and queries that need no bucket would wait for all of them.
//!
//! Probes ask for a key that no object has, which a working store answers with "not found". A probe of a real object could not
//! tell an outage from the loss of that object, for which some stores answer 503 or hang.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stdx::{Driven, Instant};
use tokio::sync::watch;

use crate::error::Failure;
use crate::{Bucket, BucketError, Operation};

/// If the store answers no read for this long, it is probed. So a slow transfer or an unreadable object is no outage.
const SUSPECT_AFTER: Duration = Duration::from_secs(3);
/// If the store answers no probe for this long either, it has an outage.
const CONFIRM_AFTER: Duration = Duration::from_secs(2);
/// The timeout of a probe.
const PROBE_LIMIT: Duration = Duration::from_secs(10);
/// The pause after a failed probe.
const PROBE_PAUSE: Duration = Duration::from_millis(500);
/// The timeout of a read during an outage. If the store is fast, such a read finds it back before the next probe does.
const TRIAL_LIMIT: Duration = Duration::from_millis(100);

/// The circuit breaker of some handles of a bucket.
#[derive(Default)]
pub(crate) struct Breaker {
    health: Arc<Health>,
    /// The task that probes the store. It ends with the first answer.
    prober: Mutex<Option<Driven<()>>>,
}

#[derive(Default)]
struct Health {
    observed: Mutex<Observed>,
    /// The error that reads get; `None` unless the store has an outage.
    outage: watch::Sender<Option<BucketError>>,
}

#[derive(Default)]
struct Observed {
    answered_at: Option<Instant>,
    /// How long the last answered request took.
    latency: Duration,
    is_probing: bool,
    /// The error of the last probe since the last answer.
    probe_error: Option<BucketError>,
}

impl Breaker {
    /// Runs a read of an object with all its retries, unless the store has or turns out to have an outage.
    pub(crate) async fn run<T>(
        &self,
        bucket: &Bucket,
        key: &str,
        read: impl Future<Output = Result<T, BucketError>>,
    ) -> Result<T, BucketError> {
        let clock = &bucket.core.clock;
        let started = clock.now();
        let known = self.health.outage.borrow().clone();
        let result = match known {
            Some(error) => clock.timeout(TRIAL_LIMIT, read).await.unwrap_or(Err(error.with_key(key))),
            None => tokio::select! {
                biased;
                result = read => result,
                error = self.health.next_outage() => Err(error.with_key(key)),
                never = self.look_for_outage(bucket, key, started) => match never {},
            },
        };
        if is_answer(&result) {
            self.health.note_answer(started, clock.now());
        }
        result
    }

    /// Declares an outage if the store is silent for too long while a read waits.
    async fn look_for_outage(&self, bucket: &Bucket, key: &str, started: Instant) -> Infallible {
        let clock = &bucket.core.clock;
        let quiet_since = || self.health.observed.lock().answered_at.map_or(started, |at| at.max(started));
        loop {
            let since = quiet_since();
            clock.sleep_until(since + SUSPECT_AFTER).await;
            if quiet_since() > since {
                continue;
            }
            self.start_probing(bucket);
            // A store that is slow, but answers, would otherwise have one outage after the other.
            let patience = CONFIRM_AFTER.max(self.health.observed.lock().latency.min(PROBE_LIMIT) * 2);
            clock.sleep(patience).await;
            // The lock keeps an answer from ending the probes between this check and the start of the outage.
            let observed = self.health.observed.lock();
            if observed.answered_at.is_none_or(|at| at <= since) {
                let timed_out = || bucket.error(Operation::Read, key, Failure::TimedOut(SUSPECT_AFTER + patience));
                self.health.outage.send_replace(Some(observed.probe_error.clone().unwrap_or_else(timed_out)));
            }
        }
    }

    fn start_probing(&self, bucket: &Bucket) {
        let mut prober = self.prober.lock();
        if !std::mem::replace(&mut self.health.observed.lock().is_probing, true) {
            // The task must not keep its own owner alive.
            *prober = Some(Driven::new(self.health.clone().probe(bucket.without_breaker())));
        }
    }
}

impl Health {
    async fn next_outage(&self) -> BucketError {
        let mut outage = self.outage.subscribe();
        loop {
            if let Some(error) = outage.borrow_and_update().clone() {
                return error;
            }
            outage.changed().await.expect("the sender is a part of this value");
        }
    }

    /// Probes the store until it answers a probe or another read.
    async fn probe(self: Arc<Self>, bucket: Bucket) {
        let clock = &bucket.core.clock;
        while self.observed.lock().is_probing {
            let started = clock.now();
            let result = bucket.read_absent_key(PROBE_LIMIT).await;
            if is_answer(&result) {
                return self.note_answer(started, clock.now());
            }
            self.note_failed_probe(result.err());
            clock.sleep(PROBE_PAUSE).await;
        }
    }

    fn note_failed_probe(&self, error: Option<BucketError>) {
        let mut observed = self.observed.lock();
        if observed.is_probing {
            observed.probe_error = error;
        }
    }

    fn note_answer(&self, started: Instant, now: Instant) {
        let mut observed = self.observed.lock();
        *observed = Observed { answered_at: Some(now), latency: now - started, is_probing: false, probe_error: None };
        self.outage.send_if_modified(|outage| outage.take().is_some());
    }
}

/// Whether the store has answered. A missing object or a denied request is no outage, and fails at once anyway.
fn is_answer<T>(result: &Result<T, BucketError>) -> bool {
    !result.as_ref().is_err_and(stdx::Classified::is_retryable)
}
