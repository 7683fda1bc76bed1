//! What processes have reported about their buckets and their settings.

use std::collections::BTreeMap;
use std::time::Duration;

use model::NodeId;
use proto::health::{Activity, ActivityKind, ActivityState};
use proto::ownership::ReportRequest;
use stdx::Instant;

/// How often a process reports.
pub(crate) const REPORT_INTERVAL: Duration = Duration::from_secs(5);
/// A process that has not reported for this long has ended.
const REPORT_LIFETIME: Duration = Duration::from_secs(20);

/// The values of the settings that all processes must agree on, by name.
pub type Settings = BTreeMap<String, String>;

/// The last reports, at the leader of meta.
#[derive(Default)]
pub(crate) struct Reports {
    /// The settings of the leader's own process, which apply.
    pub(crate) in_effect: Settings,
    by_process: BTreeMap<String, (Instant, ReportRequest)>,
}

impl Reports {
    pub(crate) fn add(&mut self, report: ReportRequest, leader: NodeId, now: Instant) {
        if report.node_id == leader.0 {
            self.in_effect.clone_from(&report.settings);
        }
        self.by_process.insert(report.process.clone(), (now, report));
    }

    pub(crate) fn expire(&mut self, now: Instant) {
        self.by_process.retain(|_, (at, _)| now.duration_since(*at) < REPORT_LIFETIME);
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &ReportRequest> {
        self.by_process.values().map(|(_, report)| report)
    }

    /// A sentence without its subject for each setting of a process that is not in effect.
    pub(crate) fn other_settings<'a>(&'a self, report: &'a ReportRequest) -> impl Iterator<Item = String> {
        report.settings.iter().filter_map(|(name, value)| {
            let in_effect = self.in_effect.get(name).filter(|in_effect| *in_effect != value)?;
            Some(format!("has {name} {value}, but the leader of meta has {in_effect}, and only its setting applies"))
        })
    }
}

/// The report about another cluster for the leader of meta.
pub(crate) fn of_cluster(cluster_id: u128, state: ActivityState) -> Activity {
    Activity {
        kind: ActivityKind::Cluster.into(),
        name: format!("{cluster_id:032x}"),
        state: state.into(),
        ..Activity::default()
    }
}

/// A sentence without its subject, if a process has another bucket.
pub(crate) fn other_bucket(report: &ReportRequest) -> Option<String> {
    let url = Some(&report.other_bucket_url).filter(|url| !url.is_empty())?;
    Some(format!(
        "has another bucket ({url}) than the leader of meta, so it writes nothing there and can't read the history: all processes \
         need the same --bucket.url"
    ))
}
