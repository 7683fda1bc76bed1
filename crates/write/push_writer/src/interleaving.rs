//! Finds series that two senders write in turn.
//!
//! Shards can't tell such a series from the series of one sender with parallel queues, but time does. The held requests of a
//! sender's queues are all older than the end of its outage. The samples of a second sender keep arriving out of order, and always
//! with about the same delay.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{LabelsRef, TenantId, Timestamp};
use parking_lot::Mutex;
use record::PushedBatch;

use crate::reordering::has_one_source;

/// At most this many series are followed at a time. Each request adds one at most, so that one backlog can't take all places.
const MAX_SERIES: usize = 4096;
/// A streak ends if its series has no late sample for this long.
const IDLE: Duration = Duration::from_secs(300);
/// How much the delays of one sender differ. Senders collect a batch for five seconds by default.
const JITTER: Duration = Duration::from_secs(10);
/// After an outage, the queues of vmagent deliver their held requests within a minute.
const LONGEST_RECOVERY: Duration = Duration::from_secs(90);
/// A streak of fewer requests can be a coincidence.
const MIN_REQUESTS: u32 = 4;

/// The series whose samples have lately arrived out of order, by tenant and hash.
#[derive(Default)]
pub(crate) struct Interleaving(Mutex<BTreeMap<(TenantId, u64), Streak>>);

/// Late samples of one series that ascend in time, and have about the same delay.
struct Streak {
    first: LateSample,
    last: LateSample,
    requests: u32,
}

#[derive(Clone, Copy)]
struct LateSample {
    time: Timestamp,
    arrived_at: Timestamp,
}

impl Interleaving {
    /// Notes the series of one request that were stored out of order. Returns the series that seem to have two senders, each with
    /// the number of its samples.
    pub(crate) fn note<'a>(
        &self,
        tenant: &TenantId,
        reordered: &'a PushedBatch,
        now: Timestamp,
    ) -> Vec<(LabelsRef<'a>, u64)> {
        // Exemplars may come in entries without samples.
        let series = Vec::from_iter(reordered.iter().filter(|it| !it.samples.is_empty() && has_one_source(it.labels)));
        let oldest = Vec::from_iter(series.iter().map(|it| (it.labels.series_hash().0, Timestamp(it.samples[0].0))));
        let positions = self.follow(tenant, &oldest, now);
        positions.into_iter().map(|at| (series[at].labels, series[at].samples.len() as u64)).collect()
    }

    /// Takes each series as its hash and the time of its oldest sample. Returns the positions of those with two senders.
    fn follow(&self, tenant: &TenantId, series: &[(u64, Timestamp)], now: Timestamp) -> Vec<usize> {
        let mut streaks = self.0.lock();
        let mut interleaved = Vec::new();
        for (position, &(hash, time)) in series.iter().enumerate() {
            if let Some(streak) = streaks.get_mut(&(tenant.clone(), hash)) {
                streak.add(LateSample { time, arrived_at: now });
                if streak.outlasts_backlog() {
                    interleaved.push(position);
                }
            }
        }
        if streaks.len() >= MAX_SERIES {
            streaks.retain(|_, streak| !streak.has_ended(now));
        }
        if streaks.len() < MAX_SERIES
            && let Some(&(hash, time)) = series.iter().min()
        {
            streaks.entry((tenant.clone(), hash)).or_insert(Streak::of(LateSample { time, arrived_at: now }));
        }
        interleaved
    }
}

impl Streak {
    fn of(sample: LateSample) -> Self {
        Self { first: sample, last: sample, requests: 1 }
    }

    /// Continues the streak, or begins a new one if the sample does not fit.
    fn add(&mut self, sample: LateSample) {
        let is_steady = Duration::from_millis(sample.delay_ms().abs_diff(self.first.delay_ms())) <= JITTER;
        if is_steady && sample.time > self.last.time && !self.has_ended(sample.arrived_at) {
            self.last = sample;
            self.requests = self.requests.saturating_add(1);
        } else {
            *self = Self::of(sample);
        }
    }

    fn has_ended(&self, now: Timestamp) -> bool {
        now > self.last.arrived_at.saturating_add(IDLE)
    }

    /// Whether the streak is too long for the held requests of one outage.
    fn outlasts_backlog(&self) -> bool {
        let Self { first, last, requests } = self;
        let was_taken_after_outage = last.time > first.arrived_at.max(first.time).saturating_add(JITTER);
        // A sender whose clock is far behind would need as long to reach the time of the first arrival.
        let outlasts_recovery = last.arrived_at > first.arrived_at.saturating_add(LONGEST_RECOVERY);
        *requests >= MIN_REQUESTS && (was_taken_after_outage || outlasts_recovery)
    }
}

impl LateSample {
    fn delay_ms(self) -> i64 {
        self.arrived_at.as_ms().saturating_sub(self.time.as_ms())
    }
}

#[cfg(test)]
mod tests {
    use model::{Labels, METRIC_NAME, Value};

    use super::*;

    /// When a series is first taken for one with two senders. Each late sample has its time and its arrival, in seconds.
    fn noticed_at(late: impl IntoIterator<Item = (i64, i64)>) -> Option<i64> {
        let interleaving = Interleaving::default();
        let is_noticed = |&(time, arrival): &(i64, i64)| {
            let series = [(1, Timestamp(time * 1000))];
            !interleaving.follow(&TenantId::default(), &series, Timestamp(arrival * 1000)).is_empty()
        };
        late.into_iter().find(is_noticed).map(|(_, arrival)| arrival)
    }

    #[test]
    fn a_second_sender_is_noticed_also_if_its_clock_is_wrong() {
        let delayed_by = |delay| (0..20).map(move |scrape| (scrape * 10 - delay, scrape * 10));
        assert_eq!(noticed_at(delayed_by(3)), Some(30));
        assert_eq!(noticed_at(delayed_by(7200)), Some(100));
        assert_eq!(noticed_at(delayed_by(-60)), Some(30));
    }

    #[test]
    fn late_samples_of_target_info_are_no_second_sender_and_hide_none() {
        let noticed = |metrics: &[&str]| {
            let interleaving = Interleaving::default();
            let mut noticed = Vec::new();
            for time in (0..20).map(|scrape| scrape * 10_000) {
                let mut late = PushedBatch::default();
                for metric in metrics {
                    late.begin(Labels::from_pairs([(METRIC_NAME, *metric)]).borrowed());
                    late.add_sample(time, Value::Float(1.0), 0);
                }
                let series = interleaving.note(&TenantId::default(), &late, Timestamp(time + 700));
                noticed = Vec::from_iter(series.iter().map(|(labels, _)| labels.get(METRIC_NAME).unwrap().to_owned()));
            }
            noticed
        };
        assert_eq!(noticed(&["target_info"]), [""; 0]);
        assert_eq!(noticed(&["target_info", "up"]), ["up"]);
    }

    #[test]
    fn the_backlog_of_parallel_queues_is_no_second_sender() {
        // Each queue repeats its request 63 seconds after its first attempt.
        assert_eq!(noticed_at((0..16).map(|scrape| (scrape * 2, scrape * 2 + 63))), None);
        // The backlog of an hour is delivered at three times the speed of the scrapes.
        assert_eq!(noticed_at((0..360).map(|scrape| (scrape * 15, 3600 + scrape * 5))), None);
        // One request in ten minutes fails.
        assert_eq!(noticed_at((0..20).map(|failure| (failure * 600, failure * 600 + 3))), None);
    }
}
