//! The way of scrapes to their shards: directly, or through the disk buffer.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use distributor::RECORD_OVERHEAD;
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{RingName, TenantId};
use proto::meta::Shortfall;
use stdx::{Clock, CpuPool, Tasks};

use crate::disk_buffer::{DiskBuffer, DiskBufferConfig, OnDelivery};
use crate::flow::Flow;
use crate::metrics::DeliveryMetrics;
use crate::shipment::{PartOrder, Shipment, Shipped, ship_within};
use crate::sink::Sink;

/// How long a scrape may wait for its answer in memory, if there is a disk buffer: longer than an election takes. A process
/// that is killed loses the scrapes of this time. [`Sink::delay`] is added to it.
const LONGEST_WAIT: Duration = Duration::from_secs(5);
/// How long a stopping scraper waits until all waiting scrapes are kept.
const KEEPING_LIMIT: Duration = Duration::from_secs(1);

/// Sends scrapes. Cheap to clone.
#[derive(Clone)]
pub struct Outbox {
    sink: Arc<dyn Sink>,
    clock: Clock,
    disk: Option<Arc<DiskBuffer>>,
    /// The size of the scrapes that were sent directly, wait for their answers, and are not kept on disk.
    waiting_bytes: Arc<AtomicU64>,
    flow: Flow,
}

/// The size of one of these scrapes.
struct WaitingBytes {
    total: Arc<AtomicU64>,
    own: u64,
}

impl Drop for WaitingBytes {
    fn drop(&mut self) {
        self.total.fetch_sub(self.own, Ordering::Relaxed);
    }
}

impl Outbox {
    /// An outbox whose scrapes wait in the memory of the sink.
    pub fn new(sink: Arc<dyn Sink>, clock: Clock) -> Self {
        Self { sink, clock, disk: None, waiting_bytes: Arc::default(), flow: Flow::default() }
    }

    /// Adds a disk buffer, which one of `tasks` writes and delivers. Scrapes that an earlier process has left in it are sent first.
    ///
    /// # Errors
    /// If its folder cannot be read or written.
    pub fn with_disk_buffer(
        self,
        config: DiskBufferConfig,
        cpu: CpuPool,
        metrics: DeliveryMetrics,
        on_delivery: Option<OnDelivery>,
        tasks: &Tasks,
    ) -> io::Result<Self> {
        let disk = DiskBuffer::open(config, self.sink.clone(), self.clock.clone(), cpu, metrics, on_delivery)?;
        tasks.spawn("scraper-disk-buffer", disk.clone().run(tasks.clone()));
        Ok(Self { disk: Some(disk), ..self })
    }

    /// Whether samples wait for shards that did not accept them in time.
    pub fn has_backlog(&self) -> bool {
        self.is_on_disk() || self.sink.has_backlog()
    }

    /// Whether all scrapes are acknowledged.
    pub fn is_empty(&self) -> bool {
        self.flow.oldest_ms().is_none() && !self.is_on_disk()
    }

    /// While there is a backlog, the age of the oldest scrape that is not acknowledged, if that is known.
    pub fn backlog_age(&self) -> Option<Duration> {
        let on_disk = self.disk.as_ref().and_then(|disk| disk.oldest_ms());
        let oldest_ms = self.flow.oldest_ms().into_iter().chain(on_disk).min().filter(|_| self.has_backlog())?;
        Some(Duration::from_millis(self.clock.wall_ms().saturating_sub(oldest_ms).max(0).unsigned_abs()))
    }

    /// The rates, if scrapes are delivered more slowly than they are made. It has to be called about each second.
    pub fn shortfall(&self) -> Option<Shortfall> {
        self.flow.shortfall(self.clock.now(), self.backlog_age(), self.sink.acknowledged())
    }

    /// Whether scrapes pass through the disk buffer.
    pub fn is_on_disk(&self) -> bool {
        self.disk.as_ref().is_some_and(|disk| disk.is_in_use())
    }

    /// Sends samples that do not fit into rows. They do not pass through the disk buffer.
    pub fn push(
        &self,
        tenant: &TenantId,
        ring: &RingName,
        series: &[distributor::PushedSeries],
    ) -> BoxFuture<'static, Vec<distributor::Delivery>> {
        self.sink.push(tenant, ring, series)
    }

    /// Sends the parts of a scrape: the first ones are being sent, or kept, when this returns. They may wait for those of other
    /// scrapes for a quarter of the interval.
    pub fn send(&self, shipments: Vec<Shipment>, part_order: PartOrder) -> BoxFuture<'static, Vec<Shipped>> {
        let limit = shipments.first().map_or(Duration::ZERO, |shipment| shipment.interval() / 4);
        self.send_within(shipments, part_order, limit)
    }

    pub(crate) fn send_within(
        &self,
        shipments: Vec<Shipment>,
        part_order: PartOrder,
        limit: Duration,
    ) -> BoxFuture<'static, Vec<Shipped>> {
        let own: u64 = shipments.iter().map(|shipment| shipment.size_bytes() as u64).sum();
        let record_bytes = own - (shipments.len() * RECORD_OVERHEAD) as u64;
        let in_flow = shipments.first().map(|first| self.flow.add(first.timestamp_ms(), record_bytes));
        let Some(disk) = self.disk.clone() else {
            return ship_within(self.sink.clone(), shipments, part_order, limit).inspect(|_| drop(in_flow)).boxed();
        };
        if !self.sink.is_ready() || self.waiting_bytes.load(Ordering::Relaxed) + own > disk.memory_limit() {
            disk.begin();
        }
        let copy = shipments.clone();
        let Err(shipments) = disk.keep(shipments) else {
            return async move { copy.into_iter().map(Shipment::kept).collect() }.boxed();
        };
        self.waiting_bytes.fetch_add(own, Ordering::Relaxed);
        let waiting = WaitingBytes { total: self.waiting_bytes.clone(), own };
        let mut sent = ship_within(self.sink.clone(), shipments, part_order, limit);
        let clock = self.clock.clone();
        let longest_wait = LONGEST_WAIT + self.sink.delay();
        async move {
            let _in_flow = in_flow;
            tokio::select! {
                shipped = &mut sent => return shipped,
                () = disk.begun() => {}
                () = clock.sleep(longest_wait) => disk.begin(),
            }
            // The scrape is kept, too: if this process ends before there is an answer, the next one sends it again. If the use
            // of the files has ended meanwhile, so has the outage.
            drop(disk.keep(copy));
            drop(waiting);
            sent.await
        }
        .boxed()
    }

    /// Delivers what is kept on disk, for at most `limit`. What can't be delivered stays on disk. Scrapes may be sent meanwhile.
    pub async fn drain(&self, limit: Duration) {
        let Some(disk) = &self.disk else { return };
        if self.waiting_bytes.load(Ordering::Relaxed) > 0 {
            disk.begin();
            let kept = async {
                while self.waiting_bytes.load(Ordering::Relaxed) > 0 {
                    self.clock.sleep(Duration::from_millis(10)).await;
                }
            };
            if self.clock.timeout(KEEPING_LIMIT, kept).await.is_none() {
                tracing::warn!("not all scrapes that wait for their answers could be kept on disk");
            }
        }
        disk.drain(limit).await;
    }
}
