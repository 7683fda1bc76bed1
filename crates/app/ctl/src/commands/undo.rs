//! Lists what retention has removed, and brings it back or deletes it.

pub(crate) mod end;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::Result;
use backup::date_of;
use bucket::{Bucket, ErrorKind};
use clap::Args;
use cluster_state::{Block, CatalogMend, ClusterState, PauseKind, day_of};
use model::{BlockId, TenantId, Timestamp};
use retention::Planner;
use runs::{
    AggregatedDay, Aggregates, AggregatesChange, Edit, Editor, Manifest, Manifests, Removed, RemovedRecord,
    RemovedRecords, RunsError, ThroughClient,
};
use serde_json::{Value, json};
use stdx::{ByteSize, Rng};

use crate::cluster::{Cluster, ORDER_LIMIT, failed};
use crate::combiner::Combiner;
use crate::events::note_change;
use crate::flags::{BucketChoice, tenant};
use crate::output::{CommandOutput, Consent, Output, REPEAT, confirm_on_terminal, progress, with_advice};
use crate::table::Table;

/// How often the runs of a period are added while compaction changes its aggregates.
const ATTEMPTS: usize = 10;

/// Which removed data a command is about.
#[derive(Debug, Args)]
pub(crate) struct RemovedChoice {
    /// Tenant of the removed data. Default: all tenants.
    #[arg(long, value_parser = tenant)]
    tenant: Option<TenantId>,
    #[command(flatten)]
    bucket: BucketChoice,
}

/// The removed data of one tenant and kind.
#[derive(Default)]
struct Summary {
    days: BTreeSet<i64>,
    /// Their keys and sizes.
    files: BTreeSet<(String, u64)>,
    removed_ms: BTreeSet<i64>,
}

impl RemovedChoice {
    /// The chosen records, oldest first.
    async fn records(&self, bucket: &Bucket, state: &ClusterState) -> Result<Vec<Arc<RemovedRecord>>> {
        let all = RemovedRecords::read(bucket, state).await?;
        let is_chosen = |removed: &Removed| {
            removed.range().is_some() && self.tenant.as_ref().is_none_or(|it| *it == removed.tenant)
        };
        Ok(RemovedRecords::oldest_first(all.iter().filter(|record| record.is_damaged() || is_chosen(&record.removed))))
    }
}

pub(crate) async fn list(cluster: &Cluster, choice: &RemovedChoice) -> Result<CommandOutput> {
    let state = cluster.state().await?;
    Ok(listing(&choice.records(&cluster.bucket(&choice.bucket).await?, &state).await?))
}

fn listing(records: &[Arc<RemovedRecord>]) -> CommandOutput {
    let mut summaries: BTreeMap<(&TenantId, &str), Summary> = BTreeMap::new();
    for RemovedRecord { at_ms, removed, .. } in records.iter().map(Arc::as_ref).filter(|it| !it.is_damaged()) {
        let kind = match removed {
            Removed { raw_content: Some(_), .. } => "raw samples",
            Removed { manifest: Manifest { aggregates: Some(_), .. }, .. } => "aggregates",
            _ => "samples",
        };
        let summary = summaries.entry((&removed.tenant, kind)).or_default();
        summary.days.extend(removed.manifest.days().into_keys().chain(removed.manifest.raw_gone_days()));
        summary.days.extend(removed.blocks.values().map(|block| day_of(block.range.start())));
        summary.files.extend(removed.files().map(|(key, size_bytes)| (key.to_owned(), size_bytes)));
        summary.removed_ms.insert(*at_ms);
    }
    let mut table = Table::new(&["TENANT", "WHAT", "DAYS", "FROM", "TO", "SIZE", "REMOVED SINCE"]);
    let mut data = Vec::new();
    for ((tenant, kind), Summary { days, files, removed_ms }) in &summaries {
        let [from, to] = [days.first(), days.last()].map(|day| day.copied().map(date_of).unwrap_or_default());
        let size_bytes: u64 = files.iter().map(|(_, size_bytes)| size_bytes).sum();
        let since = removed_ms.first().map(|at_ms| api::rfc3339(Timestamp(at_ms / 1000 * 1000))).unwrap_or_default();
        data.push(json!({
            "tenant": tenant.as_str(), "what": kind, "days": days.len(), "from": from, "to": to, "bytes": size_bytes, "removedSince": since,
        }));
        let size = ByteSize(size_bytes).rounded();
        table.row(vec![tenant.to_string(), (*kind).to_owned(), days.len().to_string(), from, to, size, since]);
    }
    let mut text =
        if data.is_empty() { "there is nothing that can be brought back\n".to_owned() } else { table.to_text() };
    let damaged: Vec<&str> = records.iter().filter(|it| it.is_damaged()).map(|it| it.key.as_str()).collect();
    text.extend(damaged.iter().map(|key| format!("error: the record {key} is damaged\n")));
    CommandOutput { is_good: damaged.is_empty(), data: json!({"removed": data, "damaged": damaged}), text }
}

