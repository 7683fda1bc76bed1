//! The metrics about rings of scrapers. Those about their reports have series only on the leader of meta.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, ClusterState};
use meta::Leader;
use parking_lot::Mutex;
use proto::health::Check;
use proto::meta::{RingReport, RingReports};
use telemetry::Registry;

const INTERVAL: Duration = Duration::from_millis(600);

/// The value of a metric by a ring's report and the time in ms; `None`: it has no series.
type Reading = fn(&RingReport, i64) -> Option<f64>;

/// The names, descriptions and values of the metrics about reports.
const OF_REPORTS: [(&str, &str, Reading); 6] = [
    (
        "ring_lateness_seconds",
        "Age of the time up to which a named ring has delivered all scrapes.",
        |report, now_ms| report.delivered_ms.map(|ms| (now_ms - ms).max(0) as f64 / 1000.0),
    ),
    ("ring_delivered_bytes_per_second", "Rate at which a ring delivers, while its backlog grows.", |report, _| {
        report.shortfall.map(|rates| rates.delivered as f64)
    }),
    (
        "ring_needed_bytes_per_second",
        "Rate at which a ring would have to deliver, while its backlog grows.",
        |report, _| report.shortfall.map(|rates| rates.needed as f64),
    ),
    ("ring_renewal_overdue", "Whether the scrapers of a ring should have renewed their certificate.", |report, _| {
        report.certificate_expires_ms.map(|_| f64::from(report.is_renewal_overdue))
    }),
    (
        "ring_losing_samples",
        "Whether scrapers of a ring have most scrapes refused, fail to discover any target, or have lately dropped samples.",
        |report, _| Some(f64::from(has_problem(report, Check::RingSilent))),
    ),
    (
        "ring_scrapers_differ",
        "Whether scrapers of an edge site have different targets, or two processes of a ring have the same name.",
        |report, _| Some(f64::from(has_problem(report, Check::TargetsDiffer))),
    ),
];

fn has_problem(report: &RingReport, check: Check) -> bool {
    report.problems.iter().any(|problem| problem.check() == check)
}

/// What the metrics show.
#[derive(Default)]
struct Shown {
    state: Arc<ClusterState>,
    reports: RingReports,
    now_ms: i64,
}

pub(crate) struct RingMetrics(Arc<Mutex<Shown>>);

impl RingMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let shown = Arc::<Mutex<Shown>>::default();
        let help = "Current number of scrapers with a lease by ring; empty: the ring without a name.";
        let source = shown.clone();
        registry.register_measured("ring_scrapers", help, ["ring"], move || {
            scrapers_by_ring(&source.lock().state).into_iter().map(|(ring, count)| ([ring], count as f64)).collect()
        });
        for (name, help, read) in OF_REPORTS {
            let source = shown.clone();
            registry.register_measured(name, help, ["ring"], move || {
                let Shown { reports, now_ms, .. } = &*source.lock();
                let named = reports.rings.iter().filter(|(ring, _)| !ring.is_empty() && !ring.starts_with('_'));
                named.filter_map(|(ring, report)| Some(([ring.clone()], read(report, *now_ms)?))).collect()
            });
        }
        Self(shown)
    }

    /// Never returns.
    pub(crate) async fn follow(self, client: Client, leader: Arc<Leader>) {
        loop {
            let reports = leader.leading_ring_reports().await.unwrap_or_default();
            *self.0.lock() = Shown { state: client.state(), reports, now_ms: client.clock().wall_ms() };
            client.clock().sleep_about(INTERVAL).await;
        }
    }
}

/// A ring that has joined counts from then on, also in a recovered cluster that has never seen it.
fn scrapers_by_ring(state: &ClusterState) -> BTreeMap<String, usize> {
    let edges = &state.edge_rings;
    let is_awaited = |ring: &&String| !edges.revoked.contains(ring) && !edges.retired.contains(ring);
    let mut counts: BTreeMap<_, _> = edges.joined.keys().filter(is_awaited).map(|ring| (ring.clone(), 0)).collect();
    // The ring of senders is empty whenever no `remote_write` is configured, and that of queriers if they share no slices.
    // Neither is a reason for an alert.
    let rings = state.scrapers.rings().map(|(name, ring)| (transport::without_tenant(name.as_str()), ring));
    for (name, ring) in rings.filter(|(name, _)| ![transport::SENDERS, transport::QUERIERS].contains(name)) {
        *counts.entry(name.to_owned()).or_default() += ring.members.len();
    }
    counts
}
