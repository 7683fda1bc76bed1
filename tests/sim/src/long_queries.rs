//! Range queries over the days of [`LateSamples`], while these are merged and their inputs deleted: as a whole, in slices, with the
//! results cache, and on a querier that is paused for longer than the deletion delay. Each answer is compared with a model.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bucket::{Fault, Faults, Operation};
use cluster_state::DAY_MS;
use engine::{Engine, EngineOptions, QueryRequest};
use frontend::{Frontend, FrontendConfig};
use futures::future::join3;
use model::TimeRange;
use querier::CacheLimits;
use series::{Consistency, Queryable};
use stdx::{ByteSize, CpuPool, Instant, Rng, Tasks};
use telemetry::Registry;

use crate::compactors::DELETION_DELAY;
use crate::invariants::Sums;
use crate::late_samples::LateSamples;
use crate::oracle::Moment;
use crate::simulation::Shared;
use crate::{Event, Outage, Outsider};

/// The machine of the querier that is paused.
const PAUSED: &str = "paused querier";
/// The longest time of its requests to the bucket. So a pause can begin between any two of them.
const BUCKET_LATENCY: Duration = Duration::from_millis(20);
const HOUR_MS: i64 = 3_600_000;
const STEP_MS: i64 = 3 * HOUR_MS;
/// Each sample is in a window of each query. There are few, so that the cache has their results.
const QUERIES: [Sums; 3] = [
    Sums { series: 0, window_ms: STEP_MS, offset_ms: 0, is_total: false },
    Sums { series: 1, window_ms: 7 * HOUR_MS, offset_ms: 0, is_total: true },
    Sums { series: 2, window_ms: STEP_MS, offset_ms: 10 * HOUR_MS, is_total: false },
];
/// How long a healthy cluster may take to merge the last samples.
const MERGE_LIMIT: Duration = Duration::from_secs(90);

/// How a query is evaluated.
#[derive(Clone, Copy, Debug)]
enum Mode {
    Whole,
    Sliced,
    Cached,
}

const MODES: [Mode; 3] = [Mode::Whole, Mode::Sliced, Mode::Cached];

/// A storage, which must have the samples that were acknowledged at a moment.
struct Source {
    moment: Moment,
    storage: Arc<dyn Queryable>,
}

/// A querier with a frontend for each [`Mode`].
pub(crate) struct LongQueries {
    shared: Shared,
    samples: LateSamples,
    process: Arc<Outsider>,
    engine: Engine,
    frontends: [Frontend; MODES.len()],
}

impl LongQueries {
    /// Writes late samples until a time. The queries go on until `tasks` are stopped.
    pub(crate) async fn run_until(shared: &Shared, until: Instant, tasks: &Tasks) -> Arc<Self> {
        let samples = LateSamples::new(shared);
        let world = &shared.world;
        let bucket = world.bucket.with_faults(Arc::new(Latency(world.outage.clone(), shared.rng.fork())));
        // Without caches, it has to find the files that its catalog names.
        let process = world.outsider_at(PAUSED, bucket, CacheLimits { page_bytes: 0, index_bytes: 0 });
        tasks.spawn_until_stopped("paused querier", Self::new(shared, &samples, Arc::new(process)).query_with_pauses());

        let steady = Arc::new(Self::new(shared, &samples, shared.outsider.clone()));
        tasks.spawn_until_stopped("querier", steady.clone().query_continuously());
        samples.write_until(until, async || _ = steady.check_any(Mode::Cached, steady.storage()).await).await;
        steady
    }

    fn new(shared: &Shared, samples: &LateSamples, process: Arc<Outsider>) -> Self {
        let engine = Engine::new(EngineOptions::default(), shared.clock.clone(), CpuPool::inline());
        let frontends = MODES.map(|mode| {
            let config = match mode {
                Mode::Whole => FrontendConfig { slice: Duration::ZERO, ..FrontendConfig::default() },
                Mode::Sliced => FrontendConfig { cache: ByteSize(0), ..FrontendConfig::default() },
                Mode::Cached => FrontendConfig::default(),
            };
            Frontend::new(config, engine.clone(), shared.clock.clone(), CpuPool::inline(), &Registry::new())
        });
        Self { shared: shared.clone(), samples: samples.clone(), process, engine, frontends }
    }

    async fn query_continuously(self: Arc<Self>) {
        let Shared { clock, rng, .. } = &self.shared;
        loop {
            clock.sleep(rng.duration(Duration::ZERO, Duration::from_millis(1500))).await;
            self.check_any(if rng.below(2) == 0 { Mode::Cached } else { self.any_mode() }, self.storage()).await;
        }
    }

