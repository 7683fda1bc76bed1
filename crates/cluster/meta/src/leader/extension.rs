//! Extends the lease of an edge scraper as far as its first missing scrape is still noticed in time: docs/adr/0022-uplinks.md.

use std::time::Duration;

use cluster_state::LATE_AFTER_MS;
use proto::meta::LeaseRequest;

use super::LEASE;

/// The time for removing an expired lease from the state.
const REMOVAL: Duration = Duration::from_millis(600);
/// The extension with which a scraper that is about to scrape has left its ring by the time that the ring counts as late.
const OF_BUSY_SCRAPER: Duration =
    Duration::from_millis(LATE_AFTER_MS.unsigned_abs()).saturating_sub(LEASE).saturating_sub(REMOVAL);

/// How much longer than [`LEASE`] a lease lasts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Extension {
    pub(crate) length: Duration,
    /// The part that is granted because no scrape is planned. The scraper counts as delivered until it has passed.
    pub(crate) idle: Duration,
}

impl Extension {
    pub(crate) fn of(request: &LeaseRequest) -> Self {
        let Some(idle_ms) = request.idle_ms.filter(|_| !request.has_backlog) else { return Self::default() };
        let longest = Duration::from_millis(request.longest_extension_ms.into());
        let length = longest.min(OF_BUSY_SCRAPER + Duration::from_millis(idle_ms.into()));
        Self { length, idle: length.saturating_sub(OF_BUSY_SCRAPER) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_is_extended_up_to_the_next_scrape_and_the_limit_of_the_scraper() {
        for (idle_ms, longest_extension_ms, has_backlog, expected_ms) in [
            (None, 4400, false, [0, 0]),
            (Some(0), 4400, false, [2400, 0]),
            (Some(700), 4400, false, [3100, 700]),
            (Some(u32::MAX), 4400, false, [4400, 2000]),
            (Some(9000), 1000, false, [1000, 0]),
            (Some(9000), 4400, true, [0, 0]),
        ] {
            let request = LeaseRequest { idle_ms, longest_extension_ms, has_backlog, ..LeaseRequest::default() };
            let Extension { length, idle } = Extension::of(&request);
            assert_eq!([length.as_millis(), idle.as_millis()], expected_ms, "{request:?}");
        }
    }
}
