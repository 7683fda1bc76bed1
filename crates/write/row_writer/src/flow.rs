//! How far the delivery of scrapes has come, and whether it keeps up.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use distributor::Acknowledged;
use parking_lot::Mutex;
use proto::meta::Shortfall;
use stdx::Instant;

/// The time over which rates are compared, and that between two readings.
const WINDOW: Duration = Duration::from_secs(30);
const STEP: Duration = Duration::from_secs(1);

/// The scrapes that were sent. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Flow(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// How many scrapes of each time in ms wait for their answers in memory.
    waiting: BTreeMap<i64, u32>,
    produced_bytes: u64,
    /// Since the backlog was first delivered from, as far as they are within the window.
    readings: VecDeque<Reading>,
}

#[derive(Clone, Copy)]
struct Reading {
    at: Instant,
    age: Duration,
    produced_bytes: u64,
    acknowledged: Acknowledged,
}

/// A scrape that waits for its answers until this is dropped.
pub(crate) struct Waiting {
    flow: Flow,
    timestamp_ms: i64,
}

impl Flow {
    pub(crate) fn add(&self, timestamp_ms: i64, record_bytes: u64) -> Waiting {
        let mut state = self.0.lock();
        *state.waiting.entry(timestamp_ms).or_default() += 1;
        state.produced_bytes += record_bytes;
        Waiting { flow: self.clone(), timestamp_ms }
    }

    /// The time of the oldest scrape that waits.
    pub(crate) fn oldest_ms(&self) -> Option<i64> {
        self.0.lock().waiting.keys().next().copied()
    }

    /// The rates, if the backlog of this `age` has not shrunk within the window although scrapes were delivered throughout.
    pub(crate) fn shortfall(
        &self,
        now: Instant,
        age: Option<Duration>,
        acknowledged: Acknowledged,
    ) -> Option<Shortfall> {
        let State { readings, produced_bytes, .. } = &mut *self.0.lock();
        let Some(age) = age else {
            readings.clear();
            return None;
        };
        let last = Reading { at: now, age, produced_bytes: *produced_bytes, acknowledged };
        if readings.back().is_none_or(|before| now >= before.at + STEP) {
            readings.push_back(last);
        }
        // The time in which nothing was delivered is that of an outage, and says nothing about the link.
        while let (Some(first), Some(second)) = (readings.front(), readings.get(1))
            && (now >= second.at + WINDOW
                || now < first.at + WINDOW && second.acknowledged.record_bytes == first.acknowledged.record_bytes
                || second.at > first.at + WINDOW / 2)
        {
            readings.pop_front();
        }
        let first = readings.front().filter(|first| now >= first.at + WINDOW)?;
        let delivered = acknowledged.record_bytes - first.acknowledged.record_bytes;
        let produced = last.produced_bytes - first.produced_bytes;
        if delivered == 0 || produced <= delivered || age + WINDOW / 4 < first.age {
            return None;
        }
        let rate = (acknowledged.sent_bytes - first.acknowledged.sent_bytes) as f64 / (now - first.at).as_secs_f64();
        Some(Shortfall { delivered: rate as u64, needed: (rate * produced as f64 / delivered as f64) as u64 })
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        let waiting = &mut self.flow.0.lock().waiting;
        match waiting.get_mut(&self.timestamp_ms) {
            Some(count @ 2..) => *count -= 1,
            _ => _ = waiting.remove(&self.timestamp_ms),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The report after phases of some seconds and a rate of delivery. Scrapes have 1,000 bytes a second, and half of that on the link.
    fn after(phases: &[(u32, u64)]) -> Option<Shortfall> {
        let flow = Flow::default();
        let mut now = stdx::Clock::system().now();
        let (mut produced, mut record_bytes, mut report) = (0, 0, None);
        for rate in phases.iter().flat_map(|(seconds, rate)| (0..*seconds).map(move |_| rate)) {
            drop(flow.add(0, 1000));
            now += STEP;
            produced += 1000;
            record_bytes = (record_bytes + rate).min(produced);
            let age = (record_bytes < produced).then(|| Duration::from_millis(produced - record_bytes));
            report = flow.shortfall(now, age, Acknowledged { record_bytes, sent_bytes: record_bytes / 2 });
        }
        report
    }

    #[test]
    fn only_a_link_that_delivers_too_little_falls_short() {
        assert_eq!(after(&[(40, 600)]), Some(Shortfall { delivered: 300, needed: 500 }));
        assert_eq!(after(&[(100, 0), (40, 600)]), Some(Shortfall { delivered: 300, needed: 500 }));
        assert_eq!(after(&[(100, 0)]), None, "an outage");
        for seconds in [1, 10, 40] {
            assert_eq!(after(&[(100, 0), (seconds, 1500)]), None, "it catches up");
        }
        assert_eq!(after(&[(40, 600), (20, 5000)]), None);
    }
}
