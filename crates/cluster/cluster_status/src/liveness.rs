//! What the status says about nodes that do not answer, and while meta has no leader.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_state::{Client, GATEWAY, KnownStatus};
use meta::LEASE;
use proto::meta::StatusReply;
use stdx::{Classified, ErrorClass};
use transport::{ErrorKind, RpcError};

use crate::states::NodeState;
use crate::status::{ClusterStatus, ShardStatus};

/// How long the leader of meta may take to add the status of compaction.
const COMPACTION_LIMIT: Duration = Duration::from_secs(1);
/// A state that is younger than this is from a replica that follows a leader.
const LED_AGE_MS: i64 = 2000;

impl ClusterStatus {
    /// The status from the leader of meta, or else what is known without it. `limit` is how long to wait for a leader.
    ///
    /// # Errors
    /// If the request is rejected, or nothing is known.
    pub async fn load(client: &Client, limit: Duration) -> Result<Self, RpcError> {
        let examined = |status: Self, reply: StatusReply| {
            Ok(status.examined(&reply.findings.unwrap_or_default(), client.clock().wall_ms()))
        };
        match client.known_status(limit).await? {
            KnownStatus::Current(reply) => {
                // The leader may have changed just now, and the rest of the status is still worth showing.
                let compaction = compactor::status(client, limit.min(COMPACTION_LIMIT)).await.ok().map(Into::into);
                examined(Self { compaction, ..Self::from(&reply) }, reply)
            }
            KnownStatus::WithoutLeader { newest: Some(reply), answers } => {
                examined(Self::from(&reply).stale(&answers), reply)
            }
            KnownStatus::WithoutLeader { newest: None, answers } => {
                let each = answers.iter().map(|(address, answer)| match answer {
                    Ok(()) => format!("; {address} answers, but does not have it"),
                    Err(error) if error.is_mismatch() => {
                        format!("; the connection to {address} is refused ({error})")
                    }
                    Err(error) => format!("; {address} does not answer ({error})"),
                });
                let message = format!("no ingester has sent the state of the cluster{}", each.collect::<String>());
                let refusal = answers.into_values().filter_map(Result::err).find(|it| it.class() == ErrorClass::Setup);
                let mut error = refusal.unwrap_or_else(|| RpcError::new(ErrorKind::Unavailable, ""));
                error.message = message;
                Err(error)
            }
        }
    }

    /// Marks the nodes without heartbeats, and leaves each shard at most one leader. The last report of a killed node still
    /// claims its shards, and so may that of a leader that has just been replaced.
    pub(crate) fn with_living_leaders(mut self) -> Self {
        let mut leaders = BTreeMap::new();
        for node in self.nodes.iter_mut().filter(|node| node.state != NodeState::Gone) {
            node.is_silent |= node.since_heartbeat_ms > LEASE.as_millis() as i64;
            for replica in node.replicas.iter().filter(|replica| replica.is_leader && !node.is_silent) {
                let newest = leaders.entry(replica.shard).or_insert((replica.term, node.id));
                *newest = (replica.term, node.id).max(*newest);
            }
        }
        for node in &mut self.nodes {
            for replica in &mut node.replicas {
                replica.is_leader = leaders.get(&replica.shard).is_some_and(|(_, leader)| *leader == node.id);
            }
        }
        self
    }

    /// The shards whose leaders only meta can't reach. A replica names a leader only while it hears from it.
    pub(crate) fn led_by_silent_nodes(&self) -> impl Iterator<Item = u32> {
        let silent: Vec<u64> = self.nodes.iter().filter(|node| node.is_silent).map(|node| node.id).collect();
        let answering = self.nodes.iter().filter(|node| node.state != NodeState::Gone && !node.is_silent);
        let replicas = answering.flat_map(|node| &node.replicas);
        replicas.filter(move |replica| silent.contains(&replica.leader)).map(|replica| replica.shard)
    }

    /// Marks a state that no leader has confirmed. `answers` says which addresses answer.
    fn stale(mut self, answers: &BTreeMap<String, Result<(), RpcError>>) -> Self {
        self.is_stale = true;
        // The state of a scraper behind a gateway has the gateway in place of the ingesters.
        self.nodes.retain(|node| node.id != GATEWAY.0);
        self.shards.retain(|shard| shard.replicas != [GATEWAY.0]);
        self.refusal = refusal_in(answers, self.age_ms.is_some_and(|age_ms| age_ms < LED_AGE_MS));
        let is_of_node = |error: &RpcError| self.refusal.is_none() || !error.is_mismatch();
        for node in self.nodes.iter_mut().filter(|node| node.state != NodeState::Gone) {
            node.is_silent = answers.get(&node.address).is_some_and(|it| it.as_ref().is_err_and(is_of_node));
        }
        self.warnings.splice(..0, self.staleness());
        self
    }

