//! Notices processes that run under the name of one scraper, as when a site is restored from a backup beside its original.

use std::time::Duration;

use proto::health::{Check, Problem};
use tokio::time::Instant;

/// A restart changes the holder of a lease once, and a delayed request of the former process twice more.
const LEAST_CHANGES: u32 = 8;
/// Changes that are further apart are not counted together.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// How often a lease has gone from one process to another in quick succession.
#[derive(Clone, Copy, Default)]
pub(super) struct Takeovers {
    /// The incarnation that holds the lease, and since when.
    holder: Option<(u64, Instant)>,
    count: u32,
}

impl Takeovers {
    /// The state after a renewal by this incarnation.
    pub(super) fn after(self, incarnation: u64, now: Instant) -> Self {
        let Some((holder, since)) = self.holder else { return Self { holder: Some((incarnation, now)), count: 0 } };
        let count = if now.duration_since(since) > LONGEST_PAUSE { 0 } else { self.count };
        if holder == incarnation {
            return Self { count, ..self };
        }
        Self { holder: Some((incarnation, now)), count: count.saturating_add(1) }
    }

    /// What the doctor says about the scraper.
    pub(super) fn problem(self, name: &str) -> Option<Problem> {
        (self.count >= LEAST_CHANGES).then(|| Problem {
            check: Check::TargetsDiffer.into(),
            text: format!(
                "keeps losing its lease to another process with the name {name:?}: a copy of the site may be running"
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether there is a problem after renewals by these incarnations, one each second.
    fn is_reported(incarnations: &str) -> bool {
        let mut now = stdx::Clock::system().now();
        let mut takeovers = Takeovers::default();
        for incarnation in incarnations.bytes() {
            now += Duration::from_secs(1);
            takeovers = takeovers.after(incarnation.into(), now);
        }
        takeovers.problem("shop-0").is_some()
    }

    #[test]
    fn processes_that_take_turns_are_reported_until_one_is_left() {
        assert!(!is_reported("aaaababbb"), "a restart");
        assert!(is_reported("aababbabaaba"));
        assert!(is_reported("abcabcabca"));
        assert!(!is_reported("ababababaaaaaaaa"));
    }
}
