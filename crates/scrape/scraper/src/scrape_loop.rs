//! The periodic task of one target.

mod ending;
mod reading;
mod reporting;
mod splitting;
mod turns;

use std::sync::Arc;
use std::time::Duration;

use cluster_state::FEATURE_LEVEL;
use distributor::PushedSeries;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use http::HeaderValue;
use http_client::HttpClient;
use model::{RingName, TenantId};
use parking_lot::Mutex;
use proto::entry::Outcome;
use row_writer::{Header, Outbox, Pacing, PartOrder, Shipment, Shipped, Stamp};
use stdx::{Clock, CpuPool};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::fetch::{History, fetch};
use crate::filters::{DroppedCount, Filters};
use crate::job::Job;
use crate::journal::Journal;
use crate::memory::{ScrapeMemory, TargetMemory};
use crate::metrics::Metrics;
use crate::page::{Pages, Tools};
use crate::pool::Pools;
use crate::progress::{Progress, RefusedCount};
use crate::schedule::Schedule;
use crate::shared_sums::{Counted, Member, SharedSums};
use crate::status::{Rejecter, SharedStatus, rejected_count};
use crate::target::Target;
use reading::Outcomes;
use turns::Turns;

/// How long the former owner of a target may still scrape it after all scrapers have applied the change: it is notified with
/// the next renewal of its lease.
const HANDOVER_GRACE: Duration = Duration::from_secs(2);

/// State shared by scrape loops.
pub(crate) struct Shared {
    pub(crate) ring: RingName,
    /// The tenant of targets that name none.
    pub(crate) tenant: TenantId,
    pub(crate) user_agent: HeaderValue,
    pub(crate) outbox: Outbox,
    /// Leads to the outbox.
    pub(crate) pacing: Pacing,
    pub(crate) pools: Pools,
    pub(crate) sums: SharedSums,
    pub(crate) progress: Arc<Progress>,
    pub(crate) filters: Arc<Filters>,
    pub(crate) clock: Clock,
    pub(crate) cpu: CpuPool,
    pub(crate) memory: ScrapeMemory,
    pub(crate) metrics: Metrics,
    pub(crate) journal: Option<Arc<Journal>>,
    /// A pool of unused tools.
    pub(crate) tools: Mutex<Vec<Tools>>,
    /// The seed of all tools.
    pub(crate) seed: u64,
}

/// An order of the pool to the loop of a target.
#[derive(Clone, Debug)]
pub(crate) struct Order {
    pub(crate) work: Work,
    /// The membership version in which this scraper owns the target, or owned it last.
    pub(crate) owner_epoch: u64,
    /// Whether the target's former owner is alive and may still scrape it.
    pub(crate) is_shared: bool,
    /// Whether this scraper keeps the target without a lease.
    pub(crate) is_cut_off: bool,
    /// See [`Ownership::handover_ms`](membership::Ownership::handover_ms).
    pub(crate) handover_ms: i64,
    pub(crate) settings: Arc<Settings>,
}

impl Order {
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        let Self { work, owner_epoch, is_shared, is_cut_off, handover_ms, settings } = self;
        (*work, *owner_epoch, *is_shared, *is_cut_off)
            == (other.work, other.owner_epoch, other.is_shared, other.is_cut_off)
            && *handover_ms == other.handover_ms
            && Arc::ptr_eq(settings, &other.settings)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// Scrape it.
    Scrape,
    /// Another scraper owns it, but may not scrape it yet: continue.
    HandOver,
    /// It was removed from discovery at this time, in ms: stop, and write staleness markers. If the scraper is leaving, it does not
    /// wait for a successor.
    End { removed_ms: i64, is_leaving: bool },
    /// Stop, after the last scrape that this scraper adds to sums.
    Stop,
}

/// How a target is scraped.
#[derive(Debug)]
pub(crate) struct Settings {
    pub(crate) job: Arc<Job>,
    pub(crate) target: Arc<Target>,
    pub(crate) client: HttpClient,
    /// Why the target must not be scraped.
    pub(crate) forced_error: Option<Arc<str>>,
}

