//! The distributor.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use chunk::EncodeError;
use model::{RingName, ShardId, TenantId};
use proto::entry::Record;
use record::PushedBatch;
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;
use tokio::sync::oneshot;
use transport::Nodes;

use crate::batch::{Delivery, Dropped, Outgoing, Routed, Supplement, Waiting};
use crate::buffer::Buffer;
use crate::config::Config;
use crate::delivery::Shared;
use crate::lane::Lanes;
use crate::link::{Acknowledged, Links};
use crate::metrics::Metrics;
use crate::moved::start_sender;
use crate::pushed::{self, Encoded, Envelope, Naming, PushSettings, PushedSeries, Source};
use crate::route::Routes;
use crate::slot_order::SlotOrder;
use crate::unreached::Unreached;

/// A longer delay of an uplink counts as waiting, so that a backlog is reported before its ring is late.
const LONGEST_USUAL_DELAY: Duration = Duration::from_secs(3);

/// Delivers records to the leaders of their shards. Cheap to clone; clones share one buffer.
#[derive(Clone)]
pub struct Distributor {
    shared: Arc<Shared>,
    rng: Rng,
    linger: Duration,
}

/// A future of the outcomes of several records, in their order.
///
/// It completes when each record was answered or dropped. Dropping the future does not cancel the delivery, except
/// that the records of a client's push may then be withdrawn.
#[derive(Debug)]
pub struct Appended {
    pending: std::vec::IntoIter<oneshot::Receiver<Delivery>>,
    next: Option<oneshot::Receiver<Delivery>>,
    done: Vec<Delivery>,
}

impl Distributor {
    /// Creates a distributor that uses the connections of this process. Its tasks stop with those of `tasks`.
    pub fn new(
        config: Config,
        nodes: Nodes,
        routes: Arc<dyn Routes>,
        clock: Clock,
        rng: Rng,
        registry: &Registry,
        tasks: &Tasks,
    ) -> Self {
        let metrics = Metrics::register(registry, config.buffer.bytes());
        let tasks = tasks.child();
        let links = Links::new(nodes, clock.clone(), config, tasks.clone());
        let shared = Shared {
            buffer: Buffer::new(config, clock.clone(), metrics.clone()),
            order: SlotOrder::new(Lanes::new(links.is_over_uplink())),
            unreached: Unreached::new(links.clone(), routes.clone(), clock.clone(), tasks.clone()),
            links,
            routes,
            metrics,
            clock,
            tasks,
        };
        Self { shared: Arc::new(shared), rng, linger: config.linger }
    }

    /// Whether the shard map is loaded. Before that, records are dropped.
    pub fn is_ready(&self) -> bool {
        self.shared.routes.shard_map().is_some()
    }

    /// The label that names sites; the default until the shard map is loaded.
    pub fn site_label(&self) -> ring::SiteLabel {
        self.shared.routes.shard_map().map(|map| map.sites.label.clone()).unwrap_or_default()
    }

    /// The used share of the buffer, from 0 to 1. When it is full, the oldest records are dropped: a producer whose clients repeat
    /// their requests should refuse them before that.
    pub fn fill_ratio(&self) -> f64 {
        self.shared.buffer.fill_ratio()
    }

    /// Makes room by removing the queued records of clients' pushes whose futures were dropped.
    pub fn withdraw_abandoned_pushes(&self) {
        self.shared.buffer.withdraw_abandoned();
    }

    /// How long the oldest record that is being sent has waited for its answer, without the delay of an uplink; zero if there is none.
    pub fn longest_wait(&self) -> Duration {
        self.shared.buffer.longest_wait().saturating_sub(self.delay().min(LONGEST_USUAL_DELAY))
    }

    /// How much longer a record may take because it leaves this network: about two round trips over an uplink, and otherwise zero.
    pub fn delay(&self) -> Duration {
        self.shared.links.delay()
    }

    /// The size of the records that were sent to a gateway, and have not arrived yet.
    pub fn bytes_on_uplink(&self) -> u64 {
        self.shared.links.bytes_on_uplink()
    }

    /// Whether a stream for batches is open, or is being opened.
    pub fn has_stream(&self) -> bool {
        self.shared.links.has_stream()
    }

    /// What shards have answered so far.
    pub fn acknowledged(&self) -> Acknowledged {
        self.shared.links.acknowledged()
    }

    /// Queues records for delivery. They are delivered even if the returned future is dropped.
    ///
    /// Records of one tenant and slot are first sent in the order in which they were appended. Outcomes such as
    /// [`Outcome::UnknownLayout`](proto::entry::Outcome::UnknownLayout) are answers: the caller has to send such a record again
    /// with the missing data, unless it has an [`Outgoing::repair`].
    pub fn append(&self, records: Vec<Outgoing>) -> Appended {
        self.append_within(records, Duration::ZERO)
    }

    /// Like [`Self::append`], for records that may wait up to `limit` before they are sent.
    ///
    /// They wait for the next multiple of a period by the wall clock. So the records of all shards and of all processes arrive
    /// together, and share messages, Raft entries and syncs.
    pub fn append_within(&self, records: Vec<Outgoing>, limit: Duration) -> Appended {
        let map = self.shared.routes.shard_map();
        let now = self.shared.clock.now();
        let routed = |Outgoing { slot, mut record, samples, repair }| {
            let repair = repair.map(Supplement::Scrape);
            let Some(map) = &map else { return (None, Routed { by: 0, queued: None }, (record, samples), repair) };
            let (queued, route) = self.shared.order.join(&record, slot, map, now);
            route.to.write_into(&mut record);
            (Some(route.to.shard), Routed { by: route.map_epoch, queued: Some(queued) }, (record, samples), repair)
        };
        self.deliver(records.into_iter().map(routed), limit)
    }

