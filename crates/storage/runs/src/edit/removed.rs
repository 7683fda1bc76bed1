//! Writes the records from which removed data are brought back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::{Block, ClusterState, day_of};
use futures::future::try_join_all;
use model::{BlockId, TenantId};

use super::{Edit, Editor};
use crate::document;
use crate::removed::check_not_held;
use crate::{Aggregates, Filter, Manifest, Removed, RemovedRecord, Run, RunKeys, RunsError};

/// How many records are written at once.
const REQUESTS: usize = 16;

impl Edit {
    /// Notes what retention removes by this edit, which was planned with `filter`.
    pub fn note_retention(&mut self, filter: &Filter) {
        let filter = filter.of_retention();
        let samples = |runs: &[Arc<Run>]| runs.iter().map(|run| run.sample_count()).sum::<u64>();
        let expires_runs = samples(&self.added) < samples(&self.removed)
            && self.removed.iter().any(|run| filter.affected_files(run).is_some());
        let change = self.aggregates.as_ref();
        let ends_raw = change.is_some_and(|change| !change.dropped_days.is_empty());
        let former = change.and_then(|change| change.expected.as_ref()).filter(|_| !ends_raw);
        self.expires_aggregates = former.is_some_and(|former| {
            former.days.iter().filter(|(_, it)| it.raw_is_gone).any(|(day, it)| {
                let filter = filter.of_day(*day);
                filter.removes_all() || former.files.iter().any(|file| filter.affects(file, &it.applied))
            })
        });
        self.is_by_retention = expires_runs || ends_raw || self.expires_aggregates;
    }
}

impl Editor {
    /// Records what retention is about to remove by an edit.
    pub(super) async fn record_edit(&self, state: &ClusterState, now_ms: i64, edit: &Edit) -> Result<(), RunsError> {
        let leaving: BTreeSet<String> = edit.removed_keys().collect();
        let new_id = || BlockId::new(now_ms, self.rng.u128());
        let record = |manifest| Removed { tenant: edit.tenant.clone(), manifest, ..Removed::default() };
        let mut runs = Vec::new();
        for run in &edit.removed {
            let files: Vec<_> = run.files.iter().filter(|file| leaving.contains(&file.key)).cloned().collect();
            runs.extend((!files.is_empty()).then(|| Arc::new(Run { id: new_id(), files, ..Run::clone(run) })));
        }
        let change = edit.aggregates.as_ref();
        let mut records = Vec::new();
        for (day, runs) in (Manifest { runs, ..Manifest::default() }).days() {
            let keeps_aggregates = change.is_some_and(|change| change.dropped_days.contains(&day));
            let raw_content = keeps_aggregates.then(|| Run::content_of(&runs));
            records.push(Removed { raw_content, ..record(Manifest { runs, ..Manifest::default() }) });
        }
        // The aggregates of days that have raw samples are computed again.
        let former = change.and_then(|change| change.expected.as_ref()).filter(|_| edit.expires_aggregates);
        if let Some(former) = former.filter(|former| former.days.values().any(|day| day.raw_is_gone)) {
            let aggregates = Some(Arc::new(Aggregates { id: new_id(), ..Aggregates::clone(former) }));
            records.push(record(Manifest { aggregates, ..Manifest::default() }));
        }
        self.record(state, now_ms, records).await
    }

    /// Records blocks that retention is about to remove.
    ///
    /// # Errors
    /// [`RunsError::Held`]; if a request fails.
    pub async fn record_blocks(
        &self,
        state: &ClusterState,
        now_ms: i64,
        blocks: &[(BlockId, Arc<Block>)],
    ) -> Result<(), RunsError> {
        let mut days: BTreeMap<(TenantId, i64), Removed> = BTreeMap::new();
        for (id, block) in blocks {
            let new = || Removed { tenant: block.tenant.clone(), ..Removed::default() };
            let record = days.entry((block.tenant.clone(), day_of(block.range.end()))).or_insert_with(new);
            record.blocks.insert(*id, block.clone());
        }
        self.record(state, now_ms, days.into_values().collect()).await
    }

    async fn record(&self, state: &ClusterState, at_ms: i64, records: Vec<Removed>) -> Result<(), RunsError> {
        check_not_held(self.manifests.bucket(), state).await?;
        for some in records.chunks(REQUESTS) {
            let writes: Vec<_> =
                some.iter().map(|removed| self.write_record(state.cluster_id, at_ms, at_ms, removed)).collect();
            try_join_all(writes).await?;
        }
        Ok(())
    }

    async fn write_record(
        &self,
        cluster_id: u128,
        at_ms: i64,
        now_ms: i64,
        removed: &Removed,
    ) -> Result<(), RunsError> {
        let key = RunKeys(cluster_id).removed(at_ms, BlockId::new(now_ms, self.rng.u128()));
        document::write_both(self.manifests.bucket(), &key, removed.encode()).await
    }

    /// Replaces a record by a removal of the time `at_ms`, so that those of its files are deleted that nothing else needs.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn release(&self, cluster_id: u128, record: &RemovedRecord, at_ms: i64) -> Result<(), RunsError> {
        let bucket = self.manifests.bucket();
        let key = RunKeys(cluster_id).removal(at_ms, BlockId::new(at_ms, self.rng.u128()));
        bucket.create(&key, record.removed.removal().encode()).await?;
        self.delete_record(record).await
    }

    /// Deletes a record. Its files stay, and nothing names them any more.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn delete_record(&self, record: &RemovedRecord) -> Result<(), RunsError> {
        for key in document::copies_of(&record.key) {
            self.manifests.bucket().delete(&key).await?;
        }
        Ok(())
    }

    /// Makes an edit in a record instead of the catalog. Returns false if the record lacks what the edit replaces.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn edit_record(
        &self,
        cluster_id: u128,
        record: &RemovedRecord,
        edit: &Edit,
        now_ms: i64,
    ) -> Result<bool, RunsError> {
        let before = &record.removed;
        let aggregates = before.manifest.aggregates.as_ref();
        let has_inputs = before.tenant == edit.tenant
            && edit.merged_blocks.iter().all(|id| before.blocks.contains_key(id))
            && edit.removed.iter().all(|run| before.manifest.runs.iter().any(|it| it.id == run.id))
            && edit.aggregates.as_ref().is_none_or(|it| aggregates.is_some() && it.expected.as_ref() == aggregates);
        if !has_inputs {
            return Ok(false);
        }
        let mut rest = before.clone();
        rest.blocks.retain(|id, _| !edit.merged_blocks.contains(id));
        let mut records = Vec::new();
        match before.reference() {
            Some(reference) => edit.apply(reference.period(), &mut rest.manifest)?,
            // Blocks become runs, which may be of several days.
            None => records.extend(edit.added.iter().map(|run| Removed {
                tenant: edit.tenant.clone(),
                manifest: Manifest { runs: vec![run.clone()], ..Manifest::default() },
                ..Removed::default()
            })),
        }
        records.push(rest);
        for removed in records.iter().filter(|removed| removed.files().next().is_some()) {
            self.write_record(cluster_id, record.at_ms, now_ms, removed).await?;
        }
        self.release(cluster_id, record, now_ms).await?;
        Ok(true)
    }
}
