//! Keeps a single process able to start when its disk is full.
//!
//! The history of such a process shares the disk with its Raft log, and only a running process can remove history. So the process
//! stops storing samples before the disk is full. In case something else fills the disk, the process also keeps a file on it, and
//! deletes that file when it needs the space.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use ingester::Ingester;
use rustix::fs::FallocateFlags;
use stdx::{ByteSize, event};

use crate::process::Process;
use crate::reserve_size::reserve_bytes;

/// The name of the file in the data directory.
const FILE: &str = "reserve";
/// The file exists only on a disk with less room than this, so that it costs nothing on other disks.
const LITTLE_ROOM: ByteSize = ByteSize::gib(2);
const INTERVAL: Duration = Duration::from_secs(5);

/// The sizes on the disk of the data directory, in bytes.
#[derive(Clone, Copy, Debug)]
struct Space {
    disk_bytes: u64,
    free_bytes: u64,
    /// The size of the file; 0 if there is none.
    file_bytes: u64,
}

impl Space {
    fn measure(file: &Path) -> io::Result<Self> {
        let disk = rustix::fs::statvfs(file.parent().unwrap_or(file))?;
        let file_bytes = match fs::metadata(file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            found => found?.len(),
        };
        let [disk_bytes, free_bytes] =
            [disk.f_blocks, disk.f_bavail].map(|blocks| blocks.saturating_mul(disk.f_frsize));
        Ok(Self { disk_bytes, free_bytes, file_bytes })
    }

    fn reserve_bytes(self) -> u64 {
        reserve_bytes(self.disk_bytes)
    }

    /// Whether the disk has no room for samples. The margin beyond the reserve is larger for a disk that was full, so that the process
    /// does not change its mind after each write.
    fn is_full(self, was_full: bool) -> bool {
        let margin_bytes = self.reserve_bytes() / if was_full { 2 } else { 4 };
        let kept_bytes = if self.file_bytes > 0 { 0 } else { self.reserve_bytes() };
        self.free_bytes < kept_bytes + margin_bytes
    }
}

/// Deletes the file of the reserve, so that a start has its space.
///
/// # Errors
/// If the file can't be deleted.
pub(super) fn release(process: &Process) -> Result<()> {
    let file = process.flags.storage.path.join(FILE);
    remove(&file).with_context(|| format!("delete {}", file.display()))
}

/// Starts the task that keeps the reserve, and that makes the ingester refuse samples while only the reserve is left.
pub(super) fn keep(process: &Process, ingester: Arc<Ingester>) {
    let file: PathBuf = process.flags.storage.path.join(FILE);
    let why = format!(
        "no space left on the disk of {}, beyond a reserve: shorten the retention, or enlarge the disk \
         (docs/runbooks/RingwoodDiskFilling.md)",
        process.flags.storage.path.display()
    );
    let (clock, pool) = (process.clock.clone(), process.pools.reading.clone());
    process.tasks.spawn_until_stopped("disk-reserve", async move {
        let mut was_full = false;
        loop {
            let file = file.clone();
            match pool.run(move || adjust(&file, was_full)).await {
                Ok(is_full) if is_full == was_full => {}
                Ok(is_full) => {
                    ingester.refuse_samples(is_full.then(|| why.clone()));
                    match is_full {
                        true => tracing::error!(name: event::LIMIT, why, "samples are refused"),
                        false => tracing::info!(name: event::LIMIT, "the disk has room; samples are stored again"),
                    }
                    was_full = is_full;
                }
                Err(error) => tracing::warn!(%error, "can't keep a reserve on the disk of the data directory"),
            }
            clock.sleep(INTERVAL).await;
        }
    });
}

/// Creates or deletes the file, as the free space requires. Returns whether the disk is full.
fn adjust(file: &Path, was_full: bool) -> io::Result<bool> {
    let space = Space::measure(file)?;
    let is_full = space.is_full(was_full);
    if is_full || space.free_bytes >= 2 * LITTLE_ROOM.bytes() {
        remove(file)?;
    } else if space.file_bytes == 0 && space.free_bytes < LITTLE_ROOM.bytes() && space.reserve_bytes() > 0 {
        match rustix::fs::fallocate(File::create(file)?, FallocateFlags::empty(), 0, space.reserve_bytes()) {
            // The file stays empty on such a file system, and the reserve is then ordinary free space.
            Err(rustix::io::Errno::OPNOTSUPP) => {}
            allocated => allocated?,
        }
    }
    Ok(is_full)
}

fn remove(file: &Path) -> io::Result<()> {
    match fs::remove_file(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_stays_full_when_its_reserve_is_released() {
        let space = |free_bytes, file_bytes| Space { disk_bytes: 1000, free_bytes, file_bytes };
        assert_eq!([space(25, 100), space(24, 100), space(124, 0)].map(|it| it.is_full(false)), [false, true, true]);
        assert_eq!([space(124, 0), space(149, 0), space(150, 0)].map(|it| it.is_full(true)), [true, true, false]);
    }
}
