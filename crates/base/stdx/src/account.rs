//! Accounts for CPU time, by which the users of a process share its processors: docs/adr/0015-fairness.md.

mod background;
mod low_priority;
mod quota;
mod thread;

use std::future::poll_fn;
use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use self::background::Background;
use crate::erased::{AnyResult, AnyWork, BoxFuture, erase, restore};

/// The weight of CPU time in the recent load falls to 1/e in this time.
const WINDOW: Duration = Duration::from_secs(2);
/// An account is heavy from this load on, in processors, ...
const HEAVY_LOAD: f64 = 0.1;
/// ... unless it has less than this share of the highest load of its competitors.
const HEAVY_SHARE: f64 = 0.5;

static PROCESSORS: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZeroUsize::get));

tokio::task_local! {
    static CURRENT: Account;
}

/// Counts the CPU time of futures, and of what they run in a [`CpuPool`](crate::CpuPool) or as a [`Driven`](crate::Driven) task.
/// Cheap to clone.
///
/// While an account has competitors and a high load, it is *heavy*: pools then run its work on threads of its own, which yield to
/// all other threads. The default has no competitors.
#[derive(Clone, Debug, Default)]
pub struct Account {
    inner: Arc<Inner>,
    /// Whether it is known to be heavy in the process that has asked for the work.
    is_heavy_elsewhere: bool,
}

#[derive(Debug, Default)]
struct Inner {
    competition: Arc<Competition>,
    used: Mutex<(Duration, Load)>,
    background: Background,
}

/// What the accounts of a process know of each other.
#[derive(Debug, Default)]
pub struct Competition {
    is_on: AtomicBool,
    /// The highest load of an account, if that is heavy.
    highest: Mutex<Load>,
}

impl Competition {
    /// Says whether the accounts have competitors. At first they have none.
    pub fn set(&self, is_on: bool) {
        self.is_on.store(is_on, Ordering::Relaxed);
    }
}

/// A load in processors, and when it was that high.
#[derive(Debug, Default)]
struct Load(Option<(f64, Instant)>);

impl Load {
    fn at(&self, now: Instant) -> f64 {
        let decay = |since: Instant| (-now.saturating_duration_since(since).div_duration_f64(WINDOW)).exp();
        self.0.map_or(0.0, |(load, since)| load * decay(since))
    }

    fn add(&mut self, cpu_time: Duration, now: Instant) -> f64 {
        let load = self.at(now) + cpu_time.div_duration_f64(WINDOW);
        self.0 = Some((load, now));
        load
    }
}

#[expect(clippy::disallowed_methods, reason = "CPU time passes in real time, and only real threads act on the load")]
fn now() -> Instant {
    Instant::now()
}

impl Account {
    /// An account that takes part in a competition.
    pub fn competing(competition: Arc<Competition>) -> Self {
        Self { inner: Arc::new(Inner { competition, ..Inner::default() }), is_heavy_elsewhere: false }
    }

    /// The same account for a request of another process. If it is heavy there, the work of this request is treated so here too.
    #[must_use]
    pub fn asked_by(self, is_heavy_elsewhere: bool) -> Self {
        Self { is_heavy_elsewhere, ..self }
    }

    /// The account of the calling code, if it has one.
    pub fn current() -> Option<Self> {
        CURRENT.try_with(Self::clone).ok()
    }

    /// The CPU time so far.
    pub fn cpu_time(&self) -> Duration {
        self.inner.used.lock().0
    }

    /// Whether other accounts compete with it.
    pub fn has_competitors(&self) -> bool {
        self.inner.competition.is_on.load(Ordering::Relaxed)
    }

    /// Whether anything but this handle refers to the account.
    pub fn is_in_use(&self) -> bool {
        Arc::strong_count(&self.inner) > 1
    }

    /// The account of the calling code, if it is heavy.
    pub fn current_if_heavy() -> Option<Self> {
        CURRENT.try_with(|account| account.is_heavy().then(|| account.clone())).ok().flatten()
    }

    fn is_heavy(&self) -> bool {
        let has_high_load = |now| {
            let load = self.inner.used.lock().1.at(now);
            load >= HEAVY_LOAD && load >= self.inner.competition.highest.lock().at(now) * HEAVY_SHARE
        };
        self.has_competitors() && (self.is_heavy_elsewhere || has_high_load(now()))
    }

    fn add(&self, cpu_time: Duration, now: Instant) {
        let mut used = self.inner.used.lock();
        used.0 += cpu_time;
        let load = used.1.add(cpu_time, now);
        drop(used);
        if load >= HEAVY_LOAD && self.has_competitors() {
            let mut highest = self.inner.competition.highest.lock();
            *highest = Load(Some((highest.at(now).max(load), now)));
        }
    }

