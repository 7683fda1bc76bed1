//! Threads that yield to all others.
//!
//! A thread of normal priority must not wait for one of these, which may get no processor for many milliseconds. So they are no
//! blocking threads of a runtime, which hands its lock to sleeping threads. Each has a channel of its own, and they share no lock.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Once, mpsc};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::{PROCESSORS, thread};
use crate::cpu_pool::{STACK_BYTES, Work};

pub(super) const THREAD_NAME: &str = "heavy-tenant";
/// How many threads without work are kept for each processor.
const IDLE_PER_PROCESSOR: usize = 4;

static IDLE: Mutex<Vec<LowThread>> = Mutex::new(Vec::new());

/// A thread with low priority, which it can't raise again. It ends when this is dropped.
pub(super) struct LowThread(mpsc::Sender<Work>);

impl LowThread {
    /// A thread without work; `None` if the system has no further one.
    pub(super) fn take() -> Option<Self> {
        let idle = IDLE.lock().pop();
        idle.or_else(|| Self::start().inspect_err(warn).ok())
    }

    fn start() -> io::Result<Self> {
        let (sender, pieces) = mpsc::channel::<Work>();
        std::thread::Builder::new().name(THREAD_NAME.to_owned()).stack_size(STACK_BYTES).spawn(move || {
            thread::lower_priority().unwrap_or_else(|error| warn(&error));
            pieces.into_iter().for_each(|work| work());
        })?;
        Ok(Self(sender))
    }

    /// Runs `work` in the context of the caller's runtime, and returns its CPU time or its panic.
    pub(super) async fn run(self, work: Work) -> std::thread::Result<Duration> {
        let (sender, outcome) = oneshot::channel();
        let caller = Handle::current();
        let measured = move || {
            let _entered = caller.enter();
            let before = thread::cpu_time();
            let outcome = catch_unwind(AssertUnwindSafe(work)).map(|()| thread::cpu_time().saturating_sub(before));
            // The caller's runtime may have shut down.
            drop(sender.send(outcome));
        };
        self.0.send(Box::new(measured)).expect("the thread runs for as long as its sender exists");
        let outcome = outcome.await.expect("the thread runs all work that it gets");
        let mut idle = IDLE.lock();
        if idle.len() < IDLE_PER_PROCESSOR * *PROCESSORS {
            idle.push(self);
        }
        outcome
    }
}

fn warn(error: &io::Error) {
    static WARNING: Once = Once::new();
    WARNING.call_once(|| tracing::warn!(%error, "the work of heavy tenants runs with normal priority"));
}
