//! The threads of heavy accounts.

use std::num::NonZeroUsize;
use std::sync::{Arc, LazyLock, Once};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;

use super::{now, thread};
use crate::cpu_pool::{Work, run_with_permit};

pub(super) const THREAD_NAME: &str = "heavy-tenant";
/// Work has starved if it took this long, ...
const STARVED_AFTER: Duration = Duration::from_millis(250);
/// ... and this many times its CPU time.
const STARVED_RATIO: u32 = 20;
/// For how long work has normal priority after some has starved.
const RELIEF: Duration = Duration::from_secs(30);

static PROCESSORS: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZeroUsize::get));

/// A thread can't raise its priority again, so these are apart from the runtime of the process. Only its blocking threads are used.
static LOW_PRIORITY: LazyLock<Runtime> = LazyLock::new(|| {
    static WARNING: Once = Once::new();
    let lower_priority = || {
        if let Err(error) = thread::lower_priority() {
            WARNING.call_once(|| tracing::warn!(%error, "the work of heavy tenants runs with normal priority"));
        }
    };
    let runtime = Builder::new_current_thread().thread_name(THREAD_NAME).on_thread_start(lower_priority).build();
    runtime.expect("a runtime without drivers needs no resources")
});

/// When work with low priority has last starved.
static STARVED_AT: Mutex<Option<Instant>> = Mutex::new(None);

/// The threads of one account: one for each processor, so that the kernel gives all heavy accounts the same share.
#[derive(Clone, Debug)]
pub(super) struct Background(Arc<Semaphore>);

impl Default for Background {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(*PROCESSORS)))
    }
}

impl Background {
    pub(super) async fn run(self, work: Work) {
        let begin = move |permit| {
            let (caller, submitted) = (Handle::current(), now());
            let is_relieved = STARVED_AT.lock().is_some_and(|at| submitted.saturating_duration_since(at) < RELIEF);
            if is_relieved {
                return caller.spawn_blocking(move || {
                    work();
                    drop(permit);
                });
            }
            LOW_PRIORITY.spawn_blocking(move || {
                let (_entered, before) = (caller.enter(), thread::cpu_time());
                work();
                let (took, used) = (now() - submitted, thread::cpu_time().saturating_sub(before));
                if took > STARVED_AFTER.max(used * STARVED_RATIO) {
                    tracing::debug!(?took, ?used, "the processors are busy; heavy tenants get normal priority");
                    *STARVED_AT.lock() = Some(now());
                }
                drop(permit);
            })
        };
        run_with_permit(self.0, begin).await;
    }
}
