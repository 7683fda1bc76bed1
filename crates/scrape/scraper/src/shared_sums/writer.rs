//! Sends the rows of a group, and ends the series of the scrapers whose targets the group has taken over.
//!
//! That end also fences a scraper that was cut off alone. Such a scraper goes on summing, and marks its rows as made without a lease.
//! A shard discards those rows if a later membership version has ended their series. If a whole site is cut off, nobody ends them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::FEATURE_LEVEL;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use membership::Ownership;
use model::{RingName, TargetId};
use proto::entry::Outcome;
use row_writer::{Header, Pacing, PartOrder, Shipment, Shipped, Stamp, TargetRows};
use stdx::{Clock, CpuPool, Tasks};
use tokio::sync::watch;

use super::group::{Group, Predecessor};
use super::row::{EncodedRow, Row};
use crate::metrics::Metrics;
use crate::progress::{Progress, RefusedCount};
use crate::status::{ScrapeStatus, StoredRow};

/// The series of a scraper that has left are ended at this many ticks. At the first, that scraper may just have stored a row.
const ENDS: u32 = 2;

/// What the writers of all groups use.
pub(crate) struct SumContext {
    pub(crate) ring: RingName,
    /// The name of this scraper.
    pub(crate) scraper: String,
    pub(crate) ownership: watch::Receiver<Ownership>,
    pub(crate) pacing: Pacing,
    pub(crate) progress: Arc<Progress>,
    pub(crate) metrics: Metrics,
    pub(crate) clock: Clock,
    pub(crate) cpu: CpuPool,
    /// The tasks that a leaving scraper waits for.
    pub(crate) tasks: Tasks,
}

/// The task of one group.
pub(super) struct Writer {
    context: Arc<SumContext>,
    group: Arc<Group>,
    target: TargetId,
    layouts: TargetRows,
    /// Whether the series are known to have ended. At first, those of an earlier process with this name may be alive.
    has_ended: bool,
    predecessors: BTreeMap<Arc<str>, Former>,
    /// What shards have answered, as for a real target.
    status: ScrapeStatus,
    /// Why the last row lacks a result.
    problem: Option<String>,
    refused_count: RefusedCount,
    under_way: FuturesUnordered<BoxFuture<'static, Vec<Shipped>>>,
}

/// A scraper from which the group has taken targets over.
#[derive(Default)]
struct Former {
    /// The membership version of the last takeover.
    epoch: u64,
    /// How often its series were ended since it has left.
    ends: u32,
}

impl Writer {
    pub(super) fn new(context: Arc<SumContext>, group: Arc<Group>) -> Self {
        Self {
            target: group.target_of(&context.scraper),
            refused_count: RefusedCount::new(context.progress.clone()),
            context,
            group,
            layouts: TargetRows::default(),
            has_ended: false,
            predecessors: BTreeMap::new(),
            status: ScrapeStatus::default(),
            problem: None,
            under_way: FuturesUnordered::new(),
        }
    }

    /// Waits for the next row, and sends it. Returns whether the writer may stop without another row.
    pub(super) async fn write_next_row(&mut self) -> bool {
        let tick_ms = self.group.next_row_ms();
        // The rules of the site wait for a planned scrape.
        let _planned = self.context.progress.plan(tick_ms, Duration::ZERO);
        let Some(row) = self.next_row(tick_ms).await else {
            self.group.discard_rows();
            return true;
        };
        let ownership = self.context.ownership.borrow().clone();
        // The earliest increase in the row follows a tick that is up to two intervals older.
        let absence = ownership.epoch_of_absence(tick_ms - 2 * self.group.schedule.interval_ms());
        let header = self.header(self.target, absence.unwrap_or(ownership.epoch()), tick_ms);
        if !row.is_empty() {
            self.send_row(row, Header { failed_without_lease: absence.is_some(), ..header }).await;
        } else if !std::mem::replace(&mut self.has_ended, true) {
            let parts = std::mem::take(&mut self.layouts).part_count();
            self.end_series(header, parts);
            self.refused_count.set(0);
        }
        self.end_departed(&ownership, tick_ms);
        // The successors of a leaving scraper end its series, so that it need not wait for another interval.
        self.has_ended || ownership.is_leaving()
    }

    /// Waits for the answers to all rows.
    pub(super) async fn finish(mut self) {
        while let Some(shipped) = self.under_way.next().await {
            self.settle(shipped);
        }
    }