pub(crate) async fn bring_back(
    cluster: &Cluster,
    choice: &RemovedChoice,
    consent: Consent,
    output: Output,
) -> Result<CommandOutput> {
    let state = cluster.state().await?;
    let bucket = cluster.bucket(&choice.bucket).await?;
    let combiner = Combiner::open(cluster, &bucket).await?;
    let records = choice.records(&bucket, &state).await?;
    let CommandOutput { mut data, text, is_good } = listing(&records);
    if records.is_empty() || consent.dry_run {
        return Ok(CommandOutput { data, text, is_good });
    }
    progress(output, text.trim_end());
    confirm_on_terminal(
        consent.yes,
        "This is brought back. Samples that were imported for the same times keep their values.",
    )?;
    let rng = Rng::from_entropy();
    let editor = Editor::new(Manifests::new(bucket.clone()), rng.fork());
    let mut undo = Undo { cluster, editor, combiner, rng: rng.fork(), faults: Vec::new(), notes: Vec::new() };
    let undoing = retention::while_paused(&cluster.client, &cluster.clock, &rng, PauseKind::Undo, undo.run(choice));
    undoing
        .await
        .map_err(|error| failed("pause the retention", &error))?
        .map_err(|error| with_advice(error, REPEAT))?;
    note_change(cluster, "brought back data that retention had removed").await;
    let Undo { faults, notes, .. } = undo;
    let result = if faults.is_empty() { "the removed data are back" } else { "the other removed data are back" };
    let errors = faults.iter().map(|fault| format!("error: {fault}"));
    let text = errors.chain([result.to_owned()]).chain(notes.iter().cloned()).map(|line| line + "\n").collect();
    let is_good = faults.is_empty();
    data["faults"] = Value::from(faults);
    data["notes"] = Value::from(notes);
    Ok(CommandOutput { data, text, is_good })
}

struct Undo<'a> {
    cluster: &'a Cluster,
    editor: Editor,
    combiner: Combiner,
    rng: Rng,
    /// What could not be brought back, for a person.
    faults: Vec<String>,
    notes: Vec<String>,
}