    /// Stops the watch of the catalog and two queries for a while: one at a random point, and one after the shards have answered.
    /// The queries continue before the watch.
    async fn query_with_pauses(self) {
        let Shared { clock, rng, world, trace, .. } = &self.shared;
        let links = || world.names.iter().flat_map(|name| [(PAUSED, name.as_str()), (name.as_str(), PAUSED)]);
        clock.sleep(rng.duration(Duration::from_secs(3), Duration::from_secs(10))).await;
        loop {
            clock.sleep(rng.duration(Duration::ZERO, Duration::from_millis(500))).await;
            let Some(history) = self.history().await else { continue };
            let mut query = pin!(self.check_any(self.any_mode(), self.storage()));
            if clock.timeout(rng.duration(Duration::ZERO, 3 * BUCKET_LATENCY), &mut query).await.is_some() {
                continue;
            }
            trace.note("the querier is paused");
            links().for_each(|(from, to)| world.wires.cut(from, to));
            clock.sleep(rng.duration(DELETION_DELAY, 3 * DELETION_DELAY)).await;
            let reconnect = async {
                clock.sleep(rng.duration(Duration::ZERO, 10 * BUCKET_LATENCY)).await;
                links().for_each(|(from, to)| world.wires.restore(from, to));
            };
            let (first, second, ()) = join3(query, self.check_any(self.any_mode(), history), reconnect).await;
            world.coverage.add(Event::PausedQueryCompared, u64::from(first) + u64::from(second));
            world.coverage.add(Event::OldCatalogFailed, u64::from(!second));
        }
    }

    fn storage(&self) -> Source {
        Source {
            moment: self.samples.oracle.now(),
            storage: self.process.querier.storage(&self.samples.tenant, Consistency::Strong),
        }
    }

    /// The storage that slices read without asking shards, if it has all days.
    async fn history(&self) -> Option<Source> {
        let Source { moment, storage } = self.storage();
        let history = storage.history(None).await.ok()??;
        (history.end().time_ms >= self.samples.days.end().as_ms())
            .then(|| Source { moment, storage: history.storage() })
    }

    /// Checks that all samples get into runs, and that all queries are answered then.
    pub(crate) async fn finish(&self) {
        let shared = &self.shared;
        let tenant = &self.samples.tenant;
        let until = shared.clock.now() + MERGE_LIMIT;
        while shared.outsider.client.state().blocks.overlapping(tenant, TimeRange::ALL).next().is_some() {
            if shared.clock.now() > until {
                return shared.violated(format!("blocks of late samples are not merged within {MERGE_LIMIT:?}"));
            }
            shared.clock.sleep(Duration::from_millis(100)).await;
        }
        for (sums, mode) in QUERIES.into_iter().flat_map(|sums| MODES.map(|mode| (sums, mode))) {
            if !self.check(sums, mode, 0, self.storage()).await {
                shared.violated(format!("the last query {sums} was not answered ({mode:?})"));
            }
        }
    }

    fn any_mode(&self) -> Mode {
        MODES[self.shared.rng.below(MODES.len() as u64) as usize]
    }

    async fn check_any(&self, mode: Mode, source: Source) -> bool {
        let rng = &self.shared.rng;
        self.check(QUERIES[rng.below(QUERIES.len() as u64) as usize], mode, rng.below(3) as i64, source).await
    }

    /// Runs a query without its first `skipped` steps, and checks the answer. Returns whether there was one.
    async fn check(&self, sums: Sums, mode: Mode, skipped: i64, Source { moment, storage }: Source) -> bool {
        let shared = &self.shared;
        let LateSamples { days, oracle, .. } = &self.samples;
        let start_ms = days.start().as_ms() + skipped * STEP_MS;
        let end_ms = days.end().as_ms() + DAY_MS / 2;
        let request = QueryRequest::range(sums.to_string(), start_ms, end_ms, STEP_MS);
        let trace = request.budget.trace().clone();
        let result = match self.frontends[mode as usize].run(self.engine.prepare(request).unwrap(), storage).await {
            Ok(result) => result,
            Err(error) => {
                shared.trace.note(format!("{sums} failed ({mode:?}): {error}"));
                shared.world.coverage.note(Event::ReadFailed);
                return false;
            }
        };
        let work = trace.work();
        shared.world.coverage.add(Event::SliceCompared, work.slices);
        shared.world.coverage.add(Event::CachedSliceCompared, work.cached_slices);
        let how = format!("{mode:?}, {} slices, {} cached", work.slices, work.cached_slices);
        match sums.check(oracle, moment, (start_ms..=end_ms).step_by(STEP_MS as usize), &result.value) {
            Ok(()) => shared.trace.note(format!("{sums} was answered ({how})")),
            Err(what) => shared.violated(format!("{what} ({how})")),
        }
        true
    }
}

/// Delays the requests that have no other fault.
struct Latency(Outage, Rng);

impl Faults for Latency {
    fn next(&self, operation: Operation, key: &str) -> Fault {
        match self.0.next(operation, key) {
            Fault::None => Fault::Slow(self.1.duration(Duration::ZERO, BUCKET_LATENCY)),
            fault => fault,
        }
    }
}
