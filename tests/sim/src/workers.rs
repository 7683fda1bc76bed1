//! Worker threads whose work takes virtual time, and can be interrupted at each of its steps.
//!
//! Blocking work runs on real threads, but only one thread of a simulation runs at any moment: the simulation waits while a
//! worker runs, and a worker waits at each [`step`] until the simulation resumes it, after a virtual time that the seed
//! decides. So blocking work overlaps as in a real process, and the same seed gives the same order.

use std::cell::RefCell;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use stdx::{Clock, CpuPool, Driven, Rng, Work, Workers};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};

use crate::{Bug, Trace, logs};

/// How long work waits for a processor, and how long it takes in addition to its steps.
const LONGEST_WORK: Duration = Duration::from_millis(2);
/// One in this many steps takes up to [`LONGEST_STALL`] instead of the usual time, like a disk that is busy.
const STALL_EVERY: u64 = 300;
const LONGEST_STALL: Duration = Duration::from_secs(4);

thread_local! {
    /// The turns of this worker thread; `None` on the thread of the simulation.
    static OWN_TURNS: RefCell<Option<Arc<Turns>>> = const { RefCell::new(None) };
}

/// Lets virtual time pass on a worker thread. Does nothing on the thread of the simulation.
pub(crate) fn step() {
    if let Some(turns) = OWN_TURNS.with_borrow(Clone::clone) {
        turns.pause();
    }
}

/// The threads of one simulation and their shared settings. Clones share them.
#[derive(Clone)]
pub(crate) struct Threads {
    idle: Arc<Mutex<Vec<Thread>>>,
    clock: Clock,
    rng: Rng,
    longest_step: Duration,
    bug: Bug,
}

/// A pool of one node.
struct Pool {
    threads: Threads,
    width: usize,
    places: Arc<Semaphore>,
}

struct Thread {
    jobs: Sender<Job>,
    turns: Arc<Turns>,
}

struct Job {
    work: Work,
    runtime: Handle,
    trace: Option<Trace>,
    bug: Bug,
}

/// Whose turn it is to run: the simulation's or the worker's.
#[derive(Default)]
struct Turns {
    state: Mutex<Turn>,
    changed: Condvar,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Turn {
    /// The simulation runs, and the worker waits at a step or for work.
    #[default]
    Simulation,
    /// The worker runs, and the simulation waits.
    Worker,
    /// The worker has finished its work.
    Finished,
    /// The simulation has ended: the worker finishes its work without further steps.
    Abandoned,
}

impl Turns {
    /// Lets the worker run until its next step or its end. Returns whether its work is finished.
    fn advance(&self) -> bool {
        let mut turn = self.state.lock();
        *turn = Turn::Worker;
        self.changed.notify_all();
        self.changed.wait_while(&mut turn, |turn| *turn == Turn::Worker);
        *turn == Turn::Finished
    }

    /// Lets the worker finish without further steps, and waits for it.
    fn abandon(&self) {
        let mut turn = self.state.lock();
        *turn = Turn::Abandoned;
        self.changed.notify_all();
        self.changed.wait_while(&mut turn, |turn| *turn != Turn::Finished);
    }

    /// Called by the worker: returns the turn and waits for the next one, unless the simulation has ended.
    fn pause(&self) {
        let mut turn = self.state.lock();
        if *turn == Turn::Worker {
            *turn = Turn::Simulation;
            self.changed.notify_all();
        }
        drop(turn);
        self.wait();
    }

    /// Called by the worker.
    fn wait(&self) {
        let mut turn = self.state.lock();
        self.changed.wait_while(&mut turn, |turn| *turn == Turn::Simulation);
    }

    fn set(&self, turn: Turn) {
        *self.state.lock() = turn;
        self.changed.notify_all();
    }
}

impl Threads {
    /// Threads on which a step takes up to `longest_step`, and occasionally longer.
    pub(crate) fn new(clock: Clock, rng: Rng, longest_step: Duration, bug: Bug) -> Self {
        Self { idle: Arc::default(), clock, rng, longest_step, bug }
    }

    /// A pool that runs at most `width` tasks at a time.
    pub(crate) fn pool(&self, width: usize) -> CpuPool {
        CpuPool::simulated(Pool::new(self.clone(), width))
    }

    fn start(&self, work: Work) -> Running {
        let thread = self.idle.lock().pop().unwrap_or_else(Thread::spawn);
        thread.turns.set(Turn::Simulation);
        let job = Job { work, runtime: Handle::current(), trace: logs::trace(), bug: self.bug };
        thread.jobs.send(job).expect("a worker ends after its last job");
        Running { thread: Some(thread), idle: self.idle.clone() }
    }

    fn step_time(&self) -> Duration {
        let stalls = !self.longest_step.is_zero() && self.rng.below(STALL_EVERY) == 0;
        self.rng.duration(Duration::ZERO, if stalls { LONGEST_STALL } else { self.longest_step })
    }

