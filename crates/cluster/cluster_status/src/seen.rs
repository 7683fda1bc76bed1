//! The work that a cluster was seen to do, so that "no problems" says what it is based on.

use proto::health::Work;
use proto::ownership::Findings;

use crate::ClusterStatus;

/// One phrase for each kind of work that some process has reported lately.
pub(crate) fn seen(status: &ClusterStatus, findings: &Findings) -> Vec<String> {
    let reports = || findings.processes.iter().filter(|process| !process.is_silent).filter_map(|process| process.work);
    let processes_that = |has_done: fn(&Work) -> bool| reports().filter(has_done).count();
    let is_on_time =
        |ring: &&crate::RingStatus| ring.targets > 0 && ring.last_report.as_ref().is_none_or(|it| !it.has_backlog);
    let counts = [
        ("rings that scrape without a backlog", status.rings.iter().filter(is_on_time).count()),
        ("jobs that deliver samples", findings.working_jobs as usize),
        ("sites that push", findings.working_sites as usize),
        ("ingesters that store samples", processes_that(|work| work.has_stored_samples)),
        ("processes that read recent samples", processes_that(|work| work.has_read_shards)),
        ("processes that read the bucket", processes_that(|work| work.has_read_bucket)),
        ("rulers that evaluate rules", processes_that(|work| work.has_evaluated_rules)),
        ("rulers that deliver alerts", processes_that(|work| work.has_sent_alerts)),
    ];
    counts.into_iter().filter(|(_, count)| *count > 0).map(|(what, count)| format!("{what}: {count}")).collect()
}
