//! The metrics of an ingester.

use cluster_state::ClusterState;
use head::HeadView;
use model::Timestamp;
use proto::meta::ReplicaStatus;
use telemetry::{Counter, Family, FloatGauge, Gauge, Histogram, Registry, latency_histogram};

/// The metrics of an ingester.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    pub(crate) entries: Counter,
    pub(crate) entry_bytes: Counter,
    pub(crate) stored_samples: Counter,
    pub(crate) refused_samples: Counter,
    pub(crate) append_seconds: Histogram,
    pub(crate) select_seconds: Histogram,
    pub(crate) shards: Gauge,
    pub(crate) leaderships: Gauge,
    pub(crate) leaderless_shards: Gauge,
    pub(crate) follower_lag_entries: Gauge,
    pub(crate) series: Gauge,
    pub(crate) memory_bytes: Gauge,
    pub(crate) memory_limit_bytes: Gauge,
    reach_seconds: Gauge,
    pub(crate) cuts: Counter,
    pub(crate) early_cuts: Counter,
    pub(crate) shipped_blocks: Counter,
    pub(crate) shipped_bytes: Counter,
    pub(crate) ship_failures: Counter,
    pub(crate) unshipped_cuts: Gauge,
    pub(crate) snapshots: Counter,
    pub(crate) received_bytes: Counter,
    pub(crate) receiving_limit: Gauge,
    pub(crate) clock_offset_seconds: FloatGauge,
    pub(crate) damaged_shards: Gauge,
    structure_bytes: Family<[(&'static str, &'static str); 1], Gauge>,
    pub(crate) tsdb: TsdbMetrics,
}

/// The metrics of Prometheus' storage. Only leaders count, so that the sum over all ingesters has everything once.
#[derive(Clone, Debug)]
pub(crate) struct TsdbMetrics {
    series: Gauge,
    chunks: Gauge,
    pub(crate) created_series: Counter,
    pub(crate) removed_series: Counter,
    blocks: Gauge,
    block_bytes: Gauge,
}

