//! Decides which of the configured limits and policies take effect, and which wait for a confirmation.

use std::collections::BTreeSet;
use std::sync::Arc;

use cluster_state::{Configured, DAY_MS, FOREVER_MS, Lifecycle, Limits, PERIOD_DAYS, Policies, Policy, RetentionState};
use model::TenantId;
use runs::{LeaderCatalog, RunsError};

use crate::{LossKind, Planner};

/// What takes effect or waits as a whole.
enum Setting {
    Policy(Option<TenantId>),
    Time,
    Size,
    DefaultLimit,
}

/// What a change of a setting does to existing samples.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Keeps,
    Removes,
    /// It depends on a shard that has no leader.
    Unknown,
}

/// The first state of retention, and the policies that it replaces, so that both keep what `limits` beside the policies have kept.
pub(crate) fn upgraded(lifecycle: &Lifecycle, limits: Limits) -> (RetentionState, Policies) {
    let mut state = RetentionState { configured: Configured { limits, ..Configured::default() }, ..<_>::default() };
    let mut shortened = Policies::new();
    for (tenant, policy) in lifecycle.policies.iter().filter(|(_, policy)| policy.longest_ms() > limits.time_ms()) {
        state.before_upgrade.insert(tenant.clone(), policy.clone());
        shortened.insert(tenant.clone(), Arc::new(policy.shortened_to(limits.time_ms())));
    }
    (state, shortened)
}

/// The limit has removed the aggregates of a period together, when the newest day was old enough, and a policy removes them day by day.
/// So a shortened policy that would remove existing aggregates keeps aggregates for one period longer than the limit.
pub(crate) async fn spare_aggregates(planner: Planner<'_>, shortened: &mut Policies) -> Result<(), RunsError> {
    let Some(state) = planner.lifecycle.retention.as_ref().filter(|_| !shortened.is_empty()) else { return Ok(()) };
    let longest_ms = state.configured.limits.time_ms().saturating_add(PERIOD_DAYS * DAY_MS);
    for tenant in planner.tenants() {
        let owner = Some(tenant.clone());
        let owner = if planner.lifecycle.policies.contains_key(&owner) { owner } else { None };
        let (Some(before), Some(after)) = (state.before_upgrade.get(&owner), shortened.get_mut(&owner)) else {
            continue;
        };
        let losses = planner.plan(&tenant).await?.losses;
        let loses_aggregates =
            [LossKind::Aggregates, LossKind::SeriesOfAggregates].iter().any(|kind| losses.contains_key(kind));
        if loses_aggregates && after.hourly_ms.is_some() {
            let Policy { hourly_ms, rules, .. } = before.shortened_to(longest_ms);
            *after = Arc::new(Policy { hourly_ms, rules, ..Policy::clone(after) });
        }
    }
    Ok(())
}

/// What is in effect if those settings of `wanted` are accepted that remove no existing samples. `None` if that is not known yet.
pub(crate) async fn accepted(
    planner: Planner<'_>,
    catalog: &dyn LeaderCatalog,
    wanted: &Configured,
) -> Result<Option<Configured>, RunsError> {
    let mut before = planner.lifecycle.clone();
    let settings = Setting::differing(configured(&mut before), wanted);
    if settings.is_empty() {
        return Ok(Some(wanted.clone()));
    }
    let mut after = before.clone();
    let mut all = planner.tenants();
    all.insert(TenantId::default());
    for setting in settings {
        setting.copy(wanted, configured(&mut after));
        let tenants: Vec<&TenantId> = match &setting {
            Setting::Policy(Some(tenant)) => vec![tenant],
            _ => all.iter().collect(),
        };
        let changed = Planner { lifecycle: &after, ..planner };
        let effect = match setting {
            Setting::DefaultLimit => effect_of_default_limit(changed, &before).await?,
            _ => effect(changed, &before, catalog, tenants).await?,
        };
        match effect {
            Effect::Keeps => setting.copy(wanted, configured(&mut before)),
            Effect::Removes => setting.copy(configured(&mut before), configured(&mut after)),
            Effect::Unknown => return Ok(None),
        }
    }
    Ok(before.retention.map(|retention| retention.configured))
}

fn configured(lifecycle: &mut Lifecycle) -> &mut Configured {
    &mut lifecycle.retention.get_or_insert_default().configured
}

/// What the retention of `planner` does to the samples of some tenants that `before` keeps.
async fn effect(
    planner: Planner<'_>,
    before: &Lifecycle,
    catalog: &dyn LeaderCatalog,
    tenants: Vec<&TenantId>,
) -> Result<Effect, RunsError> {
    let size_bytes = |lifecycle: &Lifecycle| lifecycle.limits().unwrap_or_default().size_bytes();
    let is_smaller = size_bytes(planner.lifecycle) < size_bytes(before);
    let mut effect = Effect::Keeps;
    for tenant in tenants {
        let policy = planner.lifecycle.retention_of(tenant).unwrap_or_default();
        let is_shorter = !policy.keeps_all_of(&before.retention_of(tenant).unwrap_or_default());
        if !is_shorter && !is_smaller {
            continue;
        }
        let plan = planner.plan(tenant).await?;
        if !plan.is_empty() || !plan.damaged.is_empty() {
            return Ok(Effect::Removes);
        }
        if is_shorter && policy.shortest_ms() != FOREVER_MS {
            match catalog.oldest_in_shards_ms(planner.state, tenant) {
                Some(oldest_ms) if planner.now_ms.saturating_sub(oldest_ms) >= policy.shortest_ms() => {
                    return Ok(Effect::Removes);
                }
                Some(_) => {}
                None => effect = Effect::Unknown,
            }
        }
    }
    Ok(effect)
}

/// What the default size limit of `planner` does to existing samples that `before` keeps.
async fn effect_of_default_limit(planner: Planner<'_>, before: &Lifecycle) -> Result<Effect, RunsError> {
    let bytes = |lifecycle: &Lifecycle| lifecycle.default_limit().map_or(u64::MAX, stdx::ByteSize::bytes);
    let removes = bytes(planner.lifecycle) < bytes(before) && planner.due_count().await? > 0;
    Ok(if removes { Effect::Removes } else { Effect::Keeps })
}

impl Setting {
    /// The default size limit comes first, because any other setting ends it. Policies come next, because they may exempt series from
    /// a lower limit.
    fn differing(known: &Configured, wanted: &Configured) -> Vec<Self> {
        let tenants: BTreeSet<_> = known.policies.keys().chain(wanted.policies.keys()).collect();
        let changed = tenants.into_iter().rev().filter(|it| known.policies.get(*it) != wanted.policies.get(*it));
        let mut settings = Vec::from_iter((known.limits.total != wanted.limits.total).then_some(Self::DefaultLimit));
        settings.extend(changed.cloned().map(Self::Policy));
        settings.extend((known.limits.time != wanted.limits.time).then_some(Self::Time));
        settings.extend((known.limits.size != wanted.limits.size).then_some(Self::Size));
        settings
    }

    fn copy(&self, from: &Configured, to: &mut Configured) {
        match self {
            Self::Policy(tenant) => {
                to.policies.remove(tenant);
                to.policies.extend(from.policies.get(tenant).map(|policy| (tenant.clone(), policy.clone())));
            }
            Self::Time => to.limits.time = from.limits.time,
            Self::Size => to.limits.size = from.limits.size,
            Self::DefaultLimit => to.limits.total = from.limits.total,
        }
    }
}
