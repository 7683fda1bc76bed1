//! Plans what retention removes. The leader of meta carries the plan out, and commands show it.

mod overflow;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::{Block, ClusterState, FOREVER_MS, Lifecycle, Policy, day_of};
use model::{BlockId, TenantId, TimeRange, Timestamp};
use runs::{Aggregates, Filter, Manifest, Manifests, RemovedRecord, RemovedRecords, Run, RunsError};

use self::overflow::Overflow;

/// Plans from one version of the catalog.
#[derive(Clone, Copy)]
pub struct Planner<'a> {
    /// The catalog.
    pub state: &'a ClusterState,
    /// The retention: that of `state`, or one that it may get.
    pub lifecycle: &'a Lifecycle,
    /// Loads the manifests.
    pub manifests: &'a Manifests,
    /// What can be brought back.
    pub removed: &'a RemovedRecords,
    /// The time by which ages are judged, in ms.
    pub now_ms: i64,
}

/// The kinds of data that retention removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LossKind {
    /// Whole blocks and runs.
    Samples,
    /// The series of a run whose periods have ended. Others stay.
    Series,
    /// Raw floats, of which aggregates stay.
    RawFloats,
    /// The aggregates of days that have no raw floats.
    Aggregates,
    /// The series of such aggregates whose periods have ended.
    SeriesOfAggregates,
    /// Removed data that give way to the limit by size.
    Undo,
}

/// What is removed of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Loss {
    /// The numbers of the UTC days.
    pub days: BTreeSet<i64>,
    /// The size of the files that have it. For some days of aggregates, their share of the files.
    pub size_bytes: u64,
}

/// What retention removes of one tenant.
#[derive(Clone, Debug, Default)]
pub struct TenantPlan {
    /// All of it, also what compaction removes.
    pub losses: BTreeMap<LossKind, Loss>,
    /// The number of blocks, runs and sets of aggregates that lose something.
    pub count: u64,
    /// The manifests that are damaged. Their runs are left out, so that less is removed.
    pub damaged: Vec<RunsError>,
    pub(crate) blocks: Vec<(BlockId, Arc<Block>)>,
    pub(crate) runs: Vec<Arc<Run>>,
    /// By their periods.
    pub(crate) aggregates: BTreeMap<i64, Arc<Aggregates>>,
    pub(crate) given_up: Vec<Arc<RemovedRecord>>,
}

/// What retention keeps or removes as a whole.
enum Stored {
    Block(BlockId, Arc<Block>),
    Run(Arc<Run>),
    /// Those of the period with this number.
    Aggregates(i64, Arc<Aggregates>),
}

/// The retention of one tenant.
struct Periods {
    filter: Filter,
    /// A file whose newest sample is not later than this is removed, also in the middle of a day.
    oldest_ms: i64,
    limit_bytes: u64,
}

