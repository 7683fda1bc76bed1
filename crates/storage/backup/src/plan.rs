//! What a cluster lacks of a backup.
//!
//! A plan compares the samples of the backup with those that a query returns. It is shown, carried out, and then made again: a
//! restore has succeeded if the second plan finds nothing.

mod damage;
mod deletions;
mod limits;
mod period;
pub(crate) mod policies;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::{Deletion, Lifecycle, Policy};
use model::TenantId;
use runs::{Aggregates, Run, RunFile};
use simd::xxhash::Xxh3_128;
use stdx::Instant;

pub use self::damage::{Damage, Remedy};
pub use self::deletions::DeletionOutcome;
use self::period::Planner;
pub use self::policies::PolicyOutcome;
use crate::env::load_manifests;
use crate::shortfall::Shortfalls;
use crate::{Backup, BackupError, Env, Repository, Settings, recent};

/// What a restore is to do differently.
#[derive(Clone, Debug, Default)]
pub struct PlanOptions {
    /// Whether samples are added that an earlier restore had added, and that were deleted or removed since.
    pub is_repeated: bool,
    /// Whether no policy is set.
    pub skips_policies: bool,
    /// Whether no other setting is added.
    pub skips_settings: bool,
    /// The tenants that are restored; none: all, and what belongs to no tenant.
    pub tenants: BTreeSet<TenantId>,
}

/// What a restore does.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// The tenants that get samples, can't get some, or have deletions in the backup.
    pub tenants: BTreeMap<TenantId, TenantPlan>,
    /// The policies that the cluster does not have in the same form, by tenant; `None` is the default of all tenants.
    pub policies: Vec<(Option<TenantId>, Arc<Policy>, PolicyOutcome)>,
    /// The settings that it lacks.
    pub settings: Settings,
    /// The settings that are not restored, because it has others in their place.
    pub overruled_settings: Settings,
}

/// What a tenant gets.
#[derive(Clone, Debug, Default)]
pub struct TenantPlan {
    /// The days that get raw samples.
    pub days: BTreeMap<i64, DayPlan>,
    /// The aggregates by period, with the days that are taken from them.
    pub aggregates: BTreeMap<i64, Arc<Aggregates>>,
    /// The files of the cluster that are missing or damaged.
    pub damage: Vec<Damage>,
    /// The deletions that were not completed when the backup was made.
    pub deletions: Vec<(Arc<Deletion>, DeletionOutcome)>,
    /// The number of samples that are added, including those behind aggregates.
    pub samples: u64,
    /// Some of their metrics.
    pub metrics: BTreeSet<String>,
    /// What a query will not return of the backup.
    pub shortfalls: Shortfalls,
    /// The deletions and the retention whose samples are not added.
    pub(crate) lifecycle: Lifecycle,
}

/// How a day gets its samples.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DayPlan {
    /// Its runs in the backup.
    pub runs: Vec<Arc<Run>>,
    /// What is taken from them.
    pub addition: Addition,
    /// Whether they take the place of the aggregates, which are all that the cluster has of the day's floats.
    pub replaces_aggregates: bool,
    /// The keys that are recorded for the day.
    pub(crate) keys: Vec<u128>,
}

/// What is taken from the runs of a day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Addition {
    /// Their files, because the cluster has none of their samples.
    Files,
    /// The samples that the cluster lacks.
    MissingSamples,
}

/// Why a plan is made.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Pass {
    /// To be carried out.
    Preview,
    /// To check a restore that began at this time.
    ReadBack(Instant),
}

impl PlanOptions {
    pub(crate) fn has_tenant(&self, tenant: &TenantId) -> bool {
        self.tenants.is_empty() || self.tenants.contains(tenant)
    }
}

impl Plan {
    /// Compares a backup with a cluster.
    ///
    /// # Errors
    /// If the cluster, its bucket or the repository can't be read.
    pub async fn new(
        env: &Env,
        repository: &Repository,
        backup: &Backup,
        options: &PlanOptions,
    ) -> Result<Self, BackupError> {
        Self::make(env, repository, backup, options, Pass::Preview).await
    }

