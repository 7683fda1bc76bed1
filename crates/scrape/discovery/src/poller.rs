//! Sources of targets that are asked at an interval.

use std::future::Future;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use stdx::Clock;

use crate::discoverer::{Context, Mechanism};
use crate::error::RefreshError;
use crate::group::TargetGroup;
use crate::metrics::Metrics;
use crate::sharing::{MARGIN, Polled, Sharing};
use crate::updates::Updates;

/// A source of targets that has to be asked.
pub(crate) trait Source: Send + 'static {
    /// The mechanism's name, in metrics.
    const NAME: &'static str;
    /// Whether it has a quota, and gives every scraper the same groups, all of them at each refresh.
    const IS_CLOUD: bool = false;

    /// The source's name, in logs.
    fn name(&self) -> &str;

    /// Asks for the targets. Groups that are not returned stay as they are. The error is meant for users.
    fn refresh(&mut self) -> impl Future<Output = Result<Vec<TargetGroup>, RefreshError>> + Send;
}

/// Asks a source at an interval. If that fails, the last targets stay.
pub(crate) struct Poller<S> {
    source: S,
    interval: Duration,
    clock: Clock,
    metrics: Metrics,
    sharing: Sharing,
}

impl<S: Source> Poller<S> {
    pub(crate) fn new(source: S, interval: Duration, context: &Context) -> Self {
        Self {
            source,
            interval,
            clock: context.clock.clone(),
            metrics: context.metrics.clone(),
            sharing: context.sharing.clone(),
        }
    }

    async fn find(mut self, updates: Updates) {
        loop {
            if S::IS_CLOUD
                && let Some(Polled { groups, age }) = self.sharing.of_ring().await
            {
                updates.set_failing(false);
                updates.send(groups);
                self.clock.sleep((self.interval + MARGIN).saturating_sub(age).max(self.interval / 4)).await;
                continue;
            }
            let started = self.clock.now();
            let refreshed = self.source.refresh().await;
            updates.set_failing(refreshed.is_err());
            match refreshed {
                Ok(groups) => {
                    if S::IS_CLOUD {
                        self.sharing.offer(&groups, self.clock.now(), self.interval);
                    }
                    updates.send(groups);
                }
                Err(error) => {
                    self.sharing.note_failure(self.interval);
                    self.metrics.refresh_failed(S::NAME);
                    let mechanism = S::NAME;
                    let source = self.source.name();
                    let error = error.to_string();
                    tracing::warn!(mechanism, source, error, "cannot refresh targets, keeping the last ones");
                }
            }
            self.metrics.refreshed(S::NAME, self.clock.now() - started);
            self.clock.sleep_until(started + self.interval).await;
        }
    }
}

impl<S: Source> Mechanism for Poller<S> {
    fn run(self: Box<Self>, updates: Updates) -> BoxFuture<'static, ()> {
        self.find(updates).boxed()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;
    use crate::updates::{Board, MechanismId};

    const MINUTE: Duration = Duration::from_secs(60);

    struct Cloud(Arc<AtomicU32>);

    impl Source for Cloud {
        const NAME: &'static str = "ec2";
        const IS_CLOUD: bool = true;

        fn name(&self) -> &str {
            "cloud"
        }

        async fn refresh(&mut self) -> Result<Vec<TargetGroup>, RefreshError> {
            self.0.fetch_add(1, Ordering::Relaxed);
            Ok(vec![TargetGroup::new("cloud", ["a:1"], model::Labels::empty())])
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_scraper_polls_a_cloud_only_while_the_first_one_does_not() {
        let clock = Clock::system();
        let polls = Arc::new(AtomicU32::new(0));
        let start = |sharing| {
            let metrics = Metrics::register(&telemetry::Registry::new());
            let board = Arc::new(Board::default());
            board.set_mechanisms(&[MechanismId(0)]);
            let updates = Updates::new(board.clone(), MechanismId(0), metrics.received_updates.clone());
            let source = Cloud(polls.clone());
            let poller = Poller { source, interval: MINUTE, clock: clock.clone(), metrics, sharing };
            (poller.find(updates).boxed(), board)
        };
        let of_first = Sharing::default();
        let (first, _) = start(of_first.clone());
        let ask = move |key| std::future::ready(of_first.own(key, Clock::system().now())).boxed();
        let (mut second, board) = start(Sharing::default().asking(Arc::new(ask)));
        clock.timeout(MINUTE * 19 / 2, futures::future::join(first, &mut second)).await;
        assert_eq!(polls.load(Ordering::Relaxed), 10);
        assert_eq!(board.discovered().groups.len(), 1);
        clock.timeout(MINUTE * 5, second).await;
        assert_eq!(polls.load(Ordering::Relaxed), 14);
    }
}