/// The periodic task of one target.
pub(crate) struct ScrapeLoop {
    shared: Arc<Shared>,
    orders: watch::Receiver<Order>,
    status: SharedStatus,
    /// The time until which the target's former owner may also scrape it.
    shared_until: Option<Instant>,
    /// Which scrapes this scraper adds to sums.
    turns: Turns,
    /// The place of the target in the sums over several targets, if it has a share in them.
    sum_member: Option<Member>,
    pages: Pages,
    memory: TargetMemory,
    /// The size of the body of the last successful scrape as it was received, in bytes.
    last_body_bytes: usize,
    refused_count: RefusedCount,
    dropped_count: DroppedCount,
    /// The order with the settings for the last page.
    read_by: Option<Arc<Settings>>,
    last_start: Option<Instant>,
    /// The timestamp of the newest samples sent.
    newest_ms: Option<i64>,
    /// A scrape that waits for the result of the former owner. Its timer or the next record takes it.
    withheld: Arc<Mutex<Option<Withheld>>>,
    under_way: FuturesUnordered<BoxFuture<'static, Vec<Shipped>>>,
}

type Withheld = (Vec<Shipment>, PartOrder);

impl ScrapeLoop {
    /// `new_since_ms` is the time of the target's discovery, if no scraper has had the target before.
    pub(crate) fn new(
        shared: Arc<Shared>,
        orders: watch::Receiver<Order>,
        status: SharedStatus,
        new_since_ms: Option<i64>,
    ) -> Self {
        Self {
            turns: Turns::default(),
            sum_member: None,
            shared_until: None,
            memory: TargetMemory::new(&shared.memory),
            last_body_bytes: 0,
            refused_count: RefusedCount::new(shared.progress.clone()),
            dropped_count: DroppedCount::new(shared.filters.clone()),
            shared,
            orders,
            status,
            pages: new_since_ms.map_or_else(Pages::default, Pages::of_new_target),
            read_by: None,
            last_start: None,
            newest_ms: None,
            withheld: Arc::default(),
            under_way: FuturesUnordered::new(),
        }
    }

    /// Scrapes until it is ordered to stop and all sent samples are acknowledged.
    pub(crate) async fn run(mut self) {
        let clock = self.shared.clock.clone();
        let mut last_tick = clock.wall_ms() - 1;
        let mut was_shared = false;
        let mut has_ended = false;
        loop {
            let order = self.orders.borrow_and_update().clone();
            if std::mem::replace(&mut was_shared, order.is_shared) || order.is_shared {
                self.shared_until = Some(clock.now() + HANDOVER_GRACE);
            }
            let schedule = Schedule::new(order.settings.target.id, order.settings.target.interval);
            self.turns.follow(&order);
            let (tick, skipped) = schedule.next(last_tick, clock.wall_ms());
            let has_sums = self.pages.has_own_sums() || self.pages.has_shared_sums();
            let owes_scrape =
                order.work == Work::Stop && has_sums && self.turns.is_before_end(tick - schedule.interval_ms());
            let work = if owes_scrape { Work::HandOver } else { order.work };
            if !matches!(work, Work::Scrape | Work::HandOver) {
                self.sum_member = None;
            }
            let has_new_order = match work {
                Work::Scrape | Work::HandOver => {
                    has_ended = false;
                    let _planned = self.shared.progress.plan(tick, order.settings.target.timeout);
                    let _sums = has_sums.then(|| self.shared.progress.begin_sums(order.settings.target.interval));
                    if self.wait_until(tick).await {
                        if tick <= last_tick {
                            // The clock was set back. Staleness markers need not follow the samples in the future.
                            self.newest_ms = None;
                        }
                        self.shared.metrics.missed_scrapes.inc_by(skipped);
                        last_tick = tick;
                        self.scrape(&order, schedule, tick).await;
                    }
                    continue;
                }
                Work::End { removed_ms, is_leaving } if !has_ended => {
                    let tick = schedule.at_or_after(removed_ms.max(last_tick + 1));
                    has_ended = self.end(&order, schedule, tick, is_leaving).await;
                    // The tick of the markers stays the same if only the order has changed.
                    let is_back = !matches!(self.orders.borrow().work, Work::End { .. });
                    if !is_back {
                        continue;
                    }
                    true
                }
                Work::End { .. } | Work::Stop => self.finish().await,
            };
            if !has_new_order {
                return;
            }
            // Ticks in the meantime were not for this loop.
            last_tick = last_tick.max(clock.wall_ms() - 1);
        }
    }

