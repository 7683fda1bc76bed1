//! The flags for remote read and remote write.

use std::time::Duration;

use clap::Args;
use shared_flags::duration;

use super::prometheus::count;

/// The flags for remote read and remote write.
#[derive(Clone, Debug, Args)]
pub(crate) struct RemoteFlags {
    /// Maximum number of concurrent remote read calls.
    #[arg(
        long = "storage.remote.read-concurrent-limit",
        env = "RINGWOOD_STORAGE_REMOTE_READ_CONCURRENT_LIMIT",
        default_value_t = 10
    )]
    pub(crate) read_concurrent_limit: usize,
    /// Maximum number of samples returned for one query of a remote read, unless it is streamed. 0: no limit.
    #[arg(
        long = "storage.remote.read-sample-limit",
        env = "RINGWOOD_STORAGE_REMOTE_READ_SAMPLE_LIMIT",
        default_value_t = 50_000_000,
        value_parser = count
    )]
    pub(crate) read_sample_limit: u64,
    /// Maximum number of bytes in a frame of a streamed remote read; a frame has at least one chunk.
    #[arg(
        long = "storage.remote.read-max-bytes-in-frame",
        env = "RINGWOOD_STORAGE_REMOTE_READ_MAX_BYTES_IN_FRAME",
        default_value_t = 1 << 20
    )]
    pub(crate) read_max_bytes_in_frame: usize,
    /// For how long `remote_write` knows what it has sent of each series. Older backlogs are sent too, but with duplicates.
    #[arg(
        long = "storage.remote.write-late-window",
        env = "RINGWOOD_STORAGE_REMOTE_WRITE_LATE_WINDOW",
        default_value = "6h",
        value_parser = duration
    )]
    pub(crate) write_late_window: Duration,
}
