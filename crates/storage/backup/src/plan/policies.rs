//! Which retention policies of a backup are set: only those that can remove none of the cluster's own samples.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster_state::{Lifecycle, Policy, day_of};
use model::TenantId;
use runs::{Manifest, Run};

use super::{PlanOptions, key_of};
use crate::Backup;
use crate::recent::Extents;

/// What becomes of a policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyOutcome {
    /// It is set.
    Set,
    /// The cluster has another one, and keeps it.
    HasOther,
    /// It would remove samples that the cluster does not have from the backup.
    WouldRemove,
    /// [`PlanOptions::skips_policies`].
    Skipped,
}

/// The first days on which a tenant has something that an earlier restore of this backup has not added.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OwnDays {
    raw: Option<i64>,
    aggregated: Option<i64>,
}

impl OwnDays {
    /// Whether a policy may remove something from them.
    fn are_affected(self, policy: &Policy, now_ms: i64) -> bool {
        let has_ended = |period_ms, day: Option<i64>| day.is_some_and(|day| Policy::has_ended(period_ms, day, now_ms));
        let mut of_series = policy.rules.iter().map(|rule| rule.keep_ms).chain([policy.default_ms()]);
        has_ended(policy.raw_ms, self.raw)
            || of_series.any(|period_ms| has_ended(period_ms, self.raw) || has_ended(period_ms, self.aggregated))
    }
}

pub(crate) fn oldest_own_days(
    backup: &Backup,
    manifests: &BTreeMap<(TenantId, i64), Arc<Manifest>>,
    extents: &Extents,
) -> BTreeMap<TenantId, OwnDays> {
    let mut own = BTreeMap::new();
    for (tenant, ranges) in extents {
        let raw = ranges.iter().map(|range| day_of(range.start())).min();
        own.insert(tenant.clone(), OwnDays { raw, aggregated: None });
    }
    let nothing = Manifest::default();
    for (place @ (tenant, _), current) in manifests {
        let saved_days = backup.manifests.get(place).unwrap_or(&nothing).days();
        // Merging does not change the sum of the contents of a day.
        let is_restored = |day: i64, runs: &[Arc<Run>]| {
            saved_days.get(&day).is_some_and(|saved| {
                Run::content_of(saved) == Run::content_of(runs)
                    && saved.iter().all(|run| current.imports.contains(&(day, key_of(&run.files))))
            })
        };
        let raw = current.days().into_iter().filter(|(day, runs)| !is_restored(*day, runs)).map(|(day, _)| day);
        let days: &mut OwnDays = own.entry(tenant.clone()).or_default();
        days.raw = raw.chain(days.raw).min();
        days.aggregated = current.raw_gone_days().into_iter().chain(days.aggregated).min();
    }
    own
}

/// The policies that the cluster does not have in the same form.
pub(crate) fn compare(
    backup: &Backup,
    present: &Lifecycle,
    own: &BTreeMap<TenantId, OwnDays>,
    options: &PlanOptions,
    now_ms: i64,
) -> Vec<(Option<TenantId>, Arc<Policy>, PolicyOutcome)> {
    let mut policies = Vec::new();
    for (tenant, policy) in &backup.lifecycle.policies {
        if !tenant.as_ref().map_or(options.tenants.is_empty(), |tenant| options.has_tenant(tenant)) {
            continue;
        }
        let applies_to = |other: &TenantId| match tenant {
            Some(tenant) => tenant == other,
            None => [&backup.lifecycle, present].iter().all(|it| !it.policies.contains_key(&Some(other.clone()))),
        };
        let mut after = present.clone();
        after.policies.insert(tenant.clone(), policy.clone());
        let would_remove = |(other, days): (&TenantId, &OwnDays)| {
            let Some(new) = after.retention_of(other).filter(|_| applies_to(other)) else { return false };
            let is_longer = present.retention_of(other).is_some_and(|current| new.keeps_all_of(&current));
            !is_longer && days.are_affected(&new, now_ms)
        };
        let outcome = match present.policies.get(tenant) {
            Some(current) if current == policy => continue,
            Some(_) => PolicyOutcome::HasOther,
            None if options.skips_policies => PolicyOutcome::Skipped,
            None if own.iter().any(would_remove) => PolicyOutcome::WouldRemove,
            None => PolicyOutcome::Set,
        };
        policies.push((tenant.clone(), policy.clone(), outcome));
    }
    // A tenant that does not get its own policy would get the default one, which may be shorter.
    if policies.iter().any(|(.., outcome)| *outcome == PolicyOutcome::WouldRemove)
        && let Some((None, _, outcome @ PolicyOutcome::Set)) = policies.first_mut()
    {
        *outcome = PolicyOutcome::WouldRemove;
    }
    policies
}
