//! Logs an event when this process reaches a limit, and another one when that is over.

use proto::health::Check;
use stdx::event;

use super::found::Found;

/// The checks with events for each of their causes.
const LIMITS: [Check; 5] = [
    Check::DiskFilling,
    Check::MemoryShort,
    Check::MemoryBudgetReached,
    Check::TenantLimitReached,
    Check::ScrapeBufferFilling,
];

/// Logs the limits that have begun or ended between two examinations.
pub(super) fn log_limit_events(before: &Found, now: &Found) {
    for text in limits_only_in(now, before) {
        tracing::warn!(name: event::LIMIT, "this process {text}");
    }
    for text in limits_only_in(before, now) {
        tracing::info!(name: event::LIMIT, "this process no longer {text}");
    }
}

fn limits_only_in<'a>(found: &'a Found, other: &Found) -> Vec<&'a String> {
    let mut texts = found.missing_in(other, &LIMITS);
    // Each job is a cause of refused series, and full heads refuse those of all jobs in turn.
    texts.extend(found.first_if_missing_in(other, Check::SeriesRefused));
    texts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_one_event_however_its_texts_and_jobs_change() {
        let found = |percent: u32, jobs: &[&str]| {
            let mut found = Found::default();
            found.add(Check::MemoryBudgetReached, "heads", format!("uses {percent} %"));
            jobs.iter().for_each(|job| found.add(Check::SeriesRefused, job, format!("loses series of {job}")));
            found
        };
        let (first, later) = (found(91, &["a", "b"]), found(99, &["c"]));
        assert_eq!(limits_only_in(&first, &Found::default()), ["uses 91 %", "loses series of a"]);
        assert!(limits_only_in(&later, &first).is_empty() && limits_only_in(&first, &later).is_empty());
        assert_eq!(limits_only_in(&later, &found(92, &[])), ["loses series of c"]);
    }
}
