//! Examines a scraper behind a gateway, whose leases carry the results.

use std::sync::Arc;

use cluster_status::CHECKS_OF_EDGES;
use parking_lot::Mutex;
use proto::health::{self as wire, Problem};

use super::checks::{Examiner, INTERVAL};
use crate::process::Process;
use crate::reload::Settings;

/// Each renewal of the lease has them, on a link that may be slow. The next ones show when these are solved.
const MOST_PROBLEMS: usize = 2;

/// The first problems of this process; none unless it is behind a gateway. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct EdgeProblems(Arc<Mutex<Vec<Problem>>>);

impl EdgeProblems {
    pub(crate) fn get(&self) -> Vec<Problem> {
        self.0.lock().clone()
    }

    /// Keeps them current.
    pub(super) fn follow(&self, process: &Process, settings: &Arc<Settings>) {
        let mut examiner = Examiner::new(process, settings, Arc::default());
        let (problems, clock) = (self.clone(), process.clock.clone());
        process.tasks.spawn_until_stopped("health", async move {
            loop {
                clock.sleep_about(INTERVAL / 3).await;
                let found = examiner.report(&wire::Process::default(), false).problems;
                let of_check = |check| found.iter().find(|it| it.check() == check).cloned();
                *problems.0.lock() = CHECKS_OF_EDGES.into_iter().filter_map(of_check).take(MOST_PROBLEMS).collect();
            }
        });
    }
}
