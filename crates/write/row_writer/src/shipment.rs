//! The rows of a result on their way to their shards.

mod repair;
mod split;
mod stored;
mod tree;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use distributor::{Delivery, Dropped, Outgoing, Repair};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{Labels, LayoutHash, RingName, TargetId, TenantId};
use proto::entry::{self, Outcome, Record, RecordAnswer, ScrapeKind, record};

pub(crate) use stored::{InvalidRecord, StoredRecord, layout_of};
pub(crate) use tree::ReportedParts;

use self::repair::{QueuedExchange, REPAIRS};
use crate::definition::{Definition, LayoutState};
use crate::handshake::{Exchange, Reply};
use crate::numbers::Stamp;
use crate::row::PartRow;
use crate::sink::Sink;

/// The common header of all parts of a result.
#[derive(Clone, Debug)]
pub struct Header {
    /// The ring of the writer.
    pub ring: RingName,
    /// The feature level of the writer; may be 0 unless the records may wait for hours.
    pub feature_level: u32,
    /// The tenant of the series.
    pub tenant: TenantId,
    /// The target.
    pub target: TargetId,
    /// The site for which a ruler has computed the rows.
    pub site: Option<Arc<str>>,
    /// The membership version in which the writer owns the target.
    pub owner_epoch: u64,
    /// The time between two ticks, in ms.
    pub interval_ms: i64,
    /// Whether the rows are of a scrape that failed while the scraper had no lease.
    pub failed_without_lease: bool,
    /// See [`ComputedSeries::written_by`](crate::ComputedSeries::written_by); 0: not named.
    pub writer: u64,
    /// The times.
    pub stamp: Stamp,
}

/// The order in which the parts of a result are sent: see [`TargetRows::part_order`](crate::TargetRows::part_order).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartOrder {
    /// All at once.
    Together,
    /// Each part once the part that it was split off from is stored.
    AfterParents,
}

/// One part of a result.
#[derive(Clone, Debug)]
pub struct Shipment {
    header: Header,
    part: u32,
    parts: u32,
    outgoing: Outgoing,
    /// `None` for a final record.
    exchange: Option<Exchange>,
    /// Set while a row is being sent.
    queued: Option<Arc<QueuedExchange>>,
}

/// The outcome of a part of a result.
#[derive(Clone, Debug)]
pub struct Shipped {
    /// The target.
    pub target: TargetId,
    /// The number of the part.
    pub part: u32,
    /// The times of the result.
    pub stamp: Stamp,
    /// The number of samples in the row.
    pub samples: u32,
    /// `None` if it is kept on disk, to be delivered later.
    pub delivery: Option<Delivery>,
    pub(crate) reply: Reply,
}

impl Shipped {
    /// The number of parts of the target, if the shard has reported it.
    pub fn reported_parts(&self) -> Option<u32> {
        self.reply.reported_parts.map(|reported| reported.parts)
    }

    /// Whether the row was sent with its whole layout, so that the shard's answer covers all its series.
    pub fn has_whole_layout(&self) -> bool {
        self.reply.exchange.as_ref().is_some_and(Exchange::has_definition)
    }

    /// Whether the shard of its part has answered that it has the tick.
    pub(crate) fn is_stored(&self) -> bool {
        // A part that was given up has the outcome of its parent, without a number of parts.
        self.reply.reported_parts.is_some() && matches!(self.reply.outcome, Some(Outcome::Stored | Outcome::Duplicate))
    }

    /// Whether no shard has its tick, or will get it.
    pub(crate) fn is_lost(&self) -> bool {
        self.delivery.is_some() && !matches!(self.reply.outcome, Some(Outcome::Stored | Outcome::Duplicate))
    }

    /// Whether it was dropped for a reason that passes.
    pub(crate) fn may_be_sent_again(&self) -> bool {
        matches!(self.delivery, Some(Err(Dropped::BufferFull | Dropped::NoShardMap | Dropped::Stopped)))
    }
}

impl Shipment {
    /// The rows of a result.
    pub fn rows(header: &Header, rows: Vec<PartRow>) -> Vec<Self> {
        let parts = rows.len() as u32;
        (0u32..).zip(rows).map(|(part, row)| Self::row(header, part, parts, row)).collect()
    }

