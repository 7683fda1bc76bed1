//! Keeps heavy accounts from using up the CPU quota of a container.
//!
//! On a machine with idle processors, threads of low priority run at once. When they have used the quota, the kernel stops all threads
//! of the process for the rest of its period.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::now;
use crate::Machine;

/// The share of the quota for all heavy accounts together.
const SHARE: f64 = 0.6;

static PACE: LazyLock<Option<Mutex<Pace>>> = LazyLock::new(|| {
    Machine::default().cpu_quota().map(|quota| Mutex::new(Pace { processors: quota * SHARE, paid_at: now() }))
});

struct Pace {
    processors: f64,
    /// When the CPU time so far is within the share.
    paid_at: Instant,
}

impl Pace {
    fn add(&mut self, began: Instant, used: Duration) {
        self.paid_at = self.paid_at.max(began) + used.div_f64(self.processors);
    }
}

/// Counts a piece of work, and waits until its thread may run the next one.
pub(super) async fn pay(began: Instant, used: Duration) {
    let Some(pace) = &*PACE else { return };
    let paid_at = {
        let mut pace = pace.lock();
        pace.add(began, used);
        pace.paid_at
    };
    // Timers have steps of a millisecond, so a shorter debt is left to the next piece.
    let wait = paid_at.saturating_duration_since(now());
    if wait > Duration::from_millis(2) {
        tokio::time::sleep(wait).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_pieces_share_the_rate_and_idle_time_is_not_saved() {
        let start = now();
        let second = Duration::from_secs(1);
        let mut pace = Pace { processors: 0.5, paid_at: start };
        (0..3).for_each(|_| pace.add(start, second));
        assert_eq!(pace.paid_at, start + 6 * second);
        pace.add(start + 60 * second, second);
        assert_eq!(pace.paid_at, start + 62 * second);
    }
}
