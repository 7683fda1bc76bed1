//! A tenant whose past days get imports, late samples, deletions, aggregates and retention policies during the faults.
//!
//! A deleted sample never comes back, whatever job was under way, and no other sample is lost.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{DAY_MS, Deletion, FOREVER_MS, LifecycleChange, Policy, PolicyRule, day_of};
use compactor::{Destination, Sorter};
use engine::{Engine, EngineOptions, QueryRequest, Resolution, Value};
use frontend::{Frontend, FrontendConfig};
use model::{Matcher, Selector, TimeRange, Timestamp};
use parking_lot::Mutex;
use querier::CacheLimits;
use series::{Consistency, HOUR_MS, Samples};
use stdx::{CpuPool, Instant, RealDisk, Tasks};
use telemetry::Registry;

use crate::late_samples::{GRID_MS, LateSamples, TARGETS, labels_of};
use crate::simulation::Shared;
use crate::{Event, Oracle, Outsider};

const REQUEST_LIMIT: Duration = Duration::from_secs(5);
/// How long a healthy cluster may take to complete all deletions, and to apply a policy.
const SETTLE_LIMIT: Duration = Duration::from_secs(150);
/// The target whose samples a rule of the policy lets expire.
const EXPIRING: u32 = 0;

/// A target and a time in ms.
type Key = (u32, i64);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Presence {
    Stored,
    /// A change is under way.
    Unknown,
    Deleted,
}

pub(crate) struct Lifecycle {
    shared: Shared,
    samples: LateSamples,
    /// Another process than the one that makes the changes.
    reader: Outsider,
    engine: Engine,
    frontend: Frontend,
    /// What queries must return of each sample that was ever sent, and how often that has changed.
    known: Mutex<BTreeMap<Key, (Presence, u32)>>,
    /// What deletions and the rule cover. Nothing is written there any more, because they apply for an unknown time.
    covered: Mutex<Vec<(u32, TimeRange)>>,
    policy: Mutex<Option<Policy>>,
}

impl Lifecycle {
    /// Makes changes until a time. The queries go on until `tasks` are stopped.
    pub(crate) async fn run_until(shared: &Shared, until: Instant, tasks: &Tasks) -> Arc<Self> {
        let Shared { clock, rng, world, .. } = shared;
        let engine = Engine::new(EngineOptions::default(), clock.clone(), CpuPool::inline());
        let frontend = Frontend::new(
            FrontendConfig::default(),
            engine.clone(),
            clock.clone(),
            CpuPool::inline(),
            &Registry::new(),
        );
        let lifecycle = Arc::new(Self {
            shared: shared.clone(),
            samples: LateSamples::long_ago(shared, "kept"),
            reader: world.outsider_at("second querier", world.bucket.clone(), CacheLimits::default()),
            engine,
            frontend,
            known: Mutex::default(),
            covered: Mutex::default(),
            policy: Mutex::default(),
        });
        let reading = lifecycle.clone();
        tasks.spawn_until_stopped("second querier", async move {
            loop {
                reading.shared.clock.sleep(reading.shared.rng.duration(Duration::ZERO, Duration::from_secs(2))).await;
                reading.check(Resolution::Exact).await;
            }
        });
        lifecycle.set_policy(|policy| policy.hourly_ms = Some(FOREVER_MS)).await;
        while clock.now() < until && !shared.is_over() {
            let target = rng.below(TARGETS.into()) as u32;
            match rng.below(12) {
                0..5 => lifecycle.import(target).await,
                5..7 => lifecycle.push(target).await,
                7..11 => lifecycle.delete(target, lifecycle.any_range(), rng.below(3) == 0).await,
                _ => lifecycle.expire().await,
            }
            lifecycle.check([Resolution::Raw, Resolution::Exact][rng.below(2) as usize]).await;
            clock.sleep(rng.duration(Duration::ZERO, Duration::from_secs(3))).await;
        }
        lifecycle
    }

    /// Checks that deletions complete, and that the answers stay the same when only aggregates are left.
    pub(crate) async fn finish(&self) {
        let tenant = &self.samples.tenant;
        let days = self.samples.days;
        self.settle().await;
        self.set_policy(|policy| policy.raw_ms = DAY_MS).await;
        let has_no_runs = || self.reader.client.state().runs.overlapping(tenant, days).all(|it| it.run_count == 0);
        self.wait("raw samples are dropped", has_no_runs).await;
        self.mark(|(target, _)| target == EXPIRING && self.has_rule(), Presence::Deleted);
        let first_day = TimeRange::new(days.start(), Timestamp(days.start().as_ms() + DAY_MS));
        self.delete(TARGETS - 1, first_day, false).await;
        self.settle().await;
        self.shared.world.coverage.note(Event::RawDropped);
    }

