//! Warnings about something that may happen again and again.

use std::time::Duration;

use parking_lot::Mutex;
use stdx::{Clock, Instant};

/// The minimum time between two warnings. Alerts are sent again every minute, also to an Alertmanager that is down for days.
const INTERVAL: Duration = Duration::from_secs(600);

/// Counts alerts that were lost for one reason, and decides when that is logged.
#[derive(Debug, Default)]
pub(crate) struct Warnings(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    last: Option<Instant>,
    unreported: usize,
}

impl Warnings {
    /// Counts lost alerts. If a warning is due, returns the number of those that no earlier one has reported.
    pub(crate) fn count(&self, lost: usize, clock: &Clock) -> Option<usize> {
        let mut state = self.0.lock();
        state.unreported += lost;
        let now = clock.now();
        if lost == 0 || state.last.is_some_and(|last| now.duration_since(last) < INTERVAL) {
            return None;
        }
        state.last = Some(now);
        Some(std::mem::take(&mut state.unreported))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn warnings_are_rare_and_complete() {
        let clock = Clock::system();
        let warnings = Warnings::default();
        assert_eq!(warnings.count(0, &clock), None);
        let mut logged = Vec::new();
        for _ in 0..25 {
            logged.extend(warnings.count(3, &clock));
            clock.sleep(Duration::from_secs(60)).await;
        }
        assert_eq!(logged, [3, 30, 30]);
    }
}
