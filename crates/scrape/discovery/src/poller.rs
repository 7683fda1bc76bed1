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
use crate::updates::Updates;

/// A source of targets that has to be asked.
pub(crate) trait Source: Send + 'static {
    /// The mechanism's name, in metrics.
    const NAME: &'static str;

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
}

impl<S: Source> Poller<S> {
    pub(crate) fn new(source: S, interval: Duration, context: &Context) -> Self {
        Self { source, interval, clock: context.clock.clone(), metrics: context.metrics.clone() }
    }

    async fn find(mut self, updates: Updates) {
        loop {
            let started = self.clock.now();
            match self.source.refresh().await {
                Ok(groups) => updates.send(groups),
                Err(error) => {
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
