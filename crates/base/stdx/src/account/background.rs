//! The threads of heavy accounts.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::low_priority::LowThread;
use super::{PROCESSORS, now, quota};
use crate::cpu_pool::{Work, run_with_permit};

/// Work with low priority starves if it was pending for this long, ...
const STARVED_AFTER: Duration = Duration::from_secs(3);
/// ... and that is this many times the CPU time that it got.
const STARVED_RATIO: u32 = 20;
/// For how long work has normal priority after some has starved.
const RELIEF: Duration = Duration::from_secs(30);

static PROGRESS: Mutex<Progress> = Mutex::new(Progress::new());

/// How much CPU time all work with low priority gets. One piece says little: it may wait for others of its priority, or for a burst.
struct Progress {
    /// The pieces that have not ended.
    pending: usize,
    /// Up to when `waited` is counted.
    counted: Option<Instant>,
    /// For how long work was pending since the last verdict, and its CPU time.
    waited: Duration,
    used: Duration,
    starved_at: Option<Instant>,
}

impl Progress {
    const fn new() -> Self {
        Self { pending: 0, counted: None, waited: Duration::ZERO, used: Duration::ZERO, starved_at: None }
    }

    /// Notes a piece of work, unless it must have normal priority.
    fn begin(&mut self, now: Instant) -> bool {
        let is_relieved = self.starved_at.is_some_and(|at| now.saturating_duration_since(at) < RELIEF);
        if !is_relieved {
            self.count(now);
            self.pending += 1;
        }
        !is_relieved
    }

    fn end(&mut self, used: Duration, now: Instant) {
        self.count(now);
        self.pending -= 1;
        self.used += used;
        if self.waited >= STARVED_AFTER {
            let waited = std::mem::take(&mut self.waited);
            let used = std::mem::take(&mut self.used);
            if waited > used * STARVED_RATIO {
                tracing::debug!(?waited, ?used, "the processors are busy; heavy tenants get normal priority");
                self.starved_at = Some(now);
            }
        }
    }

    fn count(&mut self, now: Instant) {
        let since = self.counted.replace(now).filter(|_| self.pending > 0);
        self.waited += since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since));
    }
}

/// A piece of work with low priority. It ends when it is dropped, also by a panic.
struct Piece {
    used: Duration,
}

impl Piece {
    fn begin() -> Option<Self> {
        PROGRESS.lock().begin(now()).then(|| Self { used: Duration::ZERO })
    }

    async fn run(mut self, thread: LowThread, work: Work) -> Duration {
        self.used = thread.run(work).await.unwrap_or_else(|panic| resume_unwind(panic));
        self.used
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        PROGRESS.lock().end(self.used, now());
    }
}

/// The threads of one account: one for each processor, so that the kernel gives all heavy accounts the same share.
#[derive(Clone, Debug)]
pub(super) struct Background(Arc<Semaphore>);

impl Default for Background {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(*PROCESSORS)))
    }
}

impl Background {
    #[expect(clippy::disallowed_methods, reason = "the task ends with the work, which can't be stopped")]
    pub(super) async fn run(self, work: Work) {
        let begin = move |permit| match Piece::begin().and_then(|piece| Some((piece, LowThread::take()?))) {
            // The task keeps the permit, so that the thread never has the lock of the semaphore.
            Some((piece, thread)) => tokio::spawn(async move {
                let began = now();
                let used = piece.run(thread, work).await;
                quota::pay(began, used).await;
                drop(permit);
            }),
            None => tokio::task::spawn_blocking(move || {
                work();
                drop(permit);
            }),
        };
        run_with_permit(self.0, begin).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_starves_only_if_all_of_it_gets_little_time_for_seconds() {
        let mut progress = Progress::new();
        let mut time = now();
        let ms = Duration::from_millis;
        let mut run = |pause, took, used| {
            time += ms(pause);
            let is_low = progress.begin(time);
            if is_low {
                time += ms(took);
                progress.end(ms(used), time);
            }
            is_low
        };
        assert!(run(0, 1000, 1) && run(60_000, 2500, 500) && run(0, 1, 1), "a burst and a pause are no starvation");
        assert!(run(0, 2000, 10) && run(0, 2000, 10));
        assert!(!run(0, 1, 1) && !run(29_000, 1, 1));
        assert!(run(1000, 1, 1));
    }
}
