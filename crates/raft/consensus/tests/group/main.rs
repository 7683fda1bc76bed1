//! A group over several nodes of one process, in virtual time.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod cluster;
mod coalesced_heartbeats;
mod gate;
mod lagging;
mod long_links;
mod lost_files;
mod overlaps;
mod raft_over_grpc;
mod slow_disks;

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use cluster::{Cluster, SHARD, words};
use consensus::{GroupStatus, LOG_TAIL, ProposeError, RaftRole, Step, Timing};
use prost::Message;
use proto::raft::{self, reply::Reply};
use raftlog::{LogDevice, MemoryDevice, Write};
use stdx::Clock;

#[tokio::test(start_paused = true)]
async fn proposals_are_applied_on_every_replica() {
    let cluster = Cluster::new(3).await;
    let leader = cluster.leader(None).await;
    let proposed = leader.group.propose(Bytes::from("a")).await.unwrap();
    assert_eq!(proposed.answer, "1");
    cluster.propose(&["b", "c"], None).await;
    for node in &cluster.nodes {
        assert_eq!(words(node, leader).await, ["a", "b", "c"]);
    }
    let follower = cluster.nodes.iter().find(|node| node.id != leader.id).unwrap();
    let refused = follower.group.propose(Bytes::from("x")).await;
    assert_eq!(refused, Err(ProposeError::NotLeader(cluster::SHARD, Some(leader.id))));
}

#[tokio::test(start_paused = true)]
async fn a_replica_stops_at_an_entry_of_a_later_version() {
    let cluster = Cluster::new(1).await;
    let leader = cluster.leader(None).await;
    leader.group.propose(Bytes::from("a")).await.unwrap();
    assert!(leader.group.propose(Bytes::from(cluster::TOO_NEW)).await.is_err());
    let why = leader.group.failed().await;
    assert!(why.contains("is of a later version (a word): upgrade this binary"), "{why}");
    assert_eq!(words(leader, leader).await, ["a"]);
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_leader_is_replaced_and_rejoins_as_a_follower() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a"], None).await;
    let old = cluster.leader(None).await;
    cluster.wires.set_down(old.id, true);
    // The old leader accepts the command and can't commit it. Its outcome must not be reported as a refusal.
    let lost = old.group.submit(Bytes::from("lost")).await.unwrap();
    cluster.propose(&["b"], Some(old.id)).await;
    cluster.wires.set_down(old.id, false);
    let new = cluster.leader(Some(old.id)).await;
    assert_eq!(words(old, new).await, ["a", "b"]);
    assert!(matches!(lost.await, Err(ProposeError::Unknown(_) | ProposeError::NotLeader(..))));
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_connections_broke_is_replaced_before_the_election_timeout() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a"], None).await;
    let old = cluster.leader(None).await;
    let clock = stdx::Clock::system();
    let began = clock.now();
    cluster.wires.set_down(old.id, true);
    let others = cluster.nodes.iter().filter(|node| node.id != old.id);
    futures::future::join_all(others.map(|node| node.group.campaign_against(old.id, &clock))).await;
    cluster.leader(Some(old.id)).await;
    assert!(clock.now() - began < Timing::default().election_timeout / 2);
}

#[tokio::test(start_paused = true)]
async fn a_leader_survives_the_loss_of_its_connection_to_each_follower_in_turn() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a"], None).await;
    let leader = cluster.leader(None).await;
    let term = leader.group.status().term;
    for follower in cluster.nodes.iter().filter(|node| node.id != leader.id).cycle().take(4) {
        follower.group.campaign_against(leader.id, &stdx::Clock::system()).await;
        tokio::time::sleep(Timing::default().election_timeout * 4).await;
        assert_eq!((leader.group.status().role, leader.group.status().term), (RaftRole::Leader, term));
    }
    // The followers protect only a leader that serves them.
    cluster.wires.set_down(leader.id, true);
    cluster.propose(&["b"], Some(leader.id)).await;
}

#[tokio::test(start_paused = true)]
async fn an_isolated_leader_has_no_read_index() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a"], None).await;
    let old = cluster.leader(None).await;
    assert_eq!(old.group.read_index().await, Ok(old.group.view().await.0));
    cluster.wires.set_down(old.id, true);
    assert!(old.group.read_index().await.is_err());
}

