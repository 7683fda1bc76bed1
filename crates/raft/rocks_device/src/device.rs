//! The log device on RocksDB.

use std::fs;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use raftlog::{Completion, GroupState, LogDevice, LogLost, Write};
use rocksdb::{ColumnFamilyDescriptor, DB, DBRecoveryMode, Direction, IteratorMode, Options, ReadOptions};
use telemetry::{Counter, Histogram, Registry, latency_histogram};

use self::database::Database;
use self::synced::SyncedMark;
use self::writer::Writer;

mod check;
mod database;
mod records;
mod synced;
mod writer;

pub use check::{GroupCheck, LogCheck, LogFault, check_log};
pub use database::WhenFull;

/// Entries: key = group, log index (both big endian); value = the encoded entry.
const LOG: &str = "log";
/// The rest: key = group (big endian), kind; value = an encoded message.
const STATE: &str = "state";
const VOTE: u8 = b'v';
const COMMITTED: u8 = b'c';
const PURGED: u8 = b'p';
const PROMISED: u8 = b'e';

/// When a write counts as durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Durability {
    /// When it survives a power failure.
    #[default]
    Fsync,
    /// When it survives a crash of the process: the operating system has it. Faster on slow disks, but a power failure of a
    /// majority loses acknowledged samples.
    Memory,
}

/// A text that names no [`Durability`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a durability: use fsync or memory")]
pub struct UnknownDurability(String);

impl std::str::FromStr for Durability {
    type Err = UnknownDurability;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "fsync" => Ok(Self::Fsync),
            "memory" => Ok(Self::Memory),
            _ => Err(UnknownDurability(text.to_owned())),
        }
    }
}

/// Why a log could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Synced data is damaged or missing.
    #[error(transparent)]
    Lost(#[from] LogLost),
    /// Another process has it open.
    #[error("the Raft log in {folder} is in use: is another ringwood running on this data directory?")]
    InUse {
        /// The folder of the log.
        folder: String,
    },
    /// The disk failed.
    #[error("open the Raft log in {folder}")]
    Io {
        /// The folder of the log.
        folder: String,
        /// The cause.
        source: io::Error,
    },
}

/// The metrics of the device.
#[derive(Clone, Debug)]
pub struct LogMetrics {
    syncs: Histogram,
    writes: Counter,
    bytes: Counter,
}

impl LogMetrics {
    /// Registers the metrics.
    pub fn new(registry: &Registry) -> Self {
        let name = "raftlog_sync_duration_seconds";
        let syncs = registry.register(name, "Time to make waiting log writes durable.", latency_histogram());
        let writes = registry.register("raftlog_writes", "Log writes of all groups.", Counter::default());
        let bytes =
            registry.register("raftlog_written_bytes", "Bytes of log writes of all groups.", Counter::default());
        Self { syncs, writes, bytes }
    }

    pub(crate) fn synced(&self, took: Duration, writes: usize, bytes: usize) {
        self.syncs.observe(took.as_secs_f64());
        self.writes.inc_by(writes as u64);
        self.bytes.inc_by(bytes as u64);
    }
}

/// The log of a node in one RocksDB.
///
/// All writes go through one thread, which writes everything that is queued as one batch and syncs once. The more groups and
/// clients there are, the more writes share an fsync.
pub struct RocksDevice {
    db: Arc<Database>,
    queue: Mutex<Option<Sender<(Write, Completion)>>>,
    writer: Mutex<Option<JoinHandle<Result<(), LogLost>>>>,
}

