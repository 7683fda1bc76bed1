//! What a cluster lacks of a backup.
//!
//! A manifest records a key for each restored run, as it does for imports. So a restore that is repeated adds nothing, also after
//! compaction has merged these runs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::{Deletion, Lifecycle, PERIOD_DAYS, Policy};
use model::TenantId;
use runs::{Aggregates, Manifest, Manifests, Run, RunFile};
use xxhash_rust::xxh3::Xxh3;

use crate::env::load_manifests;
use crate::recent::{self, Days};
use crate::{Backup, BackupError, Env, Settings};

/// What a restore is to do differently.
#[derive(Clone, Copy, Debug, Default)]
pub struct PlanOptions {
    /// Whether runs that were restored before are added again, because their samples were deleted since.
    pub is_repeated: bool,
    /// Whether no policy is set.
    pub skips_policies: bool,
}

/// What a restore does.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// The tenants that get samples, or can't get some.
    pub tenants: BTreeMap<TenantId, TenantPlan>,
    /// The policies that the cluster does not have in the same form, by tenant; `None` is the default of all tenants.
    pub policies: Vec<(Option<TenantId>, Arc<Policy>, PolicyOutcome)>,
    /// The settings that it lacks.
    pub settings: Settings,
}

/// What a tenant gets.
#[derive(Clone, Debug, Default)]
pub struct TenantPlan {
    /// The runs by day, each with the keys that are recorded for it.
    pub days: BTreeMap<i64, (Vec<Arc<Run>>, Vec<u128>)>,
    /// The aggregates by period.
    pub aggregates: BTreeMap<i64, Arc<Aggregates>>,
    /// The deletions whose samples the backup may have.
    pub deletions: Vec<Arc<Deletion>>,
    /// The days that can't be restored: the cluster and the backup both have samples there, and one of them only as aggregates.
    pub conflicts: BTreeSet<i64>,
    /// The number of days from which retention then removes samples at once.
    pub expired_days: usize,
}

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

/// What the cluster has.
#[derive(Default)]
pub(crate) struct Present {
    pub(crate) manifests: BTreeMap<(TenantId, i64), Arc<Manifest>>,
    /// The days that have samples outside of runs.
    pub(crate) recent: Days,
    pub(crate) lifecycle: Lifecycle,
    /// The retention of its flags, in ms.
    pub(crate) retention_ms: Option<i64>,
}

impl Plan {
    /// Compares a backup with a cluster.
    ///
    /// # Errors
    /// If the cluster or its bucket can't be read.
    pub async fn new(env: &Env, backup: &Backup, options: PlanOptions) -> Result<Self, BackupError> {
        let (state, recent) = recent::days(env, env.clock.now()).await?;
        let manifests = load_manifests(&Manifests::new(env.bucket.clone()), &state).await?;
        let periods = state.runs.manifests().map(|reference| reference.period());
        let manifests = manifests.into_iter().zip(periods).map(|((tenant, it), period)| ((tenant, period), it));
        let retention_ms = compactor::storage(&env.client, "").await?.retention_ms;
        let lifecycle = Lifecycle::clone(&state.lifecycle);
        let present = Present { manifests: manifests.collect(), recent, lifecycle, retention_ms };
        let plan = Self::compare(backup, &present, options, env.clock.wall_ms());
        Ok(Self { settings: backup.settings.missing_in(env).await?, ..plan })
    }

    /// Whether it changes the cluster.
    pub fn has_work(&self) -> bool {
        self.tenants.values().any(TenantPlan::has_work)
            || self.policies.iter().any(|(.., outcome)| *outcome == PolicyOutcome::Set)
            || self.settings != Settings::default()
    }

