//! The invariants of a cluster, one per file.

mod answers;
mod blocks;
mod catalogs;
mod deletions;
mod disks;
mod holds;
mod leaders;
mod maps;
mod overlaps;
mod replicas;
mod shards;
mod slots;
mod snapshots;
mod sums;

use std::sync::Arc;
use std::time::Duration;

use model::TimeRange;
use parking_lot::Mutex;
use series::Consistency;

pub(crate) use answers::check_answer;
pub(crate) use sums::Sums;

use crate::Plan;
use crate::cluster::Cluster;
use crate::simulation::{Shared, read_and_check};

/// Checks the invariants continuously during a run, and at its end.
pub(crate) struct Watcher {
    shared: Shared,
    cluster: Arc<Cluster>,
    least_deleted_age: Duration,
    overlaps: Mutex<overlaps::Overlaps>,
}

impl Watcher {
    pub(crate) fn new(shared: Shared, cluster: Arc<Cluster>, plan: &Plan) -> Self {
        Self { shared, cluster, least_deleted_age: deletions::least_age(plan), overlaps: Mutex::default() }
    }

    pub(crate) async fn run(&self) {
        let mut leaders = leaders::Leaders::default();
        let mut maps = maps::Maps::default();
        let mut catalogs = catalogs::Catalogs::default();
        loop {
            leaders.look(&self.shared, &self.cluster);
            maps.look(&self.shared);
            deletions::look(&self.shared, self.least_deleted_age);
            holds::look(&self.shared);
            self.overlaps.lock().look(&self.shared);
            disks::look(&self.shared, &self.cluster);
            snapshots::look(&self.shared, &self.cluster);
            catalogs.look(&self.shared, &self.cluster).await;
            self.shared.clock.sleep(Duration::from_millis(100)).await;
        }
    }

    /// Checks the invariants that must hold once all faults are over and the cluster has recovered.
    pub(crate) async fn check_at_end(&self) {
        let Self { shared, cluster, .. } = self;
        shards::check(shared).await;
        if !read_and_check(shared, TimeRange::ALL, Consistency::Strong).await {
            shared.violated("the last read was not answered".to_owned());
        }
        slots::check(shared).await;
        blocks::check(shared).await;
        self.overlaps.lock().check(shared);
        replicas::check(shared, cluster).await;
        snapshots::check(shared, cluster).await;
    }
}
