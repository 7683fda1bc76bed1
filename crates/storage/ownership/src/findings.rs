//! Tells operators about a lost ownership, abandoned history, and processes that differ.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterState;
use futures::future::BoxFuture;
use model::NodeId;
use parking_lot::Mutex;
use proto::health::{Activity, ActivityState, Check, Problem};
use proto::ownership::{Findings, ReportReply, ReportRequest};
use runs::RunsError;
use stdx::Instant;
use telemetry::{Gauge, Registry};

use crate::heartbeat::HEARTBEAT_INTERVAL;
use crate::reports::{Reports, of_cluster, other_bucket};
use crate::{History, Keeper, Ownership, Records, WATCH_LIMIT};

/// How often the status and the metrics are updated.
const INTERVAL: Duration = Duration::from_millis(500);
/// How often the records are read while the bucket has none of another cluster.
const ALONE_INTERVAL: Duration = Duration::from_secs(300);
/// How often the bucket is searched again while it has abandoned history, which an operator may have deleted.
const SEARCH_INTERVAL: Duration = Duration::from_secs(3600);
/// How many processes a warning names.
const NAMED_PROCESSES: usize = 3;

/// Collects the findings of the leader of meta for its log, its metrics and the status of the cluster.
pub struct Auditor {
    keeper: Arc<Keeper>,
    node: NodeId,
    reports: Mutex<Reports>,
    abandoned: Mutex<Vec<History>>,
    neighbors: Mutex<Vec<Activity>>,
    metrics: Metrics,
}

struct Metrics {
    read_only: Gauge,
    heartbeat_refused: Gauge,
    abandoned_clusters: Gauge,
    other_buckets: Gauge,
    other_settings: Gauge,
}

/// What a leader has seen of other clusters.
#[derive(Default)]
struct Survey {
    read: Option<Instant>,
    others: BTreeMap<u128, Neighbor>,
    search: Option<Search>,
}

/// Another cluster that has records.
struct Neighbor {
    ran_ms: Option<i64>,
    /// When its records were last seen to change; `None`: they were old when they were first read.
    changed: Option<Instant>,
    relation: Relation,
}

/// What another cluster is to this one.
#[derive(Clone, Copy, PartialEq)]
enum Relation {
    Unknown,
    /// It was there before this one had any history, and has not run since.
    Predecessor,
    /// It has run beside this one.
    Contemporary,
}

/// The last search of the bucket, and what it depended on.
struct Search {
    at: Instant,
    running: BTreeSet<u128>,
    adopted_count: usize,
}

impl Auditor {
    /// The auditor of the node that has this keeper.
    pub fn new(keeper: Arc<Keeper>, node: NodeId, registry: &Registry) -> Self {
        let gauge = |name: &str, help: &str| {
            registry.register(name, &format!("{help} Only the leader of meta reports it."), Gauge::default())
        };
        let metrics = Metrics {
            read_only: gauge(
                "ownership_read_only",
                "Whether the cluster only reads its bucket, because it does not own its data.",
            ),
            heartbeat_refused: gauge(
                "ownership_heartbeat_refused",
                "Whether the bucket refuses the owner's heartbeat.",
            ),
            abandoned_clusters: gauge(
                "ownership_abandoned_clusters",
                "Number of other clusters that have history in the bucket and do not run.",
            ),
            other_buckets: gauge(
                "ownership_other_bucket_processes",
                "Number of processes that have another bucket than the cluster.",
            ),
            other_settings: gauge(
                "ownership_other_settings_processes",
                "Number of processes with a setting that differs from the one in effect.",
            ),
        };
        Self {
            keeper,
            node,
            reports: Mutex::default(),
            abandoned: Mutex::default(),
            neighbors: Mutex::default(),
            metrics,
        }
    }

    /// Takes the report of a process, and answers in what it differs.
    pub fn report(&self, report: ReportRequest) -> ReportReply {
        let mut reports = self.reports.lock();
        reports.add(report.clone(), self.node, self.keeper.clock.now());
        let differences = other_bucket(&report).into_iter().chain(reports.other_settings(&report)).collect();
        ReportReply { differences, settings: reports.in_effect.clone(), ..ReportReply::default() }
    }

