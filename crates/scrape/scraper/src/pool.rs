//! The targets of one job.

mod relabelled;
mod successors;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as MapEntry;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use discovery::Discovered;
use http_client::HttpClient;
use membership::{ItemWork, Ownership};
use model::{Labels, TargetId};
use parking_lot::Mutex;
use stdx::Tasks;
use tokio::sync::{Notify, watch};

use crate::job::Job;
use crate::progress::{JobProgress, Progress};
use crate::scrape_loop::{Order, ScrapeLoop, Settings, Shared, Work};
use crate::status::{ActiveTarget, PoolTargets, SharedStatus};
use relabelled::{Found, Relabelled};
pub(crate) use successors::Pools;

/// How long a removed target is remembered after its staleness markers were due. If its owner has died before it wrote them, the next
/// one is known by then.
const TAKEOVER_TIME: Duration = Duration::from_secs(15);

/// State shared by the pools of a scraper.
#[derive(Clone)]
pub(crate) struct PoolContext {
    pub(crate) shared: Arc<Shared>,
    pub(crate) ownership: watch::Receiver<Ownership>,
    /// The membership versions that the pools have applied, and their targets.
    pub(crate) progress: Arc<Progress>,
    /// The loops of targets.
    pub(crate) loops: Tasks,
}

/// The targets of one job, and the loops of those that this scraper owns.
pub(crate) struct Pool {
    context: PoolContext,
    state: Mutex<State>,
    /// Notified when the job has changed or was removed, or a loop has ended.
    changed: Notify,
}

struct State {
    job: Arc<Job>,
    client: HttpClient,
    discovered: watch::Receiver<Discovered>,
    /// Whether all discovery mechanisms have reported: until then, targets may be missing.
    is_complete: bool,
    /// Whether the job or its discovery has changed.
    is_stale: bool,
    /// Whether the job was removed from the configuration.
    is_removed: bool,
    entries: BTreeMap<TargetId, Entry>,
    dropped: Vec<Labels>,
    dropped_count: usize,
    owned: u32,
}

/// A current or former target.
struct Entry {
    settings: Arc<Settings>,
    status: SharedStatus,
    /// When it was discovered, in ms.
    added_ms: i64,
    /// Whether it has appeared since the last orders, so that no scraper has had it yet.
    is_new: bool,
    /// When it was removed from discovery, in ms; `None` while it is discovered.
    removed_ms: Option<i64>,
    /// Whether a loop has written its staleness markers since then.
    has_ended: bool,
    /// The channel to the target's loop, if it has one.
    orders: Option<watch::Sender<Order>>,
    /// The membership version in which another scraper became its owner.
    lost: Option<u64>,
}

impl Pool {
    pub(crate) fn start(
        context: PoolContext,
        job: Job,
        client: HttpClient,
        discovered: watch::Receiver<Discovered>,
        tasks: &Tasks,
    ) -> Arc<Self> {
        let state = State {
            job: Arc::new(job),
            client,
            discovered,
            is_complete: false,
            is_stale: true,
            is_removed: false,
            entries: BTreeMap::new(),
            dropped: Vec::new(),
            dropped_count: 0,
            owned: 0,
        };
        let pool = Arc::new(Self { context, state: Mutex::new(state), changed: Notify::new() });
        pool.context.shared.pools.add(&pool);
        tasks.spawn_until_stopped("scrape-pool", pool.clone().run());
        pool
    }

    /// Whether the pool has these settings already.
    pub(crate) fn has_job(&self, job: &Job) -> bool {
        *self.state.lock().job == *job
    }

    pub(crate) fn job(&self) -> Arc<Job> {
        self.state.lock().job.clone()
    }

    /// Replaces the discovery of the pool.
    pub(crate) fn set_discovered(&self, discovered: watch::Receiver<Discovered>) {
        let mut state = self.state.lock();
        if !state.discovered.same_channel(&discovered) {
            state.discovered = discovered;
            state.is_stale = true;
            self.changed.notify_one();
        }
    }

    /// Replaces the settings of the job.
    pub(crate) fn set_job(&self, job: Job, client: HttpClient) {
        let mut state = self.state.lock();
        state.job = Arc::new(job);
        state.client = client;
        state.is_stale = true;
        self.changed.notify_one();
    }

    /// Removes the job: its targets are treated as removed from discovery.
    pub(crate) fn remove(&self) {
        let mut state = self.state.lock();
        state.is_removed = true;
        // A job with the same name may be added before the targets of this one have ended.
        self.context.shared.metrics.forget_job(&state.job.name);
        state.is_stale = true;
        self.changed.notify_one();
    }