    async fn settle(&self) {
        let tenant = &self.samples.tenant;
        self.retry(async || self.shared.outsider.querier.begin_deletions(tenant).await).await;
        self.retry(async || self.reader.client.newest_state(REQUEST_LIMIT).await).await;
        let is_completed = || self.reader.client.state().lifecycle.deletions_of(tenant).next().is_none();
        self.wait("deletions are completed", is_completed).await;
        if !self.check(Resolution::Exact).await {
            self.shared.violated("the query after the deletions was not answered".to_owned());
        }
    }

    async fn wait(&self, what: &str, is_reached: impl Fn() -> bool) {
        let until = self.shared.clock.now() + SETTLE_LIMIT;
        while !is_reached() && !self.shared.is_over() {
            if self.shared.clock.now() > until {
                return self.shared.violated(format!("it takes more than {SETTLE_LIMIT:?} until {what}"));
            }
            self.shared.clock.sleep(Duration::from_millis(200)).await;
        }
    }

    async fn retry<T, E: std::fmt::Display>(&self, attempt: impl AsyncFn() -> Result<T, E>) {
        while !self.shared.is_over()
            && let Err(error) = attempt().await.map(drop).map_err(|error| error.to_string())
        {
            self.shared.trace.note(format!("a change of the lifecycle is repeated: {error}"));
            self.shared.clock.sleep(Duration::from_millis(500)).await;
        }
    }

    fn any_range(&self) -> TimeRange {
        let rng = &self.shared.rng;
        let days = self.samples.days;
        let start_ms = days.start().as_ms() + rng.below(days.end().as_ms().abs_diff(days.start().as_ms())) as i64;
        TimeRange::new(Timestamp(start_ms), Timestamp(start_ms + 1 + rng.below(DAY_MS as u64) as i64))
            .intersection(days)
    }

    /// Some times of one day at which a target has never had a sample. They are unknown from now on.
    fn new_ticks(&self, target: u32, most: usize) -> Vec<i64> {
        let day = cluster_state::day_range(day_of(self.any_range().start()));
        let tick = |_| day.start().as_ms() + self.shared.rng.below((DAY_MS / GRID_MS) as u64) as i64 * GRID_MS;
        let mut known = self.known.lock();
        let covered = self.covered.lock();
        let is_covered = |tick: i64| covered.iter().any(|(of, range)| *of == target && range.contains(Timestamp(tick)));
        let ticks = (0..most).map(tick).filter(|tick| !known.contains_key(&(target, *tick)) && !is_covered(*tick));
        let ticks = Vec::from_iter(ticks.collect::<BTreeSet<_>>());
        known.extend(ticks.iter().map(|tick| ((target, *tick), (Presence::Unknown, 0))));
        ticks
    }

    fn mark(&self, is_meant: impl Fn(Key) -> bool, presence: Presence) {
        for (_, known) in self.known.lock().iter_mut().filter(|(key, _)| is_meant(**key)) {
            *known = (presence, known.1 + 1);
        }
    }

    async fn push(&self, target: u32) {
        let ticks = self.new_ticks(target, 6);
        if !ticks.is_empty() {
            self.samples.push(target, &ticks, 1.0).await;
            self.mark(|(of, tick)| of == target && ticks.contains(&tick), Presence::Stored);
        }
    }

    async fn import(&self, target: u32) {
        let Shared { outsider, world, clock, rng, .. } = &self.shared;
        let tenant = &self.samples.tenant;
        let ticks = self.new_ticks(target, 24);
        let Some(day) = ticks.first().map(|tick| day_of(Timestamp(*tick))) else { return };
        let floats = ticks.iter().map(|tick| Oracle::value((target, 0, *tick))).collect();
        let samples = Samples { float_times: ticks.clone(), floats, ..Samples::new() };
        self.retry(async || {
            let destination =
                Destination::open(outsider.client.clone(), world.bucket.clone(), clock.clone(), rng.fork()).await?;
            // Files of this size stay in memory, so the disk is never used.
            let mut sorter = Sorter::new(world.bucket.clone(), CpuPool::inline(), Arc::new(RealDisk), "unused".into());
            sorter.add(&labels_of(target, 0), &samples);
            let sorted = sorter.finish_day(day, destination.bucket(), &destination.new_folder(tenant)).await?;
            destination.add_files(tenant, day, sorted.files).await?;
            Ok::<_, Box<dyn std::error::Error + Send + Sync>>(self.reader.client.newest_state(REQUEST_LIMIT).await?)
        })
        .await;
        self.mark(|(of, tick)| of == target && ticks.contains(&tick), Presence::Stored);
        world.coverage.note(Event::Imported);
    }

