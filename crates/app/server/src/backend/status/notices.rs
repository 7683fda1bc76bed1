//! What users of the web pages should know.

use api::Notice;
use cluster_status::ClusterStatus;
use model::TenantId;
use proto::health::Check;
use proto::quota::{ReachedReply, ReachedRequest};

use super::LEADER_LIMIT;
use crate::backend::ProcessBackend;

/// The checks whose problems operators see on every page. The page of the cluster has all.
const ON_EVERY_PAGE: &[Check] = &[
    Check::ClusterReplaced,
    Check::LockedOut,
    Check::NodeDown,
    Check::ClockSkew,
    Check::BucketNotOwned,
    Check::BucketsDiffer,
    Check::BucketFailing,
    Check::ReplicaDamaged,
    Check::ShippingStuck,
    Check::AbandonedHistory,
    Check::SettingsDiffer,
];
/// How many reached limits of a tenant are named.
const SHOWN_LIMITS: usize = 3;

impl ProcessBackend {
    /// The problems of this process and its cluster.
    pub(super) async fn all_notices(&self) -> Vec<Notice> {
        // Tenants see only the public ones.
        let mut public = Vec::new();
        let mut problems = Vec::new();
        let (config_is_loaded, _) = self.settings.last_load();
        if !config_is_loaded {
            // The text of Prometheus, which clients may look for.
            public.push("Configuration reload has failed.".to_owned());
        }
        problems.extend(crate::access_control::warning(&self.flags).map(str::to_owned));
        problems.extend(self.settings.remote().into_iter().flat_map(|remote| remote.sender.problems()));
        public.extend(self.client.refusals());
        match ClusterStatus::load(&self.client, LEADER_LIMIT).await {
            Ok(status) => {
                for problem in status.problems.into_iter().flatten() {
                    match problem.check {
                        Check::ShardWithoutLeader => public.push(problem.text),
                        check if ON_EVERY_PAGE.contains(&check) => problems.push(problem.text),
                        _ => {}
                    }
                }
            }
            Err(error) => problems.push(format!("The state of the cluster is not known: {error}.")),
        }
        let all = public.into_iter().map(|text| (text, true)).chain(problems.into_iter().map(|text| (text, false)));
        let notice = |(text, is_public): (String, bool)| Notice {
            text: stdx::without_url_secrets(&text),
            since: None,
            is_public,
        };
        all.map(notice).chain(self.import.get()).collect()
    }

    /// The series limits that a tenant has reached.
    pub(super) async fn reached_limits(&self, tenant: &TenantId) -> Vec<Notice> {
        let has_limits = self.querier.is_some() && self.tenants.of(tenant).limits_series();
        let Some(map) = self.client.state().shard_map.clone().filter(|_| has_limits) else { return Vec::new() };
        let shard = map.home_shard_of(tenant);
        let request = || ReachedRequest { shard: shard.0, tenant: tenant.to_string() };
        let asked = self
            .client
            .ask_quotas(shard, LEADER_LIMIT, |mut leader| async move { leader.reached_limits(request()).await });
        let texts = match asked.await {
            Ok(ReachedReply { refusals }) => {
                let more = refusals.len().checked_sub(SHOWN_LIMITS).filter(|more| *more > 0);
                let shown = refusals.iter().take(SHOWN_LIMITS).map(|why| format!("New series are refused: {why}."));
                shown.chain(more.map(|more| format!("{more} more limits are reached."))).collect()
            }
            Err(error) => vec![format!("The use of the tenant's limits is not known: {error}.")],
        };
        texts.into_iter().map(|text| Notice { text, since: None, is_public: true }).collect()
    }
}