    /// Never returns.
    pub fn run(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // A search of the bucket takes time, in which the other findings must be published.
            tokio::join!(self.follow_neighbors(), self.publish());
        })
    }

    async fn publish(&self) {
        loop {
            self.keeper.clock.sleep_about(INTERVAL).await;
            self.keeper.meta.publish(self.findings());
        }
    }

    pub(crate) fn findings(&self) -> Findings {
        let problem = |check: Check, text| Problem { check: check.into(), text };
        let mut problems = Vec::new();
        if let Ownership::ReadOnly(reason) = self.keeper.ownership() {
            problems.push(problem(Check::BucketNotOwned, reason.to_string()));
        }
        self.metrics.read_only.set(problems.len() as i64);
        let refusal = self.keeper.heartbeat_refusal();
        self.metrics.heartbeat_refused.set(refusal.is_some().into());
        let refused = refusal.map(|error| match error.is_full() {
            true => format!(
                "the bucket is full, and refuses the heartbeat: {error}. Enlarge it, or shorten the retention and run \
                 `ringwood ctl retention end-undo`"
            ),
            false => {
                format!("the bucket refuses the heartbeat, by which a recovery sees that this cluster runs: {error}")
            }
        });
        problems.extend(refused.or_else(|| self.keeper.outage()).map(|text| problem(Check::BucketFailing, text)));

        let abandoned = self.abandoned.lock();
        self.metrics.abandoned_clusters.set(abandoned.len() as i64);
        problems.extend(abandoned.iter().map(|history| {
            let text = format!(
                "the bucket has abandoned history, which queries do not read ({history}): `ringwood ctl recover bucket` adopts it"
            );
            problem(Check::AbandonedHistory, text)
        }));

        let mut reports = self.reports.lock();
        reports.expire(self.keeper.clock.now());
        let mut differences: BTreeMap<(Check, String), Vec<&str>> = BTreeMap::new();
        for report in reports.all() {
            let of_bucket = other_bucket(report).map(|text| (Check::BucketsDiffer, text));
            for difference in reports.other_settings(report).map(|text| (Check::SettingsDiffer, text)).chain(of_bucket)
            {
                differences.entry(difference).or_default().push(&report.process);
            }
        }
        for ((check, difference), processes) in differences {
            problems.push(problem(check, format!("{} {difference}", subject(&processes))));
        }
        self.metrics.other_buckets.set(reports.all().filter_map(other_bucket).count() as i64);
        let with_other_settings = reports.all().filter(|report| reports.other_settings(report).next().is_some());
        self.metrics.other_settings.set(with_other_settings.count() as i64);
        Findings {
            problems,
            settings: reports.in_effect.clone(),
            neighbors: self.neighbors.lock().clone(),
            ..Findings::default()
        }
    }

    async fn follow_neighbors(&self) {
        let mut survey = Survey::default();
        loop {
            self.keeper.clock.sleep_about(INTERVAL).await;
            let leading = self.keeper.meta.leading().await;
            let Some((state, _)) = leading.filter(|_| self.keeper.ownership() == Ownership::Owner) else {
                survey = Survey::default();
                self.abandoned.lock().clear();
                self.neighbors.lock().clear();
                continue;
            };
            if let Err(error) = self.survey(&mut survey, &state).await {
                tracing::info!(%error, "can't look for the history of other clusters; trying again");
                self.keeper.clock.sleep(HEARTBEAT_INTERVAL).await;
            }
        }
    }

    async fn survey(&self, survey: &mut Survey, state: &ClusterState) -> Result<(), RunsError> {
        let Keeper { bucket, clock, .. } = &*self.keeper;
        let now = clock.now();
        let is_empty = state.blocks.is_empty() && state.runs.file_count() == 0;
        let interval = if survey.others.is_empty() { ALONE_INTERVAL } else { HEARTBEAT_INTERVAL / 2 };
        if survey.read.is_none_or(|read| now.duration_since(read) >= interval) {
            let mut all = Records::read_all(bucket).await?;
            all.retain(|id, _| *id != state.cluster_id && !state.runs.history.adopted_clusters.contains(id));
            survey.note(&all, is_empty && survey.read.is_none(), now, clock.wall_ms());
        }
        let running = survey.running(now);
        *self.neighbors.lock() = survey.activities(&running);
        let adopted_count = state.runs.history.adopted_clusters.len();
        let is_current = |search: &Search| {
            let is_recent = self.abandoned.lock().is_empty() || now.duration_since(search.at) < SEARCH_INTERVAL;
            search.running == running && search.adopted_count == adopted_count && is_recent
        };
        if survey.search.as_ref().is_some_and(is_current) {
            return Ok(());
        }
        let histories = History::find(bucket, state).await?;
        let (shared, abandoned): (Vec<_>, Vec<_>) =
            histories.into_iter().partition(|it| running.contains(&it.cluster_id));
        let is_new = survey.search.is_none() && is_empty;
        for history in shared.iter().filter(|_| is_new) {
            tracing::warn!(%history, "this cluster is new, and its bucket has the history of another one that has run lately");
        }
        for history in &abandoned {
            tracing::warn!(
                %history,
                "the bucket has abandoned history, which queries do not read; `ringwood ctl recover bucket` adopts it"
            );
        }
        *self.abandoned.lock() = abandoned;
        survey.search = Some(Search { at: now, running, adopted_count });
        Ok(())
    }
}

