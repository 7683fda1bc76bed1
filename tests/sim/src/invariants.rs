//! The invariants of a cluster, one per file.

mod answers;
mod blocks;
mod catalogs;
mod deletions;
mod disks;
mod leaders;
mod maps;
mod replicas;
mod shards;
mod slots;
mod snapshots;
mod sums;

use std::sync::Arc;
use std::time::Duration;

use model::TimeRange;
use series::Consistency;

pub(crate) use answers::check_answer;
pub(crate) use sums::Sums;

use crate::Plan;
use crate::cluster::Cluster;
use crate::simulation::{Shared, read_and_check};

/// Checks the invariants continuously during a run.
pub(crate) struct Watcher {
    shared: Shared,
    cluster: Arc<Cluster>,
    least_deleted_age: Duration,
}

impl Watcher {
    pub(crate) fn new(shared: Shared, cluster: Arc<Cluster>, plan: &Plan) -> Self {
        Self { shared, cluster, least_deleted_age: deletions::least_age(plan) }
    }

    pub(crate) async fn run(self) {
        let mut leaders = leaders::Leaders::default();
        let mut maps = maps::Maps::default();
        let mut catalogs = catalogs::Catalogs::default();
        loop {
            leaders.look(&self.shared, &self.cluster);
            maps.look(&self.shared);
            deletions::look(&self.shared, self.least_deleted_age);
            disks::look(&self.shared, &self.cluster);
            snapshots::look(&self.shared, &self.cluster);
            catalogs.look(&self.shared, &self.cluster).await;
            self.shared.clock.sleep(Duration::from_millis(100)).await;
        }
    }
}

/// Checks the invariants that must hold once all faults are over and the cluster has recovered.
pub(crate) async fn check_at_end(shared: &Shared, cluster: &Cluster, plan: &Plan) {
    shards::check(shared).await;
    if !read_and_check(shared, TimeRange::ALL, Consistency::Strong).await {
        shared.violated("the last read was not answered".to_owned());
    }
    slots::check(shared).await;
    blocks::check(shared, plan).await;
    replicas::check(shared, cluster).await;
    snapshots::check(shared, cluster).await;
}