impl RocksDevice {
    /// Opens the log in `folder`, or creates an empty one.
    ///
    /// A torn tail after a power failure is truncated: its writes were never reported as done.
    ///
    /// # Errors
    /// [`OpenError::Lost`] if synced data is damaged or missing. Blocks.
    pub fn open(
        folder: &Path,
        durability: Durability,
        when_full: WhenFull,
        metrics: LogMetrics,
    ) -> Result<Self, OpenError> {
        let failed = |source| OpenError::Io { folder: folder.display().to_string(), source };
        fs::create_dir_all(folder).map_err(failed)?;
        let mark = SyncedMark::open(&folder.join("SYNCED")).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => OpenError::InUse { folder: folder.display().to_string() },
            _ => failed(error),
        })?;
        let db = Arc::new(Database::open(&folder.join("db"), when_full, mark.get())?);
        let (sender, receiver) = channel();
        let writer = spawn_writer(Writer::new(db.clone(), mark, durability, metrics), receiver).map_err(failed)?;
        Ok(Self { db, queue: Mutex::new(Some(sender)), writer: Mutex::new(Some(writer)) })
    }

    /// The index of the entry at one end of a group's log.
    fn end(&self, group: u32, direction: Direction) -> io::Result<Option<u64>> {
        let low = log_key(group, 0);
        let high = log_key(group, u64::MAX);
        let mut options = ReadOptions::default();
        options.set_iterate_lower_bound(low);
        options.set_iterate_upper_bound(high);
        let start = if matches!(direction, Direction::Forward) { &low } else { &high };
        let db = self.db.get()?;
        let mut items = db.iterator_cf_opt(handle(&db, LOG)?, options, IteratorMode::From(start, direction));
        let first = items.next().transpose().map_err(to_io)?;
        Ok(first.and_then(|(key, _)| read_log_index(&key)))
    }

    fn message<M: Message + Default>(&self, group: u32, kind: u8) -> io::Result<Option<M>> {
        let db = self.db.get()?;
        let value = db.get_cf(handle(&db, STATE)?, state_key(group, kind)).map_err(to_io)?;
        value.map(|bytes| M::decode(&bytes[..]).map_err(invalid)).transpose()
    }
}

impl LogDevice for RocksDevice {
    fn submit(&self, write: Write, done: Completion) {
        let refused = match &*self.queue.lock() {
            Some(queue) => queue.send((write, done)).err().map(|refused| refused.0.1),
            None => Some(done),
        };
        if let Some(done) = refused {
            done(Err(io::Error::other("the Raft log is closed")));
        }
    }

    fn entries(&self, group: u32, range: Range<u64>, limit_bytes: usize) -> io::Result<Vec<Bytes>> {
        let mut options = ReadOptions::default();
        options.set_iterate_upper_bound(log_key(group, range.end));
        // An entry is read about once.
        options.fill_cache(false);
        let start = log_key(group, range.start);
        let db = self.db.get()?;
        let items = db.iterator_cf_opt(handle(&db, LOG)?, options, IteratorMode::From(&start, Direction::Forward));
        let mut entries = Vec::new();
        let mut bytes = 0;
        for (item, log_index) in items.zip(range.start..) {
            let (key, value) = item.map_err(to_io)?;
            bytes += value.len();
            if *key != log_key(group, log_index) || (bytes > limit_bytes && !entries.is_empty()) {
                break;
            }
            entries.push(Bytes::from(value));
        }
        Ok(entries)
    }

    fn state(&self, group: u32) -> io::Result<GroupState> {
        Ok(GroupState {
            vote: self.message(group, VOTE)?,
            committed: self.message(group, COMMITTED)?,
            purged: self.message(group, PURGED)?,
            promised: self.message(group, PROMISED)?,
            entries: self.end(group, Direction::Forward)?.zip(self.end(group, Direction::Reverse)?),
        })
    }

    fn close(&self) -> Result<(), LogLost> {
        self.db.begin_closing();
        // Dropping the sender ends the writer once its queue is empty.
        drop(self.queue.lock().take());
        match self.writer.lock().take().map(JoinHandle::join) {
            None => Ok(()),
            Some(Ok(outcome)) => outcome,
            Some(Err(panic)) => std::panic::resume_unwind(panic),
        }
    }
}

impl Drop for RocksDevice {
    fn drop(&mut self) {
        if let Err(lost) = self.close() {
            tracing::error!(%lost, "the Raft log has failed");
        }
    }
}

fn spawn_writer(
    mut writer: Writer,
    receiver: Receiver<(Write, Completion)>,
) -> io::Result<JoinHandle<Result<(), LogLost>>> {
    std::thread::Builder::new().name("raftlog".to_owned()).spawn(move || writer.run(&receiver))
}

