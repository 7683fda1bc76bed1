//! Examines a scraper behind a gateway, whose leases carry the results.

use std::sync::Arc;

use cluster_status::CHECKS_OF_EDGES;
use proto::health::{self as wire, Problem};
use tokio::sync::watch;

use super::checks::{Examiner, INTERVAL};
use crate::process::Process;
use crate::reload::Settings;

/// Each renewal of the lease has them, on a link that may be slow. The next ones show when these are solved.
const MOST_PROBLEMS: usize = 2;

/// Keeps the first problems of this process in `problems`.
pub(super) fn examine(process: &Process, settings: &Arc<Settings>, problems: watch::Sender<Vec<Problem>>) {
    let mut examiner = Examiner::new(process, settings, Arc::default());
    let clock = process.clock.clone();
    process.tasks.spawn_until_stopped("health", async move {
        loop {
            clock.sleep_about(INTERVAL / 3).await;
            let found = examiner.report(&wire::Process::default(), false).problems;
            let of_check = |check| found.iter().find(|it| it.check() == check).cloned();
            problems.send_replace(CHECKS_OF_EDGES.into_iter().filter_map(of_check).take(MOST_PROBLEMS).collect());
        }
    });
}
