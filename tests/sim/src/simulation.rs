//! One simulation run: a cluster goes through a plan of faults, while clients check every answer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cluster_state::ClusterParams;
use futures::future::{OptionFuture, join, join_all};
use model::{Matcher, NodeId, Slot, TimeRange, Timestamp};
use parking_lot::Mutex;
use proto::entry::{Outcome, Record};
use series::Consistency;
use stdx::{Clock, Rng, Tasks};
use tokio::runtime::{Builder, RngSeed};

use crate::batch_jobs::BatchJobs;
use crate::changing_pages::ChangingPages;
use crate::cluster::Cluster;
use crate::direct_ring::DirectRing;
use crate::explosions::Explosions;
use crate::invariants::Watcher;
use crate::lifecycle::Lifecycle;
use crate::long_queries::LongQueries;
use crate::nemesis::Nemesis;
use crate::oracle::{Fate, SERIES};
use crate::outsider::Appended;
use crate::plan::{SHARDS, SHORTEST_SYNC, TARGETS};
use crate::pushing_sites::PushingSites;
use crate::remote_ring::RemoteRing;
use crate::rulers::{self, Rulers};
use crate::{Bug, Coverage, Event, FakeTarget, Oracle, Outsider, Plan, Trace, World, virtual_clock};

/// The wall time at which simulations begin: some time in 2026.
const START_MS: i64 = 1_790_000_000_000;
const INTERVAL: Duration = Duration::from_secs(1);
/// How long the append of a scrape is retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(6);
/// The longest delay between two scrapers of the same target.
const MAX_SCRAPER_LAG: Duration = Duration::from_millis(400);
/// How long a cluster may take to be formed. There are no faults yet.
const FORMATION_LIMIT: Duration = Duration::from_secs(30);
/// The longest virtual time that a run may take.
const RUN_LIMIT: Duration = Duration::from_secs(900);
/// How long a cluster may take after the last fault until all reads and writes work again.
const RECOVERY: Duration = Duration::from_secs(60);
/// How long the recovered cluster is written to before the final checks.
const FINAL_WRITES: Duration = Duration::from_secs(5);
/// The duration of a block. It is short, so that blocks are cut, shipped and dropped during the faults.
const WINDOW_MS: i64 = 20_000;

/// The outcome of a simulation run.
pub struct RunOutcome {
    /// The violated invariants.
    pub violations: Vec<String>,
    /// The log of events.
    pub trace: Trace,
    /// The events that were reached.
    pub coverage: Coverage,
}

/// The state that all parts of a simulation run share.
#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) world: Arc<World>,
    pub(crate) oracle: Arc<Oracle>,
    pub(crate) trace: Trace,
    pub(crate) clock: Clock,
    pub(crate) rng: Rng,
    pub(crate) outsider: Arc<Outsider>,
    violations: Arc<Mutex<Vec<String>>>,
    is_over: Arc<AtomicBool>,
}

impl Shared {
    /// Records a violated invariant, once, and ends the run.
    pub(crate) fn violated(&self, what: String) {
        self.is_over.store(true, Ordering::Relaxed);
        let mut violations = self.violations.lock();
        if !violations.contains(&what) {
            self.trace.note(format!("VIOLATION: {what}"));
            violations.push(what);
        }
    }

    pub(crate) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }
}

/// Runs a plan. The same plan always has the same outcome and the same trace.
///
/// # Panics
/// If the runtime can't be created, or code under test panics.
pub fn simulate(plan: &Plan, bug: Bug) -> RunOutcome {
    raftlog::seed_thread(plan.seed);
    bug.begin();
    let seed = RngSeed::from_bytes(&plan.seed.to_le_bytes());
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).rng_seed(seed).build();
    runtime.expect("a current-thread runtime can be created").block_on(run_plan(plan.clone(), bug))
}

