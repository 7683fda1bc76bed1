//! Finds the jobs of an edge scraper that have stopped delivering samples. Its link may be slow, so it does not report each job to meta.

use std::collections::BTreeMap;
use std::time::Duration;

use proto::health::{Activity, ActivityState, Check};
use scraper::{Health, PoolTargets};
use stdx::Instant;

use super::activities::of_job;
use super::found::Found;

/// No command reaches this process, so a job without targets is taken as ended after this time.
const ENDED_AFTER: Duration = Duration::from_secs(3600);

#[derive(Default)]
pub(super) struct FailingJobs {
    /// When each present job has last worked at this scraper.
    worked_at: BTreeMap<String, Instant>,
}

impl FailingJobs {
    pub(super) fn examine(&mut self, pools: &[PoolTargets], now: Instant, found: &mut Found) {
        self.worked_at.retain(|job, _| pools.iter().any(|pool| pool.scrape_pool == *job));
        for (pool, activity) in pools.iter().filter_map(|pool| Some((pool, of_job("", pool)?))) {
            let Activity { name, error, timeout_seconds, .. } = &activity;
            if activity.state() == ActivityState::Working {
                self.worked_at.insert(name.clone(), now);
            }
            let Some(idle) = self.worked_at.get(name).map(|at| now.duration_since(*at)) else { continue };
            let is_telling = match pool.active.iter().filter(|target| target.is_owned).count() {
                0 => idle < ENDED_AFTER,
                // Other scrapers may own the rest of the job.
                owned => owned > 2 || owned == pool.active.len(),
            };
            if activity.state() == ActivityState::Failing && is_telling && idle.as_secs() > *timeout_seconds {
                let text = format!("gets no samples of job {name} any more: {error}");
                found.entry((Check::ScrapesMissed, "job")).or_insert(text);
            }
        }
        // After a restart, it is not known what has worked.
        let mut owned = pools.iter().flat_map(|pool| &pool.active).filter(|target| target.is_owned);
        if owned.clone().all(|target| target.status.health == Health::Down)
            && let Some(activity) =
                owned.next().and(pools.iter().filter(|it| !it.active.is_empty()).find_map(|it| of_job("", it)))
        {
            let text =
                format!("fails to scrape all its targets, such as those of job {}: {}", activity.name, activity.error);
            found.entry((Check::ScrapesMissed, "job")).or_insert(text);
        }
    }
}
