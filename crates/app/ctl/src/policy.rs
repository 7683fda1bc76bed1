//! Shows and changes retention policies.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, bail};
use backup::date_of;
use clap::Args;
use cluster_state::{ClusterState, DAY_MS, FOREVER_MS, LifecycleChange, Policy, PolicyRule, day_of, day_range};
use model::{Selector, TenantId, TimeRange, Timestamp, format_duration};
use querier::Querier;
use runs::Filter;
use serde_json::json;
use stdx::ByteSize;

use crate::deletions::{matching, selector, tenant};
use crate::output::{CommandOutput, Consent, confirm, progress};
use crate::{BucketChoice, Cluster, Output, Table};

/// The arguments of all commands that change a policy.
#[derive(Debug, Args)]
pub(crate) struct PolicyChange {
    /// Tenant of the policy. Default: the policy of all tenants that have none.
    #[arg(long, value_parser = tenant)]
    tenant: Option<TenantId>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    bucket: BucketChoice,
}

/// A part of a policy, as it is written: `key: value`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Entry {
    Raw(i64),
    Hourly(i64),
    Approximate(bool),
    Rule(PolicyRule),
}

impl Entry {
    fn has_key_of(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Rule(own), Self::Rule(other)) => own.selector == other.selector,
            _ => std::mem::discriminant(self) == std::mem::discriminant(other),
        }
    }
}

/// What becomes of the current policy.
pub(crate) enum Update {
    Set(Vec<Entry>),
    Add(Vec<Entry>),
    Unset,
}

pub(crate) fn entry(text: &str) -> Result<Entry> {
    let expected = "expected an entry such as 'raw: 30d', '1h: 3y', '{namespace=\"dev\"}: 7d' or 'resolution: auto'";
    let (key, value) = text.rsplit_once(':').map(|(key, value)| (key.trim(), value.trim())).context(expected)?;
    let period = || match value {
        "forever" => Ok(FOREVER_MS),
        _ => model::parse_duration(value).map_err(|error| anyhow!("{error}; a period is a duration, or forever")),
    };
    Ok(match (key, value) {
        ("raw", _) => Entry::Raw(period()?),
        ("1h", _) => Entry::Hourly(period()?),
        ("resolution", "auto" | "exact") => Entry::Approximate(value == "auto"),
        ("resolution", _) => bail!("the resolution is exact or auto"),
        // A mistyped key must not become a rule for a metric of that name.
        _ if !key.contains('{') => bail!("{expected}; the series of a metric are '{key}{{}}'"),
        _ => Entry::Rule(PolicyRule { selector: selector(key)?, keep_ms: period()? }),
    })
}

/// A policy with further entries. Their rules come before those that it has, and replace those with the same selector.
fn with_entries(mut policy: Policy, entries: Vec<Entry>) -> Policy {
    let mut rules: Vec<PolicyRule> = Vec::new();
    for entry in entries {
        match entry {
            Entry::Raw(period_ms) => policy.raw_ms = period_ms,
            Entry::Hourly(period_ms) => policy.hourly_ms = Some(period_ms),
            Entry::Approximate(is_approximate) => policy.is_approximate = is_approximate,
            Entry::Rule(rule) => rules.push(rule),
        }
    }
    policy.rules.retain(|known| rules.iter().all(|rule| rule.selector != known.selector));
    policy.rules.splice(0..0, rules);
    policy
}

/// The entries that make a policy.
pub(crate) fn entries_of(policy: &Policy) -> Vec<String> {
    let period = |period_ms| if period_ms == FOREVER_MS { "forever".to_owned() } else { format_duration(period_ms) };
    let mut entries = vec![format!("raw: {}", period(policy.raw_ms))];
    entries.extend(policy.hourly_ms.map(|period_ms| format!("1h: {}", period(period_ms))));
    entries.extend(policy.rules.iter().map(|rule| format!("{}: {}", rule.selector, period(rule.keep_ms))));
    entries.extend(policy.is_approximate.then(|| "resolution: auto".to_owned()));
    entries
}

