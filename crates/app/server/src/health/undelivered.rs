//! Finds out whether the samples of a named ring fail to arrive for a cause that meta can't see in its leases and its backlog.

use std::collections::BTreeSet;
use std::time::Duration;

use proto::health::Check;
use scraper::{Health, PoolTargets};
use stdx::Instant;

use super::found::Found;
use super::identity::shown_error;
use super::readings::Readings;

/// A shorter failure may be that of a single scrape, or of a discovery that starts.
const LEAST_FAILURE: Duration = Duration::from_secs(15);
/// For how long dropped samples are a problem. `RingwoodRingSilent` is pending for five minutes, and must fire for a single drop.
const DROP_SHOWN_FOR: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct Undelivered {
    failing_since: Option<Instant>,
    /// The first and the last of the recent drops.
    drops: Option<(Instant, Instant)>,
}

impl Undelivered {
    pub(super) fn examine_targets(
        &mut self,
        pools: &[PoolTargets],
        undiscovered: &BTreeSet<String>,
        now: Instant,
        found: &mut Found,
    ) {
        let why = refusal(pools).or_else(|| {
            let job = undiscovered.first().filter(|_| pools.iter().all(|pool| pool.active.is_empty()))?;
            Some(format!("it has no targets, and the service discovery of job {job} fails"))
        });
        self.failing_since = why.is_some().then_some(self.failing_since.unwrap_or(now));
        if let Some((why, since)) = why.zip(self.failing_since).filter(|(_, since)| now >= *since + LEAST_FAILURE) {
            found.add(
                Check::RingSilent,
                "targets",
                format!("has failed to deliver samples for {}: {why}", age(since, now)),
            );
        }
    }

    pub(super) fn examine_buffers(&mut self, readings: &Readings, now: Instant, found: &mut Found) {
        self.drops = self.drops.filter(|(_, last)| now < *last + DROP_SHOWN_FOR);
        if has_dropped(readings) {
            self.drops = Some((self.drops.map_or(now, |(first, _)| first), now));
        }
        if let Some((first, last)) = self.drops {
            let [first, last] = [first, last].map(|at| age(at, now));
            let text =
                format!("has lost samples that its buffer could not keep, first {first} ago and last {last} ago");
            found.add(Check::RingSilent, "buffer", text);
        }
    }
}

/// Why the scrapes of most targets are not stored. Waiting for all would wait for the longest interval, and for each new target.
fn refusal(pools: &[PoolTargets]) -> Option<String> {
    let owned = pools.iter().flat_map(|pool| &pool.active).filter(|target| target.is_owned);
    let scraped = owned.filter(|target| target.status.health != Health::Unknown);
    let reasons = Vec::from_iter(scraped.clone().filter_map(|target| target.status.rejections.values().next()));
    let (refused, all) = (reasons.len(), scraped.count());
    let why = shown_error(reasons.first().filter(|_| 2 * refused > all)?);
    Some(format!("the last scrape of {refused} of its {all} targets is not stored, because {why}"))
}

/// Whether a buffer has dropped samples since the last examination.
fn has_dropped(readings: &Readings) -> bool {
    let in_memory = readings.risen_by("distributor_dropped_samples_total", 1.0);
    in_memory.iter().any(|labels| labels.value("reason") == "buffer_full")
        || readings.increase("scraper_disk_buffer_dropped_samples_total") > 0.0
        || readings.increase("scraper_delayed_dropped_samples_total") > 0.0
}

/// A time of day would mislead if a wrong clock is the cause.
fn age(at: Instant, now: Instant) -> String {
    model::format_duration(now.duration_since(at).as_secs() as i64 * 1000)
}

#[cfg(test)]
mod tests {
    use super::super::readings::series;
    use super::*;

    fn text(found: &Found) -> String {
        found.problems(1).into_iter().map(|it| it.text).collect()
    }

    #[test]
    fn a_drop_is_a_problem_until_its_alert_has_fired() {
        let start = stdx::Clock::system().now();
        let (mut undelivered, mut readings) = (Undelivered::default(), Readings::default());
        let mut text_at = |seconds, reason, dropped| {
            let (now, mut found) = (start + Duration::from_secs(seconds), Found::default());
            readings.update(vec![series("distributor_dropped_samples_total", &[("reason", reason)], dropped)], now);
            undelivered.examine_buffers(&readings, now, &mut found);
            text(&found)
        };
        assert_eq!(text_at(0, "no_shard_map", 5.0), "");
        assert_ne!(text_at(60, "buffer_full", 5.0), "");
        assert_ne!(text_at(120, "buffer_full", 9.0), "");
        assert!(text_at(600, "buffer_full", 9.0).ends_with("first 9m ago and last 8m ago"));
        assert_eq!(text_at(720, "buffer_full", 9.0), "");
    }

    #[test]
    fn a_scraper_without_targets_has_a_problem_while_a_discovery_keeps_failing() {
        let start = stdx::Clock::system().now();
        let mut undelivered = Undelivered::default();
        let mut text_at = |seconds, failing: Option<&str>| {
            let (now, mut found) = (start + Duration::from_secs(seconds), Found::default());
            undelivered.examine_targets(&[], &BTreeSet::from_iter(failing.map(str::to_owned)), now, &mut found);
            text(&found)
        };
        assert_eq!(text_at(0, Some("pods")), "");
        assert!(text_at(70, Some("pods")).starts_with("has failed to deliver samples for 1m10s"));
        assert_eq!(text_at(80, None), "");
        assert_eq!(text_at(90, Some("pods")), "");
    }
}
