//! The alerts that wait for one Alertmanager.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stdx::Instant;
use telemetry::Gauge;
use tokio::sync::Notify;

use crate::alert::Alert;

/// For how long an alert may wait in excess of the capacity. One evaluation can have more alerts than that.
const BURST_TIME: Duration = Duration::from_secs(60);
/// How many times the capacity may wait for that long.
const BURST_FACTOR: usize = 20;

/// A queue with one reader, which takes alerts in batches.
#[derive(Debug)]
pub(crate) struct Queue {
    state: Mutex<State>,
    changed: Notify,
    /// Changed while the state is locked, so that it is never wrong.
    length: Gauge,
}

#[derive(Debug, Default)]
struct State {
    waiting: VecDeque<(Instant, Arc<Alert>)>,
    /// The size of the last batch, until the reader waits for the next one.
    in_flight: usize,
    is_closed: bool,
}

impl Queue {
    /// An empty queue, whose length is added to `length`.
    pub(crate) fn new(length: Gauge) -> Self {
        Self { state: Mutex::default(), changed: Notify::new(), length }
    }

    /// Adds alerts. Returns how many of the oldest were dropped so that at most `capacity` wait, apart from a burst.
    pub(crate) fn push(&self, alerts: &[Arc<Alert>], capacity: usize, now: Instant) -> usize {
        let mut state = self.state.lock();
        state.waiting.extend(alerts.iter().map(|alert| (now, alert.clone())));
        let old = state.waiting.partition_point(|(since, _)| now - *since >= BURST_TIME);
        let above = |limit: usize| state.waiting.len().saturating_sub(limit);
        let excess = above(capacity).min(old).max(above(capacity.saturating_mul(BURST_FACTOR)));
        state.waiting.drain(..excess);
        self.length.inc_by(alerts.len() as i64 - excess as i64);
        self.changed.notify_one();
        excess
    }

    /// Waits until there are alerts. False once the queue is closed and empty.
    pub(crate) async fn has_more(&self) -> bool {
        loop {
            {
                let mut state = self.state.lock();
                state.in_flight = 0;
                if !state.waiting.is_empty() {
                    return true;
                }
                if state.is_closed {
                    return false;
                }
            }
            self.changed.notified().await;
        }
    }

    /// Takes the oldest alerts, at most `max` of them.
    pub(crate) fn take(&self, max: usize) -> Vec<Arc<Alert>> {
        let mut state = self.state.lock();
        let count = max.min(state.waiting.len());
        state.in_flight = count;
        self.length.dec_by(count as i64);
        state.waiting.drain(..count).map(|(_, alert)| alert).collect()
    }

    /// Decides whether the queue ends once it is empty.
    pub(crate) fn set_closed(&self, is_closed: bool) {
        self.state.lock().is_closed = is_closed;
        self.changed.notify_one();
    }

    /// Whether the queue is closed and empty.
    pub(crate) fn has_ended(&self) -> bool {
        let state = self.state.lock();
        state.is_closed && state.waiting.is_empty()
    }

    /// Empties the queue. Returns how many alerts waited or were being sent.
    pub(crate) fn abandon(&self) -> usize {
        let mut state = self.state.lock();
        let waiting = std::mem::take(&mut state.waiting).len();
        self.length.dec_by(waiting as i64);
        waiting + std::mem::take(&mut state.in_flight)
    }
}

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;
    use crate::alert::Precedence;

    fn alerts(times: impl IntoIterator<Item = i64>) -> Vec<Arc<Alert>> {
        let labels = Labels::empty();
        let annotations = Labels::empty();
        let plain = Alert {
            labels,
            annotations,
            starts_at_ms: 0,
            ends_at_ms: 0,
            is_firing: false,
            precedence: Precedence::Overrides,
            generator_url: String::new(),
        };
        times.into_iter().map(|starts_at_ms| Arc::new(Alert { starts_at_ms, ..plain.clone() })).collect()
    }

    #[tokio::test]
    async fn a_full_queue_drops_the_oldest_alerts() {
        let length = Gauge::default();
        let queue = Queue::new(length.clone());
        let start = stdx::Clock::system().now();
        assert_eq!(queue.push(&alerts(0..3), 4, start), 0);
        assert_eq!(queue.push(&alerts(3..6), 4, start + BURST_TIME), 2);
        assert_eq!(length.get(), 4);
        assert_eq!(queue.take(3), alerts(2..5));
        assert_eq!(length.get(), 1);
        assert_eq!(queue.push(&alerts(6..20), 4, start + 2 * BURST_TIME), 1, "a burst stays");
        assert_eq!(queue.push(&[], 4, start + 3 * BURST_TIME), 10, "but not for long");
        assert!(queue.has_more().await);
        assert_eq!((queue.take(9), length.get()), (alerts(16..20), 0));
        assert_eq!(queue.push(&alerts([20]), 0, start), 1);
        queue.set_closed(true);
        assert!(!queue.has_more().await && queue.has_ended());
    }

    #[tokio::test]
    async fn alerts_are_abandoned_once() {
        let length = Gauge::default();
        let queue = Queue::new(length.clone());
        queue.push(&alerts(0..5), 9, stdx::Clock::system().now());
        queue.take(2);
        assert_eq!((queue.abandon(), queue.abandon(), length.get()), (5, 0, 0));
        queue.push(&alerts(0..5), 9, stdx::Clock::system().now());
        queue.take(5);
        queue.set_closed(true);
        assert!(!queue.has_more().await, "the batch was delivered");
        assert_eq!(queue.abandon(), 0);
    }
}
