//! Keeps a single process running when its disk is full.
//!
//! No other process has its data, and only a running process can remove history from the disk. So the process refuses samples before
//! the disk is full, and a write of the Raft log or of a snapshot that finds no room waits for it. Reads need no writes, and go on.
//!
//! A start must write before it can answer queries, and so must a command that removes history. In case another program fills the disk,
//! the process keeps a file on it for these. That program may take whatever is released, so the file is released in parts: one half
//! when the disk is full, and half of the rest whenever a start finds no room.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use ingester::Ingester;
use parking_lot::Mutex;
use rustix::fs::FallocateFlags;
use stdx::{ByteSize, event};
use tokio::sync::watch;

use crate::process::Process;
use crate::reserve_size::reserve_bytes;

/// The name of the file in the data directory.
const FILE: &str = "reserve";
/// The file exists only on a disk with less room than this, so that it costs nothing on other disks.
const LITTLE_ROOM: ByteSize = ByteSize::gib(2);
/// How often the disk is measured.
const INTERVAL: Duration = Duration::from_secs(1);
/// How often a write that waits looks for room. It does so several times in each [`INTERVAL`], which keeps the disk counted as full.
const WRITE_PAUSE: Duration = Duration::from_millis(250);
/// With less room than this, it is not worth opening the Raft log again.
const ROOM_FOR_LOG: ByteSize = ByteSize::kib(256);

/// The reserve on the disk of a single process.
pub(super) struct DiskReserve {
    file: PathBuf,
    /// The message for senders and operators.
    why: String,
    refusal_of_samples: watch::Sender<Option<String>>,
    state: Mutex<State>,
}

struct State {
    /// Whether the ingester has yet to become ready.
    is_starting: bool,
    /// Whether a write has found no room since the last measurement. That can't be measured if it lacks a quota or inodes.
    has_waiting_write: bool,
}

/// The sizes on the disk of the data directory, in bytes.
#[derive(Clone, Copy, Debug)]
struct Space {
    disk_bytes: u64,
    free_bytes: u64,
    /// The size of the file; 0 if there is none.
    file_bytes: u64,
}

impl DiskReserve {
    /// `None` for a node of a cluster, which stops when its disk is full, so that other replicas take over.
    ///
    /// # Errors
    /// If such a node was a single process, and its file can't be deleted.
    pub(super) fn of(process: &Process) -> Result<Option<Arc<Self>>> {
        let folder = &process.flags.storage.path;
        let file = folder.join(FILE);
        if !process.flags.is_single_process() {
            remove(&file).with_context(|| format!("delete {}", file.display()))?;
            return Ok(None);
        }
        let why = format!(
            "no space left on the disk of {}, beyond a reserve: delete other files, shorten the retention, or enlarge the disk \
             (docs/runbooks/RingwoodDiskFilling.md)",
            folder.display()
        );
        let state = Mutex::new(State { is_starting: true, has_waiting_write: false });
        Ok(Some(Arc::new(Self { file, why, refusal_of_samples: process.refusal_of_samples.clone(), state })))
    }

    /// Starts the task that keeps the file, and that makes the process refuse samples while only the reserve is left.
    pub(super) fn keep(self: Arc<Self>, process: &Process, ingester: Arc<Ingester>) {
        let (clock, pool) = (process.clock.clone(), process.pools.reading.clone());
        process.tasks.spawn_until_stopped("disk-reserve", async move {
            let mut is_ready = false;
            loop {
                let reserve = self.clone();
                if let Err(error) = pool.run(move || reserve.adjust(is_ready)).await {
                    tracing::warn!(%error, "can't keep a reserve on the disk of the data directory");
                }
                clock.sleep(INTERVAL).await;
                is_ready = is_ready || ingester.readiness().is_ok();
            }
        });
    }

    /// Blocks a write that has found no room for a moment. Returns whether the disk may have room for `needed` now.
    pub(super) fn wait_for_room(&self, needed: ByteSize) -> bool {
        {
            let mut state = self.state.lock();
            state.has_waiting_write = true;
            self.set_full(true);
        }
        #[expect(clippy::disallowed_methods, reason = "the thread of a blocking write waits for a real disk")]
        std::thread::sleep(WRITE_PAUSE);
        // If the disk can't be measured, the write reports what is wrong with it.
        !Space::measure(&self.file).is_ok_and(|space| space.free_bytes < needed.bytes())
    }

    /// The same for a write of the Raft log, which gets a part of the file at once if the process is starting.
    pub(super) fn wait_for_room_for_log(&self) -> bool {
        let has_released = self.release_for_start().unwrap_or_else(|error| {
            tracing::warn!(%error, "can't release the reserve on the disk of the data directory");
            false
        });
        has_released || self.wait_for_room(ROOM_FOR_LOG)
    }

    /// Returns whether a part of the file was released.
    fn release_for_start(&self) -> io::Result<bool> {
        let mut state = self.state.lock();
        let file_bytes = Space::measure(&self.file)?.file_bytes;
        if !state.is_starting || file_bytes == 0 {
            return Ok(false);
        }
        state.has_waiting_write = true;
        shorten(&self.file, file_bytes / 2).map(|()| true)
    }

    /// Decides whether the disk is full, and gives the file the size that the free space requires.
    fn adjust(&self, is_ready: bool) -> io::Result<()> {
        let mut state = self.state.lock();
        let has_waiting_write = std::mem::take(&mut state.has_waiting_write);
        state.is_starting &= has_waiting_write || !is_ready;
        let space = Space::measure(&self.file)?;
        let was_full = self.refusal_of_samples.borrow().is_some();
        let is_full = has_waiting_write || space.is_full(was_full);
        self.set_full(is_full);
        let reserve_bytes = space.reserve_bytes();
        if is_full && space.file_bytes > reserve_bytes / 2 {
            shorten(&self.file, reserve_bytes / 2)
        } else if space.free_bytes >= 2 * LITTLE_ROOM.bytes() {
            remove(&self.file)
        } else if !is_full && space.file_bytes < reserve_bytes && space.free_bytes < LITTLE_ROOM.bytes() {
            allocate(&self.file, reserve_bytes)
        } else {
            Ok(())
        }
    }

    fn set_full(&self, is_full: bool) {
        if self.refusal_of_samples.borrow().is_some() == is_full {
            return;
        }
        self.refusal_of_samples.send_replace(is_full.then(|| self.why.clone()));
        match is_full {
            true => tracing::error!(name: event::LIMIT, why = self.why, "samples are refused"),
            false => tracing::info!(name: event::LIMIT, "the disk has room; samples are stored again"),
        }
    }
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
        self.free_bytes < self.reserve_bytes().saturating_sub(self.file_bytes) + margin_bytes
    }
}

fn allocate(file: &Path, bytes: u64) -> io::Result<()> {
    let file = File::options().write(true).create(true).truncate(false).open(file)?;
    match rustix::fs::fallocate(file, FallocateFlags::empty(), 0, bytes) {
        // The file stays empty on such a file system, and the reserve is then ordinary free space.
        Err(rustix::io::Errno::OPNOTSUPP) => Ok(()),
        allocated => Ok(allocated?),
    }
}

fn shorten(file: &Path, bytes: u64) -> io::Result<()> {
    File::options().write(true).open(file)?.set_len(bytes)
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
        assert_eq!([space(74, 50), space(99, 50), space(100, 50)].map(|it| it.is_full(true)), [true, true, false]);
    }
}