impl Undo<'_> {
    async fn run(&mut self, choice: &RemovedChoice) -> Result<()> {
        let bucket = self.editor.manifests().bucket().clone();
        let state = self.cluster.state().await?;
        // The records are read again, because no file of these is deleted during the pause.
        let mut periods: BTreeMap<(TenantId, Option<i64>), Vec<Arc<RemovedRecord>>> = BTreeMap::new();
        for record in choice.records(&bucket, &state).await? {
            let removed = &record.removed;
            match damage_of(&bucket, &record).await? {
                Some(damage) => self.faults.push(format!("{damage}, so what was removed with it stays removed")),
                None => {
                    let period = removed.reference().map(|reference| reference.period());
                    periods.entry((removed.tenant.clone(), period)).or_default().push(record);
                }
            }
        }
        for ((tenant, period), records) in &periods {
            match period {
                Some(period) => self.add_period(tenant, *period, records).await?,
                None => self.add_blocks(records).await?,
            }
            for record in records {
                self.editor.release(state.cluster_id, record, self.cluster.clock.wall_ms()).await?;
            }
        }
        self.note_due(periods.into_keys().map(|(tenant, _)| tenant).collect()).await
    }

    async fn add_blocks(&self, records: &[Arc<RemovedRecord>]) -> Result<()> {
        for record in records {
            let blocks = record.removed.blocks.iter().map(|(id, block)| (*id, Block::clone(block))).collect();
            let mend = CatalogMend { blocks, ..CatalogMend::default() };
            self.cluster.client.mend_catalog(&mend, ORDER_LIMIT).await.map_err(|error| failed("add blocks", &error))?;
        }
        Ok(())
    }

    /// Raw samples come first, so that aggregates are added only where these lack something.
    async fn add_period(&mut self, tenant: &TenantId, period: i64, records: &[Arc<RemovedRecord>]) -> Result<()> {
        let catalog = ThroughClient(self.cluster.client.clone(), self.cluster.clock.clone());
        for attempt in 1..=ATTEMPTS {
            let manifest = self.manifest(tenant, period).await?;
            let new_id = BlockId::new(self.cluster.clock.wall_ms(), self.rng.u128());
            let edit = Edit { tenant: tenant.clone(), ..edit_of(period, &manifest, records, new_id) };
            if edit.adopted.is_empty() && edit.aggregates.is_none() {
                break;
            }
            match self.editor.commit(&catalog, &edit).await {
                Ok(()) => break,
                Err(RunsError::Gone(_) | RunsError::Meta(_)) if attempt < ATTEMPTS => {}
                Err(error) => return Err(error.into()),
            }
        }
        let sets: Vec<_> =
            records.iter().rev().filter_map(|record| record.removed.manifest.aggregates.clone()).collect();
        if !sets.is_empty() {
            self.combiner.add_versions(tenant, period, &sets).await?;
        }
        let gone = self.manifest(tenant, period).await?.raw_gone_days();
        let raw = records.iter().filter(|record| record.removed.raw_content.is_some());
        let days: BTreeSet<i64> = raw.flat_map(|record| record.removed.manifest.days().into_keys()).collect();
        self.notes.extend(days.intersection(&gone).map(|day| {
            let date = date_of(*day);
            format!("tenant {tenant} has further samples of {date} only as aggregates, so queries of that day still read aggregates")
        }));
        Ok(())
    }

    async fn manifest(&self, tenant: &TenantId, period: i64) -> Result<Arc<Manifest>> {
        match self.cluster.state().await?.runs.manifest(tenant, period) {
            Some(reference) => Ok(self.editor.manifests().load(reference).await?),
            None => Ok(Arc::default()),
        }
    }

    /// Says whether retention or a deletion is still after what is back.
    async fn note_due(&mut self, tenants: BTreeSet<TenantId>) -> Result<()> {
        let state = self.cluster.state().await?;
        let planner = Planner {
            state: &state,
            lifecycle: &state.lifecycle,
            manifests: self.editor.manifests(),
            removed: &RemovedRecords::default(),
            now_ms: self.cluster.clock.wall_ms(),
        };
        for tenant in &tenants {
            if !planner.plan(tenant).await?.is_empty() {
                self.notes.push(format!(
                    "the retention of tenant {tenant} would remove them again, so nothing is removed until it is longer, or until \
                     `ringwood ctl retention confirm`"
                ));
            }
            let hiding = state.lifecycle.deletions_of(tenant);
            self.notes
                .extend(hiding.map(|it| format!("deletion {:016x} of tenant {tenant} also applies to them", it.id)));
        }
        Ok(())
    }
}

/// Reads all files of removed data, and returns what is wrong with one of them, for a person. Nothing else has read them since their
/// removal, and a damaged one would take the place of intact aggregates.
async fn damage_of(bucket: &Bucket, record: &RemovedRecord) -> Result<Option<String>> {
    if record.is_damaged() {
        return Ok(Some(format!("{} is damaged", record.key)));
    }
    let removed = &record.removed;
    for file in removed.manifest.files() {
        let key = &file.key;
        let size_bytes = match bucket.size(key).await {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Some(format!("{key} is missing"))),
            size_bytes => size_bytes?,
        };
        if size_bytes != file.size_bytes || bucket::hash_of(bucket, key, size_bytes).await? != file.hash {
            return Ok(Some(format!("{key} is damaged")));
        }
    }
    for block in removed.blocks.values() {
        let place = block.offset_bytes..block.offset_bytes + block.size_bytes;
        if let Some(fault) = bucket::check_file(bucket, &block.key, place, |_| None).await?.first() {
            return Ok(Some(format!("{}: {}", block.key, fault.what)));
        }
    }
    Ok(None)
}

