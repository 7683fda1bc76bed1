//! Examines a scraper behind a gateway, whose leases carry the results.

use std::sync::Arc;

use cluster_status::CHECKS_OF_EDGES;
use proto::health::{self as wire, Problem};
use tokio::sync::watch;

use super::checks::{Examiner, INTERVAL};
use crate::process::Process;
use crate::reload::Settings;

/// Keeps the problems of this process in `problems`.
pub(super) fn examine(process: &Process, settings: &Arc<Settings>, problems: watch::Sender<Vec<Problem>>) {
    let mut examiner = Examiner::new(process, settings, Arc::default());
    let clock = process.clock.clone();
    process.tasks.spawn_until_stopped("health", async move {
        loop {
            clock.sleep_about(INTERVAL / 3).await;
            let mut found = examiner.report(&wire::Process::default(), false).problems;
            found.retain(|it| CHECKS_OF_EDGES.contains(&it.check()));
            problems.send_replace(found);
        }
    });
}
