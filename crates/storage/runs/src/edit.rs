//! Changes the runs of a tenant.

mod abandoned;
mod removed;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::{ClusterState, ManifestChange, PERIOD_DAYS, Replacement, period_of};
use futures::future::BoxFuture;
use model::{BlockId, TenantId};
use stdx::Rng;
use transport::ErrorKind;

use crate::{Aggregates, Catalog, Manifest, Manifests, Removal, Run, RunKeys, RunsError, SavedCatalog, copies_of};

/// How often an edit is prepared. Compaction and retention may change the same manifest at the same time.
const ATTEMPTS: usize = 3;

/// A change of the runs of one tenant.
#[derive(Clone, Debug, Default)]
pub struct Edit {
    /// The tenant.
    pub tenant: TenantId,
    /// The blocks whose samples are in the added runs.
    pub merged_blocks: Vec<BlockId>,
    /// The runs that are removed.
    pub removed: Vec<Arc<Run>>,
    /// Whether their files are left out of the removal, because they are missing and may be restored.
    pub keeps_files: bool,
    /// The new runs. In each manifest they take the place of the first removed run, or else come last.
    pub added: Vec<Arc<Run>>,
    /// Runs of another cluster, or removed ones. They come last, so that they change no stored value. Listed ones are skipped.
    pub adopted: Vec<Arc<Run>>,
    /// The change of the aggregates of a period.
    pub aggregates: Option<AggregatesChange>,
    /// Whether retention makes it. It is then refused during a hold, and the removed runs can be brought back.
    pub is_by_retention: bool,
    /// Whether retention removes something of the former aggregates. They can then be brought back too.
    pub expires_aggregates: bool,
    /// The day of an import, and the keys by which it is recognized. The edit is refused if one of these is known for that day.
    pub imported: Option<(i64, Vec<u128>)>,
    /// The [versions](Manifest::version_of) that some days must have, because their samples were compared with those of the edit.
    pub compared_days: BTreeMap<i64, u128>,
    /// The keys of files that no manifest lists, and whose samples are in the catalog with this edit. They are deleted like removed ones.
    pub consumed_keys: Vec<String>,
}

/// Replaces the aggregates of a period.
#[derive(Clone, Debug)]
pub struct AggregatesChange {
    /// The number of the period.
    pub period: i64,
    /// Those that it must have.
    pub expected: Option<Arc<Aggregates>>,
    /// Those that it gets.
    pub new: Option<Arc<Aggregates>>,
    /// The days whose floats are given up. Their aggregates must have all floats of their runs.
    pub dropped_days: BTreeSet<i64>,
}

impl AggregatesChange {
    fn apply(&self, manifest: &mut Manifest) -> Result<(), RunsError> {
        let id = |aggregates: &Option<Arc<Aggregates>>| aggregates.as_ref().map(|it| it.id);
        if id(&manifest.aggregates) != id(&self.expected) || !self.dropped_days.is_subset(&manifest.aggregated_days()) {
            return Err(RunsError::Gone(format!("the state of the aggregates of period {}", self.period)));
        }
        manifest.aggregates = self.new.clone().filter(|new| !new.days.is_empty());
        Ok(())
    }
}

impl Edit {
    /// Changes the manifest of a period.
    fn apply(&self, period: i64, manifest: &mut Manifest) -> Result<(), RunsError> {
        let of_period = |runs: &[Arc<Run>]| -> Vec<Arc<Run>> {
            runs.iter().filter(|run| period_of(run.range().start()) == period).cloned().collect()
        };
        if let Some((day, keys)) = self.imported.as_ref().filter(|(day, _)| day.div_euclid(PERIOD_DAYS) == period) {
            if keys.iter().any(|key| manifest.imports.contains(&(*day, *key))) {
                return Err(RunsError::Imported);
            }
            if manifest.raw_gone_days().contains(day) && !self.compared_days.contains_key(day) {
                return Err(RunsError::RawGone);
            }
            manifest.imports.extend(keys.iter().map(|key| (*day, *key)));
        }
        let mut compared = self.compared_days.iter().filter(|(day, _)| day.div_euclid(PERIOD_DAYS) == period);
        if let Some((day, _)) = compared.find(|(day, version)| manifest.version_of(**day) != **version) {
            return Err(RunsError::Gone(format!("the state of day {day}")));
        }
        if let Some(change) = self.aggregates.as_ref().filter(|change| change.period == period) {
            change.apply(manifest)?;
        }
        let runs = &mut manifest.runs;
        let mut place = runs.len();
        for removed in of_period(&self.removed) {
            let at = runs.iter().position(|run| run.id == removed.id);
            let at = at.ok_or_else(|| RunsError::Gone(format!("run {}", removed.id)))?;
            runs.remove(at);
            place = place.min(at);
        }
        runs.splice(place..place, of_period(&self.added));
        let mut adopted = of_period(&self.adopted);
        adopted.retain(|adopted| runs.iter().all(|run| run.id != adopted.id));
        runs.extend(adopted);
        let days = manifest.days();
        let gone = manifest.raw_gone_days();
        manifest.imports.retain(|(day, _)| days.contains_key(day) || gone.contains(day));
        Ok(())
    }