    /// For a stale state: how old it is, and what to do.
    pub fn staleness(&self) -> Option<String> {
        let age = match self.age_ms {
            Some(age_ms) => format!("{} old", model::format_duration((age_ms / 1000 + 1) * 1000)),
            None => "of unknown age".to_owned(),
        };
        if let Some(refusal) = &self.refusal {
            return Some(format!("this is the last known state, {age}: {refusal}"));
        }
        let silent = self.silent_nodes().map_or_else(String::new, |silent| format!("; {silent}"));
        self.is_stale.then(|| {
            format!(
                "meta has no leader, so this is the last known state, {age}{silent}. Meta needs most of its nodes: see shard 0 \
                 in docs/runbooks/RingwoodShardWithoutLeader.md"
            )
        })
    }

    /// A sentence that names the nodes that do not answer, if there are any.
    pub fn silent_nodes(&self) -> Option<String> {
        let silent = self.nodes.iter().filter(|node| node.is_silent);
        match &silent.map(|node| format!("{} ({})", node.id, node.address)).collect::<Vec<_>>()[..] {
            [] => None,
            [one] => Some(format!("node {one} does not answer")),
            several => Some(format!("nodes {} do not answer", several.join(", "))),
        }
    }

    /// Whether most replicas of a shard are on nodes that answer.
    pub fn has_majority(&self, shard: &ShardStatus) -> bool {
        let answers = |id: &&u64| {
            self.nodes.iter().any(|node| node.id == **id && node.state != NodeState::Gone && !node.is_silent)
        };
        2 * shard.replicas.iter().filter(answers).count() > shard.replicas.len()
    }
}

/// Why a process may not ask for the status, if that is so.
fn refusal_in(answers: &BTreeMap<String, Result<(), RpcError>>, has_leader: bool) -> Option<String> {
    if answers.is_empty() {
        return Some("a scraper behind a gateway does not get the status, so ask a process at the centre".to_owned());
    }
    // If one ingester accepts this process and has no leader, the fault lies with the others.
    if answers.values().any(Result::is_ok) && !has_leader {
        return None;
    }
    answers.iter().find_map(|(address, answer)| {
        let error = answer.as_ref().err().filter(|error| error.is_mismatch())?;
        Some(format!("the connection to the ingester at {address} is refused ({error})"))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_leader_that_refuses_the_connection_is_no_outage() {
        let refused = RpcError::from(tonic::Status::unauthenticated("the certificate has expired"));
        let answers = [("a".to_owned(), Ok(())), ("b".to_owned(), Err(refused))].into();
        let refusal =
            |age_ms| ClusterStatus { age_ms: Some(age_ms), ..ClusterStatus::default() }.stale(&answers).refusal;
        assert!(refusal(300).unwrap().contains("the certificate has expired"));
        assert_eq!(refusal(9000), None);
    }

    #[test]
    fn silent_and_replaced_leaders_do_not_count() {
        let leads = |shard: u32, term: u64| json!({"shard": shard, "isLeader": true, "term": term});
        let status = json!({"shards": [{"shard": 1}, {"shard": 2}, {"shard": 3}], "nodes": [
            {"id": 1, "address": "a", "state": "up", "sinceHeartbeatMs": 9000, "replicas": [leads(1, 4), leads(2, 4)]},
            {"id": 2, "state": "up", "replicas": [leads(1, 5), leads(3, 1)]},
            {"id": 3, "state": "up", "replicas": [leads(3, 2)]},
        ]});
        let status = ClusterStatus::from_json(status).unwrap();
        let led = status.nodes.iter().map(|node| node.replicas.iter().filter(|replica| replica.is_leader).count());
        assert_eq!((led.collect::<Vec<_>>(), status.leaderless()), (vec![0, 1, 1], vec![2]));
        assert_eq!(status.silent_nodes().unwrap(), "node 1 (a) does not answer");
    }

    #[test]
    fn a_shard_has_a_leader_while_a_follower_hears_from_it() {
        let follows = |shard: u32, leader: u64| json!({"shard": shard, "leader": leader});
        let status = json!({"shards": [{"shard": 1}, {"shard": 2}, {"shard": 3}], "nodes": [
            {"id": 1, "sinceHeartbeatMs": 9000, "replicas": [follows(2, 1)]},
            {"id": 2, "replicas": [follows(1, 1), follows(2, 0)]},
            {"id": 3, "replicas": [follows(3, 0)]},
        ]});
        assert_eq!(ClusterStatus::from_json(status).unwrap().leaderless(), [2, 3]);
    }
}
