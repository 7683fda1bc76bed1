//! The work that a cluster was seen to do, so that "no problems" says what it is based on.

use proto::health::{Process, Work};

use crate::ClusterStatus;
use crate::pushing_sites::pushing_sites;

/// One phrase for each kind of work that some process has reported lately.
pub(crate) fn seen(status: &ClusterStatus, processes: &[Process]) -> Vec<String> {
    let reports = || processes.iter().filter(|process| !process.is_silent).filter_map(|process| process.work);
    let processes_that = |has_done: fn(&Work) -> bool| reports().filter(has_done).count();
    let is_on_time =
        |ring: &&crate::RingStatus| ring.targets > 0 && ring.last_report.as_ref().is_none_or(|it| !it.has_backlog);
    let counts = [
        ("rings that scrape without a backlog", status.rings.iter().filter(is_on_time).count()),
        ("sites that push", pushing_sites(processes).iter().filter(|it| it.silent_seconds.is_none()).count()),
        ("ingesters that store samples", processes_that(|work| work.has_stored_samples)),
        ("processes that read recent samples", processes_that(|work| work.has_read_shards)),
        ("processes that read the bucket", processes_that(|work| work.has_read_bucket)),
        ("rulers that evaluate rules", processes_that(|work| work.has_evaluated_rules)),
        ("rulers that deliver alerts", processes_that(|work| work.has_sent_alerts)),
    ];
    counts.into_iter().filter(|(_, count)| *count > 0).map(|(what, count)| format!("{what}: {count}")).collect()
}