    fn row(header: &Header, part: u32, parts: u32, row: PartRow) -> Self {
        let outgoing = outgoing(header, scrape_of_row(header, part, parts, &row), row.samples);
        Self { header: header.clone(), part, parts, outgoing, exchange: Some(Exchange::new(row)), queued: None }
    }

    /// The records that end the series of all parts of a target, except for those that another target continues.
    pub fn final_records(header: &Header, parts: u32, continued: &[Labels]) -> Vec<Self> {
        let mut of_parts = vec![Vec::new(); parts as usize];
        continued.iter().for_each(|labels| of_parts[ring::part_of(labels, parts) as usize].push(labels));
        let shipment = |(part, continued): (u32, Vec<&Labels>)| {
            let definition = (!continued.is_empty()).then(|| Definition::new(&continued, &[]).message().clone());
            let scrape = entry::Scrape { kind: ScrapeKind::Final.into(), definition, ..scrape(header, part, parts) };
            Self {
                header: header.clone(),
                part,
                parts,
                outgoing: outgoing(header, scrape, 0),
                exchange: None,
                queued: None,
            }
        };
        (0..).zip(of_parts).map(shipment).collect()
    }

    /// Replaces the timestamps of the record by runs, if these are shorter.
    fn pack_times(&mut self) {
        if let Some(record::Record::Scrape(scrape)) = &mut self.outgoing.record.record {
            ::record::pack_times(scrape);
        }
    }

    /// Changes a row into a reservation of its series.
    pub(crate) fn into_reservation(mut self) -> Self {
        if let Some(record::Record::Scrape(scrape)) = &mut self.outgoing.record.record {
            scrape.set_kind(ScrapeKind::Reservation);
        }
        self.outgoing.samples = 0;
        self
    }

    /// The record, and its outcome if a shard stores it. For benchmarks, which have no shard.
    pub fn into_record(mut self) -> (Record, Shipped) {
        let record = std::mem::take(&mut self.outgoing.record);
        (record, self.shipped(Ok(RecordAnswer { outcome: Outcome::Stored.into(), ..RecordAnswer::default() })))
    }

    /// The record to send. Rows must be stored in order, so the sink may repair them itself.
    fn begin_sending(&mut self) -> Outgoing {
        self.queued = self.exchange.clone().map(|exchange| Arc::new(QueuedExchange::new(exchange)));
        Outgoing { repair: self.queued.clone().map(|queued| queued as Arc<dyn Repair>), ..self.outgoing.clone() }
    }

    /// Resends the record with the data that its shard lacked, up to the limit. Returns the last outcome.
    async fn repair(&mut self, mut delivery: Delivery, sink: &dyn Sink) -> Delivery {
        let made = match (self.queued.take(), &mut self.exchange, &mut self.outgoing.record.record) {
            (Some(queued), Some(exchange), Some(record::Record::Scrape(scrape))) => queued.replay(exchange, scrape),
            _ => 0,
        };
        for _ in made..REPAIRS {
            let Ok(outcome) = delivery.as_ref().map(RecordAnswer::outcome) else { break };
            let Some(exchange) = &mut self.exchange else { break };
            let Some(record::Record::Scrape(scrape)) = &mut self.outgoing.record.record else { break };
            if !exchange.on_outcome(outcome, scrape) {
                break;
            }
            let deliveries = sink.append(vec![self.outgoing.clone()]).await;
            delivery = deliveries.into_iter().next().unwrap_or(delivery);
        }
        delivery
    }

    /// Splits the record if its shard has reported that the target has more parts: the first result replaces it, the others
    /// were split off from it.
    fn split(&self, delivery: &Delivery) -> Option<Vec<Self>> {
        let answer = delivery.as_ref().ok().filter(|answer| answer.outcome() == Outcome::Split)?;
        let Some(record::Record::Scrape(scrape)) = &self.outgoing.record.record else { return None };
        if answer.parts <= self.parts || !answer.parts.is_power_of_two() {
            return None;
        }
        let whole = self.exchange.as_ref()?;
        let rows = split::split(scrape, whole.row(), answer.parts);
        let pieces = rows.into_iter().map(|(part, row)| Self::row(&self.header, part, answer.parts, row));
        let is_reservation = scrape.kind() == ScrapeKind::Reservation;
        let mut pieces: Vec<Self> =
            pieces.map(|row| if is_reservation { row.into_reservation() } else { row }).collect();
        if let Some(first) = &mut pieces[0].exchange {
            first.set_split_from(whole);
        }
        Some(pieces)
    }