    /// Queues pushed samples for delivery, in one record for each shard if they fit. Otherwise like [`Self::append`]. `ring` is that
    /// of this process.
    ///
    /// # Errors
    /// If a histogram is inconsistent. Nothing is queued then.
    pub fn push(&self, tenant: &TenantId, ring: &RingName, series: &[PushedSeries]) -> Result<Appended, EncodeError> {
        let envelope =
            Envelope { tenant, ring: ring.as_str(), settings: PushSettings::default(), naming: Naming::Labels };
        self.push_as(envelope, &Arc::new(pushed::batch_of(series)))
    }

    /// Like [`Self::push`], with settings. The records have labels only for the series that their shards lack, and take them from the
    /// batch. So the caller keeps the batch while it waits for the outcomes.
    ///
    /// # Errors
    /// If a histogram is inconsistent. Nothing is queued then.
    pub fn push_batch(
        &self,
        tenant: &TenantId,
        ring: &RingName,
        series: &Arc<PushedBatch>,
        settings: PushSettings,
    ) -> Result<Appended, EncodeError> {
        let naming = if self.sends_fingerprints() { Naming::Fingerprints } else { Naming::Labels };
        self.push_as(Envelope { tenant, ring: ring.as_str(), settings, naming }, series)
    }

    /// Whether shards get pushed series by their fingerprints. On an uplink these would save no bytes, and a gateway needs the labels.
    pub fn sends_fingerprints(&self) -> bool {
        !self.shared.links.is_over_uplink()
    }

    fn push_as(&self, envelope: Envelope<'_>, series: &Arc<PushedBatch>) -> Result<Appended, EncodeError> {
        let map = self.shared.routes.shard_map();
        let routed = Routed { by: map.as_ref().map_or(0, |map| map.epoch), queued: None };
        let records: Vec<(Option<ShardId>, Encoded)> = match map {
            Some(map) => pushed::routed(envelope, series, &map)?.into_iter().map(|(to, it)| (Some(to), it)).collect(),
            None => pushed::records(envelope, (0..).zip(series.iter()))?.into_iter().map(|it| (None, it)).collect(),
        };
        let queued = |(shard, Encoded { record, samples, positions })| {
            let has_fingerprints = envelope.naming == Naming::Fingerprints;
            let labels = has_fingerprints.then(|| Supplement::Labels(Source::new(series, positions)));
            (shard, routed.clone(), (record, samples), labels)
        };
        Ok(self.deliver(records.into_iter().map(queued), Duration::ZERO))
    }

    /// Queues records for their shards. Records without a known shard are dropped.
    fn deliver(
        &self,
        records: impl ExactSizeIterator<Item = (Option<ShardId>, Routed, (Record, u32), Option<Supplement>)>,
        limit: Duration,
    ) -> Appended {
        let now = self.shared.clock.now();
        let due = now + delay(self.shared.clock.wall_ms(), self.linger, limit);
        let mut pending = Vec::with_capacity(records.len());
        for (shard, routed, (record, samples), supplement) in records {
            let since = routed.queued.as_ref().map_or(now, |queued| queued.since);
            let (mut waiting, delivery) = Waiting::new(routed, record, samples, since, due);
            waiting.supplement = supplement;
            pending.push(delivery);
            let Some(shard) = shard else {
                self.shared.buffer.drop_record(waiting, Dropped::NoShardMap);
                continue;
            };
            let lane = waiting.lane_in(shard);
            let is_new = self.shared.buffer.push(lane, waiting);
            if is_new {
                start_sender(&self.shared, &self.rng, lane);
            }
        }
        Appended::of(pending)
    }

    /// Waits until all records are answered, for at most `limit`, and stops. Remaining records are dropped and counted.
    ///
    /// All producers of records must have stopped before.
    pub async fn drain(&self, limit: Duration) {
        let Shared { buffer, clock, tasks, .. } = &*self.shared;
        if clock.timeout(limit, buffer.emptied()).await.is_none() {
            tracing::warn!("timed out delivering records");
        }
        tasks.stop();
        tasks.wait().await;
        buffer.stop();
    }
}

/// The time from `wall_ms` to the end of the longest period within `limit`; `linger` if there is none. Each period is half of the
/// one before, so that records with different limits are sent together too.
fn delay(wall_ms: i64, linger: Duration, limit: Duration) -> Duration {
    let periods = [1, 2, 4, 8, 16].map(|share| Config::PERIOD / share);
    let Some(period) = periods.into_iter().find(|period| *period <= limit) else { return linger };
    let period_ms = period.as_millis() as i64;
    Duration::from_millis((period_ms - wall_ms.rem_euclid(period_ms)).unsigned_abs())
}

impl Appended {
    pub(crate) fn of(pending: Vec<oneshot::Receiver<Delivery>>) -> Self {
        Self { pending: pending.into_iter(), next: None, done: Vec::new() }
    }
}

impl Future for Appended {
    type Output = Vec<Delivery>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = &mut *self;
        loop {
            let Some(next) = &mut this.next else {
                this.next = this.pending.next();
                if this.next.is_none() {
                    return Poll::Ready(std::mem::take(&mut this.done));
                }
                continue;
            };
            // The sender is dropped without an outcome only when the process stops.
            let delivery = ready!(Pin::new(next).poll(cx)).unwrap_or(Err(Dropped::Stopped));
            this.done.push(delivery);
            this.next = None;
        }
    }
}
