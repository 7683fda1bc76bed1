//! Adds to a cluster what it lacks of the aggregates of a period, and reads the result back.

use std::collections::BTreeMap;
use std::sync::Arc;

use bucket::Bucket;
use cluster_state::day_range;
use compactor::{HourSorter, Incoming};
use model::{TenantId, TimeRange};
use read_back::{Content, Expected, Tally};
use runs::Aggregates;
use series::{Hour, QueryError, Samples};
use stdx::CpuPool;

use crate::day::Stored;
use crate::error::failed;
use crate::replicas::{Copies, next_batch};
use crate::scratch::Scratch;
use crate::{ImportError, Target};

const COMPARE: &str = "compare aggregates with the cluster";

/// A period of a tenant on its way into a cluster.
pub(crate) struct Period<'a> {
    pub(crate) target: &'a Target,
    pub(crate) scratch: &'a Scratch,
    pub(crate) cpu: &'a CpuPool,
    pub(crate) tenant: &'a TenantId,
    pub(crate) period: i64,
}

/// Aggregates in the scratch folder.
pub(crate) struct SortedPeriod {
    bucket: Bucket,
    aggregates: Arc<Aggregates>,
}

impl SortedPeriod {
    fn expected(&self) -> Expected<'_> {
        let days = self.aggregates.days.keys().copied().map(day_range).collect();
        Expected { bucket: &self.bucket, files: &self.aggregates.files, content: Content::Aggregates(days) }
    }
}

impl Period<'_> {
    /// Takes the aggregates of a sorter that writes to `bucket`.
    pub(crate) async fn finish(&self, mut sorter: HourSorter, bucket: Bucket) -> Result<SortedPeriod, ImportError> {
        let aggregates = sorter.write_period(self.period).await.map_err(failed(&self.scratch.action()))?;
        Ok(SortedPeriod { bucket, aggregates: Arc::new(aggregates) })
    }

    /// Chooses between replicas, and adds the aggregates that a query does not return.
    pub(crate) async fn store(&self, mut replicas: Vec<SortedPeriod>) -> Result<Stored, ImportError> {
        let sorted = if replicas.len() == 1 { replicas.remove(0) } else { self.merge(replicas).await? };
        let read_back = self.target.read_back(self.tenant, self.cpu).await?;
        let mut differences = read_back.differences(&sorted.expected()).await.map_err(failed(COMPARE))?;
        let (mut sorter, bucket) = self.scratch.hour_sorter()?;
        while let Some(batch) = differences.next_missing().await.map_err(failed(COMPARE))? {
            let add = move || {
                batch.iter().for_each(|missing| sorter.add(&missing.labels, &missing.hours));
                sorter
            };
            sorter = self.cpu.run(add).await;
            self.spill_if_full(&mut sorter).await?;
        }
        let before = differences.comparison();
        let mut comparison = before.clone();
        if before.missing.samples > 0 {
            let missing = self.finish(sorter, bucket).await?;
            let sets = [missing.aggregates.clone()];
            let Self { tenant, period, .. } = *self;
            let incoming = Incoming { tenant, period, bucket: &missing.bucket, sets: &sets, removes_files: false };
            let added = self.target.destination.add_aggregates(&incoming, &self.scratch.workspace()).await;
            added.map_err(failed("add aggregates to the cluster"))?;
            self.remove(missing).await?;
            let read_back = self.target.read_back(self.tenant, self.cpu).await?;
            comparison = read_back.compare(&sorted.expected()).await.map_err(failed(COMPARE))?;
        }
        self.remove(sorted).await?;
        let added = Tally { samples: comparison.present.saturating_sub(before.present), ..before.missing };
        Ok(Stored { comparison, added, is_revived: false })
    }

    pub(crate) async fn spill_if_full(&self, sorter: &mut HourSorter) -> Result<(), ImportError> {
        if sorter.is_full() {
            sorter.spill().await.map_err(failed(&self.scratch.action()))?;
        }
        Ok(())
    }

    async fn merge(&self, replicas: Vec<SortedPeriod>) -> Result<SortedPeriod, ImportError> {
        let action = self.scratch.action();
        let mut inputs = Vec::new();
        for replica in &replicas {
            inputs.push(replica.expected().series().await.map_err(failed(&action))?);
        }
        let (mut sorter, bucket) = self.scratch.hour_sorter()?;
        loop {
            let batch = next_batch(&mut inputs).await.map_err(failed(&action))?;
            if batch.is_empty() {
                break;
            }
            let add = move || batch.iter().try_for_each(|copies| add_fullest(copies, &mut sorter)).map(|()| sorter);
            sorter = self.cpu.run(add).await.map_err(failed(&action))?;
            self.spill_if_full(&mut sorter).await?;
        }
        for replica in replicas {
            self.remove(replica).await?;
        }
        self.finish(sorter, bucket).await
    }

    async fn remove(&self, sorted: SortedPeriod) -> Result<(), ImportError> {
        for file in &sorted.aggregates.files {
            sorted.bucket.delete(&file.key).await.map_err(failed(&self.scratch.action()))?;
        }
        Ok(())
    }
}

/// Adds for each hour the aggregate of the replica with the most samples. Complete replicas differ by one, and the first is taken.
fn add_fullest(copies: &Copies, sorter: &mut HourSorter) -> Result<(), QueryError> {
    let mut fullest = BTreeMap::<i64, Hour>::new();
    let mut hours = Vec::new();
    for replica in &copies.replicas {
        replica.read_hours(TimeRange::ALL, &mut hours, &mut Samples::new())?;
        for hour in &hours {
            let kept = fullest.entry(hour.start_ms).or_insert(*hour);
            if hour.count - 1 > kept.count {
                *kept = *hour;
            }
        }
    }
    sorter.add(&copies.labels, &Vec::from_iter(fullest.into_values()));
    Ok(())
}