pub(crate) async fn show(cluster: &Cluster) -> Result<CommandOutput> {
    let state = cluster.state().await?;
    let mut table = Table::new(&["TENANT", "ENTRY"]);
    let mut data = Vec::new();
    for (tenant, policy) in &state.lifecycle.policies {
        let name = tenant.as_ref().map(TenantId::as_str);
        let entries = entries_of(policy);
        entries.iter().for_each(|entry| table.row(vec![name.unwrap_or("(all others)").to_owned(), entry.clone()]));
        data.push(json!({"tenant": name, "entries": entries}));
    }
    let text = if data.is_empty() { "there is no retention policy\n".to_owned() } else { table.to_text() };
    Ok(CommandOutput::good(json!({"policies": data}), text))
}

/// Changes a policy. If it may keep less than before, that is shown and confirmed first.
pub(crate) async fn change(
    cluster: &Cluster,
    options: PolicyChange,
    update: Update,
    output: Output,
) -> Result<CommandOutput> {
    let PolicyChange { tenant, consent: Consent { dry_run, yes }, bucket } = options;
    if let Update::Set(entries) | Update::Add(entries) = &update
        && let Some(at) = (0..entries.len()).find(|at| entries[..*at].iter().any(|it| it.has_key_of(&entries[*at])))
    {
        bail!("entry {} has the same key as an earlier one", at + 1);
    }
    let state = cluster.state().await?;
    let policy_of =
        |tenant: &Option<TenantId>| state.lifecycle.policies.get(tenant).map(|policy| Policy::clone(policy));
    let expected = policy_of(&tenant);
    let fallback = tenant.as_ref().and_then(|_| policy_of(&None)).unwrap_or_default();
    let before = expected.clone().unwrap_or_else(|| fallback.clone());
    let new = match update {
        Update::Set(entries) => Some(with_entries(Policy::default(), entries)),
        Update::Add(entries) => Some(with_entries(before.clone(), entries)),
        Update::Unset => None,
    };
    let after = new.clone().unwrap_or(fallback);
    after.check()?;
    let whose = tenant.as_ref().map_or_else(|| "all tenants without their own".to_owned(), |it| format!("tenant {it}"));
    let entries = entries_of(&after);
    progress(output, &format!("The policy of {whose} will be:\n  {}", entries.join("\n  ")));
    let keeps_all = after.keeps_all_of(&before);
    let mut losses = Vec::new();
    if !keeps_all {
        let querier = cluster.querier(cluster.bucket(&bucket).await?).await?;
        for tenant in tenants_of(&state, tenant.as_ref()) {
            losses.extend(preview(&querier, &state, &tenant, &after, cluster.clock.wall_ms()).await?);
        }
        let now = if losses.is_empty() { "nothing".to_owned() } else { losses.join("\n  ") };
        progress(output, &format!("It deletes now:\n  {now}"));
    }
    if dry_run {
        return Ok(CommandOutput::good(json!({"entries": entries, "deletes": losses}), ""));
    }
    confirm(yes || keeps_all, "From now on, samples are deleted when their period ends, and can't be brought back.")?;
    cluster.change_lifecycle("change the policy", LifecycleChange::SetPolicy { tenant, expected, new }).await?;
    Ok(CommandOutput::good(json!({"entries": entries, "deletes": losses}), "the policy is in effect\n"))
}

/// The tenants with samples in the bucket to which a policy applies.
fn tenants_of(state: &ClusterState, tenant: Option<&TenantId>) -> BTreeSet<TenantId> {
    let all = state.runs.manifests().map(|it| &it.tenant).chain(state.blocks.values().map(|block| &block.tenant));
    let has_none = |other: &TenantId| !state.lifecycle.policies.contains_key(&Some(other.clone()));
    all.filter(|other| tenant.map_or_else(|| has_none(other), |tenant| tenant == *other)).cloned().collect()
}