    /// Deletes a range of a target, and then takes that back or lets it begin.
    async fn delete(&self, target: u32, range: TimeRange, is_canceled: bool) {
        let Shared { outsider, rng, trace, world, .. } = &self.shared;
        let tenant = &self.samples.tenant;
        let is_meant = |(of, tick): Key| of == target && range.contains(Timestamp(tick));
        let before = self.known.lock().clone();
        let deletion = Deletion::request(rng.u64(), tenant.clone(), vec![selector_of(target)], range);
        trace.note(format!("deleting target {target} in {range:?}, to be canceled: {is_canceled}"));
        self.mark(|key| is_meant(key) && before[&key].0 == Presence::Stored, Presence::Unknown);
        self.retry(async || outsider.querier.change_deletions(tenant, LifecycleChange::Delete(deletion.clone())).await)
            .await;
        self.mark(is_meant, Presence::Deleted);
        self.check(Resolution::Exact).await;
        if !is_canceled {
            self.covered.lock().push((target, range));
            self.retry(async || outsider.querier.begin_deletions(tenant).await).await;
            return world.coverage.note(Event::SeriesDeleted);
        }
        self.mark(|key| is_meant(key) && before[&key].0 != Presence::Deleted, Presence::Unknown);
        self.retry(async || outsider.querier.change_deletions(tenant, LifecycleChange::Cancel(deletion.id)).await)
            .await;
        self.mark(|key| is_meant(key) && before[&key].0 == Presence::Stored, Presence::Stored);
    }

    async fn expire(&self) {
        let before = self.known.lock().clone();
        self.mark(|key| key.0 == EXPIRING && before[&key].0 == Presence::Stored, Presence::Unknown);
        self.covered.lock().push((EXPIRING, TimeRange::ALL));
        self.set_policy(|policy| policy.rules = vec![PolicyRule { selector: selector_of(EXPIRING), keep_ms: DAY_MS }])
            .await;
    }

    fn has_rule(&self) -> bool {
        self.policy.lock().as_ref().is_some_and(|policy| !policy.rules.is_empty())
    }

    async fn set_policy(&self, change: impl FnOnce(&mut Policy)) {
        let expected = self.policy.lock().clone();
        let mut new = expected.clone().unwrap_or_default();
        change(&mut new);
        let change =
            LifecycleChange::SetPolicy { tenant: Some(self.samples.tenant.clone()), expected, new: Some(new.clone()) };
        self.retry(async || self.shared.outsider.client.change_lifecycle(&change, REQUEST_LIMIT).await).await;
        *self.policy.lock() = Some(new);
    }

    /// Compares the sum of each hour with what is known. Returns whether there was an answer.
    async fn check(&self, resolution: Resolution) -> bool {
        let Self { engine, frontend, .. } = self;
        let days = self.samples.days;
        let start_ms = days.start().as_ms();
        let end_ms = days.end().as_ms();
        let request =
            QueryRequest { resolution, ..QueryRequest::range("sum_over_time(m0[1h])", start_ms, end_ms, HOUR_MS) };
        let before = self.known.lock().clone();
        let storage = self.reader.querier.storage(&self.samples.tenant, Consistency::Strong);
        let Ok(result) = frontend.run(engine.prepare(request).unwrap(), storage).await else { return false };
        let Value::Matrix(matrix) = &result.value else { unreachable!("a range query returns a matrix") };
        let mut sums: BTreeMap<Key, f64> = BTreeMap::new();
        for series in matrix.iter() {
            let target: u32 = series.labels.get("instance").unwrap().parse().unwrap();
            sums.extend(series.floats.iter().map(|(time, sum)| ((target, *time), *sum)));
        }
        let after = self.known.lock();
        let values = |key: Key| match (before.get(&key), after.get(&key)) {
            (earlier, Some(later)) if earlier != Some(later) || later.0 == Presence::Unknown => {
                vec![0.0, Oracle::value((key.0, 0, key.1))]
            }
            (_, Some((Presence::Stored, _))) => vec![Oracle::value((key.0, 0, key.1))],
            _ => vec![0.0],
        };
        for (target, time) in
            (0..TARGETS).flat_map(|it| (start_ms..=end_ms).step_by(HOUR_MS as usize).map(move |time| (it, time)))
        {
            let firsts = values((target, time - GRID_MS));
            let lasts = values((target, time));
            let sum = sums.get(&(target, time));
            if !firsts.iter().any(|first| lasts.iter().any(|last| first + last == sum.copied().unwrap_or_default())) {
                let what = format!(
                    "target {target} has the sum {sum:?} at {time}, of {firsts:?} and {lasts:?} ({resolution:?})"
                );
                self.shared.violated(format!("a deleted sample is back, or another one is lost: {what}"));
                break;
            }
        }
        true
    }
}

fn selector_of(target: u32) -> Selector {
    Selector([Matcher::equal("instance", &target.to_string())].into())
}
