//! `ctl drop`: stops series at all scrapers and receivers, or sums some of their labels away.

mod list;
mod matching;
mod preview;
mod readers;
mod rings;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use clap::{Args, Subcommand};
use model::{TenantId, Timestamp};
use serde_json::json;
use series_filter::EntryId;
use shared_state::SharedState;
use tenant_settings::{Document, DropEntry, MAX_DROP_ENTRIES, OperationName, SelectorKey, Source, Stored, Time};
use yaml::Text;

use self::rings::{LaggingRings, load_reports};
use crate::cluster::Cluster;
use crate::events::note_change;
use crate::flags::{BucketChoice, Place, tenant};
use crate::output::{CommandOutput, Consent, Output, confirm, progress};

/// The context of errors from meta.
const SETTINGS: &str = "the settings of tenants";

/// The commands of `ringwood ctl drop`.
#[derive(Debug, Subcommand)]
pub(crate) enum DropCommand {
    /// Show the series that match and who reads them, and stop storing them. Stored samples stay. The same selector and
    /// --without again replace their entry.
    Add(Box<AddEntry>),
    /// List the entries, with the number of series that each drops or sums now.
    List {
        /// List only the entries that apply to this tenant. Default: all entries.
        #[arg(long, value_parser = tenant)]
        tenant: Option<TenantId>,
    },
    /// Remove an entry. Its series are stored again.
    Remove {
        /// Id of the entry, as listed by `ctl drop list`.
        id: EntryId,
    },
}

/// The arguments of `ctl drop add`.
#[derive(Debug, Args)]
pub(crate) struct AddEntry {
    /// Selector of the series, such as '{cluster="eu", __name__="logins_total"}'.
    #[arg(value_parser = SelectorKey::parse)]
    selector: SelectorKey,
    /// Keep the totals of scraped series, and sum these comma separated labels away. With instance, the totals are those of
    /// all targets of a job. Pushed series stay as they are.
    #[arg(long, value_name = "LABELS", value_delimiter = ',')]
    without: Vec<String>,
    /// How to combine the series of a metric: counter, gauge, max or min, as in latency_max=max. Repeat the flag for each metric.
    /// Default: by the type of the metric.
    #[arg(long, value_name = "METRIC=OPERATION", value_parser = metric_operation, requires = "without")]
    operation: Vec<(String, OperationName)>,
    /// Allow a sum that changes the results of rules.
    #[arg(long, requires = "without")]
    change_rules: bool,
    /// How long the entry lasts, such as 24h. Default: until it is removed.
    #[arg(long = "for", value_name = "DURATION", value_parser = shared_flags::duration)]
    lasts: Option<Duration>,
    /// Why the series are dropped. Everybody who misses them is shown this text.
    #[arg(long)]
    reason: Option<String>,
    /// Who adds the entry. Default: the user in $USER or $LOGNAME, or else "unknown".
    #[arg(long, value_name = "NAME")]
    by: Option<String>,
    /// Allow a selector that may match all series.
    #[arg(long)]
    all_series: bool,
    /// Tenant of the series.
    #[arg(long, default_value = TenantId::DEFAULT, value_parser = tenant)]
    tenant: TenantId,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    bucket: BucketChoice,
}

pub(crate) async fn run(place: &Place, command: DropCommand, output: Output) -> Result<CommandOutput> {
    match command {
        DropCommand::Add(options) => add(place, *options, output).await,
        DropCommand::List { tenant } => {
            let (cluster, state) = connect(place).await?;
            list::list(&cluster, &Stored::read(&state).await.context(SETTINGS)?, tenant.as_ref()).await
        }
        DropCommand::Remove { id } => remove(place, id).await,
    }
}

fn metric_operation(text: &str) -> Result<(String, OperationName)> {
    let (metric, operation) =
        text.rsplit_once('=').context("name a metric and its operation, as in latency_max=max")?;
    Ok((metric.to_owned(), OperationName(Some(operation.parse()?))))
}

async fn connect(place: &Place) -> Result<(Cluster, SharedState)> {
    let cluster = Cluster::with_catalog(place).await?;
    cluster.state().await?;
    let shared = cluster.shared_state();
    Ok((cluster, shared))
}

