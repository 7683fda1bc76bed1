//! Delays the scrapes of tenants that are above their rate limit, and only those.
//!
//! Shards store every scrape, and say in their answers how long the next ones of its tenant should wait. These then queue in memory,
//! and are sent in their order, a window at a time. The window doubles while answers ask for no delay, and is halved when one does.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use distributor::Dropped;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use model::TenantId;
use parking_lot::Mutex;
use stdx::{ByteSize, Clock, Instant, Tasks};
use telemetry::{Counter, Registry};
use tokio::sync::oneshot;

use crate::outbox::Outbox;
use crate::shipment::{PartOrder, Shipment, Shipped};

/// After this time a scrape is sent whatever the delay was. Its answer tells whether the limit was raised.
const LONGEST_DELAY: Duration = Duration::from_secs(60);
/// The most scrapes in a window.
const MAX_WINDOW: usize = 4096;

/// Sends scrapes through an outbox, within the rate limits of their tenants. Cheap to clone.
#[derive(Clone)]
pub struct Pacing(Arc<Inner>);

struct Inner {
    outbox: Outbox,
    clock: Clock,
    /// The memory for all queues.
    limit_bytes: u64,
    /// The tenants whose scrapes are delayed. Each has a task that sends them.
    queues: Arc<Mutex<BTreeMap<TenantId, Queue>>>,
    dropped_samples: Counter,
    tasks: Tasks,
    /// Is stopped when nothing may be delayed any more.
    delaying: Tasks,
}

struct Queue {
    until: Instant,
    scrapes: VecDeque<Delayed>,
    bytes: u64,
    has_dropped: bool,
}

struct Delayed {
    shipments: Vec<Shipment>,
    part_order: PartOrder,
    bytes: u64,
    outcome: oneshot::Sender<Vec<Shipped>>,
}

impl Delayed {
    fn samples(&self) -> u64 {
        self.shipments.iter().map(|shipment| u64::from(shipment.samples())).sum()
    }
}

impl Queue {
    fn pop(&mut self) -> Option<Delayed> {
        self.scrapes.pop_front().inspect(|scrape| self.bytes -= scrape.bytes)
    }
}

impl Pacing {
    /// `memory` is the limit for all delayed scrapes. Above it, the oldest ones of the tenant with the most are dropped.
    pub fn new(outbox: Outbox, memory: ByteSize, clock: Clock, registry: &Registry, tasks: &Tasks) -> Self {
        let queues = Arc::<Mutex<BTreeMap<TenantId, Queue>>>::default();
        let measured = queues.clone();
        let help = "Scraped samples that wait because their tenant is above its ingestion_rate";
        registry.register_measured("tenant_delayed_samples", help, ["tenant"], move || {
            let samples = |queue: &Queue| queue.scrapes.iter().map(Delayed::samples).sum::<u64>() as f64;
            measured.lock().iter().map(|(tenant, queue)| ([tenant.to_string()], samples(queue))).collect()
        });
        let help = "Total number of delayed samples that were dropped because too many were waiting";
        let dropped_samples = registry.register("scraper_delayed_dropped_samples", help, Counter::default());
        let limit_bytes = memory.bytes();
        let delaying = tasks.child();
        Self(Arc::new(Inner { outbox, clock, limit_bytes, queues, dropped_samples, tasks: tasks.clone(), delaying }))
    }

