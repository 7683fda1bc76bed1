//! Sums the series of the targets that this scraper owns: `docs/adr/0028-dropping-from-the-centre.md`.
//!
//! An entry that names `instance` turns the series of 200 pods into one series for each scraper. The targets with the same tenant,
//! job and interval form a *group*. A group is stored like one more target, whose row has the scrapes of one interval.

mod fences;
mod group;
mod row;
mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::FutureExt;
use membership::Ownership;
use parking_lot::Mutex;

use self::fences::Fences;
pub(crate) use self::group::{Counted, Member};
use self::group::{Group, Key};
pub(crate) use self::writer::SumContext;
use self::writer::Writer;
use crate::target::Target;

/// The groups of a scraper. Cheap to clone.
#[derive(Clone)]
pub(crate) struct SharedSums {
    context: Arc<SumContext>,
    groups: Arc<Mutex<BTreeMap<Key, Arc<Group>>>>,
    fences: Arc<Mutex<Fences>>,
}

impl SharedSums {
    pub(crate) fn new(context: SumContext) -> Self {
        Self { context: Arc::new(context), groups: Arc::default(), fences: Arc::default() }
    }

    /// Adds a target to its group, whose rows then wait for the scrapes of that target from a tick in ms on.
    pub(crate) fn join(&self, job: &str, target: &Target, tick_ms: i64) -> Member {
        let key = self.key(job, target);
        let mut groups = self.groups.lock();
        let group = groups.entry(key.clone()).or_insert_with(|| {
            let group = Arc::new(Group::new(key, self.context.clock.wall_ms()));
            self.context.tasks.spawn_until_stopped("shared-sums", self.clone().write(group.clone()));
            group
        });
        group.join(target.id, tick_ms)
    }

    /// Ends the sums that departed scrapers may have over some targets of a job.
    pub(crate) fn end_departed<'a>(&self, ownership: &Ownership, job: &str, targets: impl Iterator<Item = &'a Target>) {
        let mut fences = self.fences.lock();
        fences.follow(ownership);
        if fences.is_empty() {
            return;
        }
        let mut seen = BTreeSet::new();
        for key in targets.filter(|it| seen.insert((&it.tenant, it.interval))).map(|it| self.key(job, it)) {
            for (target, epoch) in fences.take_due(&key) {
                let sent = self.context.send_empty_row(&key, target, epoch);
                self.context.tasks.spawn_until_stopped("end-sums", sent.map(drop));
            }
        }
    }

    fn key(&self, job: &str, target: &Target) -> Key {
        let (ring, tenant) = (self.context.ring.clone(), target.tenant.clone());
        Key { ring, tenant, job: job.to_owned(), interval: target.interval }
    }

    /// Writes the rows of a group until it has no members and no series.
    async fn write(self, group: Arc<Group>) {
        let _unfinished = self.context.progress.begin_sums(group.key.interval);
        let mut writer = Writer::new(self.context.clone(), group.clone());
        loop {
            let has_ended = writer.write_next_row().await;
            // A target joins while this lock is held, so it can't join a group whose writer has stopped.
            let mut groups = self.groups.lock();
            if has_ended && group.is_idle() {
                groups.remove(&group.key);
                break;
            }
        }
        writer.finish().await;
    }
}