    /// Waits for pending responses. Returns true if a new order arrives first.
    async fn finish(&mut self) -> bool {
        loop {
            tokio::select! {
                shipped = self.under_way.next() => match shipped {
                    Some(shipped) => self.settle(shipped),
                    None => return false,
                },
                Ok(()) = self.orders.changed() => return true,
            }
        }
    }

    /// Waits until a time in ms, and handles responses meanwhile. Returns false if a new order arrives.
    async fn wait_until(&mut self, time_ms: i64) -> bool {
        let clock = self.shared.clock.clone();
        let duration = Duration::from_millis((time_ms - clock.wall_ms()).max(0).unsigned_abs());
        let mut time = std::pin::pin!(clock.sleep(duration));
        loop {
            tokio::select! {
                Some(shipped) = self.under_way.next() => self.settle(shipped),
                Ok(()) = self.orders.changed() => return false,
                () = &mut time => return true,
            }
        }
    }

    async fn scrape(&mut self, order: &Order, schedule: Schedule, tick_ms: i64) {
        let shared = self.shared.clone();
        let start = shared.clock.now();
        let wall_ms = shared.clock.wall_ms();
        let stamp = Stamp { tick_ms, timestamp_ms: schedule.timestamp(tick_ms, wall_ms), wall_ms };
        if let Some(last) = self.last_start.replace(start) {
            shared.metrics.observe_interval(schedule.interval_ms(), start.duration_since(last));
        }
        let settings = order.settings.clone();
        if !self.read_by.as_ref().is_some_and(|last| Arc::ptr_eq(last, &settings)) {
            self.pages.reconfigure();
            self.read_by = Some(settings.clone());
        }
        let history = History { charge: self.memory.charge(), last_body_bytes: self.last_body_bytes };
        let fetching = fetch(settings.clone(), shared.user_agent.clone(), shared.clock.clone(), history);
        let fetched = self.settle_during(fetching).await;
        let is_first = self.pages.layouts.part_count() == 0;
        let Outcomes { pages, rows, separate, counts, error, duration, charge } =
            self.read(settings, fetched, stamp, start).await;
        self.pages = pages;
        self.shared.count_page(&self.pages, &rows, &separate, error.is_some());
        if error.is_none() {
            shared.progress.note_page(order.settings.target.id, &counts, schedule.interval_ms());
        }
        self.add_to_shared_sums(&order.settings, schedule, tick_ms);
        self.report(&order.settings.job, &counts, error.as_ref(), wall_ms, duration);
        if separate.is_empty() {
            self.status.lock().rejected_samples.set(Rejecter::Separate, None);
        } else {
            self.push(&order.settings.target.tenant, separate);
        }
        // The lease may have expired during the scrape.
        let failed_without_lease = error.is_some() && (order.is_cut_off || self.orders.borrow().is_cut_off);
        let header = Header { failed_without_lease, ..self.header(order, schedule, stamp) };
        if is_first && rows.len() > 1 {
            self.end_series_before_split(&header, rows.len() as u32).await;
        }
        let shipments = Shipment::rows(&header, rows);
        // From here on, the rows count against the buffers for unsent scrapes.
        drop(charge);
        let part_order = self.pages.layouts.part_order(tick_ms);
        let is_shared = order.is_shared || self.shared_until.is_some_and(|until| start < until);
        let lacks_increases = self.pages.has_own_sums() && !self.turns.has(tick_ms - schedule.interval_ms());
        if error.is_some() && is_shared || lacks_increases {
            // The former owner may scrape successfully, and knows the earlier values of counters. The first result for a tick
            // wins, and the former owner's result has arrived by the end of the timeout.
            shared.metrics.withheld_failures.inc_by(error.is_some().into());
            self.send_at(start + order.settings.target.timeout, stamp, shipments, part_order);
        } else {
            self.send(stamp, shipments, part_order);
        }
        shared.metrics.scrape_duration.observe(shared.clock.now().duration_since(start).as_secs_f64());
    }

