//! Thread pools for CPU-bound work.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::task::{JoinError, JoinHandle};

use crate::erased::{AnyResult, AnyWork, BoxFuture, erase, restore};
use crate::{Account, Driven};

/// The stack of each thread that runs tasks or the work of pools. Planning the deepest expression that the parser accepts needs more
/// than the default of 2 MiB.
pub const STACK_BYTES: usize = 16 << 20;

/// Runs work that would keep an async runtime busy for longer than half a millisecond.
///
/// Each kind of work (applying entries, answering reads, building blocks) has a pool of its own, so that none starves
/// another. The work of a heavy [`Account`] runs on the threads of that.
#[derive(Clone, Debug)]
pub struct CpuPool {
    threads: Threads,
    under_way: Arc<AtomicUsize>,
    siblings: Arc<Mutex<BTreeMap<&'static str, CpuPool>>>,
}

/// Where the work of a pool runs.
#[derive(Clone)]
enum Threads {
    /// On the runtime's blocking threads, `width` at a time.
    Real { width: usize, permits: Arc<Semaphore> },
    /// In the calling task.
    Inline,
    /// On the simulated threads of a simulator.
    Simulated(Arc<dyn Workers>),
}

/// A piece of work of a pool.
pub type Work = Box<dyn FnOnce() + Send>;

/// Simulated threads.
pub trait Workers: Send + Sync {
    /// Runs `work` at some time. As on a real thread, work that has started runs to completion, even if the returned future is
    /// dropped.
    fn run(&self, work: Work) -> Pin<Box<dyn Future<Output = ()> + Send>>;

    /// As many workers as these, for other work.
    fn sibling(&self) -> Arc<dyn Workers>;
}

impl fmt::Debug for Threads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Real { width, permits } => write!(f, "Real({} of {width} free)", permits.available_permits()),
            Self::Inline => f.write_str("Inline"),
            Self::Simulated(_) => f.write_str("Simulated"),
        }
    }
}

impl CpuPool {
    /// A pool that runs at most `width` pieces of work at a time, on the runtime's blocking threads.
    ///
    /// # Panics
    /// If `width` is 0.
    pub fn new(width: usize) -> Self {
        assert!(width > 0, "a pool without threads would never run anything");
        Self::on(Threads::Real { width, permits: Arc::new(Semaphore::new(width)) })
    }

    /// A pool that runs all work in the calling task, for tests.
    pub fn inline() -> Self {
        Self::on(Threads::Inline)
    }

    /// A pool whose work runs on simulated threads.
    pub fn simulated(workers: impl Workers + 'static) -> Self {
        Self::on(Threads::Simulated(Arc::new(workers)))
    }

    fn on(threads: Threads) -> Self {
        Self { threads, under_way: Arc::default(), siblings: Arc::default() }
    }

    /// A separate pool of the same width for one kind of work, so that it does not wait for other kinds. All clones of this
    /// pool return the same pool for the same kind.
    #[must_use]
    pub fn sibling(&self, kind: &'static str) -> Self {
        let same_threads = || match &self.threads {
            Threads::Real { width, .. } => Self::new(*width),
            Threads::Inline => Self::inline(),
            Threads::Simulated(workers) => Self::on(Threads::Simulated(workers.sibling())),
        };
        self.siblings.lock().entry(kind).or_insert_with(same_threads).clone()
    }

    /// The number of pieces of work that run or wait for a thread, including those whose callers were dropped.
    pub fn under_way(&self) -> usize {
        self.under_way.load(Ordering::Relaxed)
    }

    /// Like [`Self::run`], but work that `is_short` runs in the calling task: waking a thread and being woken by it would cost
    /// more than the work.
    pub async fn run_unless<T: Send + 'static>(&self, is_short: bool, work: impl FnOnce() -> T + Send + 'static) -> T {
        if is_short {
            // A series of such calls must let other tasks run.
            tokio::task::coop::consume_budget().await;
            return if matches!(self.threads, Threads::Real { .. }) { Account::run_short(work).await } else { work() };
        }
        self.run(work).await
    }

    /// Runs `work` and returns its result.
    ///
    /// Work that has started runs to completion even if the returned future is dropped. Never returns if the runtime shuts
    /// down before the work has started.
    ///
    /// # Panics
    /// If `work` panics, with its panic.
    pub async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        restore(self.run_boxed(erase(work)).await)
    }

    fn run_boxed(&self, work: AnyWork) -> BoxFuture<'_, AnyResult> {
        Box::pin(self.schedule(work))
    }

    async fn schedule(&self, work: AnyWork) -> AnyResult {
        let permits = match &self.threads {
            Threads::Inline => return work(),
            Threads::Simulated(workers) => return run_simulated(&**workers, work).await,
            Threads::Real { permits, .. } => permits.clone(),
        };
        let counted = CountGuard::of(&self.under_way);
        let work = move || {
            let _counted = counted;
            work()
        };
        if let Some(account) = Account::current_if_heavy() {
            return account.run_in_background(Box::new(work)).await;
        }
        let account = Account::current();
        let begin = move |permit| {
            tokio::task::spawn_blocking(move || {
                let result = match account {
                    Some(account) => account.measure(work),
                    None => work(),
                };
                drop(permit);
                result
            })
        };
        run_with_permit(permits, begin).await
    }
}