    /// Waits until the row with a tick in ms is complete. `None` if the last scraper of the ring stops before.
    async fn next_row(&mut self, tick_ms: i64) -> Option<Row> {
        let (clock, group) = (self.context.clock.clone(), self.group.clone());
        let mut time =
            std::pin::pin!(clock.sleep(Duration::from_millis((tick_ms - clock.wall_ms()).max(0).unsigned_abs())));
        let mut is_due = false;
        loop {
            group.take_predecessors().into_iter().for_each(|predecessor| self.note_predecessor(predecessor));
            if let Some(row) = is_due.then(|| group.close_row()).flatten() {
                return Some(row);
            }
            let is_last = |ownership: &Ownership| ownership.is_leaving() && !ownership.has_successors();
            if !group.has_members() && is_last(&self.context.ownership.borrow()) {
                return None;
            }
            tokio::select! {
                () = &mut time, if !is_due => is_due = true,
                () = group.changed.notified() => {}
                Some(shipped) = self.under_way.next() => self.settle(shipped),
            }
        }
    }

    async fn send_row(&mut self, row: Row, header: Header) {
        let (mut layouts, instance) =
            (std::mem::take(&mut self.layouts), self.group.instance_of(&self.context.scraper));
        let (stamp, since_ms) = (header.stamp, header.stamp.tick_ms - header.interval_ms);
        let encoding = move || (row.encode(&instance, &mut layouts, stamp, since_ms), layouts);
        let (EncodedRow { parts, problem }, layouts) = self.context.cpu.run(encoding).await;
        (self.layouts, self.problem, self.has_ended) = (layouts, problem, false);
        self.context.metrics.samples.inc_by(parts.iter().map(|part| u64::from(part.samples)).sum());
        let order = self.layouts.part_order(stamp.tick_ms);
        self.under_way.push(self.context.pacing.send(Shipment::rows(&header, parts), order));
    }

    /// Ends the series of a predecessor at once if it has no lease, because it may still be summing the same targets.
    fn note_predecessor(&mut self, Predecessor { name, epoch, is_live }: Predecessor) {
        let target = self.group.target_of(&name);
        let former = self.predecessors.entry(name).or_default();
        if former.epoch < epoch {
            *former = Former { epoch, ends: 0 };
            if !is_live {
                self.end_series(self.header(target, epoch, self.context.clock.wall_ms()), 0);
            }
        }
    }

    /// Ends the series of the predecessors that have left since. Their gauges would otherwise count twice for five minutes.
    fn end_departed(&mut self, ownership: &Ownership, tick_ms: i64) {
        let mut predecessors = std::mem::take(&mut self.predecessors);
        predecessors.retain(|name, former| {
            if !ownership.is_live(name) {
                former.ends += 1;
                self.end_series(self.header(self.group.target_of(name), ownership.epoch(), tick_ms), 0);
            }
            former.ends < ENDS
        });
        self.predecessors = predecessors;
    }

    /// Ends all parts of a target. If `known_parts` is 0, the shard of the first part tells their number.
    fn end_series(&mut self, header: Header, known_parts: u32) {
        let pacing = self.context.pacing.clone();
        let sent_parts = known_parts.max(1);
        let first = pacing.send(Shipment::final_records(&header, sent_parts, &[]), PartOrder::Together);
        let all = async move {
            let reported = first.await.iter().filter_map(Shipped::reported_parts).max();
            if let Some(parts) = reported.filter(|parts| *parts > sent_parts && parts.is_power_of_two()) {
                let others = Shipment::final_records(&header, parts, &[]).split_off(sent_parts as usize);
                pacing.send(others, PartOrder::Together).await;
            }
            Vec::new()
        };
        self.under_way.push(all.boxed());
    }

    fn header(&self, target: TargetId, owner_epoch: u64, tick_ms: i64) -> Header {
        Header {
            ring: self.context.ring.clone(),
            feature_level: FEATURE_LEVEL,
            tenant: self.group.key.tenant.clone(),
            target,
            owner_epoch,
            interval_ms: self.group.schedule.interval_ms(),
            failed_without_lease: false,
            site: None,
            writer: 0,
            stamp: Stamp { tick_ms, timestamp_ms: tick_ms, wall_ms: self.context.clock.wall_ms() },
        }
    }

    /// Handles the outcome of a row.
    fn settle(&mut self, shipped: Vec<Shipped>) {
        for shipped in shipped {
            self.layouts.on_shipped(&shipped);
            let Some(delivery) = &shipped.delivery else { continue };
            self.status.note_delivery(shipped.part, delivery);
            // Dropped samples are counted where they are dropped.
            let Ok(answer) = delivery else { continue };
            self.context.metrics.delivery.count_answer(answer);
            if answer.outcome() == Outcome::Stored {
                let Shipped { part, samples, stamp, .. } = shipped;
                let row = StoredRow { part, samples, has_whole_layout: shipped.has_whole_layout() };
                self.status.note_stored(row, answer, None, self.context.clock.wall_ms() - stamp.wall_ms);
                self.refused_count.set(self.status.refused_series.count());
            }
        }
        let problem = self.problem.clone().or_else(|| Some(self.status.problem()).filter(|it| !it.is_empty()));
        self.group.set_problem(problem.map(|why| format!("in the sums over its job, {why}")));
    }
}
