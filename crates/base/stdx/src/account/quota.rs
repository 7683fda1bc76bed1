//! Keeps heavy accounts from using up the CPU quota of a container.
//!
//! On a machine with idle processors, threads of low priority run at once. When they have used the quota, the kernel stops all threads
//! of the process for the rest of its period.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::now;
use crate::{LeakyBucket, Machine};

/// The share of the quota for all heavy accounts together.
const SHARE: f64 = 0.6;

static PACE: LazyLock<Option<Pace>> = LazyLock::new(|| {
    let pace = |quota| Pace { processors: quota * SHARE, excess: Mutex::new(LeakyBucket::new(now().into())) };
    Machine::default().cpu_quota().map(pace)
});

struct Pace {
    processors: f64,
    /// The CPU seconds that are not within the share yet.
    excess: Mutex<LeakyBucket>,
}

/// Counts a piece of work, and waits until its thread may run the next one.
pub(super) async fn pay(began: Instant, used: Duration) {
    let Some(pace) = &*PACE else { return };
    let paid_at = pace.excess.lock().schedule(used.as_secs_f64(), pace.processors, began.into());
    // Timers have steps of a millisecond, so a shorter debt is left to the next piece.
    let wait = paid_at.saturating_duration_since(now().into());
    if wait > Duration::from_millis(2) {
        tokio::time::sleep(wait).await;
    }
}
