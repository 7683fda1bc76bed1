//! What `ctl drop add` shows before it asks.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

use anyhow::{Context, Result};
use futures::TryStreamExt;
use model::{Labels, METRIC_NAME, Matcher, TenantId, TimeRange, Timestamp};
use querier::Querier;
use serde_json::{Value, json};
use series::{Budget, Consistency, Hints, Select};
use series_filter::Entry;
use shared_state::SharedState;
use stdx::{Rng, error_chain};
use tenant_settings::Time;
use usage::{Owner, Usage};
use yaml::Text;

use super::readers::{ReadingRule, last_query, load_rules, reading_rules};
use super::rings::{LaggingRings, load_reports};
use crate::cluster::Cluster;
use crate::flags::{BucketChoice, Place};
use crate::table::Table;

/// The preview counts the series that have a sample in this time.
const RECENT: Duration = Duration::from_secs(300);
/// The text lists this many sites, and this many rules. The JSON has all.
const SHOWN_ROWS: usize = 20;

/// The effects of an entry.
pub(super) struct Preview {
    tenant: TenantId,
    removed_labels: Vec<String>,
    series: MatchingSeries,
    rules: Vec<ReadingRule>,
    /// Why rules may be missing.
    rule_warnings: Vec<String>,
    /// The time of the last query of a matching metric, and that metric.
    last_query: Option<(Timestamp, String)>,
    /// Since when queries are counted.
    counted_since: Timestamp,
    lagging: LaggingRings,
}

/// The recent series that match an entry.
#[derive(Default)]
struct MatchingSeries {
    /// Their number by the value of the label of sites, which may be empty.
    by_site: BTreeMap<String, u64>,
    metrics: BTreeSet<String>,
    /// How many of them the entry leaves as they are.
    staying: u64,
    /// For a sum: the labels to sum away that targets have themselves.
    target_labels: BTreeSet<String>,
    /// For a sum: how many series remain of all.
    remaining: u64,
}

impl Preview {
    pub(super) async fn gather(
        place: &Place,
        cluster: &Cluster,
        state: &SharedState,
        bucket: &BucketChoice,
        tenant: &TenantId,
        entry: &Entry,
    ) -> Result<Self> {
        let querier = cluster.querier(cluster.bucket(bucket).await?).await?;
        let series = MatchingSeries::count(cluster, &querier, tenant, entry).await?;
        let status = load_reports(cluster).await?;
        let rules = load_rules(place, &status, tenant).await;
        let rules = rules.and_then(|groups| Ok((reading_rules(&groups, entry, &series.metrics)?, groups.warnings)));
        // An explosion may have stopped the rulers, and the command is needed most then.
        let (rules, rule_warnings) = rules.unwrap_or_else(|error| (Vec::new(), vec![error_chain(error.as_ref())]));
        let usage = Usage::new(Some(state.clone()), cluster.clock.clone(), Rng::from_entropy());
        let counts = usage.of(&Owner::One(tenant.clone())).await.context("read the usage of metrics")?;
        Ok(Self {
            tenant: tenant.clone(),
            removed_labels: entry.without.clone(),
            last_query: last_query(&counts, &series.metrics).map(|(time, metric)| (time, metric.to_owned())),
            counted_since: counts.since,
            lagging: LaggingRings::find(&cluster.client.state(), &status),
            series,
            rules,
            rule_warnings,
        })
    }

    pub(super) fn text(&self) -> String {
        let mut lines = self.series_lines();
        lines.extend(self.rule_lines());
        if !self.series.metrics.is_empty() {
            let last = match &self.last_query {
                Some((time, metric)) => format!("A query last read {metric} at {}.", shown(*time)),
                None => {
                    format!("No query has read these metrics since {}, when counting began.", shown(self.counted_since))
                }
            };
            lines.push(format!("{last} The queries of the last minute may not be counted yet."));
        }
        lines.extend(self.lagging.warnings());
        lines.join("\n")
    }

    fn series_lines(&self) -> Vec<String> {
        let MatchingSeries { by_site, metrics, staying, target_labels, remaining } = &self.series;
        if by_site.is_empty() {
            return vec![format!("No series of tenant {} has matched in the last five minutes.", self.tenant)];
        }
        let mut sites: Vec<_> = by_site.iter().collect();
        sites.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        let mut table = Table::new(&["SITE", "SERIES"]);
        for (site, count) in sites.into_iter().take(SHOWN_ROWS) {
            let name = if site.is_empty() { "(none)".to_owned() } else { site.escape_debug().to_string() };
            table.row(vec![name, count.to_string()]);
        }
        let mut lines = vec![format!(
            "{}{} series of {} at {} of tenant {} have matched in the last five minutes.",
            table.to_text(),
            self.series.total(),
            counted(metrics.len(), "metric"),
            counted(by_site.len(), "site"),
            self.tenant
        )];
        if !self.removed_labels.is_empty() {
            lines.push(format!("Without {}, {remaining} series will remain.", self.removed_labels.join(", ")));
            lines.push(format!("Only scraped series are summed. Pushed and recorded series stay as they are, and {staying} of those match."));
        } else if *staying > 0 {
            lines.push(format!("{staying} of them will stay: no entry drops the results of rules, or the `up` and `scrape_*` of scrapers."));
        }
        if !target_labels.is_empty() {
            let names = Vec::from_iter(target_labels.iter().map(String::as_str)).join(", ");
            lines.push(format!("Warning: series are summed within each target, and keep the target's own value of {names}. So more series may remain."));
        }
        lines
    }

