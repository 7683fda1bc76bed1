//! Adds samples to days without raw floats, and aggregates to any day. What the cluster has already is preferred.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use block::MetricRange;
use bucket::Bucket;
use cluster_state::{ClusterState, PERIOD_DAYS, day_range};
use model::{TenantId, TimeRange};
use runs::{AggregatedDay, Aggregates, AggregatesChange, Edit, Manifest, RunFile, RunsError};
use series::Samples;

use super::{ATTEMPTS, CONFLICTS, Destination, DestinationError};
use crate::job::Input;
use crate::merge::{Combine, Inputs, MergeError, Source};
use crate::{Overlap, Workspace};

/// Aggregates of one period that are not the cluster's.
#[derive(Clone, Copy)]
pub struct Incoming<'a> {
    /// Their tenant.
    pub tenant: &'a TenantId,
    /// The number of their period.
    pub period: i64,
    /// The bucket that has their files.
    pub bucket: &'a Bucket,
    /// Earlier ones are preferred. Only days without raw floats are taken: the cluster computes the others from their runs.
    pub sets: &'a [Arc<Aggregates>],
    /// Whether their files are in the bucket of the cluster, which deletes them once it has their samples.
    pub removes_files: bool,
}

impl Incoming<'_> {
    fn days(&self) -> BTreeSet<i64> {
        self.sets.iter().flat_map(|set| set.raw_gone_days()).collect()
    }

    /// The edit without any change of the catalog.
    fn edit(&self) -> Edit {
        let consumed = self.sets.iter().flat_map(|set| &set.files).filter(|_| self.removes_files);
        let consumed_keys = consumed.map(|file| file.key.clone()).collect();
        Edit { tenant: self.tenant.clone(), consumed_keys, ..Edit::default() }
    }
}

/// What a cluster has of a tenant in one period.
struct Own {
    state: Arc<ClusterState>,
    manifest: Arc<Manifest>,
}

/// The result of a pass over incoming aggregates.
struct Combined {
    combine: Combine,
    files: Vec<Arc<RunFile>>,
}