fn open_db(path: &Path) -> Result<DB, OpenError> {
    let failed = |source| OpenError::Io { folder: path.display().to_string(), source };
    if let Some(damage) = records::find_looping_record(path).map_err(failed)? {
        return Err(LogLost(damage).into());
    }
    let mut options = Options::default();
    options.create_if_missing(true);
    options.create_missing_column_families(true);
    // Recovers up to the first damage. The synced mark decides whether that is a torn tail or lost data.
    options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    options.set_max_total_wal_size(256 << 20);
    // This also keeps RocksDB from resuming by itself after a torn write. It would flush one column family after the other, and call
    // the database corrupt if the disk were full again in between.
    options.set_manual_wal_flush(true);
    // By default RocksDB adds 8 kB of statistics to its diagnostic file `LOG` every ten minutes, and begins a new file only when
    // it is opened. Its manifest, which lists each flush, would grow to 1 GiB.
    options.set_log_level(rocksdb::LogLevel::Warn);
    options.set_stats_dump_period_sec(0);
    options.set_stats_persist_period_sec(0);
    options.set_max_log_file_size(1 << 20);
    options.set_keep_log_file_num(4);
    options.set_max_manifest_file_size(1 << 20);
    options.set_max_background_jobs(2);
    DB::open_cf_descriptors(&options, path, families()).map_err(|error| match error.kind() {
        rocksdb::ErrorKind::Corruption => OpenError::Lost(LogLost(error.to_string())),
        _ if is_locked(&error) => OpenError::InUse { folder: path.display().to_string() },
        _ => failed(to_io(error)),
    })
}

/// Opens the database without changing or locking it.
fn open_read_only(path: &Path) -> Result<DB, rocksdb::Error> {
    let mut options = Options::default();
    options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    DB::open_cf_descriptors_read_only(&options, path, families(), false)
}

/// The default family is empty. RocksDB allocates a write-ahead log as large as the largest memtable, which would be its 64 MiB.
fn families() -> [ColumnFamilyDescriptor; 3] {
    [(LOG, log_options()), (STATE, state_options()), (rocksdb::DEFAULT_COLUMN_FAMILY_NAME, state_options())]
        .map(|(name, options)| ColumnFamilyDescriptor::new(name, options))
}

/// Whether the folder is open in another process or in this one. RocksDB reports that only in its message, which also has
/// paths.
fn is_locked(error: &rocksdb::Error) -> bool {
    let text = error.to_string();
    let text = text.trim_start_matches("IO error: ");
    text.starts_with("lock hold by current process")
        || (text.starts_with("While lock file: ") && text.ends_with("Resource temporarily unavailable"))
}

/// Entries are written once, in order, and their payload is already compressed. A larger memtable would save no writes, because the
/// log is purged only after more bytes than that, and the C allocator keeps the memory of two memtables.
fn log_options() -> Options {
    let mut options = Options::default();
    options.set_compression_type(rocksdb::DBCompressionType::None);
    options.set_write_buffer_size(6 << 20);
    options.set_max_write_buffer_number(12);
    // The limits of level 0 count files, which are as small as the memtables.
    options.set_level_zero_file_num_compaction_trigger(16);
    options.set_level_zero_slowdown_writes_trigger(80);
    options.set_level_zero_stop_writes_trigger(144);
    options.set_target_file_size_base(64 << 20);
    options
}

fn state_options() -> Options {
    let mut options = Options::default();
    options.set_write_buffer_size(4 << 20);
    options
}

fn handle<'a>(db: &'a DB, name: &str) -> io::Result<&'a rocksdb::ColumnFamily> {
    db.cf_handle(name).ok_or_else(|| io::Error::other(format!("the Raft log lacks its column family {name}")))
}

fn log_key(group: u32, log_index: u64) -> [u8; 12] {
    let mut key = [0; 12];
    key[..4].copy_from_slice(&group.to_be_bytes());
    key[4..].copy_from_slice(&log_index.to_be_bytes());
    key
}

fn read_log_index(key: &[u8]) -> Option<u64> {
    key.last_chunk().map(|log_index| u64::from_be_bytes(*log_index))
}

fn state_key(group: u32, kind: u8) -> [u8; 5] {
    let [a, b, c, d] = group.to_be_bytes();
    [a, b, c, d, kind]
}

fn to_io(error: rocksdb::Error) -> io::Error {
    // RocksDB reports the error of the operating system only in its message.
    let message = error.to_string();
    let kind = match error.kind() {
        rocksdb::ErrorKind::Corruption => io::ErrorKind::InvalidData,
        _ if message.contains("No space left on device") => io::ErrorKind::StorageFull,
        _ if message.contains("quota exceeded") => io::ErrorKind::QuotaExceeded,
        _ => io::ErrorKind::Other,
    };
    io::Error::new(kind, error)
}

fn invalid(error: prost::DecodeError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}
