//! Sorts the samples of each replica, and makes one series of the replicas of each series.

mod merge;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::day_range;
use compactor::{Sorted, Sorter};
use model::{Labels, TenantId, TimeRange};
use read_back::SortedSeries;
use runs::RunFile;
use series::{QueryError, Samples, Series};
use stdx::CpuPool;

use self::merge::merge;
use crate::error::failed;
use crate::scratch::Scratch;
use crate::{ImportError, Target};

/// The series that are merged in one piece of work of the pool.
const BATCH_SERIES: usize = 128;
const READ_STORED: &str = "read what the cluster has of a day";

/// A sorter for each replica of a tenant. A source without replicas has one, whose labels are empty.
pub(crate) struct Replicas<'a> {
    scratch: &'a Scratch,
    cpu: CpuPool,
    sorters: BTreeMap<Labels, Box<Sorter>>,
    /// The only replica whose sorter may have samples in memory.
    buffered: Labels,
}

/// The samples of a day, in the scratch folder.
pub(crate) struct SortedDay {
    /// They have one sample for each series and timestamp.
    pub(crate) files: Vec<Arc<RunFile>>,
    /// The samples that are left out, because their replica has another one of their series and timestamp.
    pub(crate) repeated: u64,
    /// The samples that are left out, because another replica covers their series and time.
    pub(crate) replicated: u64,
}

/// The replicas of a series.
pub(crate) struct Copies {
    pub(crate) labels: Labels,
    pub(crate) replicas: Vec<Series>,
}

impl<'a> Replicas<'a> {
    pub(crate) fn new(scratch: &'a Scratch, cpu: CpuPool) -> Self {
        Self { scratch, cpu, sorters: BTreeMap::new(), buffered: Labels::empty() }
    }

    /// Takes the sorter of a replica, which must be [put back](Self::put_back).
    pub(crate) async fn take(&mut self, replica: &Labels) -> Result<Box<Sorter>, ImportError> {
        let previous = std::mem::replace(&mut self.buffered, replica.clone());
        if let Some(sorter) = self.sorters.get_mut(&previous).filter(|_| previous != *replica) {
            self.scratch.spill(sorter).await?;
        }
        self.sorters.remove(replica).map_or_else(|| self.scratch.sorter().map(Box::new), Ok)
    }

    pub(crate) fn put_back(&mut self, sorter: Box<Sorter>) {
        self.sorters.insert(self.buffered.clone(), sorter);
    }

    /// The days that have samples.
    pub(crate) fn days(&self) -> BTreeSet<i64> {
        self.sorters.values().flat_map(|sorter| sorter.days()).collect()
    }

    /// Takes the samples of a day from all sorters.
    pub(crate) async fn finish_day(
        &mut self,
        day: i64,
        target: &Target,
        tenant: &TenantId,
    ) -> Result<SortedDay, ImportError> {
        let mut all = Vec::new();
        for sorter in self.sorters.values_mut().filter(|sorter| sorter.days().contains(&day)) {
            all.push(self.scratch.finish_day(sorter, day).await?);
        }
        // Replicas that are named after pods come and go.
        self.sorters.retain(|replica, sorter| *replica == self.buffered || !sorter.days().is_empty());
        let repeated = all.iter().map(|sorted| sorted.duplicates.samples).sum();
        if let [only] = &all[..] {
            return Ok(SortedDay { files: only.files.clone(), repeated, replicated: 0 });
        }
        let stored =
            target.read_back(tenant, &self.cpu).await?.series(day_range(day)).await.map_err(failed(READ_STORED))?;
        let merged = self.merge_day(&all, stored, day).await?;
        for sorted in &all {
            self.scratch.remove(&sorted.files).await?;
        }
        let replicated = all.iter().map(|sorted| sorted.stored.samples).sum::<u64>() - merged.stored.samples;
        Ok(SortedDay { files: merged.files, repeated, replicated })
    }

    async fn merge_day(&self, all: &[Sorted], mut stored: SortedSeries, day: i64) -> Result<Sorted, ImportError> {
        let action = self.scratch.action();
        let mut inputs = Vec::new();
        for sorted in all {
            inputs.push(self.scratch.expected(&sorted.files).series().await.map_err(failed(&action))?);
        }
        let mut sorter = self.scratch.sorter()?;
        loop {
            let batch = next_batch(&mut inputs).await.map_err(failed(&action))?;
            if batch.is_empty() {
                return self.scratch.finish_day(&mut sorter, day).await;
            }
            let mut pairs = Vec::new();
            for copies in batch {
                pairs.push((stored.seek(&copies.labels).await.map_err(failed(READ_STORED))?, copies));
            }
            let add = move || {
                for (stored, copies) in pairs {
                    copies.add_to(stored.as_ref(), &mut sorter)?;
                }
                Ok::<_, QueryError>(sorter)
            };
            sorter = self.cpu.run(add).await.map_err(failed(&action))?;
            if sorter.is_full() {
                self.scratch.spill(&mut sorter).await?;
            }
        }
    }
}

impl Copies {
    fn add_to(&self, stored: Option<&Series>, sorter: &mut Sorter) -> Result<(), QueryError> {
        let mut replicas = vec![Samples::new(); self.replicas.len()];
        for (series, samples) in self.replicas.iter().zip(&mut replicas) {
            series.read_stored(TimeRange::ALL, samples)?;
        }
        let mut known = Samples::new();
        if let Some(stored) = stored {
            stored.read_with_edges(TimeRange::ALL, &mut known)?;
        }
        sorter.add(&self.labels, &merge(replicas, &known));
        Ok(())
    }
}

/// The next series of some replicas; none at the end.
pub(crate) async fn next_batch(inputs: &mut [SortedSeries]) -> Result<Vec<Copies>, QueryError> {
    let mut batch = Vec::new();
    while batch.len() < BATCH_SERIES {
        let mut lowest: Option<Labels> = None;
        for input in inputs.iter_mut() {
            lowest = input.peek().await?.into_iter().chain(&lowest).min().cloned();
        }
        let Some(labels) = lowest else { break };
        let mut replicas = Vec::new();
        for input in inputs.iter_mut() {
            replicas.extend(input.seek(&labels).await?);
        }
        batch.push(Copies { labels, replicas });
    }
    Ok(batch)
}
