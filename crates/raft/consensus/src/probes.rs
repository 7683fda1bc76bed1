//! Replaces leaders that are slow or half connected: docs/adr/0025-slow-parts.md.
//!
//! The heartbeats of such a leader still prevent elections. So each node probes the other voters of its groups, and treats a leader
//! that is far slower than the rest like one whose connection has broken. The replies also carry the [`Notes`] of the application.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use model::NodeId;
use parking_lot::Mutex;
use proto::raft::{self, call::Call, reply::Reply};
use raftlog::LogDevice;
use stdx::Tasks;
use tokio::sync::Notify;

use crate::complaints::Complaints;
use crate::latencies::{Latencies, PROBE_LIMIT, Probed};
use crate::sync_times::{SyncTimes, TimedLog};
use crate::{Groups, Network, RaftGroup};

/// Does not pass a link with a wrong MTU.
static PADDING: [u8; transport::PADDING_BYTES] = [0; _];

/// Small messages that the application of a node sends to the other voters of its groups, about once a second. They need no leader.
pub trait Notes: Send + Sync {
    /// The present note of this node; empty if there is none.
    fn own_note(&self) -> Bytes;

    /// Takes the note of another node.
    fn receive_note(&self, from: NodeId, note: Bytes);
}

/// What a node has measured.
#[derive(Default)]
pub(crate) struct Probes {
    /// Is notified when leaders send their heartbeats, so that probes share these messages.
    pub(crate) is_due: Notify,
    /// The nodes whose next probe is large.
    suspects: Mutex<BTreeSet<NodeId>>,
    complaints: Mutex<Complaints>,
    latencies: Mutex<Latencies>,
    sync_times: Arc<Mutex<SyncTimes>>,
    notes: OnceLock<Box<dyn Notes>>,
}

impl Groups {
    /// Exchanges notes with other nodes from now on.
    ///
    /// # Panics
    /// If it is called twice.
    pub fn exchange_notes(&self, notes: impl Notes + 'static) {
        assert!(self.probes().notes.set(Box::new(notes)).is_ok(), "a node has one source of notes");
    }

    /// The same device, whose syncs count for the latency of this node.
    pub fn timed_log(&self, device: Arc<dyn LogDevice>) -> Arc<dyn LogDevice> {
        Arc::new(TimedLog { device, times: self.probes().sync_times.clone(), clock: self.clock().clone() })
    }

    /// Probes the other voters while [`Self::pace`] runs, and campaigns against slow leaders. Never returns.
    pub async fn replace_slow_leaders(&self, own: NodeId, network: &dyn Network, tasks: &Tasks) {
        let mut reported = BTreeSet::new();
        loop {
            self.probes().is_due.notified().await;
            self.probe_voters(own, network).await;
            let slow: BTreeSet<NodeId> =
                self.all().into_iter().filter_map(|group| self.campaign_if_slow(group, tasks)).collect();
            for node in slow.difference(&reported) {
                tracing::info!(%node, "a leader is slow, or senders can't reach it; asking the other replicas to replace it");
            }
            reported = slow;
        }
    }

    /// Notes that a client may not reach a leader. One that gets no large batches sends no large entries, so only a large probe
    /// shows its fault.
    pub fn suspect(&self, leader: NodeId) {
        self.probes().suspects.lock().insert(leader);
    }

    /// Notes that a sender has lost its connection to a leader.
    pub fn note_complaint(&self, leader: NodeId) {
        self.probes().complaints.lock().add(leader, self.clock().now());
    }

    /// Notes that a sender still can't reach a node, which may have lost its leaderships for that reason.
    pub fn renew_complaint(&self, node: NodeId) {
        self.probes().complaints.lock().renew(node, self.clock().now());
    }

