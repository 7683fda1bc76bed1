//! Computed series that go on while their shards are away, as scraped ones do.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::FEATURE_LEVEL;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use model::{Labels, RingName, TargetId, TenantId, Value};
use stdx::Tasks;
use tokio::sync::oneshot;

use super::{ComputedSeries, ComputedTick, NotStored, Stored};
use crate::shipment::Shipped;
use crate::sink::Sink;

/// The series of one target, whose results do not wait for the answers to earlier ones: they queue in the buffer of the sink.
#[derive(Debug)]
pub struct BufferedSeries {
    series: ComputedSeries,
    under_way: FuturesUnordered<oneshot::Receiver<Vec<Shipped>>>,
}

impl BufferedSeries {
    /// A target without series. `ring` is that of the processes that compute them.
    pub fn new(ring: RingName, tenant: TenantId, target: TargetId, site: Option<&str>) -> Self {
        let series = ComputedSeries { record_level: FEATURE_LEVEL, ..ComputedSeries::new(ring, tenant, target) };
        Self { series: series.of_site(site), under_way: FuturesUnordered::new() }
    }

    /// The site whose shards store the series.
    pub fn site(&self) -> Option<&str> {
        self.series.site()
    }

    /// Sends a result. One of `tasks` delivers it, even if this value is dropped. Series with the same labels must not occur.
    ///
    /// # Errors
    /// If a histogram is invalid.
    pub fn send(
        &mut self,
        sink: &Arc<dyn Sink>,
        tasks: &Tasks,
        at: ComputedTick,
        series: Vec<(Labels, Value)>,
    ) -> Result<(), NotStored> {
        if let Some(sent) = self.series.send(sink, at, series, Duration::ZERO)? {
            self.under_way.push(deliver(sent, tasks));
        }
        Ok(())
    }

    /// What became of the results that were answered since the last call. Call it before each [`Self::send`]: until it is known
    /// that the shards have the labels of the series, each result has all of them.
    pub fn take_outcomes(&mut self) -> Vec<Result<Stored, NotStored>> {
        let mut outcomes = Vec::new();
        // The budget of the calling task must not hide answers.
        while let Some(Some(answered)) = tokio::task::unconstrained(self.under_way.next()).now_or_never() {
            // There is no answer only if the process is stopping.
            outcomes.extend(answered.ok().map(|shipped| self.series.settle(shipped)));
        }
        outcomes
    }
}

fn deliver(sent: BoxFuture<'static, Vec<Shipped>>, tasks: &Tasks) -> oneshot::Receiver<Vec<Shipped>> {
    let (answer, answered) = oneshot::channel();
    // The target may have another owner by then.
    tasks.spawn_until_stopped("deliver-result", async move { drop(answer.send(sent.await)) });
    answered
}
