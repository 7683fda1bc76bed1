//! The handle of RocksDB, which is replaced after the disk was full.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{MappedRwLockReadGuard, RwLock, RwLockReadGuard};
use raftlog::LogLost;
use rocksdb::DB;

use super::{OpenError, open_db, open_read_only, to_io};

/// What the log does when its disk is full.
#[derive(Clone)]
pub enum WhenFull {
    /// The write fails, and all later ones too. This suits a node whose shards go on with other replicas.
    Fail,
    /// The write and all later ones wait, while reads go on. The function is called until a write succeeds. It blocks for a moment,
    /// and returns whether the disk may have room.
    Wait(Arc<dyn Fn() -> bool + Send + Sync>),
}

/// The database of a log.
pub(super) struct Database {
    folder: PathBuf,
    /// Read-only while the disk is full. `None` if it could not even be opened for reading.
    db: RwLock<Option<DB>>,
    when_full: WhenFull,
    is_closing: AtomicBool,
}

impl Database {
    /// Opens the database, which must have at least `kept_operations`.
    pub(super) fn open(folder: &Path, when_full: WhenFull, kept_operations: u64) -> Result<Self, OpenError> {
        let (db, is_closing) = Default::default();
        let database = Self { folder: folder.to_owned(), db, when_full, is_closing };
        database.open_for_writing(kept_operations)?;
        Ok(database)
    }

    /// The present handle.
    pub(super) fn get(&self) -> io::Result<MappedRwLockReadGuard<'_, DB>> {
        RwLockReadGuard::try_map(self.db.read(), Option::as_ref)
            .map_err(|_| io::Error::other("the Raft log could not be opened again"))
    }

    /// Waits for room after a write has failed with `error`, and opens the database again, so that the write can be repeated.
    ///
    /// RocksDB refuses all writes after a failed one. Opening it truncates the torn record, as after a crash, and copies the rest of its
    /// write-ahead log to new, synced files. So nothing relies on a file whose sync has failed.
    ///
    /// # Errors
    /// If the disk is not full, or the log does not wait for room. Also if fewer than `kept_operations` are left.
    pub(super) fn recover_from(&self, error: io::Error, kept_operations: u64) -> io::Result<()> {
        if !self.waits_after(&error) {
            return Err(error);
        }
        tracing::warn!(%error, "writes of the Raft log wait for room on the disk");
        {
            let mut db = self.db.write();
            // The old handle is closed first, because its background work may still replace files.
            *db = None;
            *db = Some(open_read_only(&self.folder).map_err(to_io)?);
        }
        if !self.wait_for_room() {
            return Err(error);
        }
        self.open_for_writing(kept_operations).map_err(|error| match error {
            OpenError::Io { source, .. } => source,
            error => io::Error::other(error),
        })
    }

    /// Ends the wait for room.
    pub(super) fn begin_closing(&self) {
        self.is_closing.store(true, Ordering::Relaxed);
    }

    fn open_for_writing(&self, kept_operations: u64) -> Result<(), OpenError> {
        let db = loop {
            match open_db(&self.folder) {
                Err(OpenError::Io { source, .. }) if self.waits_after(&source) && self.wait_for_room() => {}
                opened => break opened?,
            }
        };
        let recovered = db.latest_sequence_number();
        if recovered < kept_operations {
            return Err(LogLost(format!("only {recovered} of {kept_operations} synced operations are left")).into());
        }
        *self.db.write() = Some(db);
        Ok(())
    }

    fn waits_after(&self, error: &io::Error) -> bool {
        matches!(self.when_full, WhenFull::Wait(_))
            && matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
    }

    /// Returns false if the log is closed before the disk has room.
    fn wait_for_room(&self) -> bool {
        let WhenFull::Wait(may_have_room) = &self.when_full else { return false };
        while !self.is_closing.load(Ordering::Relaxed) {
            if may_have_room() {
                return true;
            }
        }
        false
    }
}
