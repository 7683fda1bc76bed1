//! A tenant that pushes samples of past days, while its slots move. Some samples get a second value, which no query may return.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{DAY_MS, day_of, day_range, period_of};
use model::{Labels, ShardId, Slot, TenantId, TimeRange, Timestamp};
use proto::entry::{self, Outcome};
use series::Consistency;
use stdx::Instant;

use crate::oracle::{Fate, SERIES};
use crate::plan::SHARDS;
use crate::simulation::Shared;
use crate::{Event, Oracle};

const TENANT: &str = "late";
pub(crate) const TARGETS: u32 = 4;
const DAYS: i64 = 3;
/// Samples have multiples of this as their times, so that some are at the ends of days, steps and windows.
pub(crate) const GRID_MS: i64 = 30 * 60_000;
/// The longest wait for samples to leave the shards, which takes a quarter of a window without faults.
const SHIPPING_LIMIT: Duration = Duration::from_secs(8);
const ORDER_LIMIT: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(500);

/// The writer of the tenant, and what it has written.
#[derive(Clone)]
pub(crate) struct LateSamples {
    shared: Shared,
    pub(crate) tenant: TenantId,
    /// The days of the samples.
    pub(crate) days: TimeRange,
    /// Has only the first values.
    pub(crate) oracle: Arc<Oracle>,
}

impl LateSamples {
    pub(crate) fn new(shared: &Shared) -> Self {
        let start_of = |day| day_range(day).start();
        let mut last = day_of(Timestamp(shared.clock.wall_ms())) - 1;
        // In half of the runs, the days are in two manifests.
        if shared.rng.below(2) == 0 {
            last = (0..last).rfind(|day| period_of(start_of(*day)) != period_of(start_of(day - 1))).unwrap();
        }
        let days = TimeRange::new(start_of(last + 1 - DAYS), start_of(last + 1));
        Self { shared: shared.clone(), tenant: TenantId::new(TENANT).unwrap(), days, oracle: Arc::default() }
    }

    /// The writer of another tenant, whose days have ended at least a day ago.
    pub(crate) fn long_ago(shared: &Shared, tenant: &str) -> Self {
        let Self { days, shared, oracle, .. } = Self::new(shared);
        let [start, end] = [days.start(), days.end()].map(|time| Timestamp(time.as_ms() - DAY_MS));
        Self { shared, tenant: TenantId::new(tenant).unwrap(), days: TimeRange::new(start, end), oracle }
    }

    /// Writes in rounds until a time, and calls `query` after each one.
    ///
    /// A round waits until the samples have left the shards and queries had time to cache their days, because a sample in a shard
    /// keeps all later days out of the cache.
    pub(crate) async fn write_until(&self, until: Instant, query: impl AsyncFn()) {
        let Shared { clock, rng, .. } = &self.shared;
        let mut dropped = Vec::new();
        while clock.now() < until && !self.shared.is_over() {
            if rng.below(2) == 0 {
                self.move_slot(rng.below(TARGETS.into()) as u32).await;
            }
            for _ in 0..1 + rng.below(3) {
                self.push_new(rng.below(TARGETS.into()) as u32).await;
            }
            for _ in 0..dropped.len().min(2) {
                let (target, tick) = dropped[rng.below(dropped.len() as u64) as usize];
                self.push_conflict(target, tick).await;
            }
            query().await;
            dropped = self.wait_until_dropped(until.min(clock.now() + SHIPPING_LIMIT)).await;
            clock.sleep_until(until.min(clock.now() + rng.duration(2 * PAUSE, 6 * PAUSE))).await;
        }
    }

    /// Pushes some new samples of one day, or of all days.
    async fn push_new(&self, target: u32) {
        let rng = &self.shared.rng;
        let (first_day, days) = if rng.below(3) == 0 { (0, DAYS) } else { (rng.below(DAYS as u64) as i64, 1) };
        let start_ms = self.days.start().as_ms() + first_day * DAY_MS;
        let ticks = (0..4).map(|_| start_ms + rng.below((days * DAY_MS / GRID_MS) as u64) as i64 * GRID_MS);
        let sent = self.oracle.sent();
        let ticks: BTreeSet<i64> = ticks.filter(|tick| !sent.contains(&(target, *tick))).collect();
        let ticks = Vec::from_iter(ticks);
        if ticks.is_empty() {
            return;
        }
        ticks.iter().for_each(|tick| self.oracle.send(target, *tick));
        self.push(target, &ticks, 1.0).await;
        ticks.iter().for_each(|tick| self.oracle.resolve(target, *tick, Fate::Acknowledged));
    }

