//! One timer for all groups of a node.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use futures::future::join_all;
use model::NodeId;
use openraft::Instant;
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use proto::raft::AppendReply;
use proto::raft::append_reply::Result as Outcome;
use raftlog::Vote;

use crate::{Groups, RaftGroup, RaftRole};

/// A follower without contact to its leader for this many steps checks its election timeout.
const SILENT_STEPS: u32 = 6;
/// A replica that was just opened checks sooner, since the group may have no leader.
const STEPS_AT_FIRST: u32 = 2;
/// While all replicas of a group answer, its leader sends an openraft heartbeat every this many steps. Two of
/// them fall into openraft's leader lease, during which followers refuse to vote for another leader: twice the shortest
/// election timeout.
const STEPS_PER_HEARTBEAT: u32 = 4;
/// A leader without a quorum for this long does not work, ...
const WITHOUT_QUORUM: Duration = Duration::from_secs(5);
/// ... and neither does one of which a replica has heard nothing for this many steps, which usually take as long.
const STEPS_WITHOUT_LEADER: u32 = 25;

impl Groups {
    /// Drives the timers of all groups of this node. Never returns.
    ///
    /// By default each group has timers of its own. Here all leaders send their heartbeats at once, so that they
    /// share one message per node, and send few while they are answered. The timers of followers that have
    /// contact to their leader are off. A group without a leader uses its own timers.
    pub async fn pace(&self, heartbeat: Duration) {
        for step in (0..STEPS_PER_HEARTBEAT).cycle() {
            self.clock().sleep_about(heartbeat).await;
            if step == 0 {
                self.probes().is_due.notify_one();
            }
            let groups = self.all();
            let steps = join_all(groups.iter().map(|group| group.step_timer(heartbeat, step == 0)));
            // A group whose queue is full must not delay the heartbeats of the others.
            if self.clock().timeout(heartbeat, steps).await.is_none() {
                tracing::warn!("a group did not accept its timer step in time: its queue is full");
            }
        }
    }
}

/// Steps of the timer since the last contact to the leader.
#[derive(Debug)]
pub(crate) struct Pace {
    has_contact: AtomicBool,
    silent_steps: AtomicU32,
    /// The vote of the leader whose lease this replica has ended last.
    ended_lease: Mutex<Option<Vote>>,
    has_contact_since_lease_ended: AtomicBool,
}

impl Default for Pace {
    fn default() -> Self {
        let silent_steps = AtomicU32::new(SILENT_STEPS - STEPS_AT_FIRST);
        Self {
            has_contact: AtomicBool::new(false),
            silent_steps,
            ended_lease: Mutex::default(),
            has_contact_since_lease_ended: AtomicBool::new(false),
        }
    }
}

impl Pace {
    /// Records contact to the leader, unless the reply says that this replica knows a newer leader or has stopped.
    pub(crate) fn answer(&self, reply: &AppendReply) {
        if matches!(reply.result, Some(Outcome::Matched(_) | Outcome::Conflict(_))) {
            self.note_contact();
        }
    }

    /// Records contact to the leader.
    pub(crate) fn note_contact(&self) {
        self.has_contact.store(true, Ordering::Relaxed);
        self.has_contact_since_lease_ended.store(true, Ordering::Relaxed);
    }

    /// Records that this replica has ended the lease of the leader with a vote.
    pub(crate) fn note_end_of_lease(&self, leader: Vote) {
        *self.ended_lease.lock() = Some(leader);
        self.has_contact_since_lease_ended.store(false, Ordering::Relaxed);
    }

    /// The vote of a leader whose lease this replica has ended, if that leader has been in contact since, and still is.
    pub(crate) fn returned_leader(&self) -> Option<Vote> {
        let is_in_contact = self.has_contact.load(Ordering::Relaxed) || self.silent_steps() < SILENT_STEPS;
        if is_in_contact && self.has_contact_since_lease_ended.load(Ordering::Relaxed) {
            *self.ended_lease.lock()
        } else {
            None
        }
    }

    /// Takes a step. Returns whether there was contact to the leader recently.
    fn step(&self) -> bool {
        let silent = if self.has_contact.swap(false, Ordering::Relaxed) { 0 } else { self.silent_steps() + 1 };
        self.silent_steps.store(silent, Ordering::Relaxed);
        silent < SILENT_STEPS
    }

