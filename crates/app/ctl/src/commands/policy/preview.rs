//! Describes the plan that the leader of meta carries out under some retention.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use backup::date_of;
use bucket::Bucket;
use cluster_state::{DAY_MS, FOREVER_MS, Lifecycle, Policy, day_of, day_range};
use futures::TryStreamExt;
use model::{Selector, TenantId, TimeRange, Timestamp};
use querier::Querier;
use retention::{Loss, LossKind, Planner};
use runs::{Manifests, RemovedRecords};
use series::{Budget, Consistency, Hints, Select};
use stdx::ByteSize;

use super::current::Current;
use crate::cluster::{Cluster, ORDER_LIMIT, failed};
use crate::matching::matching;

/// A cluster, and a retention that it may get.
pub(super) struct Preview<'a> {
    current: &'a Current,
    lifecycle: &'a Lifecycle,
    querier: Querier,
    manifests: Manifests,
    removed: RemovedRecords,
    /// The time of the oldest sample that shards have of each tenant, in ms.
    in_shards: BTreeMap<TenantId, i64>,
    now_ms: i64,
}

impl<'a> Preview<'a> {
    pub(super) async fn new(
        cluster: &Cluster,
        current: &'a Current,
        lifecycle: &'a Lifecycle,
        bucket: Bucket,
    ) -> Result<Self> {
        let state = &current.state;
        let status =
            cluster.client.status(ORDER_LIMIT).await.map_err(|error| failed("ask for the shards' tenants", &error))?;
        let reports = || status.nodes.iter().flat_map(|node| &node.replicas);
        let tenants = cluster_state::tenants_in_shards(state, reports()).into_iter().flatten();
        let oldest =
            |tenant: TenantId| cluster_state::oldest_in_shards_ms(state, reports(), &tenant).map(|ms| (tenant, ms));
        Ok(Self {
            current,
            lifecycle,
            in_shards: tenants.filter_map(oldest).collect(),
            removed: RemovedRecords::read(&bucket, state).await?,
            manifests: Manifests::new(bucket.clone()),
            querier: cluster.querier(bucket).await?,
            now_ms: cluster.clock.wall_ms(),
        })
    }

