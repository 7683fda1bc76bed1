//! A group on this node.

use std::collections::BTreeSet;
use std::future::Future;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use model::{NodeId, ShardId};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ClientWriteError, Fatal, ForwardToLeader, InitializeError, LinearizableReadError, RaftError};
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResult;
use openraft::{EmptyNode, Instant, Raft, ReadPolicy};
use raftlog::{Command, GroupLog, LogDevice, TypeConfig, Write};
use stdx::{Clock, CpuPool, Disk, Tasks, Throttle};
use tokio::sync::{Mutex, watch};

use crate::campaign::AppendHold;
use crate::following::Known;
use crate::leader_transfer::LeaderTransfers;
use crate::machine::{Applied, Machine, Pools, Shared};
use crate::network::Peers;
use crate::pace::Pace;
use crate::rejoin_guard::RejoinGuard;
use crate::retention::Retention;
use crate::state_machine::AnyMachine;
use crate::status::{GroupStatus, RaftRole, role_of, status_of};
use crate::{GroupError, Network, ProposeError, SnapshotFolder, Timing};

/// The dependencies that a node gives each of its groups.
#[derive(Clone)]
pub struct GroupEnv {
    /// This node.
    pub node: NodeId,
    /// Heartbeat interval and election timeout.
    pub timing: Timing,
    /// How many entries a log keeps that its snapshot has as well. A follower that is further behind needs a snapshot.
    pub log_tail: u64,
    /// Where all groups of the node keep their logs.
    pub log: Arc<dyn LogDevice>,
    /// The disk that holds the snapshot files.
    pub disk: Arc<dyn Disk>,
    /// Sends messages to other nodes.
    pub network: Arc<dyn Network>,
    /// The node's clock.
    pub clock: Clock,
    /// Owns the tasks of the node's groups.
    pub tasks: Tasks,
    /// Runs applies.
    pub applying: CpuPool,
    /// Builds snapshots. Reads of the log and received snapshots run on siblings of this pool.
    pub saving: CpuPool,
    /// Limits the rate of received snapshot data, over all groups of the node.
    pub receiving: Throttle,
}

/// The progress of a membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The members are the wanted ones.
    Done,
    /// A step was taken or is under way; the text describes it.
    Waiting(String),
}

/// The outcome of a proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposed {
    /// The position of the command in the log.
    pub log_index: u64,
    /// The answer of the state machine.
    pub answer: Bytes,
}

/// A cheap handle on a group of this node.
#[derive(Clone)]
pub struct RaftGroup {
    id: ShardId,
    raft: Raft<TypeConfig, Machine>,
    shared: Arc<Shared>,
    leader_transfers: LeaderTransfers,
    append_hold: Arc<AppendHold>,
    pace: Arc<Pace>,
    known: Arc<Known>,
    retention: Arc<Retention>,
    receiving: Throttle,
    promise: RejoinGuard,
    log: Arc<dyn LogDevice>,
}