impl Planner<'_> {
    /// The tenants that have data in the bucket.
    pub fn tenants(&self) -> BTreeSet<TenantId> {
        let removed = self.removed.iter().map(|record| record.removed.tenant.clone());
        self.state.bytes_by_tenant().into_keys().chain(removed).collect()
    }

    /// All that is due of a tenant.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn plan(&self, tenant: &TenantId) -> Result<TenantPlan, RunsError> {
        self.plan_after(tenant, Policy::shortest_ms, &self.overflow().await?).await
    }

    /// What the default size limit removes. The plans of all tenants can share it.
    pub(crate) async fn overflow(&self) -> Result<Overflow, RunsError> {
        Overflow::of(self).await
    }

    /// The number of blocks and runs of all tenants that would lose something.
    pub(crate) async fn due_count(&self) -> Result<u64, RunsError> {
        let overflow = self.overflow().await?;
        let mut count = 0;
        for tenant in self.tenants() {
            count += self.plan_after(&tenant, Policy::shortest_ms, &overflow).await?.count;
        }
        Ok(count)
    }

    /// What is due of a tenant, without reading the manifests of which only compaction removes something.
    pub(crate) async fn plan_whole_files(
        &self,
        tenant: &TenantId,
        overflow: &Overflow,
    ) -> Result<TenantPlan, RunsError> {
        self.plan_after(tenant, Policy::longest_ms, overflow).await
    }

    async fn plan_after(
        &self,
        tenant: &TenantId,
        age_ms: fn(&Policy) -> i64,
        overflow: &Overflow,
    ) -> Result<TenantPlan, RunsError> {
        let periods = self.periods_of(tenant);
        let age_ms = periods.filter.policy.as_deref().map_or(FOREVER_MS, age_ms);
        let blocks = self.state.blocks.overlapping(tenant, TimeRange::ALL);
        let mut stored: Vec<Stored> = blocks.map(|(id, block)| Stored::Block(id, block.clone())).collect();
        let references: Vec<_> = self.state.runs.overlapping(tenant, TimeRange::ALL).collect();
        let sizes = stored.iter().map(Stored::size_bytes).chain(references.iter().map(|it| it.size_bytes));
        let total_bytes: u64 = sizes.sum();
        let mut plan = TenantPlan::default();
        for reference in references {
            let start = reference.range.start();
            let is_due = start.as_ms() < periods.oldest_ms || Policy::has_ended(age_ms, day_of(start), self.now_ms);
            if !is_due && !overflow.reaches(start) && total_bytes <= periods.limit_bytes {
                break;
            }
            match self.manifests.load(reference).await {
                Ok(manifest) => stored.extend(Stored::of(reference.period(), &manifest)),
                Err(error @ RunsError::Damaged { .. }) => plan.damaged.push(error),
                Err(error) => return Err(error),
            }
        }
        stored.sort_by_cached_key(|stored| Reverse(stored.age_order()));
        let mut newer_bytes = 0u64;
        let mut kept_bytes = total_bytes;
        for stored in stored {
            newer_bytes = newer_bytes.saturating_add(stored.size_bytes());
            if newer_bytes > periods.limit_bytes || periods.has_ended(stored.range()) || overflow.removes(&stored) {
                kept_bytes = kept_bytes.saturating_sub(stored.size_bytes());
                plan.remove(stored);
            } else {
                plan.remove_parts(&stored, &periods.filter);
            }
        }
        if periods.limit_bytes < u64::MAX {
            self.give_way(tenant, periods.limit_bytes.saturating_sub(kept_bytes), &mut plan);
        }
        for record in self.removed.of_tenant(tenant).iter().filter(|record| overflow.gives_up(record)) {
            plan.give_up(record.clone());
        }
        Ok(plan)
    }

    fn periods_of(&self, tenant: &TenantId) -> Periods {
        let limits = self.lifecycle.limits().unwrap_or_default();
        let limit_ms = limits.time_ms();
        let filter = Filter::new(self.lifecycle, tenant, self.now_ms).of_retention();
        let is_default = self.lifecycle.policy_of(tenant).is_none_or(|policy| policy.inherits_raw);
        let is_longest = filter.policy.as_ref().is_none_or(|policy| policy.longest_ms() <= limit_ms);
        let applies = limits.time.is_some() && is_default && is_longest;
        let oldest_ms = if applies { self.now_ms.saturating_sub(limit_ms) } else { i64::MIN };
        Periods { filter, oldest_ms, limit_bytes: limits.size_bytes() }
    }

    /// Gives up the oldest removed data of a tenant until the rest fits into `room_bytes`.
    fn give_way(&self, tenant: &TenantId, room_bytes: u64, plan: &mut TenantPlan) {
        let mut bytes = 0u64;
        for record in RemovedRecords::oldest_first(self.removed.of_tenant(tenant)).into_iter().rev() {
            bytes += record.removed.size_bytes();
            if bytes > room_bytes {
                plan.give_up(record);
            }
        }
    }
}

impl Periods {
    /// Whether nothing is kept of a file with samples of this range.
    fn has_ended(&self, range: TimeRange) -> bool {
        let [_, last_day] = ends_of(range);
        range.end().as_ms() <= self.oldest_ms || self.filter.of_day(last_day).removes_all()
    }
}

impl TenantPlan {
    /// Whether nothing is removed.
    pub fn is_empty(&self) -> bool {
        self.losses.is_empty()
    }

    /// The keys and sizes of the files that go as a whole, without a job of compaction. A block may be a part of its object.
    pub fn whole_files(&self) -> impl Iterator<Item = (&str, u64)> {
        let blocks = self.blocks.iter().map(|(_, block)| (block.key.as_str(), block.size_bytes));
        let of_runs = self.runs.iter().flat_map(|run| &run.files);
        let files = of_runs.chain(self.aggregates.values().flat_map(|aggregates| &aggregates.files));
        files.map(|file| (file.key.as_str(), file.size_bytes)).chain(blocks)
    }