    /// Pushes the negated values of samples that are only in the bucket. While two shards have one value each, the order of the
    /// shards decides between them.
    async fn push_conflict(&self, target: u32, tick: i64) {
        if self.push(target, &[tick], -1.0).await > 0 {
            self.shared.world.coverage.note(Event::ConflictStored);
        }
    }

    /// Pushes the oracle's values times a factor, until that is acknowledged. Returns the number of stored samples.
    pub(crate) async fn push(&self, target: u32, ticks: &[i64], factor: f64) -> u32 {
        let mut float_times = Vec::new();
        let mut float_values = Vec::new();
        let keys = (0..SERIES).flat_map(|series| ticks.iter().map(move |tick| (target, series, *tick)));
        chunk::times::encode(&ticks.repeat(SERIES as usize), &mut float_times);
        chunk::floats::encode(&keys.map(|key| factor * Oracle::value(key)).collect::<Vec<_>>(), &mut float_values);
        let labels: Vec<Labels> = (0..SERIES).map(|series| labels_of(target, series)).collect();
        let samples = entry::Samples {
            series: Some(record::encode_series(&labels.iter().map(Labels::borrowed).collect::<Vec<_>>())),
            float_counts: vec![ticks.len() as u32; SERIES as usize],
            float_times: float_times.into(),
            float_values: float_values.into(),
            out_of_order_window_ms: DAYS * DAY_MS,
            ..entry::Samples::default()
        };
        let record = Some(entry::record::Record::Samples(samples));
        let record = entry::Record { tenant: self.tenant.to_string(), record, ..entry::Record::default() };
        let answer = self.shared.outsider.append(self.slot_of(target), &record).await;
        self.shared.trace.note(format!("late samples of target {target} at {ticks:?}, times {factor}"));
        if answer.outcome() != Outcome::Stored || answer.out_of_order + answer.too_old + answer.refused_series > 0 {
            self.shared.violated(format!("late samples of target {target} at {ticks:?} were refused: {answer:?}"));
        }
        answer.stored
    }

    async fn move_slot(&self, target: u32) {
        let Shared { outsider, rng, trace, world, .. } = &self.shared;
        let state = outsider.client.state();
        let Some(map) = &state.shard_map else { return };
        let slot = map.slots_of(TENANT).slot(TENANT, self.slot_of(target));
        let shard = ShardId(1 + rng.below(SHARDS.into()) as u32);
        match outsider.client.move_slot(slot, shard, ORDER_LIMIT).await {
            Ok(_) => world.coverage.note(Event::SlotSent),
            Err(error) => trace.note(format!("slot {slot} can't be moved to shard {shard}: {error}")),
        }
    }

    /// Waits until no shard has samples of the tenant, or until a time. Returns the targets and ticks that no shard has.
    async fn wait_until_dropped(&self, until: Instant) -> Vec<(u32, i64)> {
        let Shared { clock, outsider, .. } = &self.shared;
        let storage = outsider.querier.storage(&self.tenant, Consistency::Strong);
        let mut end_ms = i64::MIN;
        while end_ms < self.days.end().as_ms() && clock.now() < until {
            clock.sleep(PAUSE).await;
            if let Ok(Some(history)) = storage.history(None).await {
                end_ms = history.end().time_ms;
            }
        }
        self.oracle.sent().into_iter().filter(|(_, tick)| *tick < end_ms).collect()
    }

    /// All series of a target have the same slot.
    fn slot_of(&self, target: u32) -> Slot {
        ring::slot_of_series(&self.tenant, &labels_of(target, 0))
    }
}

pub(crate) fn labels_of(target: u32, series: u32) -> Labels {
    Labels::from_pairs([("__name__", format!("m{series}").as_str()), ("instance", &target.to_string())])
}
