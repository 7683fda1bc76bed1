//! The blocks of a shard and a tenant do not overlap, unless the later one begins with a sample that arrived after the cut of the
//! earlier one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::Block;
use model::{BlockId, ShardId, TenantId};
use proto::entry::Record;
use proto::entry::entry::Entry as Command;
use proto::entry::record::Record as Body;

use crate::plan::TARGETS;
use crate::shard_logs::records_of;
use crate::simulation::Shared;
use crate::{Event, FakeTarget};

/// All blocks that the catalog has had, also those that are merged by now.
#[derive(Default)]
pub(super) struct Overlaps(BTreeMap<BlockId, Arc<Block>>);

impl Overlaps {
    pub(super) fn look(&mut self, shared: &Shared) {
        let state = shared.outsider.client.state();
        self.0.extend(state.blocks.iter().map(|(id, block)| (*id, block.clone())));
    }

    pub(super) fn check(&mut self, shared: &Shared) {
        self.look(shared);
        // A lost leader may have logged a regular cut with the same number as the early cut of its successor.
        let commands = shared.world.shard_logs.lasting_commands();
        let mut blocks: Vec<&Block> = self.0.values().map(Arc::as_ref).collect();
        blocks.sort_by_key(|block| block.cut);
        for (at, block) in blocks.iter().enumerate() {
            let Some(earlier) = blocks[..at].iter().rfind(|earlier| overlap(earlier, block)) else { continue };
            let start_ms = block.range.start().as_ms();
            if late_times(&commands, earlier, block, shared.world.memory_limit_bytes < u64::MAX).contains(&start_ms) {
                shared.world.coverage.note(Event::BacklogShipped);
            } else {
                shared.violated(format!(
                    "{} overlaps {}, but its first sample, of {start_ms}, did not arrive after cut {}",
                    block.key, earlier.key, earlier.cut
                ));
            }
        }
    }
}

fn overlap(earlier: &Block, later: &Block) -> bool {
    let is_same_source = earlier.shard == later.shard && earlier.tenant == later.tenant;
    is_same_source && !later.range.is_empty() && later.range.start() < earlier.range.end()
}

/// The times of the samples that may be late, and that the shard of two blocks has logged between their cuts.
fn late_times(commands: &[(ShardId, Command)], earlier: &Block, later: &Block, has_explosion: bool) -> BTreeSet<i64> {
    let log: Vec<&Command> = commands.iter().filter(|(shard, _)| *shard == later.shard).map(|(_, it)| it).collect();
    let is_cut = |command: &Command, number| matches!(command, Command::Cut(cut) if cut.cut == number);
    let first = log.iter().position(|command| is_cut(command, earlier.cut));
    let last = log.iter().rposition(|command| is_cut(command, later.cut));
    let between = first.zip(last).and_then(|(first, last)| log.get(first..last)).unwrap_or_default();
    let records = between.iter().flat_map(|command| records_of(command));
    // An early cut does not wait for samples that are on their way.
    let is_early = matches!(between.first(), Some(Command::Cut(cut)) if cut.is_early);
    let late = records
        .filter(|record| record.tenant == later.tenant.as_str() && (is_early || may_be_late(record, has_explosion)));
    late.flat_map(times_of).collect()
}

/// The simulation's own writers, which have the default tenant and no ring, give up before the regular cut of a sample is due. The
/// senders of an explosion may have the same tenant and no ring, but they do not give up.
fn may_be_late(record: &Record, has_explosion: bool) -> bool {
    let is_of_own_writer = || match &record.record {
        Some(Body::Scrape(scrape)) => (0..TARGETS).any(|number| FakeTarget::new(number, 0).has_id(&scrape.target_id)),
        _ => false,
    };
    record.tenant != TenantId::DEFAULT || !record.ring.is_empty() || (has_explosion && !is_of_own_writer())
}

fn times_of(record: &Record) -> Vec<i64> {
    match &record.record {
        Some(Body::Scrape(scrape)) => {
            let offsets = record::decode_times(scrape, cluster_state::FEATURE_LEVEL).unwrap();
            offsets.iter().map(|(_, offset)| scrape.timestamp_ms + offset).chain([scrape.timestamp_ms]).collect()
        }
        Some(Body::Samples(samples)) => {
            let pushed = record::decode_samples(samples).unwrap();
            pushed.iter().flat_map(|series| series.samples).map(|(time, _)| *time).collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use model::{TimeRange, Timestamp};
    use proto::entry::{Batch, Cut};

    use super::*;

    const SHARD: ShardId = ShardId(1);

    fn block_of_cut(cut: u64) -> Block {
        Block {
            tenant: TenantId::default(),
            shard: SHARD,
            cut,
            range: TimeRange::new(Timestamp(0), Timestamp(2000)),
            key: String::new(),
            offset_bytes: 0,
            size_bytes: 0,
            hash: 0,
            series_count: 0,
            sample_count: 0,
            added_version: 0,
        }
    }

    #[test]
    fn a_sample_of_an_own_writer_may_be_late_only_after_an_early_cut() {
        for (is_early, expected) in [(true, vec![1000]), (false, vec![])] {
            let record = Record { tenant: TenantId::DEFAULT.to_owned(), ..FakeTarget::new(0, 1).scrape(1000, &[1.0]) };
            let log = [
                Command::Cut(Cut { cut: 6, is_early, ..Cut::default() }),
                Command::Batch(Batch { records: vec![record], ..Batch::default() }),
                Command::Cut(Cut { cut: 7, ..Cut::default() }),
            ];
            let late = late_times(&log.map(|command| (SHARD, command)), &block_of_cut(6), &block_of_cut(7), true);
            assert_eq!(Vec::from_iter(late), expected, "is_early: {is_early}");
        }
    }
}