    fn silent_steps(&self) -> u32 {
        self.silent_steps.load(Ordering::Relaxed)
    }
}

impl RaftGroup {
    /// The leader, unless it has not worked for seconds. [`GroupStatus::leader`](crate::GroupStatus::leader) stays the same when a
    /// group loses its majority. Unlike [`RaftGroup::is_in_touch`], this does not wait for a group whose disk stalls.
    pub fn working_leader(&self) -> Option<NodeId> {
        let status = self.status();
        let works = match status.role {
            RaftRole::Leader => {
                status.voters.iter().eq([&self.own_id()]) || status.quorum_age.is_none_or(|age| age < WITHOUT_QUORUM)
            }
            _ => self.pace().silent_steps() < STEPS_WITHOUT_LEADER,
        };
        status.leader.filter(|_| works)
    }

    /// Takes a step of the node's timer. `length` is the time between two steps.
    pub(crate) async fn step_timer(&self, length: Duration, is_heartbeat_due: bool) {
        self.release_rejoin_guard().await;
        self.purge_log().await;
        let in_contact = self.pace().step();
        let role = self.role();
        let leads = role == RaftRole::Leader;
        let sleeps = leads || (in_contact && matches!(role, RaftRole::Follower | RaftRole::Learner));
        self.set_own_timers(!sleeps);
        // A heartbeat without an answer is repeated at each step.
        if leads && (is_heartbeat_due || !self.is_answered_by_all(length * STEPS_PER_HEARTBEAT + length / 2)) {
            self.send_heartbeat().await;
        }
    }

    /// Whether all other replicas have acknowledged a request of openraft that was sent within `limit`.
    fn is_answered_by_all(&self, limit: Duration) -> bool {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        let mut others = metrics.heartbeat.iter().flatten().filter(|(node, _)| **node != metrics.id);
        others.all(|(_, sent)| sent.as_ref().is_some_and(|sent| sent.elapsed() <= limit))
    }

    /// Turns openraft's timers for heartbeats and elections on or off. Each call of a setter wakes the task of the group.
    fn set_own_timers(&self, are_on: bool) {
        let config = self.raft().runtime_config();
        if config.is_tick_enabled() != are_on {
            config.tick(are_on);
        }
        let may_campaign = are_on && self.promised().is_none();
        if config.is_elect_enabled() != may_campaign {
            config.elect(may_campaign);
        }
    }

    /// Sends an openraft heartbeat. openraft skips followers that were sent entries a moment ago.
    async fn send_heartbeat(&self) {
        // A group that has stopped is reported elsewhere.
        if let Err(error) = self.raft().trigger().heartbeat().await {
            tracing::debug!(group = %self.id(), %error, "could not trigger a heartbeat");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Timing;

    #[test]
    fn a_follower_checks_its_election_timeout_after_six_silent_steps() {
        let pace = Pace::default();
        let reply = |outcome| AppendReply { result: Some(outcome) };
        let steps_asleep = || (0..100).take_while(|_| pace.step()).count();
        pace.answer(&reply(Outcome::HigherVote(proto::raft::Vote::default())));
        assert_eq!(steps_asleep(), STEPS_AT_FIRST as usize - 1, "a group that was just opened is given time");
        pace.answer(&reply(Outcome::Matched(proto::raft::append_reply::Matched::default())));
        assert_eq!(steps_asleep(), SILENT_STEPS as usize);
        pace.answer(&reply(Outcome::Conflict(proto::raft::LogId::default())));
        assert_eq!(steps_asleep(), SILENT_STEPS as usize);
        pace.note_contact();
        assert_eq!(steps_asleep(), SILENT_STEPS as usize);
    }

    #[test]
    fn a_lost_heartbeat_costs_no_lease() {
        let Timing { heartbeat, election_timeout } = Timing::default();
        assert!(heartbeat * STEPS_PER_HEARTBEAT * 2 <= election_timeout * 2);
        let silence = heartbeat * SILENT_STEPS;
        assert!((election_timeout..election_timeout * 2).contains(&silence), "{silence:?}");
    }
}