async fn add(place: &Place, options: AddEntry, output: Output) -> Result<CommandOutput> {
    let AddEntry { selector, without, operation, change_rules, lasts, reason, by, all_series, tenant, consent, bucket } =
        options;
    let user = || ["USER", "LOGNAME"].into_iter().find_map(|name| std::env::var(name).ok());
    let added_by = by.or_else(user).unwrap_or_else(|| "unknown".to_owned());
    let without = without.iter().map(|label| label.trim().to_owned()).collect();
    let mut written = DropEntry {
        selector,
        without,
        operations: operation.iter().cloned().collect(),
        all_series,
        reason: reason.unwrap_or_default(),
        added_by,
        ..DropEntry::default()
    };
    if let Some((metric, _)) = operation.iter().find(|(metric, it)| written.operations[metric] != *it) {
        bail!("--operation chooses two operations for the metric {metric:?}");
    }
    if lasts.is_some_and(|lasts| lasts < Duration::from_secs(1)) {
        bail!("--for must be at least 1s; without --for, the entry lasts until it is removed");
    }
    let (cluster, state) = connect(place).await?;
    let site_label = cluster.client.state().site_label();
    if let Some((_, why)) = written.mistake(site_label.as_str()) {
        bail!("{why}");
    }
    if written.without.iter().any(|label| label == site_label.as_str()) {
        bail!("the label {:?} names sites, and can't be summed away", site_label.as_str());
    }
    let entry = written.compile(Some(&tenant));
    let preview = preview::Preview::gather(place, &cluster, &state, &bucket, &tenant, &entry).await?;
    progress(output, &preview.text());
    let mut report = preview.to_json();
    if consent.dry_run {
        return Ok(CommandOutput::good(report, ""));
    }
    preview.check(change_rules)?;
    confirm(consent.yes, if entry.is_sum() { "Sum these series?" } else { "Drop these series?" })?;
    // The entry lasts from the answer on, however long the question has waited.
    let now = Timestamp(cluster.clock.wall_ms() / 1000 * 1000);
    written.added_at = Some(Time(now));
    written.until = lasts.map(|lasts| Time(now.saturating_add(lasts)));
    let has_room = Cell::new(true);
    let insert = |document: &mut Document| {
        document.edit(Some(&tenant), |layer| {
            let mut entries = layer.drop_entries();
            entries.retain(|other| !other.has_expired(now) && other.compile(Some(&tenant)).id != entry.id);
            entries.push(written.clone());
            has_room.set(entries.len() <= MAX_DROP_ENTRIES);
            if has_room.get() {
                layer.set_drop_entries(&entries);
            }
        });
    };
    tenant_settings::change(&state, Source::Command, insert).await.context(SETTINGS)?;
    if !has_room.get() {
        bail!(
            "tenant {tenant} has {MAX_DROP_ENTRIES} entries, which is the limit: remove one, or match several metrics with one selector"
        );
    }
    let id = entry.id;
    note_change(
        &cluster,
        &format!("{} added entry {id} for tenant {tenant}, which {}", written.added_by, entry.description()),
    )
    .await;
    report["id"] = json!(id.to_string());
    let until = written.until.map_or_else(String::new, |until| format!(" until {}", until.print()));
    Ok(CommandOutput::good(
        report,
        format!("entry {id} applies{until}; `ringwood ctl drop remove {id}` brings the series back\n"),
    ))
}

async fn remove(place: &Place, id: EntryId) -> Result<CommandOutput> {
    let (cluster, state) = connect(place).await?;
    let stored = Stored::read(&state).await.context(SETTINGS)?;
    let mut found = list::all_entries(&stored);
    found.retain(|it| it.written.compile(it.tenant.as_ref()).id == id);
    let is_in_file = found.iter().any(|it| it.source == Source::File);
    let added = found.iter().find(|it| it.source == Source::Command).ok_or_else(|| match is_in_file {
        true => anyhow!("entry {id} is in --tenants.file: remove it there, or from the values of the chart"),
        false => anyhow!("there is no entry {id}: `ringwood ctl drop list` shows the entries"),
    })?;
    let tenant = added.tenant.as_ref();
    let reports = load_reports(&cluster).await?;
    let delete = |document: &mut Document| {
        document.edit(tenant, |layer| {
            let mut entries = layer.drop_entries();
            entries.retain(|entry| entry.compile(tenant).id != id);
            layer.set_drop_entries(&entries);
        });
    };
    tenant_settings::change(&state, Source::Command, delete).await.context(SETTINGS)?;
    note_change(&cluster, &format!("removed entry {id}, which {}", added.written.compile(tenant).description())).await;
    let effect = match is_in_file {
        true => "--tenants.file has the same entry, which still applies",
        false => "its series return with their next samples",
    };
    let lagging = LaggingRings { outdated: BTreeSet::new(), ..LaggingRings::find(&cluster.client.state(), &reports) };
    let lines = [vec![format!("entry {id} is removed; {effect}")], lagging.warnings()].concat();
    Ok(CommandOutput::good(json!({"removed": id.to_string(), "silentSites": lagging.silent}), lines.join("\n") + "\n"))
}