/// Returns a function that counts a call which a node has not answered.
pub(crate) fn unanswered_calls(registry: &Registry) -> Box<dyn Fn(model::NodeId) + Send + Sync> {
    let help = "Votes and heartbeats of Raft that another ingester has not answered in time, by its node id.";
    let calls: Family<[(&'static str, String); 1], Counter> =
        registry.register_family("ingester_unanswered_calls", help, ["peer"], Family::default());
    Box::new(move |node| {
        calls.get_or_create(&[("peer", node.0.to_string())]).inc();
    })
}

impl Metrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let counter = |name, help| registry.register(name, help, Counter::default());
        let gauge = |name, help| registry.register(name, help, Gauge::default());
        let latency = |name, help| registry.register(name, help, latency_histogram());
        Self {
            structure_bytes: registry.register_family(
                "ingester_head_structure_bytes",
                "Memory used by each structure of the heads in bytes.",
                ["structure"],
                Family::default(),
            ),
            tsdb: TsdbMetrics::new(&registry.of_prometheus()),
            entries: counter("ingester_entries", "Raft entries proposed as a leader."),
            entry_bytes: counter("ingester_entry_bytes", "Bytes of Raft entries proposed as a leader."),
            stored_samples: counter("ingester_stored_samples", "Samples committed as a leader."),
            refused_samples: counter(
                "ingester_refused_samples",
                "Samples rejected from committed entries: out of order, too old, duplicate or of refused series.",
            ),
            append_seconds: latency(
                "ingester_append_duration_seconds",
                "Time from the receipt of records to their commit.",
            ),
            select_seconds: latency(
                "ingester_select_duration_seconds",
                "Time to read the selected series of one shard.",
            ),
            shards: gauge("ingester_shards", "Shards with a replica on this node."),
            leaderships: gauge("ingester_leaderships", "Shards that this node leads."),
            leaderless_shards: gauge(
                "ingester_leaderless_shards",
                "Shards with a replica on this node that have no known leader, including meta.",
            ),
            follower_lag_entries: gauge(
                "ingester_follower_lag_entries",
                "Maximum number of committed entries that a follower lacks, over the shards that this node leads.",
            ),
            series: gauge("ingester_series", "Series in memory in all shards."),
            memory_bytes: gauge(
                "ingester_head_memory_bytes",
                "Memory that counts against the limit of the heads: what their series are charged, or what they take if that is more.",
            ),
            memory_limit_bytes: gauge(
                "ingester_head_memory_limit_bytes",
                "Memory limit of the heads in bytes, above which new series are refused.",
            ),
            reach_seconds: gauge(
                "ingester_head_reach_seconds",
                "How far back all heads have their samples. Queries read older samples from the bucket.",
            ),
            cuts: counter("ingester_cuts", "Cuts proposed as a leader."),
            early_cuts: counter(
                "ingester_early_cuts",
                "Cuts proposed as a leader before their window was over, to free the memory of ended series.",
            ),
            shipped_blocks: counter("ingester_shipped_blocks", "Blocks uploaded to the bucket."),
            shipped_bytes: counter("ingester_shipped_bytes", "Bytes of blocks uploaded to the bucket."),
            ship_failures: counter("ingester_ship_failures", "Failed attempts to ship a cut."),
            unshipped_cuts: gauge("ingester_unshipped_cuts", "Cuts that are not yet in the bucket."),
            received_bytes: counter(
                "ingester_snapshot_received_bytes",
                "Bytes of snapshots received from other nodes.",
            ),
            receiving_limit: gauge(
                "ingester_copy_limit_bytes_per_second",
                "Rate limit for received snapshots in bytes per second; 0 means unlimited.",
            ),
            snapshots: counter("ingester_snapshots", "Snapshots taken."),
            clock_offset_seconds: registry.register(
                "ingester_clock_offset_seconds",
                "Wall clock of this node minus the cluster's time, in seconds.",
                FloatGauge::default(),
            ),
            damaged_shards: gauge("ingester_damaged_shards", "Shards with damaged data on this node's disk."),
        }
    }

    /// Sets how far back some heads reach. If none of them has dropped samples, that is the age of the oldest sample.
    pub(crate) fn show_reach<'a>(&self, heads: impl Iterator<Item = &'a HeadView> + Clone, now: Timestamp) {
        let held_from_ms = heads.clone().map(|head| head.held_from().0).max();
        let oldest_ms = heads.flat_map(|head| head.tenants().filter_map(|tenant| head.oldest_ms(tenant))).min();
        let reach_ms = oldest_ms
            .map_or(0, |oldest_ms| now.as_ms().saturating_sub(oldest_ms.max(held_from_ms.unwrap_or(i64::MIN))));
        self.reach_seconds.set(reach_ms.max(0) / 1000);
    }

    /// Sets the memory of each structure of the heads.
    pub(crate) fn show_structures(&self, used: &head::MemoryUse) {
        for (structure, bytes) in used.by_structure() {
            self.structure_bytes.get_or_create(&[("structure", structure)]).set(bytes as i64);
        }
    }
}

impl TsdbMetrics {
    fn new(registry: &Registry) -> Self {
        let counter = |name, help| registry.register(name, help, Counter::default());
        let gauge = |name, help| registry.register(name, help, Gauge::default());
        Self {
            series: gauge("tsdb_head_series", "Series in the shards that this node leads."),
            chunks: gauge("tsdb_head_chunks", "Chunks in the shards that this node leads."),
            created_series: counter("tsdb_head_series_created", "Series added to shards that this node led."),
            removed_series: counter("tsdb_head_series_removed", "Series dropped from shards that this node led."),
            blocks: gauge(
                "tsdb_blocks_loaded",
                "Blocks and files of runs in the catalog; 0 unless this node leads meta.",
            ),
            block_bytes: gauge(
                "tsdb_storage_blocks_bytes",
                "Size of all blocks and runs; 0 unless this node leads meta.",
            ),
        }
    }

    /// Sets the size of the heads from the reports of all replicas of this node.
    pub(crate) fn show_heads(&self, reports: &[ReplicaStatus]) {
        let led = || reports.iter().filter(|report| report.is_leader);
        self.series.set(led().map(|report| report.series_count as i64).sum());
        let extents = led().flat_map(|it| it.tenants.iter().map(|tenant| tenant.extent).chain([it.default_extent]));
        self.chunks.set(extents.flatten().map(|extent| extent.chunk_count as i64).sum());
    }

    /// Sets the size of the catalog; `None` unless this node leads meta.
    pub(crate) fn show_blocks(&self, state: Option<&ClusterState>) {
        self.blocks.set(state.map_or(0, |state| state.blocks.len() as u64 + state.runs.file_count()) as i64);
        self.block_bytes.set(state.map_or(0, |state| state.blocks.size_bytes() + state.runs.size_bytes()) as i64);
    }
}
