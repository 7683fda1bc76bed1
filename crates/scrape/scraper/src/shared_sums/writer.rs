//! Sends the rows of a group.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::FEATURE_LEVEL;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use membership::Ownership;
use model::{RingName, TargetId};
use proto::entry::Outcome;
use row_writer::{Header, Pacing, PartOrder, Shipment, Shipped, Stamp, TargetRows};
use stdx::{Clock, CpuPool, Tasks};
use tokio::sync::watch;

use super::group::{Group, Key};
use super::row::{EncodedRow, Row};
use crate::metrics::Metrics;
use crate::progress::{Progress, RefusedCount};
use crate::status::{ScrapeStatus, StoredRow};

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
    /// What shards have answered, as for a real target.
    status: ScrapeStatus,
    /// Why the last row lacks a result.
    problem: Option<String>,
    refused_count: RefusedCount,
    under_way: FuturesUnordered<BoxFuture<'static, Vec<Shipped>>>,
}

impl SumContext {
    /// Ends the sums of a target now. Unlike a final record, a row also tells a shard the membership version of a target that has no
    /// series yet.
    pub(super) fn send_empty_row(&self, key: &Key, target: TargetId, epoch: u64) -> BoxFuture<'static, Vec<Shipped>> {
        let header = self.header(key, target, epoch, self.clock.wall_ms());
        let row = Row::default().encode("", &mut TargetRows::default(), header.stamp, header.stamp.tick_ms);
        self.pacing.send(Shipment::rows(&header, row.parts), PartOrder::AfterParents)
    }

    fn header(&self, key: &Key, target: TargetId, owner_epoch: u64, tick_ms: i64) -> Header {
        Header {
            ring: self.ring.clone(),
            feature_level: FEATURE_LEVEL,
            tenant: key.tenant.clone(),
            target,
            owner_epoch,
            interval_ms: key.schedule().interval_ms(),
            failed_without_lease: false,
            site: None,
            writer: 0,
            stamp: Stamp { tick_ms, timestamp_ms: tick_ms, wall_ms: self.clock.wall_ms() },
        }
    }
}

impl Writer {
    pub(super) fn new(context: Arc<SumContext>, group: Arc<Group>) -> Self {
        Self {
            target: group.key.target_of(&context.scraper),
            refused_count: RefusedCount::new(context.progress.clone()),
            context,
            group,
            layouts: TargetRows::default(),
            has_ended: false,
            status: ScrapeStatus::default(),
            problem: None,
            under_way: FuturesUnordered::new(),
        }
    }

    /// Waits for the next row, and sends it. Returns whether the series have ended.
    pub(super) async fn write_next_row(&mut self) -> bool {
        let (tick_ms, interval_ms) = (self.group.next_row_ms(), self.group.schedule.interval_ms());
        // The rules of the site wait for a planned scrape.
        let _planned = self.context.progress.plan(tick_ms, Duration::ZERO);
        let (row, tick_ms) = match self.next_row(tick_ms).await {
            Some(row) => (row, tick_ms),
            // The next scraper may have another name, and would then not end these series.
            None => (Row::default(), self.context.clock.wall_ms().max(tick_ms - interval_ms + 1)),
        };
        if row.is_empty() && self.has_ended {
            return true;
        }
        self.has_ended = row.is_empty();
        let ownership = self.context.ownership.borrow().clone();
        // The earliest increase in the row follows a tick that is up to two intervals older.
        let absence = ownership.epoch_of_absence(tick_ms - 2 * interval_ms);
        let header = self.context.header(&self.group.key, self.target, absence.unwrap_or(ownership.epoch()), tick_ms);
        self.send_row(row, Header { failed_without_lease: absence.is_some(), ..header }).await;
        self.has_ended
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
            if let Some(row) = is_due.then(|| group.close_row()).flatten() {
                return Some(row);
            }
            let is_last = |ownership: &Ownership| ownership.is_leaving() && !ownership.has_successors();
            if !group.has_members() && is_last(&self.context.ownership.borrow()) {
                group.discard_rows();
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
            (std::mem::take(&mut self.layouts), self.group.key.instance_of(&self.context.scraper));
        let (stamp, since_ms) = (header.stamp, header.stamp.tick_ms - header.interval_ms);
        let encoding = move || (row.encode(&instance, &mut layouts, stamp, since_ms), layouts);
        let (EncodedRow { parts, problem }, layouts) = self.context.cpu.run(encoding).await;
        (self.layouts, self.problem) = (layouts, problem);
        self.context.metrics.samples.inc_by(parts.iter().map(|part| u64::from(part.samples)).sum());
        let order = self.layouts.part_order(stamp.tick_ms);
        self.under_way.push(self.context.pacing.send(Shipment::rows(&header, parts), order));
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