impl Survey {
    /// Clocks only give the first guess, which the next looks correct.
    fn note(&mut self, all: &BTreeMap<u128, Records>, is_new_cluster: bool, now: Instant, now_ms: i64) {
        self.read = Some(now);
        self.others.retain(|cluster_id, _| all.contains_key(cluster_id));
        for (cluster_id, Records { ran_ms, adopters, .. }) in all {
            let is_recent = ran_ms.is_some_and(|ran_ms| now_ms.saturating_sub(ran_ms) < WATCH_LIMIT.as_millis() as i64);
            let relation =
                if is_new_cluster && adopters.is_empty() { Relation::Predecessor } else { Relation::Unknown };
            let first = Neighbor { ran_ms: *ran_ms, changed: is_recent.then_some(now), relation };
            let neighbor = self.others.entry(*cluster_id).or_insert(first);
            if neighbor.ran_ms != *ran_ms {
                *neighbor = Neighbor { ran_ms: *ran_ms, changed: Some(now), relation: Relation::Contemporary };
            }
        }
    }

    /// A predecessor counts even without blocks: its samples may all have been on its disks.
    fn activities(&self, running: &BTreeSet<u128>) -> Vec<Activity> {
        let activity = |(cluster_id, neighbor): (&u128, &Neighbor)| {
            let state = match neighbor.relation {
                Relation::Unknown => return None,
                Relation::Predecessor if running.contains(cluster_id) => ActivityState::Pending,
                Relation::Predecessor => ActivityState::Failing,
                Relation::Contemporary => ActivityState::Working,
            };
            Some(of_cluster(*cluster_id, state))
        };
        self.others.iter().filter_map(activity).collect()
    }

    fn running(&self, now: Instant) -> BTreeSet<u128> {
        let runs = |neighbor: &Neighbor| neighbor.changed.is_some_and(|at| now.duration_since(at) < WATCH_LIMIT);
        self.others.iter().filter(|(_, neighbor)| runs(neighbor)).map(|(cluster_id, _)| *cluster_id).collect()
    }
}

/// The subject of a sentence about processes, in the singular.
fn subject(processes: &[&str]) -> String {
    let named = processes[..processes.len().min(NAMED_PROCESSES)].join(", ");
    match processes.len() {
        1 => format!("the process at {named}"),
        count if count <= NAMED_PROCESSES => format!("each of the processes at {named}"),
        count => format!("each of {count} processes ({named}, …)"),
    }
}