    pub(crate) fn targets(&self) -> PoolTargets {
        let state = self.state.lock();
        let ownership = self.context.ownership.borrow();
        let entries = state.entries.values().filter(|entry| entry.is_discovered());
        let active = entries.map(|entry| ActiveTarget {
            target: entry.settings.target.clone(),
            is_owned: ownership.owns(entry.settings.target.id),
            status: entry.status.lock().clone(),
        });
        PoolTargets {
            scrape_pool: state.job.name.clone(),
            ring_labels: state.job.external_labels.clone(),
            active: active.collect(),
            dropped: state.dropped.clone(),
            dropped_count: state.dropped_count,
        }
    }

    /// Handles changes of discovery and membership until the job is removed and all its loops have ended.
    async fn run(self: Arc<Self>) {
        let mut ownership = self.context.ownership.clone();
        let mut relabelled = Relabelled::new(self.context.shared.tenant.clone());
        loop {
            if let Some((job, client, Discovered { groups, is_complete })) = self.take_changes() {
                let own = job.clone();
                let started = self.context.shared.clock.now();
                let found;
                // Thousands of targets take long enough to delay scrapes and the renewal of the lease.
                let cpu = self.context.shared.cpu.sibling("relabelling");
                (found, relabelled) = cpu.run(move || (relabelled.update(&own, &groups), relabelled)).await;
                let mut state = self.state.lock();
                self.sync(&mut state, &job, &client, found);
                state.is_complete = is_complete;
                if !state.is_removed {
                    self.context.shared.metrics.observe_sync(&job.name, self.context.shared.clock.now() - started);
                }
            }
            let (mut discovered, has_removed) = {
                let mut state = self.state.lock();
                let ownership = ownership.borrow_and_update().clone();
                self.send_orders(&mut state, &ownership);
                if state.is_complete && !state.is_removed {
                    self.context.progress.note(&state.job.name, state.progress(ownership.epoch()));
                }
                if state.is_removed && state.entries.is_empty() {
                    return;
                }
                (state.discovered.clone(), !state.entries.values().all(Entry::is_discovered))
            };
            tokio::select! {
                () = self.changed.notified() => {}
                Ok(()) = ownership.changed() => {}
                Ok(()) = discovered.changed() => {}
                () = self.context.shared.clock.sleep(TAKEOVER_TIME), if has_removed => {}
            }
        }
    }

    /// The job and its discovered target groups, if either has changed.
    fn take_changes(&self) -> Option<(Arc<Job>, HttpClient, Discovered)> {
        let mut state = self.state.lock();
        if !std::mem::take(&mut state.is_stale) && !state.discovered.has_changed().unwrap_or(false) {
            return None;
        }
        let discovered = state.discovered.borrow_and_update().clone();
        let groups = if state.is_removed { Default::default() } else { discovered.groups };
        Some((state.job.clone(), state.client.clone(), Discovered { groups, ..discovered }))
    }

    /// Replaces the targets.
    fn sync(&self, state: &mut State, job: &Arc<Job>, client: &HttpClient, found: Found) {
        let Found { targets, dropped, dropped_count, failed } = found;
        state.dropped = dropped;
        state.dropped_count = dropped_count;
        let forced_error = target_limit_error(job, targets.len());
        if forced_error.is_some() {
            self.context.shared.metrics.exceeded_target_limit.inc();
        }
        if !state.is_removed {
            self.context.shared.metrics.count_sync(&state.job.name, targets.len(), failed);
        }
        let now_ms = self.context.shared.clock.wall_ms();
        for entry in state.entries.values_mut() {
            entry.removed_ms.get_or_insert(now_ms);
        }
        for (id, target) in targets {
            let settings =
                Settings { job: job.clone(), target, client: client.clone(), forced_error: forced_error.clone() };
            match state.entries.entry(id) {
                MapEntry::Vacant(place) => {
                    let settings = Arc::new(settings);
                    place.insert(Entry {
                        settings,
                        status: SharedStatus::default(),
                        added_ms: now_ms,
                        is_new: state.is_complete,
                        removed_ms: None,
                        has_ended: false,
                        orders: None,
                        lost: None,
                    });
                }
                MapEntry::Occupied(mut place) => {
                    let entry = place.get_mut();
                    entry.removed_ms = None;
                    entry.has_ended = false;
                    if !entry.settings.is_same(&settings) {
                        entry.settings = Arc::new(settings);
                    }
                }
            }
        }
    }

