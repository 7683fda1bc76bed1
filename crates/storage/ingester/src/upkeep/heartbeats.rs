//! The heartbeats by which a node reports its state to meta.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bucket::BucketProbe;
use capacity::Fill;
use cluster_state::Client;
use consensus::{Group, GroupStatus, RaftRole};
use futures::future::join_all;
use meta::{MetaMachine, MetaService};
use model::{NodeId, ShardId, Timestamp};
use proto::meta as wire;
use proto::pressure::HeadPressure;
use ring::ShardCount;
use stdx::Throttle;
use tokio::sync::watch;
use transport::ErrorKind;

use super::bucket_status::BucketStatus;
use crate::memory::HeadMemory;
use crate::placement::neighbours_of;
use crate::replica::{Replica, report};
use crate::replicas::Replicas;
use crate::time::ClusterTime;

/// The interval of heartbeats.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(600);
/// The timeout of a heartbeat.
const HEARTBEAT_LIMIT: Duration = Duration::from_secs(2);
/// How often memory is measured, which walks over the heads.
const MEASURE_INTERVAL: Duration = Duration::from_secs(5);
/// While the number of series stays within 2 %, that interval grows by its own length for this many series, up to this factor.
const SERIES_PER_INTERVAL: i64 = 50_000;
const MOST_INTERVALS: i64 = 12;
/// A replica that has not loaded its series this long after the start is damaged, or has no leader.
const LOADING_LIMIT: Duration = Duration::from_secs(300);

/// The sources of what heartbeats report, apart from the shards.
pub(crate) struct Heartbeats {
    pub(crate) own: NodeId,
    pub(crate) incarnation: u64,
    pub(crate) client: Client,
    /// The node's replica of meta. Nodes that are not members open the group too.
    pub(crate) meta_group: Group<MetaMachine>,
    pub(crate) meta_service: MetaService,
    pub(crate) time: ClusterTime,
    /// Limits the rate of received snapshots.
    pub(crate) receiving: Throttle,
    pub(crate) bucket: BucketStatus,
    /// See [`crate::Ingester::configure_shards`].
    pub(crate) configured_shards: watch::Receiver<Option<(ShardCount, bool)>>,
}

impl Heartbeats {
    /// Sends heartbeats to meta. Returns only if meta has removed this node's identity, with the message of meta.
    pub(crate) async fn run(self, replicas: Arc<Replicas>) -> String {
        let measured_bytes = AtomicU64::new(0);
        // A measurement takes longer as the heads grow, so no heartbeat waits for it.
        let measuring = async {
            loop {
                measured_bytes.store(measure(&replicas).await, Ordering::Relaxed);
                until_next_measurement(&replicas).await;
            }
        };
        tokio::select! {
            biased;
            never = measuring => never,
            message = self.send(&replicas, &measured_bytes) => message,
        }
    }

    async fn send(&self, replicas: &Replicas, measured_bytes: &AtomicU64) -> String {
        let HeadMemory { budget, reports: findings, .. } = replicas.memory();
        let started_at = replicas.clock().now();
        loop {
            if replicas.are_loaded() || replicas.clock().now() > started_at + LOADING_LIMIT {
                budget.end_loading();
            }
            budget.check_relief();
            let Fill { needed_bytes, limit_bytes } = budget.own_fill();
            let memory_bytes = measured_bytes.load(Ordering::Relaxed);
            let all = replicas.all();
            if let Some(neighbours) = neighbours_of(&self.client.state(), self.own) {
                budget.set_neighbours(neighbours, all.len());
            }
            let site_label = self.client.state().site_label();
            let mut reports = join_all(all.iter().map(|replica| replica.report(&site_label))).await;
            self.show(replicas, &reports);
            note_damage(&mut reports, replicas.damage().all());
            let meta_status = self.meta_group.status();
            if meta_status.voters.contains(&self.own) || meta_status.learners.contains(&self.own) {
                reports.push(report(&self.meta_group));
            }
            replicas.metrics().leaderless_shards.set(reports.iter().filter(|report| report.leader == 0).count() as i64);
            let configured = *self.configured_shards.borrow();
            let probe = self.bucket.last();
            let request = wire::HeartbeatRequest {
                node_id: self.own.0,
                incarnation: self.incarnation,
                replicas: reports,
                memory_bytes,
                memory_limit_bytes: Some(limit_bytes),
                wall_ms: self.time.own_wall_ms(),
                received_bytes: self.receiving.taken_bytes(),
                receives_bytes_per_second: self.receives_bytes_per_second(),
                is_bucket_usable: probe.as_ref().map(BucketProbe::is_usable),
                bucket: probe.map(|probe| probe.message).unwrap_or_default(),
                configured_shards: configured.map(|(count, _)| cluster_state::wire::shard_count_to_proto(count)),
                configured_shards_are_new: configured.is_some_and(|(_, may_be_left_over)| !may_be_left_over),
                dropped: replicas.dropped().into_iter().map(|shard| shard.0).collect(),
                feature_level: cluster_state::FEATURE_LEVEL,
                watchers_level: self.meta_service.watchers_level(),
                pressure: Some(HeadPressure {
                    node_id: self.own.0,
                    needed_bytes,
                    limit_bytes,
                    refused: findings.refused(),
                    ..HeadPressure::default()
                }),
            };
            let asked = replicas.clock().now();
            match self.client.heartbeat(request, HEARTBEAT_LIMIT).await {
                Ok(reply) => self.time.observe(asked, reply.wall_ms),
                Err(error) if error.kind == ErrorKind::Rejected => return error.message,
                Err(error) => tracing::debug!(%error, "heartbeat failed"),
            }
            replicas.clock().sleep_about(HEARTBEAT_INTERVAL).await;
        }
    }