    pub(crate) fn tenant(&self) -> &TenantId {
        &self.header.tenant
    }

    pub(crate) fn timestamp_ms(&self) -> i64 {
        self.header.stamp.timestamp_ms
    }

    pub(crate) fn interval(&self) -> Duration {
        Duration::from_millis(self.header.interval_ms.unsigned_abs())
    }

    /// Its outcome.
    pub(crate) fn shipped(self, delivery: Delivery) -> Shipped {
        let answer = delivery.as_ref().ok();
        let reply = Reply {
            exchange: self.exchange,
            outcome: answer.map(RecordAnswer::outcome),
            reported_parts: answer.and_then(ReportedParts::by),
        };
        let part = self.part;
        let stamp = self.header.stamp;
        let samples = self.outgoing.samples;
        Shipped { target: self.header.target, part, stamp, samples, reply, delivery: Some(delivery) }
    }

    /// The outcome if it is kept on disk.
    pub(crate) fn kept(self) -> Shipped {
        let part = self.part;
        let stamp = self.header.stamp;
        let samples = self.outgoing.samples;
        let reply = Reply { exchange: self.exchange, outcome: None, reported_parts: None };
        Shipped { target: self.header.target, part, stamp, samples, reply, delivery: None }
    }
}

/// Sends the parts of a result: the first ones are being sent when this returns.
pub fn ship(sink: Arc<dyn Sink>, shipments: Vec<Shipment>, part_order: PartOrder) -> BoxFuture<'static, Vec<Shipped>> {
    ship_within(sink, shipments, part_order, Duration::ZERO)
}

/// Like [`ship`], but the first parts may wait for other records up to `limit`.
pub(crate) fn ship_within(
    sink: Arc<dyn Sink>,
    mut shipments: Vec<Shipment>,
    part_order: PartOrder,
    limit: Duration,
) -> BoxFuture<'static, Vec<Shipped>> {
    shipments.iter_mut().for_each(Shipment::pack_times);
    let is_due = |shipment: &Shipment| part_order == PartOrder::Together || tree::parent(shipment.part).is_none();
    let (mut due, waiting): (Vec<Shipment>, Vec<Shipment>) = shipments.into_iter().partition(is_due);
    let first = sink.append_within(records_of(&mut due), limit);
    async move {
        let answered = due.into_iter().zip(first.await).collect();
        Shipping { sink, answered, waiting, shipped: Vec::new() }.finish().await
    }
    .boxed()
}

/// The parts of a result that is being sent.
struct Shipping {
    sink: Arc<dyn Sink>,
    answered: Vec<(Shipment, Delivery)>,
    /// Parts that wait for the one from which they were split off.
    waiting: Vec<Shipment>,
    shipped: Vec<Shipped>,
}

impl Shipping {
    async fn finish(mut self) -> Vec<Shipped> {
        while let Some((mut shipment, delivery)) = self.answered.pop() {
            let delivery = shipment.repair(delivery, &*self.sink).await;
            if let Some(pieces) = shipment.split(&delivery) {
                let (first, others): (Vec<_>, Vec<_>) =
                    pieces.into_iter().partition(|piece| piece.part == shipment.part);
                self.waiting.extend(others);
                self.send(first).await;
                continue;
            }
            let tick_ms = shipment.header.stamp.tick_ms;
            if delivery.as_ref().is_ok_and(|answer| tree::is_split(answer, shipment.parts, tick_ms)) {
                let is_due = |other: &mut Shipment| tree::parent(other.part) == Some(shipment.part);
                let due = self.waiting.extract_if(.., is_due).collect();
                self.send(due).await;
            } else {
                self.give_up_split_off(shipment.part, &delivery);
            }
            self.shipped.push(shipment.shipped(delivery));
        }
        debug_assert!(self.waiting.is_empty(), "each part was split off from one that was sent");
        self.shipped
    }