    /// The periods whose manifests it changes.
    fn periods(&self) -> BTreeSet<i64> {
        let runs = self.removed.iter().chain(&self.added).chain(&self.adopted);
        let aggregated = self.aggregates.as_ref().map(|change| change.period);
        let imported = self.imported.as_ref().map(|(day, _)| day.div_euclid(PERIOD_DAYS));
        runs.map(|run| period_of(run.range().start())).chain(aggregated).chain(imported).collect()
    }

    /// The keys of the files that it takes out of the catalog.
    fn removed_keys(&self) -> impl Iterator<Item = String> {
        let kept: BTreeSet<&str> = self.keys_after().collect();
        self.keys_before().filter(move |key| !self.keeps_files && !kept.contains(key)).map(str::to_owned)
    }

    /// The keys of the files of what it replaces.
    fn keys_before(&self) -> impl Iterator<Item = &str> {
        keys_of(&self.removed, self.aggregates.as_ref().and_then(|change| change.expected.as_deref()))
    }

    /// The keys of the files of what it adds.
    fn keys_after(&self) -> impl Iterator<Item = &str> {
        keys_of(&self.added, self.aggregates.as_ref().and_then(|change| change.new.as_deref()))
    }
}

fn keys_of<'a>(runs: &'a [Arc<Run>], aggregates: Option<&'a Aggregates>) -> impl Iterator<Item = &'a str> {
    let of_aggregates = aggregates.into_iter().flat_map(|aggregates| &aggregates.files);
    runs.iter().flat_map(|run| &run.files).chain(of_aggregates).map(|file| file.key.as_str())
}

/// Writes what edits need into the bucket.
#[derive(Clone)]
pub struct Editor {
    manifests: Manifests,
    rng: Rng,
}

impl Editor {
    /// An editor for these manifests.
    pub fn new(manifests: Manifests, rng: Rng) -> Self {
        Self { manifests, rng }
    }

    /// The manifests that it reads and writes.
    pub fn manifests(&self) -> &Manifests {
        &self.manifests
    }

    /// Makes an edit.
    ///
    /// # Errors
    /// As [`Self::prepare`], and if meta does not make the change. After [`RunsError::Meta`] it may have been made nevertheless.
    pub async fn commit(&self, catalog: &dyn Catalog, edit: &Edit) -> Result<(), RunsError> {
        let mut attempt = 1;
        loop {
            let (state, now_ms) = catalog.leading().await.ok_or(RunsError::NotLeader)?;
            let result = match self.prepare(&state, now_ms, edit).await {
                Ok(replacement) => catalog.replace(replacement).await.map_err(RunsError::Meta),
                Err(error) => Err(error),
            };
            match result {
                Err(RunsError::Meta(error)) if error.kind == ErrorKind::Rejected && attempt < ATTEMPTS => {}
                // A later state may have been saved since this one was read.
                Err(RunsError::Outdated { .. }) if attempt < ATTEMPTS => {}
                result => return result,
            }
            attempt += 1;
        }
    }

    /// Writes the new manifests and the removal of an edit, and returns the request for meta.
    ///
    /// # Errors
    /// [`RunsError::Gone`] if the state lacks what the edit replaces; [`RunsError::Outdated`]; if a request fails.
    pub fn prepare<'a>(
        &'a self,
        state: &'a ClusterState,
        now_ms: i64,
        edit: &'a Edit,
    ) -> BoxFuture<'a, Result<Replacement, RunsError>> {
        Box::pin(async move {
            let bucket = self.manifests.bucket();
            let keys = RunKeys(state.cluster_id);
            let tenant = &edit.tenant;
            let new_id = || BlockId::new(now_ms, self.rng.u128());
            let mut removal = Removal { tenant: tenant.clone(), ..Removal::default() };
            for id in &edit.merged_blocks {
                let block = state.blocks.get(id).ok_or_else(|| RunsError::Gone(format!("block {id}")))?;
                removal.blocks.push((*id, block.key.clone()));
            }
            removal.keys.extend(edit.removed_keys());
            removal.keys.extend(edit.consumed_keys.iter().cloned());
            SavedCatalog::check_current(bucket, state).await?;

            let mut changes = Vec::new();
            for period in edit.periods() {
                let current = state.runs.manifest(tenant, period);
                let mut manifest = match current {
                    Some(current) => Manifest::clone(&*self.manifests.load(current).await?),
                    None => Manifest::default(),
                };
                edit.apply(period, &mut manifest)?;
                let new = manifest.reference(tenant, keys.manifest(tenant, new_id()));
                if let Some(new) = &new {
                    self.manifests.write(&new.key, manifest).await?;
                }
                let expected_key = current.map(|current| current.key.clone());
                removal.keys.extend(expected_key.iter().flat_map(|key| copies_of(key)));
                changes.push(ManifestChange { tenant: tenant.clone(), period, expected_key, new });
            }
            if edit.is_by_retention {
                self.record_edit(state, now_ms, edit).await?;
            }
            bucket.create(&keys.removal(now_ms, new_id()), removal.encode()).await?;
            Ok(Replacement { merged_blocks: edit.merged_blocks.clone(), manifests: changes, adopted: None })
        })
    }
}
