//! How far a ring has delivered its scrapes, as its rules see that.

use std::collections::BTreeSet;

use cluster_state::{EXCESSIVE_SKEW_MS, LATE_AFTER_MS};

use super::{Extension, LEASE};

/// What a scraper has reported with its last lease. Times are those of the cluster, in ms.
#[derive(Clone, Copy)]
pub(super) struct ScraperProgress<'a> {
    pub(super) name: &'a str,
    /// Since when it has held its lease without interruption.
    pub(super) joined_ms: i64,
    pub(super) contact_ms: i64,
    /// Before `contact_ms` if it has a backlog.
    pub(super) delivered_ms: i64,
    /// When the lease was sent.
    pub(super) sent_ms: Option<i64>,
    pub(super) clock_ahead_ms: Option<u32>,
    pub(super) extension: Extension,
}

impl ScraperProgress<'_> {
    /// A lease that a broken link has held up says nothing about the scrapes since it was sent.
    fn proven_ms(&self) -> i64 {
        let transit_ms = self.sent_ms.map_or(0, |sent_ms| self.contact_ms - sent_ms.clamp(0, self.contact_ms.max(0)));
        self.delivered_ms - (transit_ms - LEASE.as_millis() as i64).max(0)
    }
}

/// The same for a ring.
#[derive(Clone, Debug, Default)]
pub(super) struct RingProgress {
    /// The earliest time of the scrapers that count.
    pub(super) delivered_ms: i64,
    /// The latest one of all scrapers, by their own clocks.
    pub(super) newest_ms: i64,
    /// The same for their last contact, by which they may have delivered everything.
    pub(super) contact_ms: i64,
    /// The scrapers that have returned while the ring was on time. Others have scraped their targets meanwhile, so they do not
    /// count until their buffers are empty.
    returned: BTreeSet<String>,
}

impl RingProgress {
    /// The progress after the next leases; `None` if there are none. `was_late`: the ring was late a moment ago.
    pub(super) fn next(before: Option<&Self>, scrapers: &[ScraperProgress<'_>], was_late: bool) -> Option<Self> {
        let has_old_backlog = |it: &ScraperProgress<'_>| it.proven_ms() < it.joined_ms;
        let is_current =
            |it: &ScraperProgress<'_>| !has_old_backlog(it) && it.contact_ms - it.proven_ms() <= LATE_AFTER_MS;
        let is_on_time = !was_late && scrapers.iter().any(is_current);
        let has_returned = |it: &&ScraperProgress<'_>| match before.is_some_and(|ring| ring.returned.contains(it.name))
        {
            true => it.proven_ms() < it.contact_ms,
            false => is_on_time && has_old_backlog(it),
        };
        let mut returned: BTreeSet<String> = scrapers.iter().filter(has_returned).map(|it| it.name.into()).collect();
        if returned.len() == scrapers.len() {
            returned.clear();
        }
        let delivered_ms = |it: &ScraperProgress<'_>| it.proven_ms() + it.extension.idle.as_millis() as i64;
        // A scraper with an extended lease delivers scrapes without reporting them.
        let ahead_ms = |it: &ScraperProgress<'_>| {
            let of_clock_ms = it.clock_ahead_ms.map_or(i64::MAX, i64::from).min(EXCESSIVE_SKEW_MS);
            of_clock_ms + it.extension.length.as_millis() as i64
        };
        Some(Self {
            delivered_ms: scrapers.iter().filter(|it| !returned.contains(it.name)).map(delivered_ms).min()?,
            newest_ms: scrapers.iter().map(|it| it.delivered_ms + ahead_ms(it)).max()?,
            contact_ms: scrapers.iter().map(|it| it.contact_ms + ahead_ms(it)).max()?,
            returned,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Times are in seconds.
    fn scraper(name: &str, joined: i64, delivered: i64, contact: i64) -> ScraperProgress<'_> {
        let [joined_ms, delivered_ms, contact_ms] = [joined, delivered, contact].map(|seconds| seconds * 1000);
        let extension = Extension::default();
        ScraperProgress { name, joined_ms, delivered_ms, contact_ms, sent_ms: None, clock_ahead_ms: Some(0), extension }
    }

    #[test]
    fn an_extended_lease_has_delivered_its_idle_time_and_may_deliver_scrapes_until_it_is_renewed() {
        let [length, idle] = [4400, 2000].map(std::time::Duration::from_millis);
        let scrapers = [ScraperProgress { extension: Extension { length, idle }, ..scraper("a", 0, 100, 100) }];
        let ring = RingProgress::next(None, &scrapers, false).unwrap();
        assert_eq!([ring.delivered_ms, ring.newest_ms, ring.contact_ms], [102_000, 104_400, 104_400]);
    }

    #[test]
    fn a_scraper_that_returns_to_a_ring_on_time_counts_once_its_buffer_is_empty() {
        let mut ring = None;
        for (now, of_returned, expected) in [(100, 60, 100), (120, 110, 120), (130, 130, 130), (150, 140, 140)] {
            let scrapers = [scraper("a", 0, now, now), scraper("b", 100, of_returned, now)];
            ring = RingProgress::next(ring.as_ref(), &scrapers, false);
            assert_eq!(ring.as_ref().unwrap().delivered_ms, expected * 1000, "at {now}");
        }
    }

    #[test]
    fn it_counts_if_the_ring_was_late_or_has_no_other_scraper() {
        let scrapers = [scraper("a", 98, 100, 100), scraper("b", 100, 60, 100)];
        assert_eq!(RingProgress::next(None, &scrapers, true).unwrap().delivered_ms, 60_000);
        let before = RingProgress::next(None, &scrapers, false);
        assert_eq!(RingProgress::next(before.as_ref(), &scrapers[1..], false).unwrap().delivered_ms, 60_000);
    }

    #[test]
    fn a_lease_that_was_held_up_proves_no_recent_scrape() {
        for (sent_ms, expected) in [(99_000, 100_000), (70_000, 72_000), (i64::MAX, 100_000)] {
            let scrapers = [ScraperProgress { sent_ms: Some(sent_ms), ..scraper("a", 100, 100, 100) }];
            assert_eq!(RingProgress::next(None, &scrapers, true).unwrap().delivered_ms, expected);
        }
    }

    #[test]
    fn the_newest_scrape_has_the_time_of_its_own_clock() {
        for (clock_ahead_ms, expected) in [(Some(15_000), [75_000, 115_000]), (None, [90_000, 130_000])] {
            let scrapers = [ScraperProgress { clock_ahead_ms, ..scraper("a", 0, 60, 100) }];
            let ring = RingProgress::next(None, &scrapers, true).unwrap();
            assert_eq!([ring.newest_ms, ring.contact_ms], expected);
        }
    }
}
