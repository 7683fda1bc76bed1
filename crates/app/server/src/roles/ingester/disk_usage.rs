//! Measures the files of an ingester, for metrics and for `--storage.disk-limit`.

use std::sync::Arc;
use std::time::Duration;

use ingester::{Ingester, Resource};
use telemetry::Gauge;

use crate::file_size::bytes_at;
use crate::process::Process;

const INTERVAL: Duration = Duration::from_secs(30);

pub(super) fn watch(process: &Process, ingester: &Arc<Ingester>) {
    let gauge = |name, help| -> Gauge { process.registry.register(name, help, Gauge::default()) };
    let used = gauge("ingester_disk_bytes", "Size of the ingester's log and snapshots.");
    let free = gauge("ingester_filesystem_free_bytes", "Free space of the file system with the ingester's data.");
    let size = gauge("ingester_filesystem_size_bytes", "Size of the file system with the ingester's data.");
    let limit = process.flags.storage.disk_limit;
    gauge("ingester_disk_limit_bytes", "Size of log and snapshots above which new series are refused; 0 for no limit.")
        .set(limit.map_or(0, |limit| limit.bytes() as i64));
    let folder = process.flags.storage.path.join("node");
    let ingester = ingester.clone();
    let clock = process.clock.clone();
    let pool = process.pools.reading.clone();
    process.tasks.spawn_until_stopped("disk-usage", async move {
        loop {
            let folder = folder.clone();
            let measure = move || std::io::Result::Ok((bytes_at(&folder)?, rustix::fs::statvfs(&folder)?));
            match pool.run(measure).await {
                Ok((bytes, disk)) => {
                    free.set(disk.f_bavail.saturating_mul(disk.f_frsize) as i64);
                    size.set(disk.f_blocks.saturating_mul(disk.f_frsize) as i64);
                    used.set(bytes as i64);
                    ingester.refuse_new_series(Resource::Disk, limit.filter(|limit| bytes > limit.bytes()).map(|limit| {
                        format!("the node's files exceed {limit}: raise --storage.disk-limit (Helm: ingester.persistentVolume.size)")
                    }));
                }
                Err(error) => tracing::warn!(%error, "can't measure the files of the ingester"),
            }
            clock.sleep(INTERVAL).await;
        }
    });
}
