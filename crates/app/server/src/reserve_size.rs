//! The room that an ingester keeps on its disk in order to start. A scraper's default buffer leaves that room free.

use stdx::ByteSize;

/// The reserve is this fraction of the disk, ...
const RESERVE_FRACTION: u64 = 10;
/// ... and at most this large. A start rewrites the newest part of the log, and saves the heads.
const LARGEST_RESERVE: ByteSize = ByteSize::mib(512);

/// The size of the reserve on a disk of this size.
pub(crate) fn reserve_bytes(disk_bytes: u64) -> u64 {
    (disk_bytes / RESERVE_FRACTION).min(LARGEST_RESERVE.bytes())
}