#[tokio::test(start_paused = true)]
async fn isolated_and_removed_replicas_report_lost_contact() {
    let limit = Duration::from_secs(3);
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a leader changes its members only after its first commit"], None).await;
    let leader = cluster.leader(None).await;
    let others: Vec<_> = cluster.nodes.iter().filter(|node| node.id != leader.id).collect();
    let stays = others[0];
    let goes = others[1];
    leader.group.set_voters([leader.id, stays.id].into()).await.unwrap();
    tokio::time::sleep(limit * 2).await;
    assert!(leader.group.is_in_touch(limit).await && stays.group.is_in_touch(limit).await);
    assert!(!goes.group.is_in_touch(limit).await);
    cluster.wires.set_down(leader.id, true);
    tokio::time::sleep(limit * 2).await;
    assert!(!leader.group.is_in_touch(limit).await && !stays.group.is_in_touch(limit).await);
    cluster.wires.set_down(leader.id, false);
    leader.group.wait_for(|status| status.leader.is_some()).await.unwrap();
    tokio::time::sleep(limit).await;
    assert!(leader.group.is_in_touch(limit).await && stays.group.is_in_touch(limit).await);
}

#[tokio::test(start_paused = true)]
async fn a_group_without_a_majority_has_no_working_leader() {
    let cluster = Cluster::new(2).await;
    let leader = cluster.leader(None).await.id;
    let after = async |seconds| {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        cluster.nodes.iter().map(|node| node.group.working_leader()).collect::<Vec<_>>()
    };
    assert_eq!(after(20).await, [Some(leader); 2]);
    cluster.wires.set_down(leader, true);
    assert_eq!(after(7).await, [None; 2]);
    cluster.wires.set_down(leader, false);
    assert!(after(5).await.iter().all(Option::is_some));
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_membership_change_is_completed() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["first"], None).await;
    let group = &cluster.leader(None).await.group;
    let wanted = BTreeSet::from([cluster.leader(None).await.id]);
    tokio::select! {
        biased;
        _ = group.wait_for(|status| status.is_joint) => {}
        changed = group.set_voters(wanted.clone()) => panic!("two configurations were never in force: {changed:?}"),
    }
    let mut steps = 0;
    while group.step_towards(&wanted).await != Ok(Step::Done) {
        steps += 1;
        assert!(steps < 20, "{:?}", group.status());
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_membership_change_is_not_done_before_it_is_committed() {
    let mut cluster = Cluster::new(3).await;
    cluster.propose(&["first"], None).await;
    let learner = cluster.add_node().await;
    let leader = cluster.leader(None).await;
    leader.group.add_learner(learner).await.unwrap();
    cluster.wires.set_down(leader.id, true);
    let removal = tokio::time::timeout(Duration::from_millis(10), leader.group.remove_learner(learner)).await;
    assert!(removal.is_err(), "{removal:?}");
    let status = leader.group.status();
    assert!(status.learners.is_empty());
    let step = leader.group.step_towards(&status.voters).await;
    assert!(matches!(&step, Ok(Step::Waiting(why)) if why.contains("not committed")), "{step:?}");
    assert!(cluster.leader(Some(leader.id)).await.group.status().learners.contains(&learner));
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_a_majority_does_not_confirm_its_members() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["first"], None).await;
    let leader = cluster.leader(None).await;
    let voters = leader.group.status().voters;
    assert_eq!(leader.group.step_towards(&voters).await, Ok(Step::Done));
    cluster.wires.set_down(leader.id, true);
    leader.group.step_towards(&voters).await.unwrap_err();
}