    pub(crate) async fn make(
        env: &Env,
        repository: &Repository,
        backup: &Backup,
        options: &PlanOptions,
        pass: Pass,
    ) -> Result<Self, BackupError> {
        let since = if let Pass::ReadBack(began) = pass { began } else { env.clock.now() };
        let (state, extents) = recent::extents(env, since).await?;
        let manifests = load_manifests(env, &state, |tenant| options.has_tenant(tenant)).await?;
        let own = policies::oldest_own_days(backup, &manifests, &extents);
        let policies = policies::compare(backup, &state.lifecycle, &own, options, env.clock.wall_ms());
        let mut lifecycle = Lifecycle::clone(&state.lifecycle);
        let set = policies.iter().filter(|(.., outcome)| *outcome == PolicyOutcome::Set);
        lifecycle.policies.extend(set.map(|(tenant, policy, _)| (tenant.clone(), policy.clone())));

        let is_repeated = options.is_repeated || matches!(pass, Pass::ReadBack(_));
        let is_own = backup.cluster_id == state.cluster_id;
        let mut tenants = BTreeMap::new();
        for tenant in backup.tenants().into_iter().filter(|tenant| options.has_tenant(tenant)) {
            let deletions = deletions::compare(env, backup, &state, tenant).await;
            let lifecycle = deletions::with_those_left_out(&lifecycle, &deletions, pass);
            let mut plan = TenantPlan { deletions, lifecycle, ..TenantPlan::default() };
            let recent = extents.get(tenant).map_or(&[][..], Vec::as_slice);
            let age_limit_ms = limits::age_limit_ms(&plan.lifecycle, tenant);
            let mut planner =
                Planner { env, repository, tenant, recent, age_limit_ms, is_repeated, is_own, plan: &mut plan };
            for ((_, period), saved) in backup.periods_of(tenant) {
                planner.add_period(*period, saved).await?;
            }
            limits::note_removals(env, &state, backup, tenant, &mut plan).await?;
            if !plan.has_work() {
                plan.deletions.retain(|(_, outcome)| *outcome != DeletionOutcome::Added);
            }
            if plan.has_work() || !plan.shortfalls.is_empty() || !plan.deletions.is_empty() {
                tenants.insert(tenant.clone(), plan);
            }
        }
        let mut plan = Self { tenants, policies, ..Self::default() };
        if !options.skips_settings {
            let wanted = backup.settings.of_tenants(&options.tenants);
            let present = Settings::read(env).await?;
            plan.settings = wanted.missing_in(&present)?;
            plan.overruled_settings = wanted.differing_in(&present);
        }
        Ok(plan)
    }

    /// Whether it changes the cluster.
    pub fn has_work(&self) -> bool {
        self.tenants.values().any(TenantPlan::has_work)
            || self.policies.iter().any(|(.., outcome)| *outcome == PolicyOutcome::Set)
            || self.settings != Settings::default()
    }
}

impl TenantPlan {
    /// The files of the backup that are copied, or from which samples are taken.
    pub fn files(&self) -> impl Iterator<Item = &Arc<RunFile>> {
        let of_runs = self.days.values().flat_map(|day| &day.runs).flat_map(|run| &run.files);
        let copies = self.damage.iter().filter_map(Damage::copy);
        of_runs.chain(self.aggregates.values().flat_map(|aggregates| &aggregates.files)).chain(copies)
    }

    /// The size of the files that are added as they are. That of other samples is known only once they are written.
    pub fn added_bytes(&self) -> u64 {
        let runs = self.days.values().filter(|day| day.addition == Addition::Files).flat_map(|day| &day.runs);
        runs.map(|run| run.size_bytes()).chain(self.aggregates.values().map(|it| it.size_bytes())).sum()
    }

    /// The days that get runs or aggregates.
    pub fn all_days(&self) -> BTreeSet<i64> {
        let of_aggregates = self.aggregates.values().flat_map(|aggregates| aggregates.days.keys());
        self.days.keys().chain(of_aggregates).copied().collect()
    }

    /// Whether it changes the samples or the files of the tenant.
    pub fn has_work(&self) -> bool {
        !self.days.is_empty() || !self.aggregates.is_empty() || self.damage.iter().any(|it| it.remedy != Remedy::None)
    }
}

/// The key by which a manifest records that these files were restored.
pub(crate) fn key_of(files: &[Arc<RunFile>]) -> u128 {
    let mut hash = Xxh3_128::new();
    hash.update(b"restored");
    files.iter().for_each(|file| hash.update(&file.hash.to_le_bytes()));
    hash.digest128()
}

/// The files of some runs.
pub(crate) fn files_of(runs: &[Arc<Run>]) -> Vec<Arc<RunFile>> {
    runs.iter().flat_map(|run| &run.files).cloned().collect()
}
