//! Compaction during a run, with compactors that pause for longer than their lease.

use std::sync::Arc;
use std::time::Duration;

use compactor::{Merger, Settings, ThroughMeta, WorkSource, Worker};
use futures::FutureExt;
use futures::future::BoxFuture;
use ingester::CompactionConfig;
use proto::compaction::{WorkReply, WorkRequest};
use stdx::{CpuPool, RealDisk, Tasks};
use telemetry::Registry;
use transport::RpcError;

use crate::simulation::Shared;
use crate::{Event, World};

const LEASE: Duration = Duration::from_secs(3);
/// How long objects stay in the bucket after they have left the catalog.
pub(crate) const DELETION_DELAY: Duration = Duration::from_secs(10);

/// Short times, so that blocks are merged, runs merged again, and both deleted during the faults.
pub(crate) fn config(is_enabled: bool) -> CompactionConfig {
    let settings =
        Settings { is_enabled, wait_for_shards: LEASE, lease: LEASE, open_day_runs: 1, ..Settings::default() };
    CompactionConfig { settings, deletion_delay: DELETION_DELAY, undo_period: DELETION_DELAY, is_compactor: false }
}

/// Starts two compactors. While both are paused, ingesters do their tasks a second time.
pub(crate) fn start(shared: &Shared, tasks: &Tasks) {
    for number in 0..2 {
        let source = Arc::new(Pausing(ThroughMeta(shared.outsider.client.clone()), shared.clone()));
        let worker = worker(&shared.world, format!("compactor {number}"), shared.rng.u64(), source);
        tasks.spawn_until_stopped("compactor", worker.run());
    }
}

pub(crate) fn worker(world: &World, name: String, incarnation: u64, source: Arc<dyn WorkSource>) -> Worker {
    // Files of this size stay in memory, so the disk is never used.
    let disk = Arc::new(RealDisk);
    let merger = Merger::new(world.bucket.clone(), CpuPool::inline(), disk, "unused".into(), &Registry::new());
    Worker { name, incarnation, is_stand_in: false, source, merger, clock: world.clock.clone() }
}

/// Delays the start of some tasks, and the reports of some results.
struct Pausing(ThroughMeta, Shared);

impl Pausing {
    async fn pause_sometimes(&self) {
        let Shared { world, clock, rng, .. } = &self.1;
        if rng.below(4) == 0 {
            world.coverage.note(Event::CompactorPaused);
            clock.sleep(rng.duration(LEASE, 5 * LEASE)).await;
        }
    }
}

impl WorkSource for Pausing {
    fn work(&self, request: WorkRequest) -> BoxFuture<'_, Result<WorkReply, RpcError>> {
        async move {
            if request.outcome.is_some() {
                self.pause_sometimes().await;
            }
            let reply = self.0.work(request).await?;
            if reply.task.is_some() {
                self.pause_sometimes().await;
            }
            Ok(reply)
        }
        .boxed()
    }
}