impl RaftGroup {
    /// The code of an async function is generated where it is polled. In a box, that is here, and not in the crate of each caller.
    pub(crate) fn open(
        id: ShardId,
        machine: Box<dyn AnyMachine>,
        folder: PathBuf,
        env: GroupEnv,
    ) -> BoxFuture<'static, Result<Self, GroupError>> {
        Box::pin(Self::start(id, machine, folder, env))
    }

    async fn start(
        id: ShardId,
        machine: Box<dyn AnyMachine>,
        folder: PathBuf,
        env: GroupEnv,
    ) -> Result<Self, GroupError> {
        let folder = SnapshotFolder::new(env.disk.clone(), folder);
        let pools = Pools {
            applying: env.applying.clone(),
            saving: env.saving.clone(),
            installing: env.saving.sibling("received snapshots"),
        };
        let device = env.log.clone();
        let reads = env.saving.sibling("log reads");
        let left = folder.clone();
        let open_log = move || {
            if device.state(id.0)?.is_removed() {
                left.remove()?;
            }
            GroupLog::open(id.0, device, reads)
        };
        let log = pools.installing.run(open_log).await.map_err(|error| GroupError::Io(id, error))?;
        let machine = Machine::open(machine, folder.clone(), pools).await.map_err(|error| match error.kind() {
            std::io::ErrorKind::InvalidData => GroupError::Damaged(id, error.to_string()),
            _ => GroupError::Io(id, error),
        })?;
        let shared = machine.0.clone();
        let (snapshot_count, purged_count) = (shared.state.lock().await.applied_count(), log.purged_count());
        if snapshot_count < purged_count {
            let what = format!(
                "its file MANIFEST is missing or outdated, because the log begins at entry {purged_count} and the snapshot has \
                 {snapshot_count} entries"
            );
            return Err(GroupError::Damaged(id, what));
        }
        let fatal = |error: String| GroupError::Fatal(id, error);
        let promise = RejoinGuard::new(log.promised());
        let mut config = env.timing.to_openraft();
        config.enable_elect = promise.get().is_none();
        let config = config.validate().map_err(|error| fatal(error.to_string()))?;
        let GroupEnv { network, clock, tasks, receiving, .. } = env;
        let leader_transfers = LeaderTransfers::new(clock.clone(), tasks.clone());
        let append_hold = Arc::new(AppendHold::new(clock.clone()));
        let known = Arc::new(Known::new(clock.clone()));
        let retention = Arc::new(Retention::new(env.log_tail));
        let peers =
            Peers { group: id, network, folder, retention: retention.clone(), clock, lease: env.timing.lease() };
        let led = log.resign(env.node.0);
        let raft = Raft::new(env.node.0, Arc::new(config), peers, log, machine).await;
        let raft = raft.map_err(|error| fatal(error.to_string()))?;
        // openraft reports a group without members until its task runs, which it does before it answers.
        raft.with_raft_state(|_| ()).await.map_err(|error| fatal(error.to_string()))?;
        let pace = Arc::default();
        let log = env.log;
        let group =
            Self { id, raft, shared, leader_transfers, append_hold, pace, known, retention, receiving, promise, log };
        if led && group.elect().await.is_err() {
            return Err(fatal("it stopped as soon as it was opened".to_owned()));
        }
        Ok(group)
    }

    /// The id of the group.
    pub fn id(&self) -> ShardId {
        self.id
    }

    /// The node of this replica.
    pub fn own_id(&self) -> NodeId {
        NodeId(*self.raft.node_id())
    }

    /// Makes these nodes the group's first voters. Idempotent, so each of them may call it.
    ///
    /// # Errors
    /// If the group has stopped, or this node is not one of the voters.
    pub async fn initialize(&self, voters: impl IntoIterator<Item = NodeId>) -> Result<(), GroupError> {
        let voters: std::collections::BTreeMap<u64, EmptyNode> =
            voters.into_iter().map(|node| (node.0, EmptyNode::new())).collect();
        match self.raft.initialize(voters).await {
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(error) => Err(GroupError::Fatal(self.id, error.to_string())),
        }
    }

    /// Appends a command to the leader's queue, in the order of the calls. The returned future gives its outcome.
    ///
    /// # Errors
    /// If the group has stopped. The future returns all other errors.
    pub async fn submit(
        &self,
        command: Bytes,
    ) -> Result<impl Future<Output = Result<Proposed, ProposeError>> + Send + use<>, ProposeError> {
        let (responder, outcome) = ProgressResponder::<TypeConfig, ClientWriteResult<TypeConfig>>::complete_only();
        let id = self.id;
        let submitted = self.raft.client_write_ff(Command(command), Some(responder)).await;
        submitted.map_err(|_| ProposeError::Stopped(id))?;
        Ok(async move {
            // The channel closes when the group stops before the entry is applied.
            let outcome = outcome.await.map_err(|_| ProposeError::Unknown(id))?;
            let written = outcome.map_err(|error| write_error(id, error))?;
            Ok(Proposed { log_index: written.log_id.index(), answer: written.data.0 })
        })
    }

    /// Proposes a command and waits until this node has applied it.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub async fn propose(&self, command: Bytes) -> Result<Proposed, ProposeError> {
        self.submit(command).await?.await
    }

    /// How many entries must be applied for a read to see everything that was acknowledged before this call.
    ///
    /// Asks a quorum whether this node is still the leader, so a deposed leader fails here.
    ///
    /// # Errors
    /// If this node is not the leader.
    pub async fn read_index(&self) -> Result<u64, ProposeError> {
        if stdx::bug_injected("read without a quorum") && self.role() == RaftRole::Leader {
            return Ok(self.status().committed_count);
        }
        match self.raft.get_read_log_id(ReadPolicy::ReadIndex).await {
            Ok((read, _)) => Ok(read.log_id().index() + 1),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
                Err(not_leader(self.id, &forward))
            }
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {
                Err(ProposeError::NotLeader(self.id, None))
            }
            Err(RaftError::Fatal(_)) => Err(ProposeError::Stopped(self.id)),
        }
    }

    /// Waits until this node has applied `count` entries.
    pub async fn applied(&self, count: u64) {
        let mut applied = self.shared.applied.subscribe();
        // The sender exists as long as `self.shared`.
        drop(applied.wait_for(|applied| *applied >= count).await);
    }

    /// A watch on the number of entries that this node has applied.
    pub fn watch_applied(&self) -> watch::Receiver<u64> {
        self.shared.applied.subscribe()
    }

    /// How many bytes of commands this process has applied since it opened the group.
    pub async fn applied_bytes(&self) -> u64 {
        self.shared.state.lock().await.bytes
    }

    /// The role of this replica. Cheaper than [`RaftGroup::status`].
    pub fn role(&self) -> RaftRole {
        role_of(&self.raft.metrics().borrow_watched())
    }

    /// The state of the group, as this replica sees it.
    pub fn status(&self) -> GroupStatus {
        status_of(&self.raft.metrics().borrow_watched())
    }

    /// Whether this replica had contact within `limit`: a leader with a quorum, any other replica with the leader.
    ///
    /// [`GroupStatus::leader`] does not tell: a removed replica and an isolated leader keep reporting the last leader.
    pub async fn is_in_touch(&self, limit: Duration) -> bool {
        let status = self.status();
        if status.role == RaftRole::Leader {
            let alone = status.voters.iter().eq([&self.own_id()]);
            return alone || status.quorum_age.is_some_and(|age| age <= limit);
        }
        if stdx::bug_injected("believe in the last leader") {
            return status.leader.is_some();
        }
        let contact = self.raft.with_raft_state(|state| state.vote_last_modified()).await;
        status.leader.is_some() && contact.is_ok_and(|at| at.is_some_and(|at| at.elapsed() <= limit))
    }

    /// Waits until the status passes `condition`, and returns it; `None` when the group stops before it does.
    pub async fn wait_for(&self, mut condition: impl FnMut(&GroupStatus) -> bool) -> Option<GroupStatus> {
        let mut metrics = self.raft.metrics();
        loop {
            let status = status_of(&metrics.borrow_watched());
            if condition(&status) {
                return Some(status);
            }
            if status.role == RaftRole::Stopped || metrics.changed().await.is_err() {
                return None;
            }
        }
    }

    /// Waits until [`Self::role`] and the term pass `condition`, and returns the term; `None` when the group stops before. Unlike
    /// [`Self::wait_for`], it costs nearly nothing for each entry.
    pub async fn wait_for_role(&self, condition: impl Fn(RaftRole, u64) -> bool) -> Option<u64> {
        let mut metrics = self.raft.metrics();
        loop {
            let (role, term) = role_and_term(&metrics.borrow_watched());
            if condition(role, term) {
                return Some(term);
            }
            if role == RaftRole::Stopped || metrics.changed().await.is_err() {
                return None;
            }
        }
    }

    /// Waits until the group fails because of a disk error or a panic, and returns the reason. The replica's data must not be
    /// relied on after that. Never returns if the group does not fail.
    pub async fn failed(&self) -> String {
        let mut metrics = self.raft.metrics();
        loop {
            match &metrics.borrow_watched().running_state {
                Err(fatal @ (Fatal::StorageError(_) | Fatal::Panicked)) => return fatal.to_string(),
                Ok(()) | Err(Fatal::Stopped) => {}
            }
            if metrics.changed().await.is_err() {
                // openraft reports why its task ends, unless the task panics.
                if metrics.borrow_watched().running_state.is_ok() {
                    return "its Raft task has panicked".to_owned();
                }
                return std::future::pending().await;
            }
        }
    }

    /// Asks a voter to campaign at once. Success does not mean that the voter received the request.
    ///
    /// # Errors
    /// If the group has stopped.
    pub(crate) async fn request_campaign(&self, to: NodeId) -> Result<(), ProposeError> {
        self.raft.trigger().transfer_leader(to.0).await.map_err(|_| ProposeError::Stopped(self.id))
    }

    /// Campaigns for leadership, with a pre-vote. Does nothing while this replica lacks entries that it had
    /// [acknowledged](Self::promised).
    ///
    /// # Errors
    /// If the group has stopped.
    pub async fn elect(&self) -> Result<(), ProposeError> {
        if self.promised().is_some() {
            return Ok(());
        }
        self.raft.trigger().elect(true).await.map_err(|_| ProposeError::Stopped(self.id))
    }

    /// Adds a node as a learner. Returns when the change is committed, before the node has caught up.
    ///
    /// # Errors
    /// If this node is not the leader, or another change is under way.
    pub async fn add_learner(&self, node: NodeId) -> Result<(), ProposeError> {
        let added = self.raft.add_learner(node.0, EmptyNode::new(), false).await;
        added.map(drop).map_err(|error| raft_error(self.id, error))
    }

    /// Makes these nodes the voters, by way of a joint configuration. They must be members already. All other nodes are
    /// removed.
    ///
    /// # Errors
    /// If this node is not the leader, or another change is under way.
    pub async fn set_voters(&self, voters: BTreeSet<NodeId>) -> Result<(), ProposeError> {
        let voters: BTreeSet<u64> = voters.into_iter().map(|node| node.0).collect();
        let changed = self.raft.change_membership(voters, false).await;
        changed.map(drop).map_err(|error| raft_error(self.id, error))
    }

    /// Removes a learner.
    ///
    /// # Errors
    /// If this node is not the leader, or another change is under way.
    pub async fn remove_learner(&self, node: NodeId) -> Result<(), ProposeError> {
        let change = openraft::ChangeMembers::RemoveNodes(BTreeSet::from([node.0]));
        let changed = self.raft.change_membership(change, false).await;
        changed.map(drop).map_err(|error| raft_error(self.id, error))
    }

    /// Takes the next step towards these voters: adds learners, waits until they have caught up, transfers leadership to a
    /// node that stays, changes the configuration. The leader calls this until it returns [`Step::Done`]; a new leader
    /// continues from the group's current membership.
    ///
    /// # Errors
    /// If this node is not the leader, or another change is under way.
    pub fn step_towards<'a>(&'a self, wanted: &'a BTreeSet<NodeId>) -> BoxFuture<'a, Result<Step, ProposeError>> {
        Box::pin(self.take_step(wanted))
    }

    async fn take_step(&self, wanted: &BTreeSet<NodeId>) -> Result<Step, ProposeError> {
        let status = self.status();
        if status.role != RaftRole::Leader {
            return Err(ProposeError::NotLeader(self.id, status.leader));
        }
        if status.is_joint && stdx::bug_injected("leave changes of members half done") {
            return Ok(Step::Waiting("two configurations are in force".to_owned()));
        }
        let known = |node: &&NodeId| status.voters.contains(node) || status.learners.contains(node);
        let newcomer = wanted.iter().find(|node| !known(node));
        if status.is_joint {
            // The leader that began the change may be gone; if it is still working on it, this call is refused. A new node
            // can't vote before it is a learner, and it can't be added until a single configuration is left: that of all
            // current voters.
            let next = if newcomer.is_none() { wanted } else { &status.voters };
            self.set_voters(next.clone()).await?;
            return Ok(Step::Waiting("two configurations were in force".to_owned()));
        }
        if status.voters == *wanted && status.learners.is_empty() {
            // The caller deletes the other replicas, so no later leader may count them. A deposed leader may not know of a newer
            // configuration.
            if !status.is_membership_committed {
                return Ok(Step::Waiting("the new configuration is not committed yet".to_owned()));
            }
            self.read_index().await?;
            return Ok(Step::Done);
        }
        if let Some(newcomer) = newcomer {
            self.add_learner(*newcomer).await?;
            return Ok(Step::Waiting(format!("node {newcomer} is added as a learner")));
        }
        if let Some(learner) = status.learners.intersection(wanted).find(|node| !status.is_caught_up(**node)) {
            let count = status.entries_on(*learner);
            let all = status.committed_count;
            return Ok(Step::Waiting(format!("node {learner} has {count} of {all} entries")));
        }
        if let Some(leftover) = status.learners.difference(wanted).next() {
            self.remove_learner(*leftover).await?;
            return Ok(Step::Waiting(format!("node {leftover} is removed")));
        }
        // Without a majority of the new voters nothing could be committed, not even the change itself.
        let own = self.own_id();
        let is_there = |node: &&NodeId| **node == own || status.is_reachable(**node);
        if 2 * wanted.iter().filter(is_there).count() <= wanted.len() {
            let wanted: Vec<u64> = wanted.iter().map(|node| node.0).collect();
            return Ok(Step::Waiting(format!("most of the nodes {wanted:?} are unreachable")));
        }
        let leaves = status.leader.filter(|leader| !wanted.contains(leader));
        let targets = status.transfer_targets(own).into_iter();
        let target =
            targets.filter(|node| wanted.contains(node)).find(|node| status.is_caught_up(*node) && is_there(&node));
        if let (Some(_), Some(target)) = (leaves, target) {
            self.transfer_leader(target).await?;
            return Ok(Step::Waiting(format!("node {target} takes over")));
        }
        self.set_voters(wanted.clone()).await?;
        Ok(Step::Waiting("the new configuration is in force".to_owned()))
    }

    /// The size of the last snapshot; 0 if there is none.
    pub fn snapshot_bytes(&self) -> u64 {
        self.shared.snapshot_bytes.load(Ordering::Relaxed)
    }

    /// Takes a snapshot and purges the log behind it. Returns before that is done.
    ///
    /// # Errors
    /// If the group has stopped.
    pub async fn snapshot(&self) -> Result<(), ProposeError> {
        self.raft.trigger().snapshot().await.map_err(|_| ProposeError::Stopped(self.id))
    }

    /// Stops the replica. Committed entries stay committed. A snapshot that is being built is abandoned; [`Self::released`]
    /// waits for that.
    pub async fn shutdown(&self) {
        if let Err(error) = self.raft.shutdown().await {
            tracing::error!(group = %self.id, %error, "the group did not shut down cleanly");
        }
        self.shared.folder.close();
    }

    /// Waits until a group that was shut down writes nothing more. Its log and its folder can then be opened again or removed.
    ///
    /// # Errors
    /// If the log device has failed.
    pub async fn released(&self) -> std::io::Result<()> {
        self.shared.folder.unused().await;
        // The log device writes in order, so earlier writes are done when this one is. It truncates nothing.
        self.log.write(Write::Truncate { group: self.id.0, from: u64::MAX }).await
    }

    pub(crate) fn state(&self) -> &Mutex<Applied> {
        &self.shared.state
    }

    pub(crate) fn leader_transfers(&self) -> &LeaderTransfers {
        &self.leader_transfers
    }

    pub(crate) fn raft(&self) -> &Raft<TypeConfig, Machine> {
        &self.raft
    }

    pub(crate) fn rejoin_guard(&self) -> &RejoinGuard {
        &self.promise
    }

    pub(crate) fn append_hold(&self) -> &Arc<AppendHold> {
        &self.append_hold
    }

    pub(crate) fn pace(&self) -> &Arc<Pace> {
        &self.pace
    }

    pub(crate) fn known(&self) -> &Known {
        &self.known
    }

    pub(crate) fn retention(&self) -> &Retention {
        &self.retention
    }

    pub(crate) fn folder(&self) -> &SnapshotFolder {
        &self.shared.folder
    }

    pub(crate) fn receiving(&self) -> &Throttle {
        &self.receiving
    }

    pub(crate) fn installing(&self) -> &CpuPool {
        &self.shared.pools.installing
    }
}

fn role_and_term(metrics: &openraft::RaftMetrics<TypeConfig>) -> (RaftRole, u64) {
    (role_of(metrics), metrics.current_term)
}

fn not_leader(id: ShardId, forward: &ForwardToLeader<TypeConfig>) -> ProposeError {
    ProposeError::NotLeader(id, forward.leader_id.map(NodeId))
}

fn write_error(id: ShardId, error: ClientWriteError<TypeConfig>) -> ProposeError {
    match error {
        ClientWriteError::ForwardToLeader(forward) => not_leader(id, &forward),
        ClientWriteError::LogEntryDiscarded(_) => ProposeError::Unknown(id),
        ClientWriteError::ChangeMembershipError(error) => ProposeError::Membership(id, error.to_string()),
        ClientWriteError::PreconditionFailed(error) => ProposeError::Membership(id, error.to_string()),
    }
}

fn raft_error(id: ShardId, error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> ProposeError {
    match error {
        RaftError::APIError(error) => write_error(id, error),
        RaftError::Fatal(Fatal::Stopped | Fatal::Panicked | Fatal::StorageError(_)) => ProposeError::Stopped(id),
    }
}