    /// Keeps the whole blocks, runs and aggregates with some ids.
    pub(crate) fn retain_whole(&mut self, mut keeps: impl FnMut(BlockId) -> bool) {
        self.blocks.retain(|(id, _)| keeps(*id));
        self.runs.retain(|run| keeps(run.id));
        self.aggregates.retain(|_, aggregates| keeps(aggregates.id));
    }

    fn add(&mut self, kind: LossKind, days: impl IntoIterator<Item = i64>, size_bytes: u64) {
        let loss = self.losses.entry(kind).or_default();
        loss.days.extend(days);
        loss.size_bytes += size_bytes;
        self.count += 1;
    }

    fn give_up(&mut self, record: Arc<RemovedRecord>) {
        let days = record.removed.range().into_iter().flat_map(ends_of);
        self.add(LossKind::Undo, days, record.removed.size_bytes());
        self.given_up.push(record);
    }

    fn remove(&mut self, stored: Stored) {
        match &stored {
            Stored::Aggregates(_, it) => {
                let gone = it.raw_gone_days();
                let days = if gone.is_empty() { it.days.keys().copied().collect() } else { gone };
                self.add(LossKind::Aggregates, days, stored.size_bytes());
            }
            _ => self.add(LossKind::Samples, ends_of(stored.range()), stored.size_bytes()),
        }
        match stored {
            Stored::Block(id, block) => self.blocks.push((id, block)),
            Stored::Run(run) => self.runs.push(run),
            Stored::Aggregates(period, aggregates) => drop(self.aggregates.insert(period, aggregates)),
        }
    }

    /// Notes what the jobs of compaction remove from a file with the same filter.
    fn remove_parts(&mut self, stored: &Stored, filter: &Filter) {
        let [day, _] = ends_of(stored.range());
        match stored {
            Stored::Block(_, block) => {
                if filter.of_day(day).has_expiry() {
                    self.add(LossKind::Series, [day], block.size_bytes);
                }
                if filter.ends_raw(day) {
                    self.add(LossKind::RawFloats, [day], block.size_bytes);
                }
            }
            Stored::Run(run) => {
                if let Some(files) = filter.affected_files(run) {
                    self.add(LossKind::Series, [day], run.files[files].iter().map(|file| file.size_bytes).sum());
                }
                if run.has_floats() && filter.ends_raw(day) {
                    self.add(LossKind::RawFloats, [day], run.size_bytes());
                }
            }
            Stored::Aggregates(_, aggregates) => {
                let share =
                    |days: &[i64]| (stored.size_bytes() * days.len() as u64).div_ceil(aggregates.days.len() as u64);
                let (ended, mut kept): (Vec<i64>, Vec<i64>) =
                    aggregates.raw_gone_days().into_iter().partition(|day| filter.of_day(*day).removes_all());
                kept.retain(|day| {
                    let filter = filter.of_day(*day);
                    aggregates.files.iter().any(|file| filter.affects(file, &aggregates.days[day].applied))
                });
                for (kind, days) in [(LossKind::Aggregates, ended), (LossKind::SeriesOfAggregates, kept)] {
                    if !days.is_empty() {
                        self.add(kind, days.iter().copied(), share(&days));
                    }
                }
            }
        }
    }
}

impl Stored {
    fn of(period: i64, manifest: &Manifest) -> impl Iterator<Item = Self> {
        let runs = manifest.runs.iter().cloned().map(Self::Run);
        runs.chain(manifest.aggregates.clone().map(|aggregates| Self::Aggregates(period, aggregates)))
    }

    fn id(&self) -> BlockId {
        match self {
            Self::Block(id, _) => *id,
            Self::Run(run) => run.id,
            Self::Aggregates(_, aggregates) => aggregates.id,
        }
    }

    /// Sorts files by their newest samples, with the oldest file first.
    fn age_order(&self) -> (Timestamp, BlockId) {
        (self.range().end(), self.id())
    }

    fn range(&self) -> TimeRange {
        match self {
            Self::Block(_, block) => block.range,
            Self::Run(run) => run.range(),
            Self::Aggregates(_, it) => it.range().unwrap_or(TimeRange::new(Timestamp(0), Timestamp(0))),
        }
    }

    fn size_bytes(&self) -> u64 {
        match self {
            Self::Block(_, block) => block.size_bytes,
            Self::Run(run) => run.size_bytes(),
            Self::Aggregates(_, aggregates) => aggregates.size_bytes(),
        }
    }
}

/// The first and the last day of a range.
fn ends_of(range: TimeRange) -> [i64; 2] {
    [day_of(range.start()), day_of(Timestamp(range.end().as_ms().saturating_sub(1)))]
}