async fn run_plan(plan: Plan, bug: Bug) -> RunOutcome {
    let clock = virtual_clock(START_MS);
    let rng = Rng::from_seed(plan.seed ^ 0x5eed);
    let names: Vec<String> = (0..plan.machines).map(|number| format!("n{number}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let params = ClusterParams { shards: SHARDS, replication: 3, block_window_ms: WINDOW_MS };
    let mut world = World::with_bug(&names, params, clock.clone(), rng.fork(), bug);
    world.local_retention = plan.local_retention;
    world.has_compaction = plan.has_compaction;
    world.memory_limit_bytes = plan.explosion.map_or(u64::MAX, |explosion| explosion.limit_bytes());
    if plan.explosion.is_some_and(|explosion| explosion.has_unequal_limits) {
        world.larger_machines = names[1..].iter().map(ToString::to_string).collect();
    }
    world.longest_step = plan.step_latency;
    world.wires.set_latency(Duration::from_micros(50), plan.net_latency);
    for name in &names {
        world.machine(name).log.set_latency(SHORTEST_SYNC, plan.sync_latency);
    }
    let shared = Shared {
        oracle: Arc::default(),
        trace: Trace::new(clock.clone()),
        outsider: Arc::new(world.outsider()),
        world: Arc::new(world),
        clock,
        rng,
        violations: Arc::default(),
        is_over: Arc::default(),
    };
    crate::logs::set_trace(Some(shared.trace.clone()));
    match shared.clock.timeout(FORMATION_LIMIT, Cluster::start(shared.clone(), &names)).await {
        None => shared.violated("the cluster is not formed".to_owned()),
        Some(cluster) => {
            let run = run_cluster(&shared, Arc::new(cluster), plan);
            if shared.clock.timeout(RUN_LIMIT, run).await.is_none() {
                shared.violated("the cluster is stuck".to_owned());
            }
        }
    }
    RunOutcome {
        violations: shared.violations.lock().clone(),
        trace: shared.trace.clone(),
        coverage: shared.world.coverage.clone(),
    }
}

async fn run_cluster(shared: &Shared, cluster: Arc<Cluster>, plan: Plan) {
    let tasks = Tasks::new();
    let watcher = Arc::new(Watcher::new(shared.clone(), cluster.clone(), &plan));
    let watching = watcher.clone();
    tasks.spawn_until_stopped("watcher", async move { watching.run().await });
    if plan.has_compaction {
        crate::compactors::start(shared, &tasks);
    }
    let readers = shared.clone();
    tasks.spawn_until_stopped("reader", async move { read_continuously(readers).await });
    let writing = Writers::new(shared.clone());
    let nemesis = Nemesis::new(shared.clone(), cluster.clone());
    let until = shared.clock.now() + plan.lasts;
    let remote = OptionFuture::from(plan.has_remote_ring.then(|| RemoteRing::run_until(shared, until)));
    let tenants = rulers::TENANTS.into_iter().filter(|_| plan.has_rulers);
    let rulers = join_all(tenants.map(|tenant| Rulers::run_until(shared, tenant, until)));
    let jobs = OptionFuture::from(plan.has_batch_jobs.then(|| BatchJobs::run_until(shared, until)));
    let direct = OptionFuture::from(plan.has_direct_ring.then(|| DirectRing::run_until(shared, until)));
    let queries = OptionFuture::from(plan.has_compaction.then(|| LongQueries::run_until(shared, until, &tasks)));
    let lifecycle = OptionFuture::from(plan.has_lifecycle.then(|| Lifecycle::run_until(shared, until, &tasks)));
    let pages = OptionFuture::from(plan.has_changing_pages.then(|| ChangingPages::run_until(shared, until)));
    let sites = OptionFuture::from(plan.has_pushing_sites.then(|| PushingSites::run_until(shared, until)));
    let explosion = OptionFuture::from(plan.explosion.map(|explosion| Explosions::run_until(shared, explosion, until)));
    let ((), (), remote, direct, rulers, jobs, queries, lifecycle, pages, sites, explosion) = futures::join!(
        writing.run_until(until),
        nemesis.run(&plan),
        remote,
        direct,
        rulers,
        jobs,
        queries,
        lifecycle,
        pages,
        sites,
        explosion
    );
    shared.trace.note("all faults are over");
    join_all((0..plan.machines).map(|machine| cluster.heal(machine))).await;
    if !shared.is_over() {
        recover(shared, &writing).await;
    }
    join_all(rulers.into_iter().map(Rulers::finish)).await;
    OptionFuture::from(jobs.map(BatchJobs::finish)).await;
    OptionFuture::from(pages.map(ChangingPages::finish)).await;
    OptionFuture::from(sites.map(PushingSites::finish)).await;
    if let Some(remote) = remote {
        remote.finish().await;
    }
    if let Some(direct) = direct {
        direct.finish().await;
    }
    OptionFuture::from(explosion.map(Explosions::finish)).await;
    if !shared.is_over() {
        writing.run_until(shared.clock.now() + FINAL_WRITES).await;
        OptionFuture::from(queries.as_deref().map(LongQueries::finish)).await;
        OptionFuture::from(lifecycle.as_deref().map(Lifecycle::finish)).await;
        watcher.check_at_end().await;
    }
    tasks.stop();
    tasks.wait().await;
    cluster.stop().await;
}

/// Waits until all targets can be written and read.
async fn recover(shared: &Shared, writers: &Writers) {
    let until = shared.clock.now() + RECOVERY;
    loop {
        let before: Vec<_> = (0..TARGETS).map(|target| shared.oracle.last_acknowledged(target)).collect();
        writers.run_until(shared.clock.now() + 2 * INTERVAL).await;
        let after: Vec<_> = (0..TARGETS).map(|target| shared.oracle.last_acknowledged(target)).collect();
        let all_written = before.iter().zip(&after).all(|(before, after)| after > before);
        if all_written && read_and_check(shared, TimeRange::ALL, Consistency::Strong).await {
            return;
        }
        if shared.clock.now() > until {
            let what = if all_written { "reads" } else { "writes" };
            shared.violated(format!("{what} do not work again {} s after the last fault", RECOVERY.as_secs()));
            return;
        }
    }
}

/// Writes the scrapes of all targets, each in a task of its own.
struct Writers {
    shared: Shared,
    targets: Vec<FakeTarget>,
}

impl Writers {
    fn new(shared: Shared) -> Self {
        Self { shared, targets: (0..TARGETS).map(|number| FakeTarget::new(number, SERIES)).collect() }
    }

    async fn run_until(&self, until: stdx::Instant) {
        let writers = (0..).zip(&self.targets).map(|(number, target)| self.write_until(number, target, until));
        join_all(writers).await;
    }

    async fn write_until(&self, number: u32, target: &FakeTarget, until: stdx::Instant) {
        let shared = &self.shared;
        let interval_ms = INTERVAL.as_millis() as i64;
        while shared.clock.now() < until && !shared.is_over() {
            let now_ms = shared.clock.wall_ms();
            // The phase of each target is its own.
            let phase_ms = i64::from(number) * 190;
            let tick = (now_ms - phase_ms).div_euclid(interval_ms) * interval_ms + interval_ms + phase_ms;
            shared.clock.sleep(Duration::from_millis((tick - now_ms) as u64)).await;
            let values: Vec<f64> = (0..SERIES).map(|series| Oracle::value((number, series, tick))).collect();
            shared.oracle.send(number, tick);
            let record = target.scrape(tick, &values);
            let first = self.append(number, tick, target.slot(), &record);
            let answers = if shared.rng.below(2) == 0 {
                vec![first.await]
            } else {
                // Two scrapers have the target for a moment.
                let second = async {
                    shared.clock.sleep(shared.rng.duration(Duration::ZERO, MAX_SCRAPER_LAG)).await;
                    self.append(number, tick, target.slot(), &record).await
                };
                let (first, second) = join(first, second).await;
                vec![first, second]
            };
            let is_duplicate = |appended: &Appended| matches!(appended, Appended::Answer(answer) if answer.outcome() == Outcome::Duplicate);
            if answers.iter().all(is_duplicate) {
                shared.violated(format!(
                    "target {number} at {tick} was reported as a duplicate, but had not been sent before"
                ));
            }
        }
    }

    async fn append(&self, number: u32, tick: i64, slot: Slot, record: &Record) -> Appended {
        let appended = self.shared.outsider.append_within(slot, record, RETRY_TIMEOUT).await;
        self.check_append(number, tick, &appended);
        appended
    }

    fn check_append(&self, number: u32, tick: i64, appended: &Appended) {
        let shared = &self.shared;
        if let Appended::Answer(answer) | Appended::Later(answer) = appended
            && answer.outcome() == Outcome::Stored
            && !shared.oracle.store(number, tick)
        {
            shared.violated(format!("target {number} at {tick} was stored twice"));
            return;
        }
        let (fate, event) = match appended {
            Appended::Answer(answer) | Appended::Later(answer) if crate::is_stored(answer) => {
                (Fate::Acknowledged, Event::Acknowledged)
            }
            // Scrapes are sent when they are due, and retried for a few seconds, so no clock in the cluster may make them too
            // old.
            Appended::Answer(answer) | Appended::Later(answer) => {
                shared.violated(format!("target {number} at {tick} was refused: {:?}", answer.outcome()));
                return;
            }
            Appended::Unknown => (Fate::Unknown, Event::UnknownWrite),
        };
        shared.world.coverage.note(event);
        shared.oracle.resolve(number, tick, fate);
        shared.trace.note(format!("target {number} at {tick}: {fate:?}"));
    }
}

/// Reads continuously, with different consistencies, and checks the answers.
async fn read_continuously(shared: Shared) {
    loop {
        shared.clock.sleep(shared.rng.duration(Duration::from_millis(300), Duration::from_secs(3))).await;
        if shared.is_over() {
            return;
        }
        let range = match shared.rng.below(3) {
            0 => TimeRange::ALL,
            _ => {
                let end = shared.clock.wall_ms() - shared.rng.below(30_000) as i64;
                let start = end - shared.rng.below(30_000) as i64;
                TimeRange::new(Timestamp(start), Timestamp(end))
            }
        };
        match shared.rng.below(4) {
            0 => drop(read_and_check(&shared, range, Consistency::StaleOk).await),
            1 => read_bounded(&shared, range).await,
            _ => drop(read_and_check(&shared, range, Consistency::Strong).await),
        }
    }
}

/// Reads several times within a second, since the bounded read index changes with each coalesced heartbeat.
async fn read_bounded(shared: &Shared, range: TimeRange) {
    let reads = (0..8).map(|_| async {
        shared.clock.sleep(shared.rng.duration(Duration::ZERO, Duration::from_secs(1))).await;
        read_and_check(shared, range, Consistency::Bounded).await
    });
    futures::future::join_all(reads).await;
}

/// The staleness of a bounded read: it has everything that was acknowledged this long before.
const STALENESS_BOUND: Duration = Duration::from_millis(250);

/// Reads and checks the answer. Returns whether there was one.
pub(crate) async fn read_and_check(shared: &Shared, range: TimeRange, consistency: Consistency) -> bool {
    let moment = shared.oracle.now();
    if consistency == Consistency::Bounded {
        shared.clock.sleep(STALENESS_BOUND).await;
    }
    let limit = Duration::from_secs(20);
    let read = shared.outsider.read(Matcher::equal("job", "fake"), range, consistency);
    let answer = match shared.clock.timeout(limit, read).await {
        Some(Ok(answer)) => answer,
        Some(Err(error)) => {
            shared.trace.note(format!("a read failed: {error}"));
            shared.world.coverage.note(Event::ReadFailed);
            return false;
        }
        None => {
            shared.trace.note("a read took too long".to_owned());
            shared.world.coverage.note(Event::ReadFailed);
            return false;
        }
    };
    shared.world.coverage.note(Event::ReadCompared);
    let checked = crate::invariants::check_answer(&shared.oracle, answer, |read| match consistency {
        Consistency::Strong | Consistency::Bounded => {
            shared.oracle.all_readable(moment, range.start().as_ms()..range.end().as_ms(), read)
        }
        // A stale answer may lack samples, but must not have wrong ones.
        Consistency::StaleOk => Ok(()),
    });
    match checked {
        Ok(count) => shared.trace.note(format!("{count} samples were read ({consistency:?})")),
        Err(what) => shared.violated(format!("{what} ({consistency:?} read of {range:?})")),
    }
    true
}

/// The id of a running node.
pub(crate) fn id_of(node: &crate::Node) -> NodeId {
    node.ingester.identity().node
}
