//! Ends the series of a target that was removed from discovery, except for those that a successor writes.
//!
//! A target that changes its address, its parameters or its job is another target, usually with another owner and in another shard.
//! Prometheus writes the markers of the former one an interval late, so that they are out of order in the series that go on. Shards
//! can't know that. So the former owner waits as long, requests the page of each possible successor once, and tells the shard
//! which series go on. Nothing of these pages is stored.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::{join, join_all};
use futures::{FutureExt, StreamExt};
use model::Labels;
use proto::entry::Outcome;
use row_writer::{PartOrder, Shipment, Shipped, Stamp};

use super::{Order, Outcomes, ScrapeLoop, Settings, Shared};
use crate::fetch::{History, fetch};
use crate::memory::TargetMemory;
use crate::page::Pages;
use crate::schedule::Schedule;

/// The series that a successor writes.
struct Continued {
    series: Vec<Labels>,
    /// Whether its scrape has failed, so that it has only its report series.
    has_failed: bool,
}

impl ScrapeLoop {
    /// Writes the staleness markers for `tick_ms`, the first tick without a scrape. Returns false if a new order arrives first.
    pub(super) async fn end(&mut self, order: &Order, schedule: Schedule, tick_ms: i64, is_leaving: bool) -> bool {
        let shared = self.shared.clone();
        let target = &order.settings.target;
        let varying = varying_labels(&target.labels, self.pages.layouts.series());
        self.refused_count.set(0);
        self.dropped_count.clear();
        if !is_leaving && !self.wait_until(tick_ms).await {
            return false;
        }
        let had_successors = !shared.pools.successors(target, &varying).is_empty();
        if !is_leaving && !self.wait_until(tick_ms.saturating_add(schedule.interval_ms())).await {
            return false;
        }
        let successors = shared.pools.successors(target, &varying);
        if successors.iter().any(|successor| successor.target.id == target.id) {
            // Its job was removed and added again. The loop of the new job has the series.
            self.forget_pages();
            return true;
        }
        let continued = self.settle_during(join_all(successors.into_iter().map(|it| shared.continued_by(it)))).await;
        // A successor that has failed or is gone may have written the series after the tick.
        let is_uncertain = continued.iter().any(|it| it.has_failed) || had_successors && continued.is_empty();
        let wall_ms = shared.clock.wall_ms();
        let timestamp_ms = if is_uncertain { wall_ms } else { tick_ms.min(wall_ms) };
        let timestamp_ms = self.newest_ms.map_or(timestamp_ms, |newest| timestamp_ms.max(newest + 1));
        let stamp = Stamp { tick_ms: tick_ms.min(timestamp_ms), timestamp_ms, wall_ms };
        let continued: BTreeSet<Labels> = continued.into_iter().flat_map(|it| it.series).collect();
        self.send_final_records(order, schedule, stamp, &Vec::from_iter(continued)).await;
        true
    }

    fn forget_pages(&mut self) {
        self.pages = Pages::default();
        self.memory = TargetMemory::new(&self.shared.memory);
    }

    /// Ends all parts of the target. If this scraper has taken it over and never scraped it, only the shards know their number.
    async fn send_final_records(&mut self, order: &Order, schedule: Schedule, stamp: Stamp, continued: &[Labels]) {
        self.send_withheld();
        let header = self.header(order, schedule, stamp);
        // If the target is discovered again, its series start from scratch.
        let known = self.pages.layouts.part_count();
        self.forget_pages();
        let records = move |parts| Shipment::final_records(&header, parts, continued);
        if known > 0 {
            return self.send_behind_rows(stamp, records(known));
        }
        // Part 0 of a whole target has all continued series, whichever of them it has to spare.
        let first = self.shared.pacing.send(records(1), PartOrder::Together);
        let mut orders = self.orders.clone();
        let shipped = tokio::select! {
            shipped = self.settle_during(first) => shipped,
            // The record stays in the buffer.
            _ = orders.wait_for(|order| order.work == super::Work::Scrape) => return,
        };
        let reported = shipped.iter().filter_map(Shipped::reported_parts).max();
        if let Some(parts) = reported.filter(|parts| *parts > 1 && parts.is_power_of_two()) {
            self.send(stamp, records(parts).split_off(1), PartOrder::Together);
        }
    }

    /// Sends final records now, so that the disk buffer has them, and again if they may have overtaken the target's rows. After a
    /// long outage a shard has forgotten the target: it asks for the rows again, and has nothing to end before they arrive.
    fn send_behind_rows(&mut self, stamp: Stamp, records: Vec<Shipment>) {
        if self.under_way.is_empty() {
            return self.send(stamp, records, PartOrder::Together);
        }
        self.newest_ms = self.newest_ms.max(Some(stamp.timestamp_ms));
        let rows = std::mem::take(&mut self.under_way);
        let pacing = self.shared.pacing.clone();
        let first_attempt = pacing.send(records.clone(), PartOrder::Together);
        let both = async move {
            let (mut shipped, ends) = join(rows.concat(), first_attempt).await;
            let is_incomplete = ends.iter().any(has_ended_nothing);
            shipped.extend(ends);
            if is_incomplete {
                shipped.extend(pacing.send(records, PartOrder::Together).await);
            }
            shipped
        };
        self.under_way.push(both.boxed());
    }
}

fn has_ended_nothing(end: &Shipped) -> bool {
    matches!(&end.delivery, Some(Ok(answer)) if answer.outcome() == Outcome::Duplicate)
}

impl Shared {
    /// Scrapes a target without storing anything.
    async fn continued_by(self: &Arc<Self>, successor: Arc<Settings>) -> Continued {
        let start = self.clock.now();
        let wall_ms = self.clock.wall_ms();
        let shared = self.clone();
        let stamp = Stamp { tick_ms: wall_ms, timestamp_ms: wall_ms, wall_ms };
        let history = History { charge: TargetMemory::new(&self.memory).charge(), last_body_bytes: 0 };
        let fetched = fetch(successor.clone(), self.user_agent.clone(), self.clock.clone(), history).await;
        let reading = self.cpu.run(move || {
            let Outcomes { pages, error, .. } = shared.read(Pages::default(), &successor, fetched, stamp, start);
            Continued { series: pages.layouts.series().collect(), has_failed: error.is_some() }
        });
        reading.await
    }
}

/// The names of the labels of a target that some of its series lack or have with another value, because of `honor_labels` or
/// `metric_relabel_configs`. A target that differs in these labels may write the same series.
fn varying_labels(target: &Labels, series: impl Iterator<Item = Labels>) -> Vec<&str> {
    let mut varying = BTreeSet::new();
    for labels in series {
        varying.extend(target.iter().filter(|(name, value)| labels.get(name) != Some(value)).map(|(name, _)| name));
    }
    Vec::from_iter(varying)
}