    /// Runs `work` for this account. If the calling code has an account already, that one stays.
    pub fn measure<T>(&self, work: impl FnOnce() -> T) -> T {
        if CURRENT.try_with(|_| ()).is_ok() {
            return work();
        }
        let before = thread::cpu_time();
        let result = CURRENT.sync_scope(self.clone(), work);
        self.add(thread::cpu_time().saturating_sub(before), now());
        result
    }

    /// Runs a future for this account.
    pub fn run<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        let mut work = Box::pin(work);
        poll_fn(move |context| self.measure(|| work.as_mut().poll(context)))
    }

    /// Runs work of less than a millisecond in the calling task, unless the account of that is heavy.
    pub async fn run_short<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
        match Self::current_if_heavy() {
            Some(account) => restore(account.run_in_background(erase(work)).await),
            None => work(),
        }
    }

    /// Runs `work` on a thread of this account, as [`CpuPool::run`](crate::CpuPool::run) does.
    pub(crate) fn run_in_background(self, work: AnyWork) -> BoxFuture<'static, AnyResult> {
        Box::pin(async move {
            let (sender, mut result) = oneshot::channel();
            let threads = self.inner.background.clone();
            threads.run(Box::new(move || drop(sender.send(self.measure(work))))).await;
            result.try_recv().expect("the work has ended without a panic")
        })
    }
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;
    use std::panic::AssertUnwindSafe;

    use futures::FutureExt;

    use super::*;
    use crate::{CpuPool, Driven};

    /// Returns the CPU time that it has taken. That can be far more than `time`: the clock of a virtual machine advances in leaps.
    fn compute(time: Duration) -> Duration {
        let before = thread::cpu_time();
        std::iter::repeat_with(|| thread::cpu_time().saturating_sub(before)).find(|taken| *taken >= time).unwrap()
    }

    fn is_in_background() -> bool {
        std::thread::current().name() == Some(low_priority::THREAD_NAME)
    }

    #[tokio::test]
    async fn time_in_tasks_and_pools_counts_once_and_waiting_does_not() {
        let account = Account::default();
        let pool = CpuPool::new(1);
        let piece = Duration::from_millis(20);
        let work = async {
            let taken = compute(piece)
                + pool.run(move || compute(piece)).await
                + pool.run_unless(true, move || compute(piece)).await
                + Driven::new(async move { compute(piece) }).await
                + account.measure(|| compute(piece));
            tokio::time::sleep(piece * 5).await;
            taken
        };
        let taken = account.clone().run(work).await;
        assert!((taken..taken + piece).contains(&account.cpu_time()), "{:?} for {taken:?}", account.cpu_time());
    }

    #[tokio::test]
    async fn only_the_most_loaded_of_competing_accounts_leave_the_threads_of_a_pool() {
        let competition = Arc::<Competition>::default();
        let pool = CpuPool::new(1);
        let [loaded, most_loaded, idle] = [(); 3].map(|()| Account::competing(competition.clone()));
        let is_moved = |account: &Account| account.clone().run(pool.run(is_in_background));
        loaded.add(Duration::from_secs(1 << 30), now());
        assert!(!is_moved(&loaded).await);
        competition.set(true);
        assert_eq!([is_moved(&loaded).await, is_moved(&idle).await], [true, false]);
        most_loaded.add(Duration::from_secs(1 << 40), now());
        assert_eq!([loaded.is_heavy(), most_loaded.is_heavy(), idle.asked_by(true).is_heavy()], [false, true, true]);
    }

    #[tokio::test]
    async fn a_panic_in_the_background_reaches_the_caller() {
        let account = Account::default();
        for _ in 0..=*PROCESSORS {
            let failing = account.clone().run_in_background(Box::new(|| panic!("on purpose")));
            let panic = AssertUnwindSafe(failing).catch_unwind().await.unwrap_err();
            assert_eq!(panic.downcast_ref(), Some(&"on purpose"));
        }
        assert_eq!(restore::<u8>(account.run_in_background(erase(|| 1u8)).await), 1);
    }

    /// It is the first work of its process. Later work gets normal priority if the machine is busy.
    #[tokio::test]
    async fn work_in_the_background_has_a_large_stack() {
        let deep = || (is_in_background(), black_box(&[black_box(1u8); 4 << 20])[7]);
        assert_eq!(restore::<(bool, u8)>(Account::default().run_in_background(erase(deep)).await), (true, 1));
    }

    #[test]
    fn the_load_follows_the_last_seconds() {
        let mut load = Load::default();
        let start = now();
        for step in 0..200 {
            load.add(Duration::from_millis(50), start + Duration::from_millis(100) * step);
        }
        assert!((0.45..0.55).contains(&load.at(start + Duration::from_secs(20))));
        assert!(load.at(start + Duration::from_secs(24)) < HEAVY_LOAD);
    }
}