    /// Sends each loop its orders, and starts missing loops.
    fn send_orders(self: &Arc<Self>, state: &mut State, ownership: &Ownership) {
        let mut owned = 0;
        let now_ms = self.context.shared.clock.wall_ms();
        let is_leaving = ownership.is_leaving();
        state.entries.retain(|id, entry| {
            let work = entry.work(*id, ownership, is_leaving);
            owned += u32::from(work == Work::Scrape);
            if let Some(closed) = entry.orders.take_if(|orders| orders.is_closed()) {
                entry.has_ended = !entry.is_discovered() && matches!(closed.borrow().work, Work::End { .. });
            }
            // The owner ends a removed target even if it has never scraped it.
            let needs_loop =
                work == Work::Scrape || matches!(work, Work::End { .. }) && !entry.has_ended && ownership.owns(*id);
            let owner_epoch = ownership.epoch();
            let is_shared = ownership.has_live_predecessor(*id);
            let order = Order {
                work,
                owner_epoch,
                is_shared,
                is_cut_off: ownership.is_cut_off(),
                // Nobody would go on with the sums of the last scraper.
                handover_ms: if is_leaving && !ownership.has_successors() { 0 } else { ownership.handover_ms() },
                settings: entry.settings.clone(),
            };
            let new_since_ms = std::mem::take(&mut entry.is_new).then_some(entry.added_ms);
            match &entry.orders {
                Some(orders) => send_order(orders, order),
                None if needs_loop => entry.orders = Some(self.start_loop(order, entry.status.clone(), new_since_ms)),
                None => {}
            }
            entry.orders.is_some() || !entry.is_over(now_ms)
        });
        let shared = &self.context.shared;
        // An entry that was just removed may still be in force at a scraper that is cut off.
        let targets = state.entries.values().map(|entry| &*entry.settings.target);
        shared.sums.end_departed(ownership, &state.job.name, targets.filter(|_| shared.filters.has_had_shared_sums()));
        let before = std::mem::replace(&mut state.owned, owned);
        self.context.progress.owned.fetch_add(owned.wrapping_sub(before), Ordering::Relaxed);
        if !state.is_removed {
            self.context.shared.metrics.set_owned(&state.job.name, owned as usize);
        }
    }

    fn start_loop(
        self: &Arc<Self>,
        order: Order,
        status: SharedStatus,
        new_since_ms: Option<i64>,
    ) -> watch::Sender<Order> {
        let (sender, orders) = watch::channel(order);
        let scrape_loop = ScrapeLoop::new(self.context.shared.clone(), orders, status, new_since_ms);
        let pool = self.clone();
        self.context.loops.spawn("scrape-loop", async move {
            tokio::select! {
                () = scrape_loop.run() => pool.changed.notify_one(),
                () = pool.context.loops.stopped() => {}
            }
        });
        sender
    }
}

impl State {
    fn progress(&self, epoch: u64) -> JobProgress {
        let known = || self.entries.iter().filter(|(_, entry)| entry.is_discovered());
        let intervals = known().map(|(_, entry)| entry.settings.target.interval);
        let shortest_interval = intervals.fold(self.job.interval, Duration::min);
        JobProgress { epoch, targets: known().map(|(id, _)| *id).collect(), shortest_interval }
    }
}

impl Entry {
    fn is_discovered(&self) -> bool {
        self.removed_ms.is_none()
    }

    /// Whether the target was removed, and this scraper has ended its series or will not have to.
    fn is_over(&self, now_ms: i64) -> bool {
        let target = &self.settings.target;
        let kept = target.interval.saturating_mul(2).saturating_add(target.timeout).saturating_add(TAKEOVER_TIME);
        self.removed_ms.is_some_and(|at_ms| self.has_ended || u128::from(now_ms.abs_diff(at_ms)) > kept.as_millis())
    }

    /// The current work for the target.
    fn work(&mut self, id: TargetId, ownership: &Ownership, is_leaving: bool) -> Work {
        if let Some(removed_ms) = self.removed_ms.filter(|_| ownership.is_member()) {
            return Work::End { removed_ms, is_leaving };
        }
        match ownership.work(id, &mut self.lost) {
            ItemWork::Own => Work::Scrape,
            ItemWork::HandOver => Work::HandOver,
            ItemWork::Stop => Work::Stop,
        }
    }
}

impl Settings {
    fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.job, &other.job) && self.target == other.target && self.forced_error == other.forced_error
    }
}

/// Sends a loop its order, if it has changed.
fn send_order(orders: &watch::Sender<Order>, next: Order) {
    orders.send_if_modified(|order| {
        let next = match next.work {
            // Shards ignore the final records of an earlier membership version if a new owner has begun.
            Work::Scrape | Work::End { .. } => next,
            // A stopping loop keeps its last settings and membership version.
            Work::HandOver | Work::Stop if order.work == next.work => order.clone(),
            Work::HandOver | Work::Stop => Order { work: next.work, handover_ms: next.handover_ms, ..order.clone() },
        };
        let is_same = order.is_same(&next);
        *order = next;
        !is_same
    });
}

fn target_limit_error(job: &Job, count: usize) -> Option<Arc<str>> {
    let limit = job.limits.targets;
    let exceeded = limit > 0 && count as u64 > limit;
    exceeded.then(|| format!("target_limit exceeded (number of targets: {count}, limit: {limit})").into())
}
