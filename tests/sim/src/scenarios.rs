//! Faults that random plans hardly ever line up: each waits for a state of the cluster, and checks the rule that it endangers.

mod stage;

use std::time::Duration;

use cluster_state::{Block, wire};
use consensus::RaftRole;
use model::{BlockId, ShardId};
use proto::ingest::{ReadIndexRequest, TransferLeaderRequest};
use proto::meta::AddBlocksRequest;
use serde::{Deserialize, Serialize};
use series::Consistency;

use crate::cluster::Cluster;
use crate::simulation::Shared;
use stage::{ORDER_LIMIT, Stage};

/// A sequence of faults.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
pub enum Scenario {
    /// A node that was told to give up a replica is cut off. It must keep the replica: meta may have changed its mind.
    RemovedNodeIsCutOff,
    /// A replica returns empty, and reaches only one that has missed its removal. That one must not be elected.
    EmptyReplicaMeetsStaleOne,
    /// A leader is cut off between the two steps of a membership change. The next leader must finish it.
    LeaderIsLostInJointConsensus,
    /// All leaders restart faster than an election takes. None may lead on in its term.
    LeadersRestartAtOnce,
    /// A leader that was just cut off is asked for the read index. It must not answer.
    IsolatedLeaderIsRead,
    /// Messages to a follower are late. It must not answer reads from its outdated state.
    LaggingFollowerIsRead,
    /// The request of a former leader to add another upload of a cut arrives late. The catalog must not change.
    LateUploadIsAdded,
    /// A node that has missed a version of the catalog leads when data are due to be dropped, and can't reach meta.
    StaleLeaderDropsData,
}

impl Scenario {
    /// All scenarios.
    pub const ALL: [Self; 8] = [
        Self::RemovedNodeIsCutOff,
        Self::EmptyReplicaMeetsStaleOne,
        Self::LeaderIsLostInJointConsensus,
        Self::LeadersRestartAtOnce,
        Self::IsolatedLeaderIsRead,
        Self::LaggingFollowerIsRead,
        Self::LateUploadIsAdded,
        Self::StaleLeaderDropsData,
    ];

    /// Runs it on four machines, and repairs all links afterwards.
    pub(crate) async fn run(self, shared: &Shared, cluster: &Cluster) {
        let stage = &mut Stage::new(shared, cluster);
        let reached = match self {
            Self::RemovedNodeIsCutOff => removed_node_is_cut_off(stage).await,
            Self::EmptyReplicaMeetsStaleOne => empty_replica_meets_stale_one(stage).await,
            Self::LeaderIsLostInJointConsensus => leader_is_lost_in_joint_consensus(stage).await,
            Self::LeadersRestartAtOnce => leaders_restart_at_once(stage).await,
            Self::IsolatedLeaderIsRead => isolated_leader_is_read(stage).await,
            Self::LaggingFollowerIsRead => lagging_follower_is_read(stage).await,
            Self::LateUploadIsAdded => late_upload_is_added(stage).await,
            Self::StaleLeaderDropsData => stale_leader_drops_data(stage).await,
        };
        match reached {
            Some(()) => cluster.note(crate::Event::ScenarioCompleted),
            None => shared.trace.note(format!("the cluster has not reached a state that {self:?} needs")),
        }
    }
}

async fn removed_node_is_cut_off(stage: &mut Stage<'_>) -> Option<()> {
    let roles = stage.roles().await?;
    let shard = roles.shard;
    let leaving = roles.followers[0];
    stage.move_replica(shard, leaving, roles.spare).await?;
    // The node has the new map by then, and keeps the replica for some seconds in any case.
    stage.sleep_ms(2000).await;
    stage.status(leaving, shard)?;
    stage.isolate(&[leaving]);
    stage.sleep_ms(8000).await;
    if stage.status(leaving, shard).is_none() {
        stage.shared.violated(format!("n{leaving} has closed shard {shard} while it could not ask meta"));
    }
    Some(())
}

async fn empty_replica_meets_stale_one(stage: &mut Stage<'_>) -> Option<()> {
    let roles = stage.roles().await?;
    let shard = roles.shard;
    let [stale, returning] = roles.followers;
    stage.isolate(&[stale]);
    stage.sleep_ms(3000).await;
    stage.move_replica(shard, returning, roles.spare).await?;
    stage.until(|| stage.status(returning, shard).is_none().then_some(())).await?;
    let committed = stage.status(stage.leader(shard)?, shard)?.committed_count;
    stage.order_move(shard, roles.spare, returning).await?;
    stage.until(|| stage.status(returning, shard)).await.filter(|status| status.log_count == 0)?;
    stage.repair();
    stage.isolate(&[stale, returning]);
    for _ in 0..100 {
        stage.sleep_ms(100).await;
        if stage.status(stale, shard).is_some_and(|it| it.role == RaftRole::Leader && it.quorum_age.is_some()) {
            stage.shared.violated(format!("n{stale} leads shard {shard} without its {committed} committed entries"));
        }
    }
    Some(())
}

/// The checks at the end of the run find a change that remains half done.
async fn leader_is_lost_in_joint_consensus(stage: &mut Stage<'_>) -> Option<()> {
    let roles = stage.roles().await?;
    stage.order_move(roles.shard, roles.followers[0], roles.spare).await?;
    stage.until(|| stage.status(roles.followers[1], roles.shard).filter(|status| status.is_joint)).await?;
    stage.isolate(&[stage.leader(roles.shard)?]);
    stage.sleep_ms(8000).await;
    Some(())
}