impl Destination {
    /// Makes an edit that adds runs, and returns what the aggregates of days without raw floats cover of these.
    ///
    /// # Errors
    /// As [`Self::commit`] and [`Self::compare_run`].
    pub async fn add_runs(&self, edit: &Edit) -> Result<Overlap, DestinationError> {
        let mut attempt = 1;
        loop {
            let state = self.state().await?;
            let mut compared = edit.clone();
            let mut overlap = Overlap::default();
            for run in edit.added.iter().chain(&edit.adopted) {
                let day = run.day();
                let manifest = self.manifest(&state, &edit.tenant, day.div_euclid(PERIOD_DAYS)).await?;
                if manifest.raw_gone_days().contains(&day) {
                    compared.compared_days.insert(day, manifest.version_of(day));
                }
                overlap += self.overlap_of(&manifest, day, self.bucket(), &run.files).await?;
            }
            // An edit without runs adds nothing that would have to be compared.
            if let Some((day, _)) = edit.imported.as_ref().filter(|_| edit.added.is_empty()) {
                let manifest = self.manifest(&state, &edit.tenant, day.div_euclid(PERIOD_DAYS)).await?;
                compared.compared_days.entry(*day).or_insert(manifest.version_of(*day));
            }
            match self.commit(&compared).await {
                Ok(()) => return Ok(overlap),
                // A day has changed since it was compared.
                Err(RunsError::Gone(_) | RunsError::RawGone) if attempt < CONFLICTS => attempt += 1,
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// What the aggregates of a day without raw floats cover of the files of one run. For other days, all samples count as added.
    ///
    /// # Errors
    /// If a request fails, or a file is damaged.
    pub async fn compare_run(
        &self,
        tenant: &TenantId,
        day: i64,
        bucket: &Bucket,
        files: &[Arc<RunFile>],
    ) -> Result<Overlap, DestinationError> {
        let state = self.state().await?;
        let manifest = self.manifest(&state, tenant, day.div_euclid(PERIOD_DAYS)).await?;
        self.overlap_of(&manifest, day, bucket, files).await
    }

    /// Combines aggregates with those of the cluster, in new files of its bucket. Repeating it adds nothing.
    ///
    /// Days that get aggregates count as days without raw floats. The runs that the cluster has of them stay.
    ///
    /// # Errors
    /// If a request fails, or a file is damaged.
    pub async fn add_aggregates(
        &self,
        incoming: &Incoming<'_>,
        workspace: &Workspace,
    ) -> Result<Overlap, DestinationError> {
        let mut attempt = 1;
        loop {
            let own = self.own(incoming).await?;
            let Combined { combine, .. } = self.combine(incoming, &own, workspace, None).await?;
            let edit = match combine.extended_days.is_empty() {
                true if !incoming.removes_files => return Ok(combine.overlap),
                true => incoming.edit(),
                false => {
                    let folder = self.new_folder(incoming.tenant);
                    self.edit_of(incoming, &own, self.combine(incoming, &own, workspace, Some(&folder)).await?)
                }
            };
            match self.commit(&edit).await {
                Ok(()) => return Ok(combine.overlap),
                // After a lost answer, the next attempt finds that all aggregates are known.
                Err(RunsError::Gone(_) | RunsError::Meta(_) | RunsError::NotLeader) if attempt < ATTEMPTS => {
                    attempt += 1
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// What [`Self::add_aggregates`] would add. It changes nothing.
    ///
    /// # Errors
    /// If a request fails, or a file is damaged.
    pub async fn compare_aggregates(
        &self,
        incoming: &Incoming<'_>,
        workspace: &Workspace,
    ) -> Result<Overlap, DestinationError> {
        Ok(self.combine(incoming, &self.own(incoming).await?, workspace, None).await?.combine.overlap)
    }

    async fn overlap_of(
        &self,
        manifest: &Manifest,
        day: i64,
        bucket: &Bucket,
        files: &[Arc<RunFile>],
    ) -> Result<Overlap, DestinationError> {
        let Some(aggregates) = manifest.aggregates.as_ref().filter(|it| it.raw_gone_days().contains(&day)) else {
            return Ok(Overlap { added: files.iter().map(|file| file.sample_count).sum(), ..Overlap::default() });
        };
        let from = files.first().map(|file| file.first_metric.clone()).unwrap_or_default();
        let before = files.last().map(|file| format!("{}\0", file.last_metric));
        let metrics = MetricRange { from, before };
        let own = Source::new(self.bucket().clone(), Input::Aggregates(aggregates.clone()).files(&metrics), metrics);
        let mut inputs = Inputs::new(vec![Source::of_run(bucket.clone(), files), own]);
        inputs.read_as_aggregates(1, Arc::new([day_range(day)]));
        let mut overlap = Overlap::default();
        let mut samples = Samples::new();
        while let Some(series) = inputs.read_series().await.map_err(|error| blame(error, 1))? {
            let covered = series.read_covered(&mut samples).map_err(MergeError::from)?;
            overlap += Overlap::of_raw(samples.len(), &covered);
        }
        Ok(overlap)
    }

    /// Passes over the incoming aggregates and what the cluster has of their days. With a folder, it writes the result there.
    async fn combine(
        &self,
        incoming: &Incoming<'_>,
        own: &Own,
        workspace: &Workspace,
        folder: Option<&str>,
    ) -> Result<Combined, DestinationError> {
        let ranges = |days: BTreeSet<i64>| days.into_iter().map(day_range).collect::<Arc<[TimeRange]>>();
        let own_days = ranges(own.manifest.raw_gone_days());
        let combine = Combine::new(incoming.period, own_days.clone(), folder.is_some());
        let sets: Vec<_> = incoming.sets.iter().filter(|set| !set.raw_gone_days().is_empty()).collect();
        let mut files = Vec::new();
        if sets.is_empty() {
            return Ok(Combined { combine, files });
        }
        let mut sources: Vec<_> = sets.iter().map(|set| Source::of_run(incoming.bucket.clone(), &set.files)).collect();
        let aggregates = own.manifest.aggregates.as_ref().filter(|_| !own_days.is_empty());
        sources.push(Source::of_run(self.bucket().clone(), aggregates.map_or(&[][..], |it| &it.files)));
        let all = MetricRange::default();
        let raw = own.raw_inputs(incoming.tenant, &incoming.days());
        sources.extend(raw.iter().map(|input| Source::new(self.bucket().clone(), input.files(&all), all.clone())));
        let mut inputs = Inputs::new(sources);
        for (at, set) in sets.iter().enumerate() {
            inputs.read_as_aggregates(at, ranges(set.raw_gone_days()));
        }
        inputs.read_as_aggregates(sets.len(), own_days);
        let target = workspace.target(self.bucket(), folder.unwrap_or_default());
        let written = target.write(inputs, combine, |file| files.push(Arc::new(file))).await;
        Ok(Combined { combine: written.map_err(|error| blame(error, sets.len()))?, files })
    }

    /// The edit that replaces the aggregates of the cluster. Those of days with all their raw floats are computed again.
    fn edit_of(&self, incoming: &Incoming<'_>, own: &Own, Combined { combine, files }: Combined) -> Edit {
        let id = self.new_id();
        let expected = own.manifest.aggregates.clone();
        let mut days: BTreeMap<_, _> = expected.as_ref().map(|it| it.days.clone()).unwrap_or_default();
        days.retain(|_, day| day.raw_is_gone);
        for day in &combine.extended_days {
            let aggregated =
                days.entry(*day).or_insert_with(|| AggregatedDay { raw_is_gone: true, ..Default::default() });
            // No runs have this content, so none that come back are taken for all samples of the day.
            aggregated.content = aggregated.content.wrapping_add(id.0);
            aggregated.applied.clear();
        }
        let sets = incoming.sets.iter().chain(&expected);
        let histogram_metrics = sets.flat_map(|set| set.histogram_metrics.iter().cloned()).collect();
        let new = Some(Arc::new(Aggregates { id, files, days, histogram_metrics }));
        let change = AggregatesChange { period: incoming.period, expected, new, dropped_days: BTreeSet::new() };
        let compared_days = combine.extended_days.iter().map(|day| (*day, own.manifest.version_of(*day))).collect();
        Edit { aggregates: Some(change), compared_days, ..incoming.edit() }
    }

    async fn own(&self, incoming: &Incoming<'_>) -> Result<Own, DestinationError> {
        let state = self.state().await?;
        let manifest = self.manifest(&state, incoming.tenant, incoming.period).await?;
        Ok(Own { state, manifest })
    }

    async fn manifest(&self, state: &ClusterState, tenant: &TenantId, period: i64) -> Result<Arc<Manifest>, RunsError> {
        match state.runs.manifest(tenant, period) {
            Some(reference) => self.editor.manifests().load(reference).await,
            None => Ok(Arc::default()),
        }
    }
}

impl Own {
    /// The runs and blocks that may have floats of some days.
    fn raw_inputs(&self, tenant: &TenantId, days: &BTreeSet<i64>) -> Vec<Input> {
        let runs = self.manifest.runs.iter().filter(|run| run.has_floats() && days.contains(&run.day()));
        let blocks = days.iter().flat_map(|day| self.state.blocks.overlapping(tenant, day_range(*day)));
        let blocks: BTreeMap<_, _> =
            blocks.map(|(id, block)| (block.rank(id), Input::Block(id, block.clone()))).collect();
        runs.cloned().map(Input::Run).chain(blocks.into_values()).collect()
    }
}

/// Tells damage in the first `incoming` inputs from other errors.
fn blame(error: MergeError, incoming: usize) -> DestinationError {
    match error {
        MergeError::DamagedInput { input, error } if input < incoming => DestinationError::DamagedSource(error),
        error => error.into(),
    }
}
