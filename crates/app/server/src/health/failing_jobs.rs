//! Finds the jobs of an edge scraper that have stopped delivering samples. Its link may be slow, so it does not report each job to meta.

use std::collections::{BTreeMap, BTreeSet};

use proto::health::{Activity, ActivityState, Check};
use scraper::{Health, PoolTargets};
use stdx::Instant;

use super::activities::of_job;
use super::found::Found;

#[derive(Default)]
pub(super) struct FailingJobs {
    /// When each present job that has worked at this scraper was last seen without a failure.
    worked_at: BTreeMap<String, Instant>,
}

impl FailingJobs {
    pub(super) fn examine(
        &mut self,
        pools: &[PoolTargets],
        undiscovered: &BTreeSet<String>,
        now: Instant,
        found: &mut Found,
    ) {
        self.worked_at.retain(|job, _| pools.iter().any(|pool| pool.scrape_pool == *job));
        for (pool, activity) in pools.iter().filter_map(|pool| Some((pool, of_job("", pool, undiscovered)?))) {
            let Activity { name, error, timeout_seconds, .. } = &activity;
            let is_paused = activity.state() == ActivityState::Pending && self.worked_at.contains_key(name);
            if activity.state() == ActivityState::Working || is_paused {
                self.worked_at.insert(name.clone(), now);
            }
            let Some(idle) = self.worked_at.get(name).map(|at| now.duration_since(*at)) else { continue };
            let owned = pool.active.iter().filter(|target| target.is_owned).count();
            // Other scrapers may own the rest of the job.
            let is_telling = owned > 2 || owned == pool.active.len();
            if activity.state() == ActivityState::Failing && is_telling && idle.as_secs() > *timeout_seconds {
                let text = format!("gets no samples of job {name} any more: {error}");
                found.add(Check::ScrapesMissed, name, text);
            }
        }
        // After a restart, it is not known what has worked.
        let mut owned = pools.iter().flat_map(|pool| &pool.active).filter(|target| target.is_owned);
        if owned.clone().all(|target| target.status.health == Health::Down)
            && let Some(activity) = owned
                .next()
                .and(pools.iter().filter(|it| !it.active.is_empty()).find_map(|it| of_job("", it, undiscovered)))
        {
            let text =
                format!("fails to scrape all its targets, such as those of job {}: {}", activity.name, activity.error);
            found.add(Check::ScrapesMissed, &activity.name, text);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use model::Labels;

    use super::*;

    #[test]
    fn each_job_without_targets_is_reported_unless_its_discovery_succeeds() {
        let start = stdx::Clock::system().now();
        let names = ["broken", "denied", "scaled"].map(str::to_owned);
        let pools = names.clone().map(|scrape_pool| PoolTargets {
            scrape_pool,
            ring_labels: Labels::empty(),
            active: Vec::new(),
            dropped: Vec::new(),
            dropped_count: 3,
        });
        let mut jobs = FailingJobs { worked_at: names.clone().map(|job| (job, start)).into() };
        let mut found = Found::default();
        jobs.examine(&pools, &names[..2].iter().cloned().collect(), start + Duration::from_secs(60), &mut found);
        assert_eq!(names.map(|job| found.has(Check::ScrapesMissed, &job)), [true, true, false]);
    }
}
