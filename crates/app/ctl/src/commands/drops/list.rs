//! `ctl drop list`.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use cluster_status::DroppedSeries;
use model::{TenantId, Timestamp};
use serde_json::json;
use series_filter::{Entry, EntryId};
use tenant_settings::{Stored, StoredEntry};
use yaml::Text;

use super::rings::{LaggingRings, load_reports};
use crate::cluster::Cluster;
use crate::output::CommandOutput;
use crate::table::Table;

/// The entries of the defaults, followed by those of each tenant.
pub(super) fn all_entries(stored: &Stored) -> Vec<StoredEntry> {
    let tenants: BTreeSet<&TenantId> = stored.file.tenants().chain(stored.command.tenants()).collect();
    let own = tenants.into_iter().flat_map(|tenant| stored.drop_entries(Some(tenant))).filter(|it| it.tenant.is_some());
    stored.drop_entries(None).into_iter().chain(own).collect()
}

pub(super) async fn list(cluster: &Cluster, stored: &Stored, only: Option<&TenantId>) -> Result<CommandOutput> {
    let status = load_reports(cluster).await?;
    let state = cluster.client.state();
    let now = Timestamp(cluster.clock.wall_ms());
    let entries = if only.is_some() { stored.drop_entries(only) } else { all_entries(stored) };
    let mut table =
        Table::new(&["ID", "TENANT", "SELECTOR", "WITHOUT", "OPERATIONS", "SERIES", "UNTIL", "ADDED BY", "REASON"]);
    let mut data = Vec::new();
    let mut warnings = Vec::new();
    for StoredEntry { source, tenant, written } in &entries {
        let Entry { id, operations, .. } = written.compile(tenant.as_ref());
        let operations = BTreeMap::from_iter(operations.into_iter().map(|(metric, it)| (metric, it.as_str())));
        let has_expired = written.has_expired(now);
        let dropped = if has_expired { DroppedSeries::default() } else { DroppedSeries::of(id, &status) };
        let until = written.until.map(|time| time.print());
        let author =
            if written.added_by.is_empty() { format!("({})", source.name()) } else { written.added_by.clone() };
        let or_dash = |text: String| if text.is_empty() { "-".to_owned() } else { text };
        table.row(vec![
            id.to_string(),
            tenant.as_ref().map_or("(all)", TenantId::as_str).to_owned(),
            written.selector.parsed.to_string(),
            or_dash(written.without.join(",")),
            or_dash(Vec::from_iter(operations.iter().map(|(metric, it)| format!("{metric}={it}"))).join(",")),
            dropped.total().to_string(),
            if has_expired { "expired".to_owned() } else { or_dash(until.clone().unwrap_or_default()) },
            author,
            written.reason.clone(),
        ]);
        data.push(json!({
            "id": id.to_string(), "tenant": tenant.as_ref().map(TenantId::as_str), "source": source.name(),
            "selector": written.selector.text, "without": written.without, "operations": operations,
            "scrapedSeries": dropped.scraped, "pushedSeries": dropped.pushed,
            "until": until, "hasExpired": has_expired, "addedBy": written.added_by,
            "addedAt": written.added_at.map(|time| time.print()), "reason": written.reason,
        }));
        if written.without.iter().any(|label| label == state.site_label().as_str()) {
            warnings
                .push(format!("Warning: entry {id} keeps the label {}, because that names sites.", state.site_label()));
        }
    }
    let relabelled = DroppedSeries::of(EntryId::RELABELLING, &status).total();
    let mut lines = vec![if entries.is_empty() {
        "there are no entries".to_owned()
    } else {
        table.to_text().trim_end().to_owned()
    }];
    if relabelled > 0 {
        lines.push(format!("The metric_relabel_configs of all tenants together drop {relabelled} series."));
    }
    let lagging = LaggingRings::find(&state, &status);
    lines.extend(warnings.into_iter().chain(lagging.warnings()));
    let report = json!({
        "entries": data, "seriesDroppedByRelabelling": relabelled, "outdatedSites": lagging.outdated, "silentSites": lagging.silent,
    });
    Ok(CommandOutput::good(report, lines.join("\n") + "\n"))
}