    pub(crate) fn compare(backup: &Backup, present: &Present, options: PlanOptions, now_ms: i64) -> Self {
        let mut plan = Self::default();
        let own = own_days(backup, present);
        let nothing = Manifest::default();
        for (place @ (tenant, period), saved) in &backup.manifests {
            let current = present.manifests.get(place).map_or(&nothing, |manifest| manifest);
            let of_tenant = plan.tenants.entry(tenant.clone()).or_default();
            of_tenant.add_runs(saved, current, options);
            if let Some(aggregates) = &saved.aggregates {
                of_tenant.add_aggregates(*period, aggregates, current, own.get(tenant).unwrap_or(&BTreeSet::new()));
            }
        }
        let mut lifecycle = present.lifecycle.clone();
        for (tenant, policy) in &backup.lifecycle.policies {
            let applies_to = |other: &TenantId| match tenant {
                Some(tenant) => tenant == other,
                None => [&backup.lifecycle, &present.lifecycle]
                    .iter()
                    .all(|it| !it.policies.contains_key(&Some(other.clone()))),
            };
            let would_remove = |(other, days): (&TenantId, &BTreeSet<i64>)| {
                let is_longer = present.lifecycle.policy_of(other).is_some_and(|current| policy.keeps_all_of(current));
                applies_to(other) && !is_longer && days.first().is_some_and(|day| affects(policy, *day, now_ms))
            };
            let outcome = match present.lifecycle.policies.get(tenant) {
                Some(current) if current == policy => continue,
                Some(_) => PolicyOutcome::HasOther,
                None if options.skips_policies => PolicyOutcome::Skipped,
                None if own.iter().any(would_remove) => PolicyOutcome::WouldRemove,
                None => PolicyOutcome::Set,
            };
            plan.policies.push((tenant.clone(), policy.clone(), outcome));
        }
        plan.protect_tenants_without_policy(&present.lifecycle);
        let set = plan.policies.iter().filter(|(.., outcome)| *outcome == PolicyOutcome::Set);
        lifecycle.policies.extend(set.map(|(tenant, policy, _)| (tenant.clone(), policy.clone())));

        plan.tenants.retain(|_, of_tenant| of_tenant.has_work() || !of_tenant.conflicts.is_empty());
        for (tenant, of_tenant) in plan.tenants.iter_mut().filter(|(_, of_tenant)| of_tenant.has_work()) {
            of_tenant.deletions = backup.lifecycle.deletions_of(tenant).cloned().collect();
            // What the policy of the backup had removed by then is gone already.
            let before = backup.lifecycle.policy_of(tenant);
            let after = lifecycle.policy_of(tenant);
            let ended =
                |policy: &Policy, day, at_ms| periods(policy).filter(|it| Policy::has_ended(*it, day, at_ms)).count();
            let is_expired = |day: &&i64| {
                let removed =
                    after.filter(|after| before == Some(after)).map_or(0, |it| ended(it, **day, backup.began_ms));
                after.is_some_and(|policy| ended(policy, **day, now_ms) > removed)
                    || present.retention_ms.is_some_and(|period_ms| Policy::has_ended(period_ms, **day, now_ms))
            };
            of_tenant.expired_days = of_tenant.days.keys().filter(is_expired).count();
        }
        plan
    }

    /// A tenant that does not get its own policy would get the default one, which may be shorter.
    fn protect_tenants_without_policy(&mut self, present: &Lifecycle) {
        let is_left_out = |(tenant, _, outcome): &(Option<TenantId>, _, _)| {
            *outcome == PolicyOutcome::WouldRemove && !present.policies.contains_key(tenant)
        };
        if self.policies.iter().any(is_left_out)
            && let Some((None, _, outcome @ PolicyOutcome::Set)) = self.policies.first_mut()
        {
            *outcome = PolicyOutcome::WouldRemove;
        }
    }
}

impl TenantPlan {
    /// The files that are copied.
    pub fn files(&self) -> impl Iterator<Item = &Arc<RunFile>> {
        let of_runs = self.days.values().flat_map(|(runs, _)| runs).flat_map(|run| &run.files);
        of_runs.chain(self.aggregates.values().flat_map(|aggregates| &aggregates.files))
    }

    /// The days that get runs or aggregates.
    pub fn all_days(&self) -> BTreeSet<i64> {
        self.days
            .keys()
            .chain(self.aggregates.values().flat_map(|aggregates| aggregates.days.keys()))
            .copied()
            .collect()
    }

    fn has_work(&self) -> bool {
        !self.days.is_empty() || !self.aggregates.is_empty()
    }