async fn leaders_restart_at_once(stage: &mut Stage<'_>) -> Option<()> {
    stage.roles().await?;
    let leaders = || {
        let replicas = stage.cluster.replicas().into_iter().filter(|(.., status)| status.role == RaftRole::Leader);
        replicas.map(|(machine, _, shard, status)| (machine, shard, status.term)).collect::<Vec<_>>()
    };
    let before = leaders();
    stage.cluster.blackout(Duration::from_millis(10)).await;
    for _ in 0..100 {
        if let Some((machine, shard, term)) = leaders().into_iter().find(|leader| before.contains(leader)) {
            stage.shared.violated(format!("n{machine} leads shard {shard} in term {term} before and after a restart"));
        }
        stage.sleep_ms(20).await;
    }
    Some(())
}

async fn isolated_leader_is_read(stage: &mut Stage<'_>) -> Option<()> {
    let roles = stage.roles().await?;
    let shard = roles.shard;
    let leader = roles.leader;
    let mut client = stage.ingest(leader).await?;
    stage.isolate(&[leader]);
    // Replies that were under way have arrived by then.
    stage.sleep_ms(100).await;
    let asked = client.read_index(ReadIndexRequest { shard: shard.0 });
    if let Some(Ok(_)) = stage.shared.clock.timeout(ORDER_LIMIT, asked).await {
        stage.shared.violated(format!("n{leader} has confirmed a read of shard {shard} without a quorum"));
    }
    Some(())
}

async fn lagging_follower_is_read(stage: &mut Stage<'_>) -> Option<()> {
    let roles = stage.roles().await?;
    let shard = roles.shard;
    let follower = roles.followers[0];
    let shards = stage.cluster.local_shards(follower).await?;
    let of_leader = stage.cluster.local_shards(roles.leader).await?;
    stage.delay_messages_to(follower, Duration::from_millis(600));
    // The leader sends coalesced heartbeats only while it is read.
    let reading_leader = async {
        loop {
            of_leader.open(shard, Consistency::Bounded).await;
            stage.sleep_ms(500).await;
        }
    };
    tokio::select! {
        biased;
        done = read_follower(stage, &*shards, shard, follower) => done,
        never = reading_leader => never,
    }
}

async fn read_follower(
    stage: &Stage<'_>,
    shards: &dyn series::LocalShards,
    shard: ShardId,
    follower: usize,
) -> Option<()> {
    for (consistency, staleness_ms) in [(Consistency::Strong, 0), (Consistency::Bounded, 250)].repeat(10) {
        stage.sleep_ms(stage.shared.rng.below(300)).await;
        let committed = stage.status(stage.leader(shard)?, shard)?.committed_count;
        stage.sleep_ms(staleness_ms).await;
        if shards.open(shard, consistency).await.is_none() {
            continue;
        }
        // The status follows the state machine within this time.
        stage.sleep_ms(20).await;
        let applied = stage.status(follower, shard)?.applied_count;
        if applied < committed {
            let what = format!("a {consistency:?} read of shard {shard} with {applied} of {committed} entries");
            stage.shared.violated(format!("n{follower} answers {what}"));
        }
    }
    Some(())
}

async fn late_upload_is_added(stage: &mut Stage<'_>) -> Option<()> {
    let client = &stage.shared.outsider.client;
    let block = stage.until(|| client.state().blocks.values().next().cloned()).await?;
    let id = BlockId::new(block.range.end().as_ms(), 1);
    let other = Block { key: format!("{}-late", block.key), ..Block::clone(&block) };
    let request =
        AddBlocksRequest { shard: block.shard.0, cut: block.cut, blocks: vec![wire::block_to_proto(id, &other)] };
    let version = client.add_blocks(request, ORDER_LIMIT).await.ok()?;
    if client.reached(version).await.blocks.contains_key(&id) {
        stage.shared.violated(format!("the catalog has cut {} of shard {} twice", block.cut, block.shard));
    }
    Some(())
}

/// The invariant about catalogs finds a shard that names a version without its dropped data.
async fn stale_leader_drops_data(stage: &mut Stage<'_>) -> Option<()> {
    let (shard, stale, helper) = stage.shard_beside_meta().await?;
    stage.isolate(&[stale]);
    let client = &stage.shared.outsider.client;
    stage.until(|| client.state().blocks.values().any(|block| block.shard == shard).then_some(())).await?;
    stage.sleep_ms(500).await;
    stage.isolate(&[helper]);
    // The helper's replica of meta then refuses watches.
    stage.sleep_ms(3500).await;
    stage.repair();
    stage.isolate(&[stale, helper]);
    let mut at_helper = stage.ingest(helper).await?;
    let to = stage.cluster.id(stale).await?.0;
    for _ in 0..20 {
        stage.sleep_ms(300).await;
        if stage.status(stale, shard)?.role == RaftRole::Leader {
            stage.sleep_ms(15_000).await;
            return Some(());
        }
        // This fails until the helper leads, and the other replica has caught up.
        let transfer = at_helper.transfer_leader(TransferLeaderRequest { shard: shard.0, to });
        drop(stage.shared.clock.timeout(ORDER_LIMIT, transfer).await);
    }
    None
}
