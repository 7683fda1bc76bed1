//! Futures that make progress without being polled.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::task::JoinHandle;

use crate::Account;

/// A future that runs as a task of its own, so that it makes progress without being polled, and is aborted when dropped.
///
/// Needed for work that holds a shared resource, such as a permit. If its caller is not polled for a while, for example as one
/// of several merged streams, it would keep the permit, which can cause a deadlock.
///
/// Resumes panics of the work. Must be created within a runtime.
#[derive(Debug)]
pub struct Driven<T>(JoinHandle<T>);

impl<T: Send + 'static> Driven<T> {
    /// Starts work, for the [`Account`] of the caller.
    #[expect(clippy::disallowed_methods, reason = "the task is aborted with its caller, so it needs no owner")]
    pub fn new(work: impl Future<Output = T> + Send + 'static) -> Self {
        let work: Pin<Box<dyn Future<Output = T> + Send>> = match Account::current() {
            Some(account) => Box::pin(account.run(work)),
            None => Box::pin(work),
        };
        Self(tokio::spawn(work))
    }
}

impl<T> Future for Driven<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        match ready!(Pin::new(&mut self.0).poll(context)) {
            Ok(result) => Poll::Ready(result),
            Err(error) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                // The runtime is shutting down.
                Err(_) => Poll::Pending,
            },
        }
    }
}

impl<T> Drop for Driven<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::sync::Semaphore;

    use super::*;

    #[tokio::test]
    async fn work_makes_progress_unpolled_and_is_aborted_when_dropped() {
        let place = Arc::new(Semaphore::new(1));
        let take = |place: Arc<Semaphore>| async move {
            let permit = place.acquire().await.unwrap();
            tokio::task::yield_now().await;
            drop(permit);
        };
        let first = Driven::new(take(place.clone()));
        Driven::new(take(place.clone())).await;
        first.await;
        let endless = Driven::new({
            let place = place.clone();
            async move {
                let _permit = place.acquire().await.unwrap();
                std::future::pending::<()>().await;
            }
        });
        tokio::task::yield_now().await;
        assert_eq!(place.available_permits(), 0);
        drop(endless);
        let _permit = place.acquire().await.unwrap();
    }
}