    fn rule_lines(&self) -> Vec<String> {
        let mut lines = vec![match (self.rules.len(), self.rule_warnings.is_empty()) {
            (0, true) => "No rule reads these series.".to_owned(),
            (0, false) => "No rule is known to read these series.".to_owned(),
            _ => "These rules read the series:".to_owned(),
        }];
        let mut rules: Vec<&ReadingRule> = self.rules.iter().collect();
        rules.sort_by_key(|rule| !rule.uses_removed_label);
        for ReadingRule { group, name, uses_removed_label } in rules.into_iter().take(SHOWN_ROWS) {
            let note = if *uses_removed_label { ", which uses a removed label" } else { "" };
            lines.push(format!("  {} in the group {group:?}{note}", name.escape_debug()));
        }
        if self.rules.len() > SHOWN_ROWS {
            lines.push(format!("  and {} more, which --output=json lists", self.rules.len() - SHOWN_ROWS));
        }
        lines.extend(self.rule_warnings.iter().map(|why| format!("Warning: some rules could not be checked: {why}")));
        lines
    }

    pub(super) fn to_json(&self) -> Value {
        let rule =
            |it: &ReadingRule| json!({"group": it.group, "name": it.name, "usesRemovedLabel": it.uses_removed_label});
        let mut report = json!({
            "series": self.series.total(), "seriesBySite": self.series.by_site, "remainingSeries": self.series.remaining,
            "rules": Vec::from_iter(self.rules.iter().map(rule)), "ruleWarnings": self.rule_warnings,
            "lastQuery": self.last_query.as_ref().map(|(time, _)| shown(*time)), "queriesCountedSince": shown(self.counted_since),
            "outdatedSites": self.lagging.outdated, "silentSites": self.lagging.silent,
        });
        if !self.removed_labels.is_empty() {
            report["unscrapedSeries"] = json!(self.series.staying);
        }
        report
    }
}

impl MatchingSeries {
    async fn count(cluster: &Cluster, querier: &Querier, tenant: &TenantId, entry: &Entry) -> Result<Self> {
        let site_label = cluster.client.state().site_label();
        let now = Timestamp(cluster.clock.wall_ms());
        let range = TimeRange::inclusive(now.saturating_sub(RECENT), now);
        let select = |pushed_only: bool| {
            // Heads tell pushed series from scraped ones only while they read samples.
            let hints = Hints { labels_only: !pushed_only, pushed_only, ..Hints::default() };
            Select { matchers: entry.selector.0.clone(), range, hints }
        };
        let mut found = Self::default();
        let mut pushed = HashSet::new();
        visit(querier, tenant, select(true), |labels| _ = pushed.insert(labels.series_hash())).await?;
        // The labels of `up` are those of its target, and a sum keeps them.
        let mut of_targets: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
        if entry.is_sum() {
            let up = Select { matchers: [Matcher::equal(METRIC_NAME, "up")].into(), ..select(false) };
            let note_target = |labels: &Labels| {
                let names = entry.without.iter().map(String::as_str).filter(|name| labels.get(name).is_some());
                names.for_each(|name| _ = of_targets.entry(labels.value("job").to_owned()).or_default().insert(name));
            };
            visit(querier, tenant, up, note_target).await?;
        }
        let removed: Vec<&str> = entry.without.iter().map(String::as_str).collect();
        let mut results = HashSet::new();
        let count = |labels: &Labels| {
            *found.by_site.entry(labels.value(site_label.as_str()).to_owned()).or_default() += 1;
            found.metrics.insert(labels.metric().to_owned());
            if pushed.contains(&labels.series_hash()) {
                found.staying += u64::from(entry.is_sum());
            } else if is_own_series(labels.metric()) {
                found.staying += 1;
            } else if entry.is_sum()
                && (labels.get("quantile").is_none() || removed.iter().all(|name| labels.get(name).is_none()))
            {
                let kept = of_targets.get(labels.value("job")).into_iter().flatten();
                found.target_labels.extend(kept.map(|name| (*name).to_owned()));
                results.insert(labels.without(&removed).series_hash());
            }
        };
        visit(querier, tenant, select(false), count).await?;
        found.remaining = found.staying + results.len() as u64;
        Ok(found)
    }

    fn total(&self) -> u64 {
        self.by_site.values().sum()
    }
}

async fn visit(querier: &Querier, tenant: &TenantId, select: Select, mut each: impl FnMut(&Labels)) -> Result<()> {
    let unread = "look for the series that match";
    let storage = querier.storage(tenant, Consistency::Strong);
    let mut series = storage.select(select, &Budget::unlimited()).await.context(unread)?;
    while let Some(batch) = series.try_next().await.context(unread)? {
        batch.iter().for_each(|series| each(&series.labels));
    }
    Ok(())
}

/// Whether Ringwood writes the series of a metric itself, unless they are pushed. By convention, only recorded metrics have a colon.
fn is_own_series(metric: &str) -> bool {
    metric.contains(':') || ["ALERTS", "ALERTS_FOR_STATE"].contains(&metric) || record::REPORT_SERIES.contains(&metric)
}

/// Writes `1 site` or `2 sites`.
fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn shown(time: Timestamp) -> String {
    Time(Timestamp(time.as_ms() / 1000 * 1000)).print()
}
