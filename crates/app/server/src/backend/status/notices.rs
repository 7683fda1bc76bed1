//! What users of the web pages should know.

use api::Notice;
use cluster_status::{ClusterStatus, NodeState};
use model::TenantId;
use proto::quota::{ReachedReply, ReachedRequest};

use super::LEADER_LIMIT;
use crate::backend::ProcessBackend;

/// One block is uploaded at a time. More than one waits only if the bucket fails.
const USUAL_CUTS: u32 = 1;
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
        match ClusterStatus::load(&self.client, LEADER_LIMIT).await {
            Ok(status) => {
                problems.extend(problems_of(&status));
                public.extend(outage_of(&status));
            }
            Err(error) => problems.push(format!("The state of the cluster is not known: {error}.")),
        }
        let all = public.into_iter().map(|text| (text, true)).chain(problems.into_iter().map(|text| (text, false)));
        all.map(|(text, is_public)| Notice { text, since: None, is_public }).chain(self.import.get()).collect()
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

fn problems_of(status: &ClusterStatus) -> Vec<String> {
    let mut problems: Vec<String> = status.history_warnings.iter().map(|it| format!("Warning: {it}.")).collect();
    for node in status.nodes.iter().filter(|node| node.state != NodeState::Gone) {
        let name = format!("Ingester {} ({})", node.id, node.address);
        if node.is_silent {
            problems.push(format!("{name} does not answer."));
        }
        if node.is_bucket_unusable {
            problems.push(format!("{name} can't use the bucket: {}.", node.bucket));
        }
        let waiting: u32 = node.replicas.iter().map(|replica| replica.unshipped_cuts).max().unwrap_or_default();
        if waiting > USUAL_CUTS {
            problems.push(format!("{name} can't upload blocks: {waiting} of a shard wait. No data are lost."));
        }
        let damaged = node.replicas.iter().filter(|replica| !replica.damage.is_empty());
        problems
            .extend(damaged.map(|replica| format!("{name}: shard {} is damaged: {}", replica.shard, replica.damage)));
    }
    problems
}

/// What fails for all tenants.
fn outage_of(status: &ClusterStatus) -> Option<String> {
    if status.is_stale {
        return Some("The cluster has no leader, so that queries and writes may fail.".to_owned());
    }
    // After a change of meta's leader, nodes have not reported their replicas yet.
    let is_reported = |shard: &u32| status.replicas_of(*shard).next().is_some();
    match status.leaderless().iter().filter(|shard| is_reported(shard)).count() {
        0 => None,
        1 => Some("A shard has no leader, so that some queries fail.".to_owned()),
        count => Some(format!("{count} shards have no leader, so that some queries fail.")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[track_caller]
    fn check(nodes: Value, expected: &[&str]) {
        let status = json!({"nodes": nodes, "shards": [{"shard": 0}, {"shard": 1}]});
        let status = ClusterStatus::from_json(status).unwrap();
        assert_eq!(problems_of(&status).into_iter().chain(outage_of(&status)).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn problems_of_ingesters_and_shards_are_listed() {
        let good = "blocks can be written, read and deleted";
        let leaders = json!([{"shard": 0, "isLeader": true}, {"shard": 1, "isLeader": true, "unshippedCuts": 1}]);
        check(json!([{"id": 1, "state": "up", "bucket": good, "replicas": leaders}]), &[]);
        check(
            json!([
                {"id": 1, "address": "a", "state": "up", "bucket": good, "replicas": [{"shard": 0, "isLeader": true, "unshippedCuts": 2}]},
                {"id": 2, "address": "b", "state": "up", "bucket": "blocks can't be read: denied", "isBucketUnusable": true, "sinceHeartbeatMs": 60_000, "replicas": [{"shard": 1}]},
                {"id": 3, "address": "c", "state": "gone", "sinceHeartbeatMs": 60_000},
            ]),
            &[
                "Ingester 1 (a) can't upload blocks: 2 of a shard wait. No data are lost.",
                "Ingester 2 (b) does not answer.",
                "Ingester 2 (b) can't use the bucket: blocks can't be read: denied.",
                "A shard has no leader, so that some queries fail.",
            ],
        );
    }
}
