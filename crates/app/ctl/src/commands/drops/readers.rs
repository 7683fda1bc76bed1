//! Finds the rules and the queries that read the series of an entry.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use api::RuleGroups;
use model::{METRIC_NAME, MatchOp, Matcher, TenantId, Timestamp};
use peers::ApiClient;
use promql::{Descend, Expr, ParseOptions};
use proto::meta::StatusReply;
use series_filter::Entry;
use stdx::Clock;
use usage::Counts;

use crate::cluster::url_of;
use crate::flags::Place;

/// A rule that can read series of an entry.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ReadingRule {
    pub(super) group: String,
    pub(super) name: String,
    /// Whether the rule names a label that the entry sums away.
    pub(super) uses_removed_label: bool,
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

/// The rules with a selector that can match series of an entry. `metrics` are the names of the series that match now.
pub(super) fn reading_rules(
    groups: &RuleGroups,
    entry: &Entry,
    metrics: &BTreeSet<String>,
) -> Result<Vec<ReadingRule>> {
    let mut found = Vec::new();
    for (group, rule) in groups.groups.iter().flat_map(|group| group.rules.iter().map(move |rule| (group, rule))) {
        let expr =
            promql::parse(&rule.query, &ParseOptions::ALL).with_context(|| format!("read the rule {}", rule.name))?;
        if reads(&expr, entry, metrics) {
            let annotations = rule.alerting.iter().flat_map(|alerting| alerting.annotations.values());
            let templates: Vec<&String> = rule.labels.values().chain(annotations).collect();
            let is_used = |label: &String| names_label(&expr, label) || templates.iter().any(|it| has_field(it, label));
            let uses_removed_label = entry.without.iter().any(is_used);
            found.push(ReadingRule { group: group.name.clone(), name: rule.name.clone(), uses_removed_label });
        }
    }
    Ok(found)
}

fn reads(expr: &Expr, entry: &Entry, metrics: &BTreeSet<String>) -> bool {
    let accepts =
        |matchers: &[Matcher], metric: &str| matchers.iter().all(|it| it.name() != METRIC_NAME || it.matches(metric));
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

/// Whether an expression has a label in a matcher, a grouping, the matching of an operator, or the argument of a function.
fn names_label(expr: &Expr, label: &str) -> bool {
    let text = expr.to_string();
    // The printed form has each such label after a bracket, a comma and perhaps a space, or a quote.
    text.match_indices(label).any(|(at, _)| {
        let before = text[..at].trim_end_matches([' ', '"']);
        let after = text[at + label.len()..].trim_start_matches('"');
        let list_start = before.rfind(['{', '(']).map_or("", |at| &before[..at]);
        let is_left_out = list_start.ends_with("without ") || list_start.ends_with("ignoring ");
        before.ends_with(['{', '(', ',']) && after.starts_with(['=', '!', ',', ')']) && !is_left_out
    })
}

/// Whether a template reads a label, as `{{ $labels.user }}` does.
fn has_field(template: &str, label: &str) -> bool {
    let is_whole = |rest: &str| !rest.starts_with(|next: char| next.is_alphanumeric() || next == '_');
    let field = format!("abels.{label}");
    template.split(&field).skip(1).any(is_whole) || template.contains(&format!("abels \"{label}\""))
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
                reason: String::new(),
                until: None,
            };
            assert_eq!(reads(&parse(query), &entry, &metrics), expected, "{query}");
        }
    }

    #[test]
    fn the_uses_of_a_label_are_found() {
        for query in [
            r#"a{user!=""}"#,
            "sum by (job, user) (a)",
            "a * on (user) b",
            r#"label_replace(a, "x", "$1", "user", "(.*)")"#,
        ] {
            assert!(names_label(&parse(query), "user"), "{query}");
        }
        for query in [
            r#"a{mode="user"}"#,
            "sum by (user_id) (a)",
            "sum without (pod, user) (a)",
            "a / ignoring (user) b",
            "user_logins",
        ] {
            assert!(!names_label(&parse(query), "user"), "{query}");
        }
        assert!(has_field("{{ $labels.user }} fails", "user") && !has_field("{{ $labels.user_id }}", "user"));
    }
}
