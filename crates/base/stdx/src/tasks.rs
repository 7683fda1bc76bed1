//! Groups of tasks.

use std::future::Future;

use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::Instrument;

use crate::erased::BoxFuture;

/// The tasks of one component, which are named, and stopped and awaited together.
///
/// Clones share the same tasks. A child created by [`Tasks::child`] stops with its parent, and can be stopped before it.
#[derive(Clone, Debug, Default)]
pub struct Tasks {
    tracker: TaskTracker,
    stop: CancellationToken,
}

impl Tasks {
    /// An empty group.
    pub fn new() -> Self {
        Self::default()
    }

    /// A group that is stopped with this one, but awaited separately.
    pub fn child(&self) -> Self {
        Self { tracker: TaskTracker::new(), stop: self.stop.child_token() }
    }

    /// Starts `work` as a task of this group.
    pub fn spawn<T: Send + 'static>(
        &self,
        name: &'static str,
        work: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        self.spawn_boxed(name, Box::pin(work))
    }

    /// tokio's code for a task is compiled several times for each type of future, so all futures get one type.
    #[expect(clippy::disallowed_methods, reason = "the only place that spawns tasks")]
    fn spawn_boxed<T: Send + 'static>(&self, name: &'static str, work: BoxFuture<'static, T>) -> JoinHandle<T> {
        let work = self.tracker.track_future(work.instrument(tracing::debug_span!("task", name)));
        tokio::spawn(work)
    }

    /// Starts `work` as a task that is cancelled when the group is stopped.
    pub fn spawn_until_stopped(&self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed_until_stopped(name, Box::pin(work));
    }

    fn spawn_boxed_until_stopped(&self, name: &'static str, work: BoxFuture<'static, ()>) {
        let stop = self.stop.clone();
        self.spawn(name, async move {
            stop.run_until_cancelled(work).await;
        });
    }

    /// Signals all tasks to stop. Does not wait for them.
    pub fn stop(&self) {
        self.stop.cancel();
    }

    /// Whether the group was stopped.
    pub fn is_stopped(&self) -> bool {
        self.stop.is_cancelled()
    }

    /// Waits until the group is stopped.
    pub async fn stopped(&self) {
        self.stop.cancelled().await;
    }

    /// Waits until all tasks have ended, including those that are spawned meanwhile.
    pub async fn wait(&self) {
        self.tracker.close();
        self.tracker.wait().await;
    }
}
