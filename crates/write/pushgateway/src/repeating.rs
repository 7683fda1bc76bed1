//! Stores the last values of groups in every interval.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use membership::{Assignment, ItemWork, RingMember};
use model::{RingName, TargetId};
use row_writer::{BufferedSeries, ComputedTick, Sink};
use stdx::{Clock, Tasks};
use telemetry::Counter;
use tokio::sync::watch;

use crate::filtering::Filtering;
use crate::store::{Known, Versioned, site_of};

/// The task that stores the last values of the groups that this process owns.
pub(crate) struct Repeating {
    pub(crate) ring: RingName,
    pub(crate) interval_ms: i64,
    pub(crate) known: Arc<Known>,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) clock: Clock,
    pub(crate) failures: Counter,
    pub(crate) filtering: Filtering,
}

pub(crate) fn whole_ms(interval: &watch::Receiver<Duration>) -> i64 {
    i64::try_from(interval.borrow().as_millis()).unwrap_or(i64::MAX).max(1)
}

impl Repeating {
    pub(crate) async fn run(mut self, mut member: RingMember, mut interval: watch::Receiver<Duration>) {
        let mut stored: HashMap<TargetId, BufferedSeries> = HashMap::new();
        self.assign(&mut member);
        let mut next = self.tick_before(self.clock.wall_ms()) + self.interval_ms;
        loop {
            let now_ms = self.clock.wall_ms();
            if next - now_ms > self.interval_ms {
                // The clock was set back.
                next = self.tick_before(now_ms) + self.interval_ms;
            }
            let pause = Duration::from_millis((next - now_ms).max(0).unsigned_abs());
            tokio::select! {
                () = member.changed() => drop(self.assign(&mut member)),
                () = self.known.changed.notified() => drop(self.assign(&mut member)),
                Ok(()) = interval.changed() => {
                    self.interval_ms = whole_ms(&interval);
                    next = self.tick_before(self.clock.wall_ms()) + self.interval_ms;
                }
                () = self.clock.sleep(pause) => {
                    let (items, assignment) = self.assign(&mut member);
                    self.store_all(&items, &assignment, next, &mut stored, member.work()).await;
                    // Missed intervals are left out.
                    next = self.tick_before(self.clock.wall_ms()).max(next) + self.interval_ms;
                }
            }
        }
    }

    fn tick_before(&self, time_ms: i64) -> i64 {
        time_ms - time_ms.rem_euclid(self.interval_ms)
    }

    fn assign(&self, member: &mut RingMember) -> (Vec<TargetId>, Assignment) {
        let items: Vec<TargetId> = self.known.groups.lock().keys().copied().collect();
        let assignment = member.assign(&items);
        member.begun(&items, &assignment);
        (items, assignment)
    }

    /// Stores the last values of all owned groups, and ends the series of deleted ones. Does not wait for the shards: while they
    /// are away, the values of each interval queue in the buffer.
    async fn store_all(
        &self,
        items: &[TargetId],
        assignment: &Assignment,
        tick_ms: i64,
        stored: &mut HashMap<TargetId, BufferedSeries>,
        tasks: &Tasks,
    ) {
        let at = ComputedTick {
            tick_ms,
            timestamp_ms: tick_ms,
            interval_ms: self.interval_ms,
            owner_epoch: assignment.epoch,
        };
        let mut before = std::mem::take(stored);
        let mut due: Vec<(TargetId, Versioned, BufferedSeries)> = Vec::new();
        {
            let groups = self.known.groups.lock();
            for (id, work) in items.iter().zip(&assignment.work) {
                let series = before.remove(id);
                let known = groups.get(id);
                let Some(known) = known else { continue };
                // The site of a group may change when the shard map is loaded, which has the label that names sites.
                let site = site_of(&known.group.labels, &*self.sink);
                let series = match (work, series.filter(|series| series.site() == site)) {
                    (ItemWork::Own | ItemWork::HandOver, Some(series)) => series,
                    (ItemWork::Own, None) => BufferedSeries::new(self.ring.clone(), known.tenant.clone(), *id, site),
                    // Another receiver owns it.
                    (ItemWork::HandOver, None) | (ItemWork::Stop, _) => continue,
                };
                due.push((*id, known.clone(), series));
            }
        }
        for (id, known, mut series) in due {
            self.store_group(&known, &mut series, at, tasks);
            stored.insert(id, series);
            tokio::task::consume_budget().await;
        }
    }

    /// Sends the last values of a group, and reports earlier ones that were not stored.
    fn store_group(&self, known: &Versioned, series: &mut BufferedSeries, at: ComputedTick, tasks: &Tasks) {
        let outcomes = series.take_outcomes();
        let invalid =
            series.send(&self.sink, tasks, at, self.filtering.apply(&known.tenant, known.group.series())).err();
        let faults = outcomes.into_iter().chain(invalid.map(Err)).filter_map(|outcome| match outcome {
            Ok(stored) => stored.refused.map(|(count, why)| format!("{count} series were refused: {why}")),
            Err(fault) => Some(fault.to_string()),
        });
        let faults: Vec<String> = faults.collect();
        if let Some(fault) = faults.last() {
            self.failures.inc_by(faults.len() as u64);
            tracing::warn!(group = ?known.group.labels, fault, "can't store pushed metrics");
        }
    }
}