/// What a policy deletes of a tenant at once, for a person.
async fn preview(
    querier: &Querier,
    state: &ClusterState,
    tenant: &TenantId,
    policy: &Policy,
    now_ms: i64,
) -> Result<Vec<String>> {
    let filter = Filter { policy: Some(Arc::new(policy.clone())), now_ms, ..Filter::default() };
    let manifests = querier.manifests().overlapping(state, tenant, TimeRange::ALL).await;
    let mut stored = Vec::<(i64, u64)>::new();
    let mut gone = BTreeSet::new();
    for manifest in manifests? {
        stored.extend(manifest.runs.iter().map(|run| (run.day(), run.size_bytes())));
        gone.extend(manifest.raw_gone_days());
    }
    stored.extend(gone.iter().map(|day| (*day, 0)));
    stored.extend(
        state.blocks.overlapping(tenant, TimeRange::ALL).map(|(_, it)| (day_of(it.range.start()), it.size_bytes)),
    );
    let mut lines = Vec::new();
    let mut add_days = |what: &str, is_lost: &dyn Fn(i64) -> bool| {
        let lost = || stored.iter().filter(|(day, _)| is_lost(*day));
        let days = lost().map(|(day, _)| *day).collect::<BTreeSet<_>>();
        let size = ByteSize(lost().map(|(_, size)| size).sum()).rounded();
        lines.extend(days.last().map(|last| {
            format!("{tenant}: {what} of {} days up to {}, which take {size}", days.len(), date_of(*last))
        }));
    };
    let has_ended = |day| Policy::has_ended(policy.default_ms(), day, now_ms);
    add_days("all samples", &|day| filter.of_day(day).removes_all());
    add_days("the series without a longer period", &|day| has_ended(day) && !filter.of_day(day).removes_all());
    add_days("all but the aggregates and histograms", &|day| {
        policy.drops_raw(day, now_ms) && !has_ended(day) && !gone.contains(&day)
    });
    let selectors: Vec<Selector> = policy.rules.iter().map(|rule| rule.selector.clone()).collect();
    for (at, rule) in policy.rules.iter().enumerate().filter(|(_, rule)| rule.keep_ms != FOREVER_MS) {
        let last_day = now_ms.saturating_sub(rule.keep_ms).div_euclid(DAY_MS) - 1;
        let range = TimeRange::new(Timestamp::MIN, day_range(last_day).end());
        let metrics = matching(querier, tenant, &rule.selector, &selectors[..at], range).await?;
        let count: u64 = metrics.values().map(|(count, _)| count).sum();
        lines.extend((count > 0).then(|| {
            format!("{tenant}: the samples of {count} series of {} up to {}", rule.selector, date_of(last_day))
        }));
    }
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn policy(base: Policy, entries: &[&str]) -> Policy {
        with_entries(base, entries.iter().map(|text| entry(text).unwrap()).collect())
    }

    #[test]
    fn entries_are_shown_as_they_are_written() {
        let entries = ["raw: 30d", "1h: 3y", r#"{a="b:c"}: 1w"#, r#"{__name__="up"}: forever"#, "resolution: auto"];
        assert_eq!(entries_of(&policy(Policy::default(), &entries)), entries);
    }

    #[test]
    fn added_rules_come_first_and_replace_those_with_their_selector() {
        let base = policy(Policy::default(), &[r#"{a="1"}: 2d"#, r#"{a="2"}: 3d"#]);
        let added = entries_of(&policy(base, &[r#" {a="2"} :4d "#]));
        assert_eq!(added, ["raw: forever", r#"{a="2"}: 4d"#, r#"{a="1"}: 2d"#]);
    }

    #[test]
    fn mistyped_entries_are_refused() {
        for text in ["raw", "rwa: 30d", "raw: 30", "resolution: 1h", r#"{a=""}: 7d"#, r#"{a="b": 7d"#] {
            assert!(entry(text).is_err(), "{text}");
        }
    }
}