/// Waits for a permit, begins work on another thread with it, and returns the result of that.
pub(crate) async fn run_with_permit<T: Send + 'static>(
    permits: Arc<Semaphore>,
    begin: impl FnOnce(OwnedSemaphorePermit) -> JoinHandle<T> + Send + 'static,
) -> T {
    let worked = match permits.clone().try_acquire_owned() {
        Ok(permit) => begin(permit).await,
        // The wait must not depend on polls of the caller, or a permit could be assigned to a future that is not polled.
        Err(_) => {
            let waiting = async move { permits.acquire_owned().await.expect("the semaphore is never closed") };
            Driven::new(async move { begin(waiting.await).await }).await
        }
    };
    match worked.map_err(JoinError::try_into_panic) {
        Ok(result) => result,
        Err(Ok(panic)) => resume_unwind(panic),
        // The runtime is shutting down: it has cancelled the work, and drops the caller next.
        Err(Err(_)) => std::future::pending().await,
    }
}

async fn run_simulated(workers: &dyn Workers, work: AnyWork) -> AnyResult {
    let (sender, outcome) = oneshot::channel();
    let work = move || {
        // The caller may have been dropped.
        drop(sender.send(catch_unwind(AssertUnwindSafe(work))));
    };
    workers.run(Box::new(work)).await;
    match outcome.await {
        Ok(outcome) => outcome.unwrap_or_else(|panic| resume_unwind(panic)),
        // The simulation has ended before the work.
        Err(_) => std::future::pending().await,
    }
}

/// Increments a counter until it is dropped.
struct CountGuard(Arc<AtomicUsize>);

impl CountGuard {
    fn of(count: &Arc<AtomicUsize>) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count.clone())
    }
}

impl Drop for CountGuard {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures::StreamExt;

    use super::*;

    #[tokio::test]
    async fn unpolled_work_does_not_occupy_a_thread() {
        let pool = CpuPool::new(1);
        let mut ahead = futures::stream::iter(0..20).map(|number| pool.run(move || number)).buffered(8);
        let mut sum = 0;
        while let Some(number) = ahead.next().await {
            // The other seven wait for the only thread meanwhile, unpolled.
            sum += pool.run(move || number).await;
        }
        assert_eq!(sum, 190);
    }

    #[test]
    fn work_that_a_shutdown_cancels_is_no_panic() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let handle = runtime.handle().clone();
        drop(runtime);
        let _entered = handle.enter();
        assert_eq!(futures::FutureExt::now_or_never(CpuPool::new(1).run(|| 7)), None);
    }

    #[tokio::test]
    async fn one_kind_of_work_does_not_wait_for_another() {
        let pool = CpuPool::new(1);
        let (end, is_to_end) = mpsc::channel();
        let mut long = Box::pin(pool.run(move || is_to_end.recv().unwrap()));
        assert!(futures::poll!(&mut long).is_pending());
        assert_eq!(pool.sibling("other").run(|| 7).await, 7);
        end.send(()).unwrap();
        long.await;
    }

    #[tokio::test]
    async fn clones_of_a_pool_share_its_siblings() {
        let pool = CpuPool::new(1);
        let (end, is_to_end) = mpsc::channel();
        let other = pool.clone().sibling("other");
        let mut work = Box::pin(other.run(move || is_to_end.recv().unwrap()));
        assert!(futures::poll!(&mut work).is_pending());
        assert_eq!(pool.sibling("other").under_way(), 1);
        end.send(()).unwrap();
        work.await;
    }

    #[tokio::test]
    async fn work_is_counted_until_it_has_ended_or_was_cancelled() {
        let pool = CpuPool::new(1);
        let (begun, has_begun) = mpsc::channel();
        let (end, is_to_end) = mpsc::channel();
        let running = pool.run(move || {
            begun.send(()).unwrap();
            is_to_end.recv().unwrap();
        });
        let mut running = Box::pin(running);
        assert!(futures::poll!(&mut running).is_pending());
        while has_begun.try_recv().is_err() {
            tokio::task::yield_now().await;
        }
        let mut waiting = Box::pin(pool.run(|| ()));
        assert!(futures::poll!(&mut waiting).is_pending());
        assert_eq!(pool.under_way(), 2);
        // Waiting work is cancelled with its caller, running work is not.
        drop((waiting, running));
        while pool.under_way() > 1 {
            tokio::task::yield_now().await;
        }
        end.send(()).unwrap();
        while pool.under_way() > 0 {
            tokio::task::yield_now().await;
        }
    }
}
