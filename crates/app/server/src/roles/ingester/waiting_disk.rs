//! The disk of a single process, on which the files of snapshots wait for room.

use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use stdx::{ByteSize, Disk, Entry, NewFile, RealDisk, Tasks};

use super::disk_reserve::DiskReserve;

/// Repeats [`Disk::write_atomic`] while the disk is full, because a Raft group whose snapshot fails can't go on. Scratch files are
/// written with the other methods, which fail: the shipping and compaction that write them try again later.
pub(super) struct WaitingDisk {
    pub(super) reserve: Arc<DiskReserve>,
    /// The wait ends when these stop.
    pub(super) tasks: Tasks,
}

impl Disk for WaitingDisk {
    fn write_atomic(&self, path: &Path, parts: &[&[u8]]) -> io::Result<()> {
        let size = ByteSize(parts.iter().map(|part| part.len() as u64).sum());
        loop {
            let error = match RealDisk.write_atomic(path, parts) {
                Err(error) if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) => {
                    error
                }
                written => return written,
            };
            while !self.tasks.is_stopped() && !self.reserve.wait_for_room(size) {}
            if self.tasks.is_stopped() {
                return Err(error);
            }
        }
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn NewFile>> {
        RealDisk.create(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        RealDisk.rename(from, to)
    }

    fn create_folder(&self, folder: &Path) -> io::Result<bool> {
        RealDisk.create_folder(folder)
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        RealDisk.sync_folder(folder)
    }

    fn map(&self, path: &Path) -> io::Result<Bytes> {
        RealDisk.map(path)
    }

    fn entries(&self, folder: &Path) -> io::Result<Vec<Entry>> {
        RealDisk.entries(folder)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        RealDisk.remove(path)
    }

    fn remove_folder(&self, folder: &Path) -> io::Result<()> {
        RealDisk.remove_folder(folder)
    }
}
