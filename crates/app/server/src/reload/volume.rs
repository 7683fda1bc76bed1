//! Measures the volume of the bucket, for the default size limit of a new cluster.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use stdx::ByteSize;
use transport::Role;

use crate::process::Process;

/// How soon the limit follows a disk that was enlarged.
const INTERVAL: Duration = Duration::from_secs(10);

/// A volume from which the default size limit is derived.
pub(super) enum Volume {
    /// The volume of an object store, whose size `--bucket.volume-size` gives.
    Declared(ByteSize),
    /// The disk that has this folder, which is the default bucket.
    OfFolder(PathBuf),
}

impl Volume {
    /// `None` if the flags of the process rule out the default size limit.
    pub(super) fn of(process: &Process) -> Option<Self> {
        let flags = &process.flags.storage;
        // A retention flag counts even if its value is 0, which means no limit.
        if !process.flags.has(Role::Ingester) || flags.retention_time.is_some() || flags.retention_size.is_some() {
            return None;
        }
        let default_folder = bucket::folder_of(process.bucket.url()).filter(|_| flags.bucket_url.is_none());
        flags.bucket_volume_size.map(Self::Declared).or(default_folder.map(|folder| Self::OfFolder(folder.into())))
    }

    /// The default size limit; `None` if the size of the volume is nominal, or is not known.
    pub(super) fn limit(&self) -> Option<ByteSize> {
        match self {
            Self::Declared(size) => retention::default_limit(*size),
            Self::OfFolder(folder) => limit_of(folder),
        }
    }

    /// Starts the task that updates the limit of the process when the disk changes its size.
    pub(super) fn follow(&self, process: &Process) {
        let Self::OfFolder(folder) = self else { return };
        let (folder, limits) = (folder.clone(), process.retention.clone());
        let (clock, pool) = (process.clock.clone(), process.pools.reading.clone());
        process.tasks.spawn_until_stopped("bucket-volume", async move {
            loop {
                clock.sleep(INTERVAL).await;
                let folder = folder.clone();
                let Some(measured) = pool.run(move || limit_of(&folder)).await else { continue };
                limits.send_if_modified(|limits| {
                    let known = limits.as_mut().and_then(|limits| limits.total.as_mut());
                    known.is_some_and(|known| std::mem::replace(known, measured) != measured)
                });
            }
        });
    }
}

/// The size of the disk that has a folder; 0 if its file system reports no size.
pub(super) fn disk_size(folder: &Path) -> io::Result<ByteSize> {
    let disk = rustix::fs::statvfs(folder)?;
    Ok(ByteSize(disk.f_blocks.saturating_mul(disk.f_frsize)))
}

fn limit_of(folder: &Path) -> Option<ByteSize> {
    let size = disk_size(folder).inspect_err(|error| {
        tracing::warn!(%error, folder = %folder.display(), "can't measure the disk of the bucket for the default size limit");
    });
    retention::default_limit(size.ok()?)
}
