//! The configuration of a distributor.

use std::time::Duration;

use stdx::ByteSize;

/// The configuration of a distributor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// The memory limit for all queued and in-flight records.
    pub buffer: ByteSize,
    /// The maximum size of a batch. A larger record is sent alone.
    pub batch: ByteSize,
    /// How long the first record of a batch waits for others, unless its producer allows more.
    pub linger: Duration,
    /// How long a batch waits for a node that is not known as the leader of its shard, before it is sent again. Over an uplink
    /// there is no such limit.
    pub deadline: Duration,
}

impl Config {
    /// About ten minutes of 100,000 samples a second, at 3 bytes each in records of 800.
    pub const BUFFER: ByteSize = ByteSize::mib(256);
    /// The size of the entries that a leader proposes.
    pub const BATCH: ByteSize = ByteSize::kib(256);
    /// Short compared with the 20 ms for which a leader gathers records.
    pub const LINGER: Duration = Duration::from_millis(5);
    /// The longest period at which records are sent together. With the time for a commit, they are readable within a second.
    pub const PERIOD: Duration = Duration::from_millis(800);
    /// Well above an election with its fsyncs, well below the shortest sensible scrape interval.
    pub const DEADLINE: Duration = Duration::from_secs(2);
}

impl Default for Config {
    fn default() -> Self {
        Self { buffer: Self::BUFFER, batch: Self::BATCH, linger: Self::LINGER, deadline: Self::DEADLINE }
    }
}