    async fn run(self, work: Work) {
        let mut running = self.start(work);
        while !running.advance() {
            self.clock.sleep(self.step_time()).await;
        }
        self.clock.sleep(self.rng.duration(Duration::ZERO, LONGEST_WORK)).await;
    }
}

impl Pool {
    fn new(threads: Threads, width: usize) -> Self {
        Self { threads, width, places: Arc::new(Semaphore::new(width)) }
    }
}

impl Workers for Pool {
    #[expect(clippy::disallowed_methods, reason = "like a thread, the work has no owner that could end it")]
    #[expect(
        clippy::async_yields_async,
        reason = "the caller waits for a place first, and then for the end of the work"
    )]
    fn run(&self, work: Work) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let threads = self.threads.clone();
        let places = self.places.clone();
        // Like `CpuPool`, it waits for a place even while the caller is not polled, but not after the caller has dropped the
        // future.
        let waiting = Driven::new(async move {
            let place = places.acquire_owned().await.expect("the semaphore is never closed");
            threads.clock.sleep(threads.rng.duration(Duration::ZERO, LONGEST_WORK)).await;
            let (finished, end) = oneshot::channel();
            tokio::spawn(async move {
                threads.run(work).await;
                drop(place);
                // The caller may have dropped the future.
                finished.send(()).unwrap_or_default();
            });
            end
        });
        Box::pin(async move {
            // An error: the simulation has ended.
            drop(waiting.await.await);
        })
    }

    fn sibling(&self) -> Arc<dyn Workers> {
        Arc::new(Self::new(self.threads.clone(), self.width))
    }
}

impl Thread {
    fn spawn() -> Self {
        let (jobs, receiver) = channel::<Job>();
        let turns = Arc::<Turns>::default();
        let own = turns.clone();
        let run = move || {
            OWN_TURNS.set(Some(own.clone()));
            for job in receiver {
                own.wait();
                job.run();
                own.set(Turn::Finished);
            }
        };
        std::thread::Builder::new().name("worker".to_owned()).spawn(run).expect("a thread can be created");
        Self { jobs, turns }
    }
}

impl Job {
    fn run(self) {
        // Time is that of the simulation's runtime.
        let _entered = self.runtime.enter();
        self.bug.begin();
        logs::set_trace(self.trace);
        (self.work)();
    }
}

/// Work that has started.
struct Running {
    /// `None` once it is finished.
    thread: Option<Thread>,
    idle: Arc<Mutex<Vec<Thread>>>,
}

impl Running {
    /// Runs the work until its next step. Returns whether it is finished.
    fn advance(&mut self) -> bool {
        let is_finished = self.thread.as_ref().is_none_or(|thread| thread.turns.advance());
        if is_finished {
            self.idle.lock().extend(self.thread.take());
        }
        is_finished
    }
}

impl Drop for Running {
    /// The simulation ended before the work.
    fn drop(&mut self) {
        if let Some(thread) = &self.thread {
            thread.turns.abandon();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join;

    use super::*;

    /// The order in which two tasks took their steps, and the time at which both were done.
    fn interleaved(seed: u64) -> (String, Duration) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let clock = Clock::system();
            let threads = Threads::new(clock.clone(), Rng::from_seed(seed), Duration::from_millis(10), Bug::NONE);
            let pool = threads.pool(2);
            let steps = Arc::<Mutex<String>>::default();
            let began = clock.now();
            let work = |name: char| {
                let steps = steps.clone();
                move || {
                    for _ in 0..20 {
                        steps.lock().push(name);
                        step();
                    }
                    name
                }
            };
            assert_eq!(join(pool.run(work('a')), pool.run(work('b'))).await, ('a', 'b'));
            let steps = steps.lock().clone();
            (steps, clock.now() - began)
        })
    }

    #[test]
    fn the_seed_decides_how_work_overlaps() {
        let (steps, took) = interleaved(1);
        assert_eq!(interleaved(1), (steps.clone(), took));
        assert_ne!(interleaved(2).0, steps);
        assert!(steps.contains("ab") && steps.contains("ba"), "{steps}");
        assert!(took > Duration::from_millis(50), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn started_work_continues_without_its_caller() {
        let clock = Clock::system();
        let threads = Threads::new(clock.clone(), Rng::from_seed(1), Duration::from_secs(1), Bug::NONE);
        let pool = threads.pool(1);
        let steps = Arc::<Mutex<u32>>::default();
        let work = || {
            let steps = steps.clone();
            move || {
                for _ in 0..5 {
                    step();
                    *steps.lock() += 1;
                }
            }
        };
        let limit = Duration::from_millis(100);
        assert_eq!(clock.timeout(limit, pool.run(work())).await, None);
        assert_eq!(clock.timeout(limit, pool.run(work())).await, None, "it had no place and was not started");
        clock.sleep(Duration::from_secs(60)).await;
        assert_eq!(*steps.lock(), 5);
    }
}