#[tokio::test(start_paused = true)]
async fn a_readded_node_does_not_elect_a_leader_that_missed_its_removal() {
    let mut cluster = Cluster::new(3).await;
    cluster.propose(&["one"], None).await;
    let leader = cluster.leader(None).await.id;
    let others: Vec<_> = cluster.nodes.iter().map(|node| node.id).filter(|id| *id != leader).collect();
    let sleeper = others[0];
    let emptied = others[1];
    cluster.wires.set_down(sleeper, true);
    cluster.propose(&["two"], None).await;
    let newcomer = cluster.add_node().await;
    let wanted = BTreeSet::from([leader, sleeper, newcomer]);
    while cluster.node(leader).group.step_towards(&wanted).await != Ok(Step::Done) {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    cluster.empty(emptied).await;
    // The sleeper still counts itself and the emptied node among the three voters.
    for (node, down) in [(leader, true), (newcomer, true), (sleeper, false)] {
        cluster.wires.set_down(node, down);
    }
    let leads = cluster.node(sleeper).group.wait_for(|status| status.role == RaftRole::Leader);
    assert!(tokio::time::timeout(Duration::from_secs(60), leads).await.is_err());
    for node in [leader, newcomer] {
        cluster.wires.set_down(node, false);
    }
    cluster.propose(&["three"], None).await;
    let leader = cluster.leader(None).await;
    assert_eq!(words(cluster.node(sleeper), leader).await, ["one", "two", "three"]);
}

#[tokio::test(start_paused = true)]
async fn a_readded_replica_does_not_lead_before_it_has_its_acknowledged_entries() {
    for (promised, may_lead) in [(None, true), (Some(0), true), (Some(1), false)] {
        let log = MemoryDevice::new();
        let device: &dyn LogDevice = &log;
        let promised = promised.map(|log_index| raft::LogId { term: 1, log_index });
        let vote = Some(raft::Vote { term: 1, node_id: 9, committed: false });
        device.write(Write::Remove { group: SHARD.0, vote, promised }).await.unwrap();
        // Its log names it as the only member.
        let config = raft::membership::Config { voters: vec![1] };
        let membership = raft::Membership { configs: vec![config], learners: Vec::new() };
        let payload = Some(raft::entry::Payload::Membership(membership));
        let entry = raft::Entry { term: 1, log_index: 0, payload }.encode_to_vec().into();
        device.write(Write::Append { group: SHARD.0, first: 0, entries: vec![entry] }).await.unwrap();
        let mut cluster = Cluster::new(0).await;
        let id = cluster.add_node_on(log).await;
        let group = &cluster.node(id).group;
        // A leader that is not aware of the missing entries transfers leadership to it.
        let handed_over = cluster.hand_over_to(id, 1, 0).await;
        let is_refused = matches!(&handed_over, Reply::Refused(why) if why.contains("lacks entries"));
        assert_eq!(is_refused, !may_lead, "{promised:?}: {handed_over:?}");
        group.elect().await.unwrap();
        let leads = group.wait_for(|status| status.role == RaftRole::Leader);
        assert_eq!(tokio::time::timeout(Duration::from_secs(60), leads).await.is_ok(), may_lead, "{promised:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_membership_change_waits_while_most_new_voters_are_unreachable() {
    let cluster = Cluster::new(3).await;
    let leader = cluster.leader(None).await;
    let lost = cluster.nodes.iter().find(|node| node.id != leader.id).unwrap();
    cluster.wires.set_down(lost.id, true);
    tokio::time::sleep(Duration::from_secs(3)).await;
    let wanted = BTreeSet::from([leader.id, lost.id]);
    for _ in 0..20 {
        let step = leader.group.step_towards(&wanted).await.unwrap();
        assert!(matches!(&step, Step::Waiting(why) if why.contains("unreachable")), "{step:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    cluster.propose(&["a"], None).await;
    cluster.wires.set_down(lost.id, false);
    while leader.group.step_towards(&wanted).await != Ok(Step::Done) {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(leader.group.status().voters, wanted);
}

#[tokio::test(start_paused = true)]
async fn leadership_is_transferred_on_request() {
    let cluster = Cluster::new(3).await;
    let leader = cluster.leader(None).await;
    let target = cluster.nodes.iter().find(|node| node.id != leader.id).unwrap();
    leader.group.transfer_leader(target.id).await.unwrap();
    target.group.wait_for(|status| status.role == RaftRole::Leader).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn leadership_is_not_transferred_to_a_learner() {
    let mut cluster = Cluster::new(1).await;
    let learner = cluster.add_node().await;
    cluster.propose(&["a"], None).await;
    let leader = cluster.leader(None).await;
    leader.group.add_learner(learner).await.unwrap();
    leader.group.wait_for(|status| status.entries_on(learner) == status.log_count).await.unwrap();
    let refused = leader.group.transfer_leader(learner).await;
    assert!(matches!(&refused, Err(ProposeError::Membership(_, why)) if why.contains("has no vote")), "{refused:?}");
    leader.group.propose(Bytes::from("b")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_transfer_to_an_unreachable_target_moves_on_to_another_voter() {
    let cluster = Cluster::new(3).await;
    cluster.propose(&["a"], None).await;
    let leader = cluster.leader(None).await;
    let target = cluster.nodes.iter().find(|node| node.id != leader.id).unwrap();
    cluster.wires.set_down(target.id, true);
    leader.group.transfer_leader(target.id).await.unwrap();
    let refused = leader.group.propose(Bytes::from("b")).await;
    assert_eq!(refused, Err(ProposeError::NotLeader(cluster::SHARD, Some(target.id))), "it accepts no proposals");
    leader.group.wait_for(|status| status.role != RaftRole::Leader).await.unwrap();
    cluster.propose(&["b"], Some(leader.id)).await;
}

#[tokio::test(start_paused = true)]
async fn a_restarted_sole_voter_leads_at_once_in_a_new_term() {
    let mut cluster = Cluster::new(1).await;
    cluster.propose(&["a"], None).await;
    let id = cluster.nodes[0].id;
    let term = cluster.nodes[0].group.status().term;
    cluster.restart(id).await;
    let before = stdx::Clock::system().now();
    assert!(cluster.leader(None).await.group.status().term > term);
    assert!(before.elapsed() < Timing::default().heartbeat);
}

#[tokio::test(start_paused = true)]
async fn a_replica_reports_its_members_as_soon_as_it_is_open() {
    let mut cluster = Cluster::new(3).await;
    let leader = cluster.leader(None).await.id;
    let follower = cluster.nodes.iter().map(|node| node.id).find(|node| *node != leader).unwrap();
    cluster.restart(follower).await;
    assert_eq!(cluster.node(follower).group.status().voters.len(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_restart_restores_the_snapshot_and_the_log() {
    let mut cluster = Cluster::new(1).await;
    let proposed: Vec<String> = (0..250).map(|number| format!("word{number}")).collect();
    let proposed: Vec<&str> = proposed.iter().map(String::as_str).collect();
    cluster.propose(&proposed[..220], None).await;
    let node = cluster.nodes[0].id;
    let before = cluster.node(node).group.status().log_count;
    cluster.node(node).group.snapshot().await.unwrap();
    cluster.node(node).group.wait_for(|status| status.snapshot_count >= before).await.unwrap();
    cluster.propose(&proposed[220..], None).await;
    cluster.restart(node).await;
    let leader = cluster.leader(None).await;
    assert_eq!(words(leader, leader).await, proposed);
}

#[tokio::test(start_paused = true)]
async fn a_new_node_fetches_the_whole_snapshot_and_a_lagging_one_only_missing_files() {
    let mut cluster = Cluster::new(1).await;
    let proposed: Vec<String> = (0..1200).map(|number| format!("word{number:04}")).collect();
    let proposed: Vec<&str> = proposed.iter().map(String::as_str).collect();
    cluster.propose(&proposed[..600], None).await;
    let first = cluster.nodes[0].id;
    take_snapshot(&cluster).await;
    let second = cluster.add_node().await;
    let leader = cluster.node(first);
    leader.group.add_learner(second).await.unwrap();
    leader.group.wait_for(|status| status.learners.contains(&second)).await.unwrap();
    assert_eq!(words(cluster.node(second), leader).await, proposed[..600]);
    let full = *cluster.wires.snapshot_bytes.lock();
    assert!(full >= 600 * 9 - 6, "{full}");

    // The learner is offline while another six hundred words are proposed, snapshotted and purged.
    take_snapshot_on(&cluster, second).await;
    cluster.wires.set_down(second, true);
    cluster.propose(&proposed[600..], None).await;
    take_snapshot(&cluster).await;
    let purged = leader.group.wait_for(|status| status.purged_count > 900).await;
    assert!(purged.is_some(), "an offline follower does not keep the log from being purged");
    cluster.wires.set_down(second, false);
    assert_eq!(words(cluster.node(second), cluster.node(first)).await, proposed);
    let more = *cluster.wires.snapshot_bytes.lock() - full;
    assert!((5000..6000).contains(&more), "it fetched {more} bytes, not only the new files");

    cluster.leader(None).await.group.set_voters(BTreeSet::from([first, second])).await.unwrap();
    let status = cluster.node(second).group.wait_for(|status| status.voters.len() == 2 && !status.is_joint).await;
    assert_eq!(status.unwrap().role, RaftRole::Follower);
}

#[tokio::test(start_paused = true)]
async fn received_snapshots_are_rate_limited() {
    let mut cluster = Cluster::new(1).await;
    let proposed: Vec<String> = (0..600).map(|number| format!("word{number:04}")).collect();
    cluster.propose(&proposed.iter().map(String::as_str).collect::<Vec<_>>(), None).await;
    take_snapshot(&cluster).await;
    *cluster.wires.bytes_per_second.lock() = std::num::NonZeroU64::new(100);
    let second = cluster.add_node().await;
    let clock = Clock::system();
    let leader = &cluster.nodes[0];
    let began = clock.now();
    leader.group.add_learner(second).await.unwrap();
    assert_eq!(words(cluster.node(second), leader).await, proposed);
    let bytes = *cluster.wires.snapshot_bytes.lock();
    assert!(bytes >= 600 * 9 - 6, "{bytes}");
    let wanted = Duration::from_secs(bytes as u64 / 100);
    assert!(clock.now() - began >= wanted, "{bytes} bytes came in {:?}", clock.now() - began);
}

async fn take_snapshot(cluster: &Cluster) {
    take_snapshot_on(cluster, cluster.leader(None).await.id).await;
}

async fn take_snapshot_on(cluster: &Cluster, node: model::NodeId) {
    let group = &cluster.node(node).group;
    let count = group.status().applied_count;
    group.snapshot().await.unwrap();
    let is_purged = |status: &GroupStatus| status.snapshot_count >= count && status.purged_count + LOG_TAIL >= count;
    group.wait_for(is_purged).await.unwrap();
}