    async fn send(&mut self, mut due: Vec<Shipment>) {
        if !due.is_empty() {
            let deliveries = self.sink.append(records_of(&mut due)).await;
            self.answered.extend(due.into_iter().zip(deliveries));
        }
    }

    /// Parts that were split off from a part share its outcome, because the tick is stored in fewer parts, or not at all.
    fn give_up_split_off(&mut self, part: u32, delivery: &Delivery) {
        let delivery = delivery.as_ref().map_err(|dropped| *dropped);
        let delivery = delivery.map(|answer| RecordAnswer { outcome: answer.outcome, ..RecordAnswer::default() });
        let is_split_off = |other: &mut Shipment| {
            let above = std::iter::successors(tree::parent(other.part), |part| tree::parent(*part));
            above.into_iter().any(|parent| parent == part)
        };
        let given_up = self.waiting.extract_if(.., is_split_off);
        self.shipped.extend(given_up.map(|shipment| shipment.shipped(delivery.clone())));
    }
}

fn records_of(shipments: &mut [Shipment]) -> Vec<Outgoing> {
    shipments.iter_mut().map(Shipment::begin_sending).collect()
}

fn outgoing(header: &Header, scrape: entry::Scrape, samples: u32) -> Outgoing {
    let ring = header.ring.as_str().to_owned();
    let tenant = header.tenant.as_str().to_owned();
    let slot = ring::slot_of_target(header.target.in_ring(&ring), scrape.part);
    let record = Record {
        tenant,
        record: Some(record::Record::Scrape(scrape)),
        ring,
        site: header.site.as_deref().unwrap_or_default().to_owned(),
        feature_level: header.feature_level,
        ..Record::default()
    };
    Outgoing { slot, record, samples, repair: None }
}

fn scrape(header: &Header, part: u32, parts: u32) -> entry::Scrape {
    entry::Scrape {
        target_id: Bytes::copy_from_slice(&header.target.0.to_be_bytes()),
        part,
        parts,
        owner_epoch: header.owner_epoch,
        failed_without_lease: header.failed_without_lease,
        writer: header.writer,
        tick_ms: header.stamp.tick_ms,
        timestamp_ms: header.stamp.timestamp_ms,
        interval_ms: header.interval_ms,
        ..entry::Scrape::default()
    }
}

fn scrape_of_row(header: &Header, part: u32, parts: u32, row: &PartRow) -> entry::Scrape {
    let extras = &row.extras;
    let mut histograms = Vec::new();
    let encoded = chunk::histograms::encode(&extras.histograms, &mut histograms);
    encoded.expect("the caller has checked and counted the histograms");
    let (definition, delta) = match &row.state {
        LayoutState::Known => (None, None),
        LayoutState::Undefined => (Some(row.definition.message().clone()), None),
        LayoutState::Changed(delta) => (None, Some(entry::LayoutDelta::clone(delta))),
    };
    let mut scrape = entry::Scrape {
        layout: hash_bytes(row.layout),
        definition,
        delta,
        row: row.row.clone(),
        reference: row.reference.as_ref().map_or(0, |reference| reference.hash),
        becomes_reference: row.becomes.is_some(),
        timed_slots: extras.timed_slots.clone(),
        timed_offsets: extras.timed_offsets.clone(),
        track_timestamps_staleness: extras.track_timestamps_staleness,
        out_of_order_window_ms: extras.out_of_order_ms,
        start_use: extras.start_use.into(),
        increase_slots: extras.increases.slots.clone(),
        increases_since_ms: extras.increases.since_tick_ms,
        awaits_other_parts: extras.awaits_other_parts,
        histogram_slots: extras.histogram_slots.clone(),
        histograms: histograms.into(),
        exemplars: extras.exemplars.clone(),
        ..scrape(header, part, parts)
    };
    if row.starts.are_sent {
        row.starts.put_into(&mut scrape);
    }
    scrape
}

fn hash_bytes(hash: LayoutHash) -> Bytes {
    Bytes::copy_from_slice(&hash.0.to_be_bytes())
}
