//! What `ctl drop add` shows before it asks.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail};
use model::{TenantId, Timestamp};
use serde_json::{Value, json};
use series_filter::{Entry, Hazard};
use shared_state::SharedState;
use stdx::{Rng, error_chain};
use tenant_settings::Time;
use usage::{Owner, Usage};
use yaml::Text;

use super::matching::{MatchingSeries, MetricSum};
use super::readers::{ReadingRule, last_query, load_rules, reading_rules};
use super::rings::{LaggingRings, load_reports};
use crate::cluster::Cluster;
use crate::flags::{BucketChoice, Place};
use crate::table::Table;

/// The text lists this many sites, metrics and rules. The JSON has all.
const SHOWN_ROWS: usize = 20;

/// The effects of an entry.
pub(super) struct Preview {
    tenant: TenantId,
    entry: Entry,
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
        let status = load_reports(cluster).await?;
        // An explosion may have stopped the rulers, and the command is needed most then.
        let groups = load_rules(place, &status, tenant).await;
        let all_rules = groups.iter().flat_map(|it| &it.groups).flat_map(|group| &group.rules);
        let recorded = BTreeSet::from_iter(all_rules.filter(|rule| rule.alerting.is_none()).map(|rule| &*rule.name));
        let series = MatchingSeries::count(cluster, &querier, tenant, entry, &recorded).await?;
        let rules = groups.and_then(|groups| Ok((reading_rules(&groups, entry, &series)?, groups.warnings)));
        let (rules, rule_warnings) = rules.unwrap_or_else(|error| (Vec::new(), vec![error_chain(error.as_ref())]));
        let usage = Usage::new(Some(state.clone()), cluster.clock.clone(), Rng::from_entropy());
        let counts = usage.of(&Owner::One(tenant.clone())).await.context("read the usage of metrics")?;
        Ok(Self {
            tenant: tenant.clone(),
            entry: entry.clone(),
            last_query: last_query(&counts, &series.metrics).map(|(time, metric)| (time, metric.to_owned())),
            counted_since: counts.since,
            lagging: LaggingRings::find(&cluster.client.state(), &status),
            series,
            rules,
            rule_warnings,
        })
    }

    /// Refuses a sum that needs a guess, or that changes rules unless that is accepted.
    pub(super) fn check(&self, may_change_rules: bool) -> Result<()> {
        let doubts = self.series.sums.iter().filter_map(|(metric, sum)| Some((metric, sum.operation.err()?)));
        let doubts = Vec::from_iter(doubts.map(|(metric, doubt)| format!("{} {doubt}", metric.escape_debug())));
        if !doubts.is_empty() {
            bail!(
                "{}. Choose counter, gauge, max or min for each of these metrics with --operation=METRIC=OPERATION, or leave it out of the selector",
                listed(&doubts)
            );
        }
        let changed = self.rules.iter().filter(|rule| rule.hazard.is_some() && !may_change_rules);
        let changed = Vec::from_iter(changed.map(|rule| rule.name.escape_debug().to_string()));
        if !changed.is_empty() {
            bail!(
                "the sum would change the results of these rules: {}. Rewrite them, or pass --change-rules",
                listed(&changed)
            );
        }
        Ok(())
    }

    pub(super) fn text(&self) -> String {
        let mut lines = self.series_lines();
        lines.extend(self.metric_lines());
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
        let MatchingSeries { by_site, metrics, unscraped: staying, target_labels, .. } = &self.series;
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
        if self.entry.is_sum() {
            let (labels, remaining) = (self.entry.without.join(", "), self.series.remaining());
            let each =
                if self.entry.spans_targets() { ". Each scraper of these targets stores its own sums" } else { "" };
            lines.push(format!("Without {labels}, {remaining} series will remain{each}."));
            lines.push(format!("Only scraped series are summed. Pushed and recorded series stay as they are, and {staying} of those match."));
        } else if *staying > 0 {
            lines.push(format!("{staying} of them will stay: no entry drops the results of rules, or the `up` and `scrape_*` of scrapers."));
        }
        if !target_labels.is_empty() {
            let names = Vec::from_iter(target_labels.iter().map(String::as_str)).join(", ");
            lines.push(format!("Warning: series are summed within each target, and keep the target's own value of {names}. To sum over targets, add instance to --without."));
        }
        lines
    }

    /// Says how each metric is added up, those first that need a choice.
    fn metric_lines(&self) -> Vec<String> {
        let mut sums = Vec::from_iter(&self.series.sums);
        sums.sort_by_key(|(_, sum)| (sum.operation.is_ok(), std::cmp::Reverse(sum.inputs)));
        let mut table = Table::new(&["METRIC", "SERIES", "REMAINING", "OPERATION"]);
        for (metric, MetricSum { operation, inputs, results, .. }) in sums.iter().take(SHOWN_ROWS) {
            let operation = operation.map_or_else(|doubt| format!("choose one: it {doubt}"), |it| it.to_string());
            table.row(vec![
                metric.escape_debug().to_string(),
                inputs.to_string(),
                results.len().to_string(),
                operation,
            ]);
        }
        let mut lines = Vec::from_iter((!sums.is_empty()).then(|| table.to_text().trim_end().to_owned()));
        if sums.len() > SHOWN_ROWS {
            lines.push(format!("and {} more, which --output=json lists", sums.len() - SHOWN_ROWS));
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
        rules.sort_by_key(|rule| rule.hazard.is_none());
        for ReadingRule { group, name, hazard } in rules.into_iter().take(SHOWN_ROWS) {
            let note = hazard.as_ref().map_or_else(String::new, |why| format!(", which is not safe: it {why}"));
            lines.push(format!("  {} in the group {group:?}{note}", name.escape_debug()));
        }
        if self.rules.len() > SHOWN_ROWS {
            lines.push(format!("  and {} more, which --output=json lists", self.rules.len() - SHOWN_ROWS));
        }
        lines.extend(self.rule_warnings.iter().map(|why| format!("Warning: some rules could not be checked: {why}")));
        lines
    }

    pub(super) fn to_json(&self) -> Value {
        let rule = |ReadingRule { group, name, hazard }: &ReadingRule| {
            let uses_label = hazard.as_ref().is_some_and(|it| *it != Hazard::ReadsTotal);
            json!({"group": group, "name": name, "usesRemovedLabel": uses_label, "hazard": hazard.as_ref().map(Hazard::to_string)})
        };
        let metric = |MetricSum { operation, inputs, results, .. }: &MetricSum| {
            let (operation, doubt) = (operation.ok().map(|it| it.as_str()), operation.err().map(|it| it.to_string()));
            json!({"series": inputs, "remainingSeries": results.len(), "operation": operation, "doubt": doubt})
        };
        let mut report = json!({
            "series": self.series.total(), "seriesBySite": self.series.by_site, "remainingSeries": self.series.remaining(),
            "rules": Vec::from_iter(self.rules.iter().map(rule)), "ruleWarnings": self.rule_warnings,
            "lastQuery": self.last_query.as_ref().map(|(time, _)| shown(*time)), "queriesCountedSince": shown(self.counted_since),
            "outdatedSites": self.lagging.outdated, "silentSites": self.lagging.silent,
        });
        if self.entry.is_sum() {
            report["unscrapedSeries"] = json!(self.series.unscraped);
            report["metrics"] =
                json!(BTreeMap::from_iter(self.series.sums.iter().map(|(name, sum)| (name, metric(sum)))));
        }
        report
    }
}

/// Lists the first items, and counts the others.
fn listed(items: &[String]) -> String {
    let (shown, others) = items.split_at(items.len().min(SHOWN_ROWS));
    shown.join("; ") + &if others.is_empty() { String::new() } else { format!("; and {} more", others.len()) }
}

/// Writes `1 site` or `2 sites`.
fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn shown(time: Timestamp) -> String {
    Time(Timestamp(time.as_ms() / 1000 * 1000)).print()
}
