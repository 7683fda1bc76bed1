//! Counts the recent series that match an entry, and finds what the entry would make of them.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

use anyhow::{Context, Result};
use futures::TryStreamExt;
use model::{Labels, METRIC_NAME, MatchOp, Matcher, QUANTILE_LABEL, SeriesHash, TenantId, TimeRange, Timestamp};
use querier::Querier;
use series::{Budget, Consistency, Hints, Select};
use series_filter::{Doubt, Entry, Operation, Summing};

use crate::cluster::Cluster;

/// The preview counts the series that have a sample in this time.
const RECENT: Duration = Duration::from_secs(300);

/// The recent series that match an entry.
#[derive(Default)]
pub(super) struct MatchingSeries {
    /// Their number by the value of the label of sites, which may be empty.
    pub(super) by_site: BTreeMap<String, u64>,
    pub(super) metrics: BTreeSet<String>,
    /// How many of them the entry leaves as they are, because no scraper reads them from a page.
    pub(super) unscraped: u64,
    /// For a sum: how many of them lack all its labels, or have them only from their target.
    pub(super) unchanged: u64,
    /// For a sum within targets: the labels to sum away that targets have themselves.
    pub(super) target_labels: BTreeSet<String>,
    /// For a sum: what becomes of the other series, by their metric.
    pub(super) sums: BTreeMap<String, MetricSum>,
}

/// What an entry makes of the series of one metric.
pub(super) struct MetricSum {
    /// The labels that are summed away, as far as the series have them.
    labels: BTreeSet<String>,
    pub(super) operation: Result<Operation, Doubt>,
    pub(super) inputs: u64,
    pub(super) results: HashSet<SeriesHash>,
}

impl MetricSum {
    /// `None` while the operation has to be chosen.
    pub(super) fn summing(&self) -> Option<Summing> {
        Some(Summing { labels: self.labels.clone(), operation: self.operation.ok()? })
    }
}

impl MatchingSeries {
    /// `recorded` are the metrics of the tenant's recording rules.
    pub(super) async fn count(
        cluster: &Cluster,
        querier: &Querier,
        tenant: &TenantId,
        entry: &Entry,
        recorded: &BTreeSet<&str>,
    ) -> Result<Self> {
        let site_label = cluster.client.state().site_label();
        let now = Timestamp(cluster.clock.wall_ms());
        let range = TimeRange::inclusive(now.saturating_sub(RECENT), now);
        let select = |pushed_only: bool| {
            // Heads tell pushed series from scraped ones only while they read samples.
            let hints = Hints { labels_only: !pushed_only, pushed_only, ..Hints::default() };
            Select { matchers: entry.selector.0.clone(), range, hints }
        };
        let mut pushed = HashSet::new();
        visit(querier, tenant, select(true), |labels| _ = pushed.insert(labels.series_hash())).await?;
        // The labels of `up` are those of its target, and a sum within a target keeps them.
        let mut of_targets = HashSet::new();
        let of_target = |labels: &Labels, name: &str| labels.only(&["instance", "job", name]).series_hash();
        if entry.is_sum() && !entry.spans_targets() {
            let up = Select { matchers: [Matcher::equal(METRIC_NAME, "up")].into(), ..select(false) };
            let note_target = |labels: &Labels| of_targets.extend(entry.without.iter().map(|it| of_target(labels, it)));
            visit(querier, tenant, up, note_target).await?;
        }
        let metadata = match entry.is_sum() {
            true => querier.metadata(tenant, None).await.context("read the types of metrics")?,
            false => BTreeMap::new(),
        };
        let new_sum = |metric: &str, has_quantile: bool| {
            let types_of = |family: &str| metadata.get(family).into_iter().flatten().map(|it| it.metric_type).collect();
            let chosen = entry.operations.get(metric).copied();
            let operation = chosen.map_or_else(|| Operation::of_all_targets(metric, has_quantile, types_of), Ok);
            MetricSum { labels: BTreeSet::new(), operation, inputs: 0, results: HashSet::new() }
        };
        let mut found = Self::default();
        let count = |labels: &Labels| {
            let metric = labels.metric();
            *found.by_site.entry(labels.value(site_label.as_str()).to_owned()).or_default() += 1;
            found.metrics.insert(metric.to_owned());
            if pushed.contains(&labels.series_hash()) {
                found.unscraped += u64::from(entry.is_sum());
            } else if recorded.contains(metric) || is_written_by_ringwood(metric) {
                found.unscraped += 1;
            } else if entry.is_sum() {
                let present = entry.without.iter().map(String::as_str).filter(|name| labels.get(name).is_some());
                let (kept, removed): (Vec<&str>, _) =
                    present.partition(|it| of_targets.contains(&of_target(labels, it)));
                found.target_labels.extend(kept.into_iter().map(str::to_owned));
                if removed.is_empty() && !entry.spans_targets() {
                    found.unchanged += 1;
                    return;
                }
                let has_quantile = labels.get(QUANTILE_LABEL).is_some();
                let sum = found.sums.entry(metric.to_owned()).or_insert_with(|| new_sum(metric, has_quantile));
                sum.inputs += 1;
                sum.results.insert(labels.without(&removed).series_hash());
                sum.labels.extend(removed.into_iter().map(str::to_owned));
            }
        };
        visit(querier, tenant, select(false), count).await?;
        // A metric that another entry drops has no series now, but its type and its rules are known.
        let named = entry.selector.0.iter().find(|it| it.name() == METRIC_NAME && it.op() == MatchOp::Equal);
        if let Some(metric) = named.map(Matcher::value).filter(|_| entry.is_sum() && found.metrics.is_empty()) {
            let sum = MetricSum { labels: entry.without.iter().cloned().collect(), ..new_sum(metric, false) };
            found.sums.extend((sum.operation != Err(Doubt::NoType)).then(|| (metric.to_owned(), sum)));
        }
        Ok(found)
    }

    pub(super) fn total(&self) -> u64 {
        self.by_site.values().sum()
    }

    /// How many series remain of all. A result over several targets counts once, although each scraper has its own.
    pub(super) fn remaining(&self) -> u64 {
        self.unscraped + self.unchanged + self.sums.values().map(|sum| sum.results.len() as u64).sum::<u64>()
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

/// Whether rulers or scrapers write the series of a metric themselves, unless the series are pushed.
fn is_written_by_ringwood(metric: &str) -> bool {
    ["ALERTS", "ALERTS_FOR_STATE"].contains(&metric) || record::REPORT_SERIES.contains(&metric)
}
