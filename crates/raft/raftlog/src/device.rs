//! The interface of log devices.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use proto::raft;
use tokio::sync::oneshot;

use crate::LogLost;

/// A change of one group's log.
#[derive(Clone, Debug)]
pub enum Write {
    /// Entries with consecutive indexes, encoded, the first at `first`.
    Append {
        /// The group.
        group: u32,
        /// The index of the first entry.
        first: u64,
        /// The entries.
        entries: Vec<Bytes>,
    },
    /// The group's vote.
    Vote {
        /// The group.
        group: u32,
        /// The vote.
        vote: raft::Vote,
    },
    /// How far the group is known to be committed. May be lost: it only shortens a restart.
    Committed {
        /// The group.
        group: u32,
        /// The last committed entry.
        log_id: raft::LogId,
    },
    /// Drops all entries from index `from` on.
    Truncate {
        /// The group.
        group: u32,
        /// The first index to drop.
        from: u64,
    },
    /// Drops all entries up to and including `upto`. May be lost: the entries are then dropped later.
    Purge {
        /// The group.
        group: u32,
        /// The last entry to drop.
        upto: raft::LogId,
    },
    /// Drops all data of a group except for the fields of this write.
    Remove {
        /// The group.
        group: u32,
        /// The vote to keep.
        vote: Option<raft::Vote>,
        /// The new value of [`GroupState::promised`].
        promised: Option<raft::LogId>,
    },
}

impl Write {
    /// Whether the write must be durable before it is reported complete.
    pub fn must_be_durable(&self) -> bool {
        match self {
            Self::Append { .. } | Self::Vote { .. } | Self::Truncate { .. } | Self::Remove { .. } => true,
            Self::Committed { .. } | Self::Purge { .. } => false,
        }
    }

    /// The approximate number of bytes that it adds to the device.
    pub fn size_bytes(&self) -> usize {
        match self {
            Self::Append { entries, .. } => entries.iter().map(|entry| entry.len() + 12).sum(),
            _ => 32,
        }
    }
}

/// Called once with the outcome of a write.
pub type Completion = Box<dyn FnOnce(io::Result<()>) + Send>;

/// The state of a group on the device, without its entries.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GroupState {
    /// The last vote.
    pub vote: Option<raft::Vote>,
    /// The last known commit position.
    pub committed: Option<raft::LogId>,
    /// The last purged entry.
    pub purged: Option<raft::LogId>,
    /// The last entry that this node had acknowledged when the group was removed from it. Until the log has it again, the
    /// replica does not campaign, and refuses its vote to candidates that lack the entry.
    pub promised: Option<raft::LogId>,
    /// The indexes of the first and the last entry, if there is an entry.
    pub entries: Option<(u64, u64)>,
}

impl GroupState {
    /// Whether the group was [removed](crate::remove_group) from this node and not added again, so that its other files are
    /// left over. False for a group that the log never had: the log may be lost, and the other files be needed.
    ///
    /// A committed vote shows that a leader has reached the replica since the removal. Its files may then be an acknowledged
    /// snapshot, of which the log has no durable record yet.
    pub fn is_removed(&self) -> bool {
        let has_log = self.entries.is_some() || self.purged.is_some();
        !has_log && self.vote.as_ref().map_or(self.promised.is_some(), |vote| !vote.committed)
    }
}

/// Durable storage for the logs of all groups of a node.
///
/// Writes of all groups are done in the order of the calls. Once a write has failed, every later one fails too: a node
/// that can't write must stop.
pub trait LogDevice: Send + Sync + 'static {
    /// Queues a write. `done` is called when the write is as durable as its kind requires, or has failed.
    fn submit(&self, write: Write, done: Completion);

    /// The entries of a group in `range`, up to the first one that is missing; possibly fewer, if together they are
    /// larger than `limit_bytes`, but at least one if there is one.
    ///
    /// # Errors
    /// If reading fails. Blocks.
    fn entries(&self, group: u32, range: Range<u64>, limit_bytes: usize) -> io::Result<Vec<Bytes>>;

    /// The state of a group; all fields are empty for a new one.
    ///
    /// # Errors
    /// If reading fails. Blocks.
    fn state(&self, group: u32) -> io::Result<GroupState>;

    /// Waits until all submitted writes are done, then closes the files. Later writes fail.
    ///
    /// # Errors
    /// [`LogLost`] if the device has failed.
    fn close(&self) -> Result<(), LogLost>;
}

impl dyn LogDevice {
    /// Submits a write and waits until it is as durable as its kind requires.
    ///
    /// # Errors
    /// If it fails.
    pub async fn write(&self, write: Write) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.submit(
            write,
            Box::new(move |result| {
                // The caller may have stopped waiting.
                drop(sender.send(result));
            }),
        );
        receiver.await.map_err(|_| io::Error::other("the log device dropped a write"))?
    }
}
