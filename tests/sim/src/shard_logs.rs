//! The entries that shards write to their logs. They tell checks when a sample has arrived, without asking the code under test.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use model::ShardId;
use parking_lot::Mutex;
use prost::Message;
use proto::entry::entry::Entry as Command;
use proto::{entry, raft};

/// Each entry of each shard once, in the order in which leaders have written them. Clones share them.
///
/// They include the few entries that were not committed, because their leader was lost.
#[derive(Clone, Default)]
pub struct ShardLogs(Arc<Mutex<Written>>);

#[derive(Default)]
struct Written {
    /// The shard, the term and the index of each entry.
    ids: BTreeSet<(ShardId, u64, u64)>,
    commands: Vec<(ShardId, Bytes)>,
}

impl ShardLogs {
    /// Notes the entries that a replica appends to its log.
    pub(crate) fn note(&self, shard: ShardId, entries: &[Bytes]) {
        if shard == ShardId::META {
            return;
        }
        let mut written = self.0.lock();
        for bytes in entries {
            let raft::Entry { term, log_index, payload } = raft::Entry::decode(bytes.clone()).unwrap();
            if let Some(raft::entry::Payload::Command(command)) = payload
                && written.ids.insert((shard, term, log_index))
            {
                written.commands.push((shard, command));
            }
        }
    }

    /// The commands so far.
    pub(crate) fn commands(&self) -> Vec<(ShardId, Command)> {
        let decode = |bytes: &Bytes| entry::Entry::decode(bytes.clone()).unwrap().entry.unwrap();
        self.0.lock().commands.iter().map(|(shard, bytes)| (*shard, decode(bytes))).collect()
    }
}

/// The records of a command. Only a batch has any.
pub(crate) fn records_of(command: &Command) -> &[entry::Record] {
    if let Command::Batch(batch) = command { &batch.records } else { &[] }
}