    fn receives_bytes_per_second(&self) -> u64 {
        self.receiving.bytes_per_second().map_or(0, NonZeroU64::get)
    }

    fn show(&self, replicas: &Replicas, reports: &[wire::ReplicaStatus]) {
        let metrics = replicas.metrics();
        metrics.shards.set(reports.len() as i64);
        metrics.leaderships.set(reports.iter().filter(|report| report.is_leader).count() as i64);
        metrics.follower_lag_entries.set(follower_lag(replicas) as i64);
        metrics.series.set(reports.iter().map(|report| report.series_count as i64).sum());
        metrics.unshipped_cuts.set(reports.iter().map(|report| i64::from(report.unshipped_cuts)).sum());
        let received = self.receiving.taken_bytes();
        metrics.received_bytes.inc_by(received.saturating_sub(metrics.received_bytes.get()));
        metrics.receiving_limit.set(i64::try_from(self.receives_bytes_per_second()).unwrap_or(i64::MAX));
        let Fill { needed_bytes, limit_bytes } = replicas.budget().own_fill();
        metrics.memory_bytes.set(i64::try_from(needed_bytes).unwrap_or(i64::MAX));
        metrics.memory_limit_bytes.set(i64::try_from(limit_bytes).unwrap_or(i64::MAX));
        metrics.damaged_shards.set(replicas.damage().all().len() as i64);
        metrics.clock_offset_seconds.set(self.time.own_ahead_seconds());
        let state = self.client.state();
        metrics.tsdb.show_heads(reports);
        metrics.tsdb.show_blocks(if self.meta_group.role() == RaftRole::Leader { Some(&*state) } else { None });
    }
}

/// Measures the memory of all heads, in bytes.
async fn measure(replicas: &Replicas) -> u64 {
    let with_view = |replica: Arc<Replica>| async move {
        let (_, view) = replica.group.view().await;
        (replica, view)
    };
    let views = join_all(replicas.all().into_iter().map(with_view)).await;
    let charged_units = views.iter().map(|(_, view)| view.charged_units()).sum();
    replicas.metrics().show_reach(views.iter().map(|(_, view)| &**view), Timestamp(replicas.clock().wall_ms()));
    let measured = replicas.reading().run(move || {
        let mut used = head::MemoryUse::default();
        let mut removed_series = 0;
        for (replica, view) in views {
            view.add_memory(&mut used);
            let removed = replica.count(&view);
            removed_series += if replica.leads() { removed } else { 0 };
        }
        (used, removed_series)
    });
    let (used, removed_series) = measured.await;
    replicas.metrics().tsdb.removed_series.inc_by(removed_series);
    replicas.metrics().show_structures(&used);
    let used = used.total() as u64;
    replicas.budget().set_measured(used, charged_units);
    used
}

/// Adds the damage to the replicas' reports. A replica that could not be opened reports only its damage.
fn note_damage(reports: &mut Vec<wire::ReplicaStatus>, damaged: BTreeMap<ShardId, String>) {
    for (shard, damage) in damaged {
        match reports.iter_mut().find(|report| report.shard == shard.0) {
            Some(report) => report.damage = damage,
            None => reports.push(wire::ReplicaStatus { shard: shard.0, damage, ..Default::default() }),
        }
    }
}

/// How many committed entries the slowest follower lacks, over all shards that this node leads.
fn follower_lag(replicas: &Replicas) -> u64 {
    let lag = |status: GroupStatus| {
        let behind = status.replicated_count.iter().map(|(_, count)| status.committed_count.saturating_sub(*count));
        behind.max().unwrap_or(0)
    };
    replicas.all().iter().map(|replica| lag(replica.group.status())).max().unwrap_or(0)
}

async fn until_next_measurement(replicas: &Replicas) {
    let series = &replicas.metrics().series;
    let measured = series.get();
    for _ in 0..(1 + measured / SERIES_PER_INTERVAL).min(MOST_INTERVALS) {
        replicas.clock().sleep_about(MEASURE_INTERVAL).await;
        if (series.get() - measured).abs() > measured / 50 {
            return;
        }
    }
}