    /// Whether another voter would remain the leader of a group: it is quick, senders reach it, and large messages pass both ways.
    pub async fn is_fit_to_lead(&self, node: NodeId, group: &RaftGroup, network: &dyn Network) -> bool {
        let keeps_up = self.probes().latencies.lock().keeps_up(node, &group.status().voters);
        let large = raft::Probe { from: group.own_id().0, padding: Bytes::from_static(&PADDING) };
        keeps_up && self.is_reached(node) && self.probe(node, large, network).await.is_some()
    }

    pub(crate) fn receive_probe(&self, probe: raft::Probe) -> raft::ProbeReply {
        let round_trip = self.probes().latencies.lock().round_trip(NodeId(probe.from));
        raft::ProbeReply {
            sync_ms: self.sync_time().as_millis() as u64,
            round_trip_ms: round_trip.as_millis() as u64,
            padding: probe.padding,
            note: self.probes().notes.get().map(|notes| notes.own_note()).unwrap_or_default(),
        }
    }

    async fn probe_voters(&self, own: NodeId, network: &dyn Network) {
        let of_groups = self.all().into_iter().map(|group| group.status().voters);
        let mut others: BTreeSet<NodeId> = of_groups.filter(|voters| voters.contains(&own)).flatten().collect();
        others.remove(&own);
        let suspects = &std::mem::take(&mut *self.probes().suspects.lock());
        let probes = others.into_iter().map(|node| async move {
            let padding = if suspects.contains(&node) { Bytes::from_static(&PADDING) } else { Bytes::new() };
            let probe = raft::Probe { from: own.0, padding };
            (node, self.probe(node, probe, network).await.unwrap_or(Probed::UNANSWERED))
        });
        let mut round: BTreeMap<NodeId, Probed> = join_all(probes).await.into_iter().collect();
        self.probes().complaints.lock().retain(|node| round.get(&node).is_some_and(|it| it.round_trip < PROBE_LIMIT));
        round.insert(own, Probed { round_trip: Duration::ZERO, latency: self.sync_time() });
        self.probes().latencies.lock().add(round);
    }

    /// `None` if there is no reply in time.
    async fn probe(&self, node: NodeId, probe: raft::Probe, network: &dyn Network) -> Option<Probed> {
        let began = self.clock().now();
        let call = raft::Call { id: 0, group: 0, call: Some(Call::Probe(probe)) };
        let reply = match network.call(node, call, PROBE_LIMIT).await.ok()?.reply {
            Some(Reply::Probe(reply)) => reply,
            // A refusal still shows the round trip.
            _ => raft::ProbeReply::default(),
        };
        let round_trip = self.clock().now() - began;
        let latency = round_trip.max(Duration::from_millis(reply.round_trip_ms)) + Duration::from_millis(reply.sync_ms);
        if let Some(notes) = self.probes().notes.get()
            && !reply.note.is_empty()
        {
            notes.receive_note(node, reply.note);
        }
        Some(Probed { round_trip, latency })
    }

    /// Returns the leader of a group if it is slow.
    fn campaign_if_slow(&self, group: Arc<RaftGroup>, tasks: &Tasks) -> Option<NodeId> {
        let leader = self.slow_leader_of(&group)?;
        let clock = self.clock().clone();
        tasks.spawn_until_stopped("succession", async move { group.campaign_against(leader, &clock).await });
        Some(leader)
    }

    /// A leader that senders can't reach counts as slow.
    pub(crate) fn slow_leader_of(&self, group: &RaftGroup) -> Option<NodeId> {
        let status = group.status();
        let leader = status.leader.filter(|leader| *leader != group.own_id())?;
        let latencies = self.probes().latencies.lock();
        let is_avoided =
            !self.is_reached(leader) && latencies.can_do_without(leader, &status.voters, |node| self.is_reached(node));
        (is_avoided || latencies.is_far_slower(leader, &status.voters)).then_some(leader)
    }

    fn is_reached(&self, node: NodeId) -> bool {
        !self.probes().complaints.lock().is_unreachable(node, self.clock().now())
    }

    pub(crate) fn sync_time(&self) -> Duration {
        self.probes().sync_times.lock().expected(self.clock().now())
    }
}
