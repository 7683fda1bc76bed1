//! Finds jobs that deliver nothing any more. A single target that is down is no problem of the monitoring.

use std::collections::BTreeSet;

use proto::health::Check;
use scraper::{ActiveTarget, Health, PoolTargets};

use super::found::Found;

/// The error in a problem is cut to this length.
const MAX_ERROR_CHARS: usize = 200;

#[derive(Default)]
pub(super) struct FailingJobs {
    /// The present jobs of which this scraper has had a successful scrape.
    working: BTreeSet<String>,
}

impl FailingJobs {
    pub(super) fn examine(&mut self, pools: &[PoolTargets], found: &mut Found) {
        self.working.retain(|job| pools.iter().any(|pool| pool.scrape_pool == *job));
        let is_up = |target: &ActiveTarget| target.is_owned && target.status.health == Health::Up;
        let is_any_up = pools.iter().flat_map(|pool| &pool.active).any(is_up);
        for PoolTargets { scrape_pool: job, active, .. } in pools {
            if active.iter().any(is_up) {
                self.working.insert(job.clone());
            }
            let owned: Vec<&ActiveTarget> = active.iter().filter(|target| target.is_owned).collect();
            let Some(first) = owned.first() else { continue };
            // Other scrapers may own the rest of the job.
            let is_telling = owned.len() > 1 || !is_any_up && active.len() == 1;
            if is_telling && self.working.contains(job) && owned.iter().all(|it| it.status.health == Health::Down) {
                let error: String = first.status.last_error.chars().take(MAX_ERROR_CHARS).collect();
                let text = format!("fails to scrape all its targets of job {job}, which has worked before: {error}");
                found.entry((Check::ScrapesMissed, "job")).or_insert(text);
            }
        }
    }
}