    fn planner(&self) -> Planner<'_> {
        let Self { current, lifecycle, manifests, removed, now_ms, .. } = self;
        Planner { state: &current.state, lifecycle, manifests, removed, now_ms: *now_ms }
    }

    /// The tenants that have samples.
    pub(super) fn tenants(&self) -> BTreeSet<TenantId> {
        self.planner().tenants().into_iter().chain(self.in_shards.keys().cloned()).collect()
    }

    /// The tenants to which the policy of `owner` applies.
    pub(super) fn tenants_of(&self, owner: &Option<TenantId>) -> BTreeSet<TenantId> {
        if let Some(tenant) = owner {
            return [tenant.clone()].into();
        }
        let of_file = self.lifecycle.retention.iter().map(|retention| &retention.configured.policies);
        let with_own: BTreeSet<_> =
            of_file.chain([&self.lifecycle.policies]).flat_map(|it| it.keys().flatten()).collect();
        // Shards report a tenant a moment after its first sample.
        self.tenants().into_iter().chain([TenantId::default()]).filter(|tenant| !with_own.contains(tenant)).collect()
    }

    /// The selectors of a policy that decide about no series of these tenants.
    pub(super) async fn unmatched(&self, policy: &Policy, tenants: &BTreeSet<TenantId>) -> Result<Vec<String>> {
        let selectors: Vec<Selector> = policy.rules.iter().map(|rule| rule.selector.clone()).collect();
        let mut unmatched = Vec::new();
        'rules: for (at, selector) in selectors.iter().enumerate() {
            for tenant in tenants {
                let found = self.has_series(tenant, selector, &selectors[..at]).await;
                if found.with_context(|| format!("look for the series of {selector}"))? {
                    continue 'rules;
                }
            }
            unmatched.push(selector.to_string());
        }
        Ok(unmatched)
    }

    /// The same for the policies of the tenants' file that are not in effect yet.
    pub(super) async fn unmatched_of_file(&self) -> Result<Vec<String>> {
        let mut unmatched = Vec::new();
        let stored = &self.current.stored;
        for (owner, policy) in stored.waiting.iter().flat_map(|waiting| &waiting.policies) {
            if stored.configured.policies.get(owner) != Some(policy) {
                unmatched.extend(self.unmatched(policy, &self.tenants_of(owner)).await?);
            }
        }
        Ok(unmatched)
    }

    async fn has_series(&self, tenant: &TenantId, selector: &Selector, earlier: &[Selector]) -> Result<bool> {
        let storage = self.querier.storage(tenant, Consistency::Strong);
        let hints = Hints { labels_only: true, ..Hints::default() };
        let select = Select { matchers: selector.0.clone(), range: TimeRange::ALL, hints };
        let mut series = storage.select(select, &Budget::unlimited()).await?;
        while let Some(batch) = series.try_next().await? {
            if batch.iter().any(|series| !earlier.iter().any(|earlier| earlier.matches(&series.labels))) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// What is removed of some tenants at once, for a person.
    pub(super) async fn losses(&self, tenants: &BTreeSet<TenantId>) -> Result<Vec<String>> {
        let mut lines = Vec::new();
        for tenant in tenants {
            let plan = self.planner().plan(tenant).await?;
            let policy = self.lifecycle.retention_of(tenant).unwrap_or_default();
            for (kind, loss) in &plan.losses {
                let Some(last) = loss.days.last() else { continue };
                let what = match kind {
                    LossKind::Samples => "all samples".to_owned(),
                    LossKind::RawFloats => "all but the aggregates and histograms".to_owned(),
                    LossKind::Aggregates => "the aggregates".to_owned(),
                    LossKind::Undo => "the removed data, which can then not be brought back,".to_owned(),
                    LossKind::Series | LossKind::SeriesOfAggregates => {
                        let Some(series) = self.series_of(tenant, &policy, loss).await? else { continue };
                        format!("{series}, from the {}", if *kind == LossKind::Series { "files" } else { "aggregates" })
                    }
                };
                let size = ByteSize(loss.size_bytes).rounded();
                lines.push(format!(
                    "{tenant}: {what} of {} days up to {}, which take {size}",
                    loss.days.len(),
                    date_of(*last)
                ));
            }
            lines.extend(
                plan.damaged.iter().map(|error| format!("{tenant}: what is due in a damaged manifest ({error})")),
            );
            let oldest_day = self.in_shards.get(tenant).map(|oldest_ms| day_of(Timestamp(*oldest_ms)));
            if let Some(day) = oldest_day.filter(|day| Policy::has_ended(policy.shortest_ms(), *day, self.now_ms)) {
                lines.push(format!(
                    "{tenant}: what is due of the samples that shards have from {} on, once it is shipped",
                    date_of(day)
                ));
            }
        }
        Ok(lines)
    }

    /// The series whose periods have ended on some of the days of a loss; `None` if there are none.
    async fn series_of(&self, tenant: &TenantId, policy: &Policy, loss: &Loss) -> Result<Option<String>> {
        let (Some(first), Some(last)) = (loss.days.first(), loss.days.last()) else { return Ok(None) };
        let selectors: Vec<Selector> = policy.rules.iter().map(|rule| rule.selector.clone()).collect();
        let mut parts = Vec::new();
        for (at, rule) in policy.rules.iter().enumerate().filter(|(_, rule)| rule.keep_ms != FOREVER_MS) {
            let last = (self.now_ms.saturating_sub(rule.keep_ms).div_euclid(DAY_MS) - 1).min(*last);
            if last >= *first {
                let range = day_range(*first).union(day_range(last));
                let metrics = matching(&self.querier, tenant, &rule.selector, &selectors[..at], range).await?;
                let count: u64 = metrics.values().map(|(count, _)| count).sum();
                parts
                    .extend((count > 0).then(|| {
                        format!("the samples of {count} series of {} up to {}", rule.selector, date_of(last))
                    }));
            }
        }
        if Policy::has_ended(policy.default_ms(), *first, self.now_ms) {
            parts.push("the series without a longer period".to_owned());
        }
        Ok((!parts.is_empty()).then(|| parts.join(", and ")))
    }
}