    fn add_runs(&mut self, saved: &Manifest, current: &Manifest, options: PlanOptions) {
        let raw_gone = current.raw_gone_days();
        for (day, mut runs) in saved.days() {
            let is_known = |key: &u128| current.imports.contains(&(day, *key));
            // The cluster that the backup is of still has most of its runs.
            runs.retain(|run| current.runs.iter().all(|other| other.id != run.id));
            runs.retain(|run| options.is_repeated || !is_known(&key_of(&run.files)));
            if runs.is_empty() {
                continue;
            }
            if raw_gone.contains(&day) {
                self.conflicts.insert(day);
                continue;
            }
            // With the keys of imports, the cluster recognizes their sources as the former one did.
            let imports = saved.imports.range((day, 0)..=(day, u128::MAX)).map(|(_, key)| *key);
            let keys = runs.iter().map(|run| key_of(&run.files)).chain(imports).filter(|key| !is_known(key)).collect();
            self.days.insert(day, (runs, keys));
        }
    }

    /// `own` has the days with samples that are not from the backup.
    fn add_aggregates(&mut self, period: i64, saved: &Arc<Aggregates>, current: &Manifest, own: &BTreeSet<i64>) {
        let only_aggregated = only_aggregated(saved);
        let raw_gone = current.raw_gone_days();
        let can_add = if only_aggregated.is_empty() {
            // The cluster can compute these itself.
            current.aggregates.is_none() && self.days.keys().any(|day| day.div_euclid(PERIOD_DAYS) == period)
        } else if has_aggregates(current, saved) {
            false
        } else {
            // A period has one set of aggregates, and retention removes all floats from the runs of these days.
            let has_room = raw_gone.is_empty() && only_aggregated.is_disjoint(own);
            self.conflicts.extend(only_aggregated.iter().filter(|_| !has_room));
            has_room
        };
        self.aggregates.extend(can_add.then(|| (period, saved.clone())));
    }
}

/// The key by which a manifest records that these files were restored.
pub(crate) fn key_of(files: &[Arc<RunFile>]) -> u128 {
    let mut hash = Xxh3::new();
    hash.update(b"restored");
    files.iter().for_each(|file| hash.update(&file.hash.to_le_bytes()));
    hash.digest128()
}

/// The days whose raw floats are gone.
pub(crate) fn only_aggregated(aggregates: &Aggregates) -> BTreeSet<i64> {
    aggregates.days.iter().filter(|(_, day)| day.raw_is_gone).map(|(day, _)| *day).collect()
}

/// Whether a manifest has these aggregates, or has had them restored.
fn has_aggregates(current: &Manifest, saved: &Aggregates) -> bool {
    let key = key_of(&saved.files);
    current.aggregates.as_ref().is_some_and(|it| it.id == saved.id) || current.imports.iter().any(|(_, it)| *it == key)
}

/// The days on which the cluster has samples that an earlier restore of this backup has not added.
fn own_days(backup: &Backup, present: &Present) -> Days {
    let mut own = present.recent.clone();
    let nothing = Manifest::default();
    for (place @ (tenant, _), current) in &present.manifests {
        let saved = backup.manifests.get(place).unwrap_or(&nothing);
        let saved_days = saved.days();
        // Merging does not change the sum of the contents of a day.
        let is_restored = |day: i64, runs: &[Arc<Run>]| {
            saved_days.get(&day).is_some_and(|saved| {
                Run::content_of(saved) == Run::content_of(runs)
                    && saved.iter().all(|run| current.imports.contains(&(day, key_of(&run.files))))
            })
        };
        let days = own.entry(tenant.clone()).or_default();
        days.extend(current.days().into_iter().filter(|(day, runs)| !is_restored(*day, runs)).map(|(day, _)| day));
        let key = saved.aggregates.as_ref().map(|aggregates| key_of(&aggregates.files));
        if current.imports.iter().all(|(_, known)| Some(*known) != key) {
            days.extend(current.raw_gone_days());
        }
    }
    own
}

/// All periods of a policy, in ms.
fn periods(policy: &Policy) -> impl Iterator<Item = i64> {
    policy.rules.iter().map(|rule| rule.keep_ms).chain([policy.raw_ms]).chain(policy.hourly_ms)
}

/// Whether a policy may remove something from a day.
fn affects(policy: &Policy, day: i64, now_ms: i64) -> bool {
    periods(policy).any(|period_ms| Policy::has_ended(period_ms, day, now_ms))
}
