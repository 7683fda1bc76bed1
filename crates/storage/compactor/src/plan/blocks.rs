//! Plans the jobs that merge blocks of shards.

use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::sync::Arc;

use cluster_state::{Block, NO_SHARD, day_of};
use model::{BlockId, TenantId, Timestamp};
use runs::Filter;

use super::{PLANNED_JOBS, Planner, Totals};
use crate::RunLimits;
use crate::job::{Input, Job, Kind, Origin};

type Entry = (BlockId, Arc<Block>);

impl Planner {
    /// The jobs for blocks. Reads the catalog from its newest day back, and only as far as there are too few jobs.
    pub(crate) fn block_jobs(&mut self) -> Vec<Job> {
        let catalog = self.state.blocks.clone();
        let mut jobs = Vec::new();
        let day = |id: BlockId| day_of(Timestamp(id.time_ms() - 1));
        let mut blocks = catalog.iter().rev().peekable();
        while let Some(newest) = blocks.peek().map(|(id, _)| day(**id)) {
            let mut tenants: BTreeMap<&TenantId, Vec<Entry>> = BTreeMap::new();
            while let Some((id, block)) = blocks.next_if(|(id, _)| day(**id) == newest) {
                tenants.entry(&block.tenant).or_default().push((*id, block.clone()));
            }
            for (tenant, blocks) in tenants {
                for batch in self.batches(&blocks) {
                    if jobs.len() == PLANNED_JOBS {
                        return jobs;
                    }
                    let inputs = self.with_lower_ranks(batch);
                    self.busy.extend(inputs.iter().map(Input::id));
                    jobs.extend((!inputs.is_empty()).then(|| Job {
                        tenant: tenant.clone(),
                        inputs,
                        // Retention removes samples from runs, where that can be undone.
                        filter: Filter { policy: None, ..self.filter(tenant) },
                        kind: Kind::Merge,
                        origin: Origin::Catalog,
                    }));
                }
            }
        }
        jobs
    }

    /// Divides the blocks of a tenant and day, newest first, into batches of whole windows that are due.
    fn batches(&self, blocks: &[Entry]) -> Vec<Vec<Entry>> {
        let mut batches: Vec<Vec<Entry>> = Vec::new();
        let mut totals = Totals::default();
        let windows = blocks.chunk_by(|(a, _), (b, _)| a.time_ms() == b.time_ms());
        for window in windows.filter(|window| self.is_due(window)) {
            let free = window.iter().filter(|(id, _)| !self.busy.contains(id) && !self.damaged.contains(id));
            let add_to = |totals: Totals| {
                free.clone().fold(totals, |totals, (_, block)| totals.with(block.range, block.size_bytes))
            };
            match batches.last_mut().filter(|_| add_to(totals).is_within(self.limits)) {
                Some(batch) => {
                    totals = add_to(totals);
                    batch.extend(free.cloned());
                }
                None => {
                    totals = add_to(Totals::default());
                    batches.push(free.cloned().collect());
                }
            }
        }
        batches
    }

    /// Whether all shards have shipped a window, or it has waited long enough for the others.
    fn is_due(&self, window: &[Entry]) -> bool {
        let shards: BTreeSet<_> = window.iter().map(|(_, block)| block.shard).filter(|it| *it != NO_SHARD).collect();
        self.state.shard_map.as_ref().is_some_and(|map| shards.len() >= map.data_shards().count())
            || window.iter().any(|(_, block)| block.added_version <= self.settled_version)
    }

    /// The inputs of the job for a batch, by rank. None if it has to wait for another job.
    ///
    /// Samples of runs are preferred to those of blocks. So a block is merged only together with, or after, all blocks of a lower rank
    /// that overlap it. If these need too much memory or are too large for a run, the job takes the lowest, and the rest follows later.
    fn with_lower_ranks(&self, mut stack: Vec<Entry>) -> Vec<Input> {
        let mut taken = BTreeMap::new();
        let mut totals = Totals::default();
        let lowest_last = |(id, block): &Entry| std::cmp::Reverse(block.rank(*id));
        stack.sort_by_key(lowest_last);
        while let Some((id, block)) = stack.pop() {
            let rank = block.rank(id);
            if self.busy.contains(&id) {
                return Vec::new();
            }
            let overlapping = self.state.blocks.overlapping(&block.tenant, block.range);
            let lower = overlapping.filter(|(id, other)| {
                other.rank(*id) < rank && !taken.contains_key(&other.rank(*id)) && !self.damaged.contains(id)
            });
            let mut lower: Vec<Entry> = lower.map(|(id, other)| (id, other.clone())).collect();
            if !lower.is_empty() {
                lower.sort_by_key(lowest_last);
                stack.push((id, block));
                stack.extend(lower);
            } else if let btree_map::Entry::Vacant(place) = taken.entry(rank) {
                let is_first = totals.range.is_none();
                totals = totals.with(block.range, block.size_bytes);
                // A late sample may stretch a block over any time.
                if !is_first && !totals.is_within(RunLimits { span_ms: u64::MAX, ..self.limits }) {
                    break;
                }
                place.insert(Input::Block(id, block));
            }
        }
        taken.into_values().collect()
    }
}