    /// Hands the share of a scrape to the sums over several targets. A failed scrape has none, but they must not wait for it.
    fn add_to_shared_sums(&mut self, settings: &Settings, schedule: Schedule, tick_ms: i64) {
        let share = self.pages.take_share();
        if !self.pages.has_shared_sums() {
            self.sum_member = None;
            return;
        }
        let Settings { job, target, .. } = settings;
        self.sum_member.take_if(|member| !member.is_for(&job.name, target));
        let member = self.sum_member.get_or_insert_with(|| self.shared.sums.join(&job.name, target, tick_ms));
        let is_own_turn = self.turns.has(tick_ms - schedule.interval_ms());
        // The former owner has counted the increases from before this scraper's turn.
        let share = share.map(|share| match (is_own_turn, self.turns.has(share.since_tick_ms)) {
            (true, true) => (share, Counted::All),
            (true, false) => (share, Counted::Gauges),
            (false, _) => (share, Counted::Nothing),
        });
        member.add(tick_ms, share);
    }

    /// Runs `work`, and handles responses meanwhile.
    async fn settle_during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done,
                Some(shipped) = self.under_way.next() => self.settle(shipped),
            }
        }
    }

    fn header(&self, order: &Order, schedule: Schedule, stamp: Stamp) -> Header {
        Header {
            ring: self.shared.ring.clone(),
            feature_level: FEATURE_LEVEL,
            tenant: order.settings.target.tenant.clone(),
            target: order.settings.target.id,
            owner_epoch: order.owner_epoch,
            interval_ms: schedule.interval_ms(),
            failed_without_lease: false,
            site: None,
            writer: 0,
            stamp,
        }
    }

    fn send(&mut self, stamp: Stamp, shipments: Vec<Shipment>, part_order: PartOrder) {
        self.send_withheld();
        self.newest_ms = self.newest_ms.max(Some(stamp.timestamp_ms));
        self.under_way.push(self.shared.pacing.send(shipments, part_order));
    }

    /// A failed scrape that a later record overtakes would end no series.
    fn send_withheld(&mut self) {
        let withheld = self.withheld.lock().take();
        if let Some((shipments, part_order)) = withheld {
            self.under_way.push(self.shared.pacing.send(shipments, part_order));
        }
    }

    /// Sends samples that do not fit into rows.
    fn push(&mut self, tenant: &TenantId, series: Vec<PushedSeries>) {
        let shared = self.shared.clone();
        let deliveries = shared.outbox.push(tenant, &shared.ring, &series);
        let status = self.status.clone();
        let first_series = series.into_iter().next().map(|series| series.labels);
        let answered = async move {
            // Dropped samples are counted where they are dropped.
            let answers = Vec::from_iter(deliveries.await.into_iter().flatten());
            answers.iter().for_each(|answer| shared.metrics.delivery.count_answer(answer));
            if let Some(worst) = answers.iter().max_by_key(|answer| rejected_count(answer)) {
                status.lock().rejected_samples.note_answer(Rejecter::Separate, worst, first_series.as_ref());
            }
            Vec::new()
        };
        self.under_way.push(answered.boxed());
    }

    /// Sends shipments at a later time, or before the next ones.
    fn send_at(&mut self, time: Instant, stamp: Stamp, shipments: Vec<Shipment>, part_order: PartOrder) {
        self.send_withheld();
        self.newest_ms = self.newest_ms.max(Some(stamp.timestamp_ms));
        self.withheld = Arc::new(Mutex::new(Some((shipments, part_order))));
        let withheld = self.withheld.clone();
        let clock = self.shared.clock.clone();
        let pacing = self.shared.pacing.clone();
        let later = async move {
            clock.sleep_until(time).await;
            let Some((shipments, part_order)) = withheld.lock().take() else { return Vec::new() };
            pacing.send(shipments, part_order).await
        };
        self.under_way.push(later.boxed());
    }

    /// Handles the outcome of a scrape.
    fn settle(&mut self, shipped: Vec<Shipped>) {
        if let (Some(journal), Some(settings)) = (&self.shared.journal, &self.read_by) {
            journal.note(&settings.target, &shipped);
        }
        for shipped in shipped {
            self.pages.layouts.on_shipped(&shipped);
            let Some(delivery) = &shipped.delivery else { continue };
            self.status.lock().note_delivery(shipped.part, delivery);
            // Dropped samples are counted where they are dropped.
            let Ok(answer) = delivery else { continue };
            self.shared.metrics.delivery.count_answer(answer);
            if answer.outcome() == Outcome::Stored {
                self.note_stored(&shipped, answer);
            }
        }
    }
}