/// The edit that lists the removed runs of a period again. A day counts as raw again only if its aggregates have nothing else.
fn edit_of(period: i64, manifest: &Manifest, records: &[Arc<RemovedRecord>], new_id: BlockId) -> Edit {
    let mut listed: BTreeSet<&str> = manifest.files().map(|file| file.key.as_str()).collect();
    let mut adopted = Vec::new();
    // An attempt of retention that has failed leaves a second record of the same runs.
    let mut contents: BTreeMap<i64, BTreeSet<u128>> = BTreeMap::new();
    for removed in records.iter().map(|record| &record.removed) {
        for run in &removed.manifest.runs {
            contents.entry(run.day()).or_default().extend(removed.raw_content);
            let files: Vec<_> = run.files.iter().filter(|file| listed.insert(&file.key)).cloned().collect();
            adopted.extend((!files.is_empty()).then(|| Arc::new(runs::Run { files, ..runs::Run::clone(run) })));
        }
    }
    let aggregates = manifest.aggregates.as_ref().and_then(|former| {
        let mut new = Aggregates { id: new_id, ..Aggregates::clone(former) };
        for (day, it) in new.days.iter_mut().filter(|(_, it)| it.raw_is_gone) {
            if contents.get(day).and_then(|all| all.iter().copied().reduce(u128::wrapping_add)) == Some(it.content) {
                // Without a content, its aggregates are outdated, and are computed again.
                *it = AggregatedDay::default();
            }
        }
        let expected = Some(former.clone());
        (new.days != former.days).then(|| AggregatesChange {
            period,
            expected,
            new: Some(Arc::new(new)),
            dropped_days: BTreeSet::new(),
        })
    });
    Edit { adopted, aggregates, ..Edit::default() }
}

#[cfg(test)]
mod tests {
    use cluster_state::day_range;
    use runs::{Run, RunFile};

    use super::*;

    fn record(day: i64, key: &str, raw_content: u128) -> Arc<RemovedRecord> {
        let (first_metric, last_metric) = Default::default();
        let range = day_range(day);
        let file = RunFile {
            key: key.to_owned(),
            range,
            size_bytes: 1,
            hash: 0,
            series_count: 1,
            sample_count: 1,
            first_metric,
            last_metric,
            edges: runs::Edges::default(),
        };
        let run =
            Run { id: BlockId(1), files: vec![file.into()], content: 0, backfilled: None, applied: BTreeSet::new() };
        let manifest = Manifest { runs: vec![run.into()], ..Manifest::default() };
        let removed = Removed { manifest, raw_content: Some(raw_content), ..Removed::default() };
        Arc::new(RemovedRecord { key: String::new(), at_ms: 0, removed })
    }

    #[test]
    fn a_day_is_raw_again_only_if_all_of_its_floats_are_back() {
        let day = |content| AggregatedDay { content, raw_is_gone: true, ..AggregatedDay::default() };
        let days = [(1, day(5)), (2, day(12)), (3, day(12)), (4, day(0))].into();
        let aggregates = Aggregates { id: BlockId(1), files: Vec::new(), days, histogram_metrics: BTreeSet::new() };
        let manifest = Manifest { aggregates: Some(aggregates.into()), ..Manifest::default() };
        let records = [record(1, "a", 5), record(1, "a", 5), record(2, "b", 5), record(2, "c", 7), record(3, "d", 5)];
        let edit = edit_of(0, &manifest, &records, BlockId(2));
        assert_eq!(edit.adopted.len(), 4);
        assert_eq!(edit.aggregates.unwrap().new.unwrap().raw_gone_days(), [3, 4].into());
    }
}
