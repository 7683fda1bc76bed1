//! The entries that shards write to their logs. They tell checks when a sample has arrived, without asking the code under test.

use std::collections::{BTreeMap, BTreeSet};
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
    /// The terms of all entries that were written at each index of each shard's log.
    terms: BTreeMap<(ShardId, u64), BTreeSet<u64>>,
    commands: Vec<Logged>,
}

/// An entry with a command.
struct Logged {
    shard: ShardId,
    term: u64,
    log_index: u64,
    command: Bytes,
}

impl Logged {
    fn decode(&self) -> (ShardId, Command) {
        (self.shard, entry::Entry::decode(self.command.clone()).unwrap().entry.unwrap())
    }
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
            let is_new = written.terms.entry((shard, log_index)).or_default().insert(term);
            if is_new && let Some(raft::entry::Payload::Command(command)) = payload {
                written.commands.push(Logged { shard, term, log_index, command });
            }
        }
    }

    /// The commands so far.
    pub(crate) fn commands(&self) -> Vec<(ShardId, Command)> {
        self.0.lock().commands.iter().map(Logged::decode).collect()
    }

    /// The commands so far, without those of a lost leader that the leader of a later term has overwritten.
    pub(crate) fn lasting_commands(&self) -> Vec<(ShardId, Command)> {
        let written = self.0.lock();
        let has_lasted = |it: &&Logged| written.terms[&(it.shard, it.log_index)].last() == Some(&it.term);
        written.commands.iter().filter(has_lasted).map(Logged::decode).collect()
    }
}

/// The records of a command. Only a batch has any.
pub(crate) fn records_of(command: &Command) -> &[entry::Record] {
    if let Command::Batch(batch) = command { &batch.records } else { &[] }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cut_of_a_lost_leader_does_not_last() {
        let cut = |is_early| Command::Cut(entry::Cut { cut: 6, is_early, ..entry::Cut::default() });
        let logged = |term, log_index, command: Option<Command>| {
            let encode = |command| entry::Entry { entry: Some(command) }.encode_to_vec().into();
            let payload = command.map(encode).map(raft::entry::Payload::Command);
            Bytes::from(raft::Entry { term, log_index, payload }.encode_to_vec())
        };
        let (logs, shard) = (ShardLogs::default(), ShardId(1));
        logs.note(shard, &[logged(2, 10, Some(cut(false)))]);
        for _replica in 0..3 {
            logs.note(shard, &[logged(3, 10, None), logged(3, 11, Some(cut(true)))]);
        }
        assert_eq!(logs.commands(), [(shard, cut(false)), (shard, cut(true))]);
        assert_eq!(logs.lasting_commands(), [(shard, cut(true))]);
    }
}
