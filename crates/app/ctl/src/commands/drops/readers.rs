//! Finds the rules and the queries that read the series of an entry.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use api::RuleGroups;
use model::{METRIC_NAME, MatchOp, Matcher, TenantId, Timestamp};
use peers::ApiClient;
use promql::{Descend, Expr, ParseOptions};
use proto::meta::StatusReply;
use series_filter::{Entry, Hazard, find_hazard};
use stdx::Clock;
use usage::Counts;

use super::matching::MatchingSeries;
use crate::cluster::url_of;
use crate::flags::Place;

/// A rule that can read series of an entry.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ReadingRule {
    pub(super) group: String,
    pub(super) name: String,
    /// Why a sum would change the results of the rule.
    pub(super) hazard: Option<Hazard>,
}

/// The rules of a tenant. Only the HTTP API has them, so this asks the process at `--url`, or else a querier that meta knows.
pub(super) async fn load_rules(place: &Place, status: &StatusReply, tenant: &TenantId) -> Result<RuleGroups> {
    let processes = status.findings.iter().flat_map(|findings| &findings.processes);
    let is_querier = |roles: &str| roles.split(',').any(|role| matches!(role.trim(), "all" | "querier" | "ruler"));
    let mut queriers = processes.filter(|process| !process.is_silent && is_querier(&process.roles));
    let address = match queriers.next() {
        Some(querier) if place.url.is_none() && !place.peers.is_empty() => &querier.address,
        _ => url_of(place).trim_end_matches('/'),
    };
    let api = ApiClient::new(place.http_config.as_deref(), Clock::system())?;
    api.rule_groups(address, tenant).await.with_context(|| address.to_owned())
}

/// The rules with a selector that can match series of an entry. `series` are those that match now.
pub(super) fn reading_rules(groups: &RuleGroups, entry: &Entry, series: &MatchingSeries) -> Result<Vec<ReadingRule>> {
    let sums = Vec::from_iter(series.sums.iter().filter_map(|(metric, sum)| Some((metric, sum.summing()?))));
    let sums_of = |matchers: &[Matcher]| {
        let read = sums.iter().filter(|(metric, _)| accepts(matchers, metric) && entry.selector.may_overlap(matchers));
        read.map(|(_, summing)| summing).collect()
    };
    let mut found = Vec::new();
    for (group, rule) in groups.groups.iter().flat_map(|group| group.rules.iter().map(move |rule| (group, rule))) {
        let expr =
            promql::parse(&rule.query, &ParseOptions::ALL).with_context(|| format!("read the rule {}", rule.name))?;
        if reads(&expr, entry, &series.metrics) {
            let hazard = find_hazard(&expr, &sums_of);
            found.push(ReadingRule { group: group.name.clone(), name: rule.name.clone(), hazard });
        }
    }
    Ok(found)
}

fn accepts(matchers: &[Matcher], metric: &str) -> bool {
    matchers.iter().all(|it| it.name() != METRIC_NAME || it.matches(metric))
}

fn reads(expr: &Expr, entry: &Entry, metrics: &BTreeSet<String>) -> bool {
    let names_metrics = entry.selector.0.iter().any(|it| it.name() == METRIC_NAME && it.op() == MatchOp::Equal);
    let mut is_read = false;
    expr.walk(&mut |node, _| {
        is_read |= node.selector().is_some_and(|selector| {
            // An entry such as {namespace="dev"} overlaps nearly every selector, so the metrics that it has now decide.
            entry.selector.may_overlap(&selector.matchers)
                && (names_metrics || metrics.iter().any(|metric| accepts(&selector.matchers, metric)))
        });
        Descend::Into
    });
    is_read
}

/// The time of the last query of one of some metrics, with the name of that metric.
pub(super) fn last_query<'a>(counts: &Counts, metrics: &'a BTreeSet<String>) -> Option<(Timestamp, &'a str)> {
    let named = metrics.iter().filter_map(|metric| Some((counts.metrics.get(metric)?.last, metric.as_str())));
    let by_pattern = counts.patterns.iter().filter_map(|(pattern, used)| {
        let matcher = Matcher::new(MatchOp::Regex, METRIC_NAME, pattern).ok()?;
        Some((used.last, metrics.iter().find(|metric| matcher.matches(metric))?.as_str()))
    });
    named.chain(by_pattern).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(query: &str) -> Expr {
        promql::parse(query, &ParseOptions::ALL).unwrap()
    }

    #[test]
    fn a_rule_reads_an_entry_if_their_selectors_can_match_the_same_series() {
        let metrics = BTreeSet::from(["logins_total".to_owned()]);
        for (selector, query, expected) in [
            (r#"logins_total{cluster="eu"}"#, "sum(rate(logins_total[5m]))", true),
            (r#"logins_total{cluster="eu"}"#, r#"logins_total{cluster="us"}"#, false),
            ("later_total", "absent(later_total)", true),
            (r#"{job="app"}"#, r#"{__name__=~"log.*"} > 0"#, true),
            (r#"{job="app"}"#, "node_load1", false),
        ] {
            let selector = crate::commands::deletions::selector(selector).unwrap();
            let entry = Entry {
                id: series_filter::EntryId(1),
                selector,
                without: Vec::new(),
                operations: Default::default(),
                reason: String::new(),
                until: None,
            };
            assert_eq!(reads(&parse(query), &entry, &metrics), expected, "{query}");
        }
    }
}