    /// Like [`Outbox::send`], but the scrape may wait behind earlier ones of its tenant.
    pub fn send(&self, shipments: Vec<Shipment>, part_order: PartOrder) -> BoxFuture<'static, Vec<Shipped>> {
        let Some(tenant) = shipments.first().map(|shipment| shipment.tenant().clone()) else {
            return self.0.outbox.send(shipments, part_order);
        };
        let mut queues = self.0.queues.lock();
        let Some(queue) = queues.get_mut(&tenant) else {
            drop(queues);
            let sent = self.0.outbox.send(shipments, part_order);
            let pacing = self.clone();
            return sent.inspect(move |shipped| _ = pacing.note(&tenant, shipped)).boxed();
        };
        let bytes = shipments.iter().map(|shipment| shipment.size_bytes() as u64).sum();
        let (outcome, shipped) = oneshot::channel();
        queue.bytes += bytes;
        queue.scrapes.push_back(Delayed { shipments, part_order, bytes, outcome });
        self.make_room(&mut queues);
        // There is no outcome if the process stops first.
        shipped.map(Result::unwrap_or_default).boxed()
    }

    /// Sends all scrapes at once from now on, before the process ends.
    pub fn stop_delaying(&self) {
        self.0.delaying.stop();
    }

    fn make_room(&self, queues: &mut BTreeMap<TenantId, Queue>) {
        while queues.values().map(|queue| queue.bytes).sum::<u64>() > self.0.limit_bytes
            && let Some((tenant, largest)) = queues.iter_mut().max_by_key(|(_, queue)| queue.bytes)
            && let Some(oldest) = largest.pop()
        {
            if !std::mem::replace(&mut largest.has_dropped, true) {
                tracing::error!(%tenant, "too many scrapes wait for the tenant's ingestion_rate; the oldest are dropped");
            }
            self.0.dropped_samples.inc_by(oldest.samples());
            let shipped = oldest.shipments.into_iter().map(|shipment| shipment.shipped(Err(Dropped::BufferFull)));
            // The loop of the target may have ended.
            drop(oldest.outcome.send(shipped.collect()));
        }
    }

    /// Begins or extends the delay of a tenant if an answer asks for that, and returns whether one does.
    fn note(&self, tenant: &TenantId, shipped: &[Shipped]) -> bool {
        let answers = shipped.iter().filter_map(|shipped| shipped.delivery.as_ref()?.as_ref().ok());
        let Some(delay_ms @ 1..) = answers.map(|answer| answer.delay_ms).max() else { return false };
        let until = self.0.clock.now() + LONGEST_DELAY.min(Duration::from_millis(delay_ms));
        let mut queues = self.0.queues.lock();
        if let Some(queue) = queues.get_mut(tenant) {
            queue.until = queue.until.max(until);
        } else {
            queues.insert(tenant.clone(), Queue { until, scrapes: VecDeque::new(), bytes: 0, has_dropped: false });
            self.0.tasks.spawn_until_stopped("delayed-scrapes", self.clone().release(tenant.clone()));
        }
        true
    }

    /// Sends the queue of a tenant until it is empty and its delay is over.
    async fn release(self, tenant: TenantId) {
        let Inner { outbox, clock, queues, delaying, .. } = &*self.0;
        let mut window = 1;
        loop {
            let until = queues.lock().get(&tenant).map_or_else(|| clock.now(), |queue| queue.until);
            let count = tokio::select! {
                biased;
                () = delaying.stopped() => usize::MAX,
                () = clock.sleep_until(until) => window,
            };
            let due: Vec<Delayed> = {
                let mut queues = queues.lock();
                let Some(queue) = queues.get_mut(&tenant).filter(|queue| !queue.scrapes.is_empty()) else {
                    queues.remove(&tenant);
                    return;
                };
                std::iter::from_fn(|| queue.pop()).take(count).collect()
            };
            let is_full = due.len() == window;
            let sent = due.into_iter().map(|Delayed { shipments, part_order, outcome, .. }| {
                outbox.send_within(shipments, part_order, Duration::ZERO).map(|shipped| {
                    let is_delayed = self.note(&tenant, &shipped);
                    drop(outcome.send(shipped));
                    is_delayed
                })
            });
            if join_all(sent).await.contains(&true) {
                window = window.div_ceil(2);
            } else if is_full {
                window = MAX_WINDOW.min(window * 2);
            }
        }
    }
}
