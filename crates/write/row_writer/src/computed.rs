//! Stores computed series, such as the results of a rule.
//!
//! A rule is a target whose series are computed instead of scraped. So each of its ticks is stored once, even if two processes
//! evaluate it, and a series ends when it is missing in a result, whichever process has evaluated the rule before.

mod buffered;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chunk::histograms::MAX_CELLS;
use distributor::Dropped;
use futures::future::BoxFuture;
use model::{Labels, RingName, TargetId, TenantId, Value};
use proto::entry::{Outcome, RecordAnswer};

use crate::numbers::{Numbers, Stamp};
use crate::row::{PartRow, Scratch};
use crate::shipment::{Header, PartOrder, Shipment, Shipped, ship, ship_within};
use crate::sink::Sink;
use crate::target_rows::{ResultSeries, TargetRows};

pub use buffered::BufferedSeries;

/// How many empty results in a row end the series of the target. More than one, because a former owner may still store a result.
const ENDS: u32 = 3;

/// The series of one target.
#[derive(Debug)]
pub struct ComputedSeries {
    ring: RingName,
    tenant: TenantId,
    target: TargetId,
    site: Option<Arc<str>>,
    writer: u64,
    /// The feature level in its records; 0 unless they may wait for hours.
    record_level: u32,
    layouts: TargetRows,
    scratch: Scratch,
    /// How many of the next empty results end the series.
    ends_left: u32,
    /// The last refusal of series of each part. A shard tries them again only at some ticks.
    refusals: BTreeMap<u32, (u32, String)>,
}

/// The time of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ComputedTick {
    /// The planned time, in ms, which identifies the result.
    pub tick_ms: i64,
    /// The time of its samples, in ms.
    pub timestamp_ms: i64,
    /// The time between two results, in ms.
    pub interval_ms: i64,
    /// The version of the membership in which this process owns the target.
    pub owner_epoch: u64,
}

/// What became of a result.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stored {
    /// Whether another [writer](ComputedSeries::written_by) is known to have stored this tick first.
    pub is_of_other_writer: bool,
    /// The number of samples that were rejected: out of order, too old, or with the time of a stored sample.
    pub rejected: u32,
    /// The number of series that were refused, and why.
    pub refused: Option<(u32, String)>,
}

/// Why a result was not stored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotStored {
    /// Its histograms are invalid.
    #[error("{0}")]
    Invalid(String),
    /// It could not be delivered.
    #[error(transparent)]
    Undelivered(#[from] Dropped),
    /// Its shard refused it.
    #[error("the result was rejected: {}", .0.as_str_name())]
    Rejected(Outcome),
}

impl ComputedSeries {
    /// A target without series. `ring` is that of the processes that compute them.
    pub fn new(ring: RingName, tenant: TenantId, target: TargetId) -> Self {
        Self {
            ring,
            tenant,
            target,
            site: None,
            writer: 0,
            record_level: 0,
            layouts: TargetRows::default(),
            scratch: Scratch::default(),
            ends_left: ENDS,
            refusals: BTreeMap::new(),
        }
    }

    /// Names this process in its results, by a number other than 0. So it can tell a repeated record of its own from that of another one.
    pub fn written_by(self, writer: u64) -> Self {
        Self { writer, ..self }
    }

    /// Stores its results in the shards of a site. A target must always have the same one.
    pub fn of_site(self, site: Option<&str>) -> Self {
        Self { site: site.map(Arc::from), ..self }
    }

    /// See [`Self::of_site`].
    pub fn site(&self) -> Option<&str> {
        self.site.as_deref()
    }

    /// Stores a result. Returns when all of it is answered. Series with the same labels must not occur.
    ///
    /// If the future is dropped, the result may still be stored. [`Self::forget`] must be called before the next one.
    ///
    /// # Errors
    /// If a histogram is invalid, or the result can't be delivered.
    pub async fn store(
        &mut self,
        sink: &Arc<dyn Sink>,
        at: ComputedTick,
        series: Vec<(Labels, Value)>,
    ) -> Result<Stored, NotStored> {
        self.store_within(sink, at, series, Duration::ZERO).await
    }

    /// Like [`Self::store`], but the result may wait for other records up to `limit`.
    ///
    /// # Errors
    /// As [`Self::store`].
    pub async fn store_within(
        &mut self,
        sink: &Arc<dyn Sink>,
        at: ComputedTick,
        series: Vec<(Labels, Value)>,
        limit: Duration,
    ) -> Result<Stored, NotStored> {
        let Some(sent) = self.send(sink, at, series, limit)? else { return Ok(Stored::default()) };
        let shipped = sent.await;
        self.settle(shipped)
    }

    /// Asks the shards to admit series ahead of the first result that has them. Returns how many they have refused, and why.
    ///
    /// # Errors
    /// If the request can't be delivered, or is rejected as a whole.
    pub async fn reserve(
        mut self,
        sink: &Arc<dyn Sink>,
        now_ms: i64,
        series: &[Labels],
    ) -> Result<Option<(u32, String)>, NotStored> {
        let header =
            self.header(ComputedTick { tick_ms: now_ms, timestamp_ms: now_ms, interval_ms: 0, owner_epoch: 0 });
        let rows = self.rows(series.iter().map(|labels| (labels.clone(), Value::Float(0.0))).collect(), header.stamp);
        let shipments = Shipment::rows(&header, rows).into_iter().map(Shipment::into_reservation).collect();
        self.settle(ship(sink.clone(), shipments, PartOrder::Together).await)?;
        let count = self.refusals.values().map(|(count, _)| count).sum();
        // A refusal for good comes first.
        let reasons = self.refusals.into_values().map(|(_, why)| why);
        Ok(reasons.min_by_key(|why| why == record::WAITS_FOR_ROOM).map(|why| (count, why)))
    }

    /// Sends a result, whose first records are being sent when this returns. `None` if there is nothing to send.
    fn send(
        &mut self,
        sink: &Arc<dyn Sink>,
        at: ComputedTick,
        series: Vec<(Labels, Value)>,
        limit: Duration,
    ) -> Result<Option<BoxFuture<'static, Vec<Shipped>>>, NotStored> {
        check_histograms(&series)?;
        let header = self.header(at);
        let (shipments, order) = if series.is_empty() {
            if self.ends_left == 0 {
                return Ok(None);
            }
            self.ends_left -= 1;
            let parts = self.layouts.part_count().max(1);
            self.layouts = TargetRows::default();
            (Shipment::final_records(&header, parts, &[]), PartOrder::Together)
        } else {
            self.ends_left = ENDS;
            let rows = self.rows(series, header.stamp);
            (Shipment::rows(&header, rows), self.layouts.part_order(at.tick_ms))
        };
        Ok(Some(ship_within(sink.clone(), shipments, order, limit)))
    }

    fn header(&self, at: ComputedTick) -> Header {
        Header {
            ring: self.ring.clone(),
            feature_level: self.record_level,
            tenant: self.tenant.clone(),
            target: self.target,
            site: self.site.clone(),
            owner_epoch: at.owner_epoch,
            interval_ms: at.interval_ms,
            failed_without_lease: false,
            writer: self.writer,
            stamp: Stamp { tick_ms: at.tick_ms, timestamp_ms: at.timestamp_ms, wall_ms: at.tick_ms },
        }
    }

    /// The rows of a result whose histograms are valid.
    fn rows(&mut self, result: Vec<(Labels, Value)>, stamp: Stamp) -> Vec<PartRow> {
        let mut series = Vec::new();
        let mut values = vec![0.0; result.len()];
        let mut histograms = Vec::new();
        for (number, (labels, value)) in result.into_iter().enumerate() {
            series.push((labels, number as u32));
            match value {
                Value::Float(value) => values[number] = value,
                Value::Histogram(histogram) => {
                    histograms.resize(values.len(), None);
                    histograms[number] = Some(histogram);
                }
            }
        }
        self.layouts.set_series(ResultSeries { series: &series, ..ResultSeries::default() });
        let numbers = Numbers { values: &values, histograms: &histograms, ..Numbers::default() };
        // No sample has a timestamp of its own, so none is dropped.
        self.layouts.rows(&numbers, stamp, &mut self.scratch).0
    }

    /// Handles the answers to a result.
    fn settle(&mut self, shipped: Vec<Shipped>) -> Result<Stored, NotStored> {
        let mut stored = Stored::default();
        for part in shipped {
            self.layouts.on_shipped(&part);
            match part.delivery {
                Some(Ok(answer)) => {
                    // Two writers may each be the first for some parts. Part 0 decides for all.
                    stored.is_of_other_writer |= part.part == 0 && ![0, self.writer].contains(&answer.writer);
                    stored.add(&answer)?;
                    if answer.refused_series > 0 {
                        self.refusals.insert(part.part, (answer.refused_series, answer.reason));
                    } else if !answer.lacks_series {
                        self.refusals.remove(&part.part);
                    }
                    if let Some((count, why)) = self.refusals.get(&part.part).filter(|_| part.samples > 0) {
                        let before = stored.refused.take().map_or(0, |(count, _)| count);
                        stored.refused = Some((before + count, why.clone()));
                    }
                }
                Some(Err(dropped)) => return Err(dropped.into()),
                None => {}
            }
        }
        Ok(stored)
    }

    /// Whether the last results were all empty, so that nothing more is sent for empty ones.
    pub fn has_ended(&self) -> bool {
        self.ends_left == 0
    }

    /// Forgets what the shards have: the next result is sent with everything that they may need.
    pub fn forget(&mut self) {
        self.layouts = TargetRows::default();
        self.ends_left = ENDS;
    }
}

impl Stored {
    fn add(&mut self, answer: &RecordAnswer) -> Result<(), NotStored> {
        match answer.outcome() {
            Outcome::Stored | Outcome::Superseded | Outcome::Duplicate => {}
            other => return Err(NotStored::Rejected(other)),
        }
        self.rejected += answer.out_of_order + answer.duplicate_timestamp + answer.too_old;
        Ok(())
    }
}

fn check_histograms(series: &[(Labels, Value)]) -> Result<(), NotStored> {
    let mut cells = 0;
    for (labels, value) in series {
        let Value::Histogram(histogram) = value else { continue };
        let checked = chunk::histograms::encode(&[&**histogram], &mut Vec::new());
        checked.map_err(|error| NotStored::Invalid(format!("the histogram of {labels}: {error}")))?;
        cells += histogram.positive_buckets.len() + histogram.negative_buckets.len() + histogram.custom_values.len();
        cells += histogram.positive_spans.len() + histogram.negative_spans.len();
    }
    if cells > MAX_CELLS {
        return Err(NotStored::Invalid(format!("histograms with {cells} buckets are too large")));
    }
    Ok(())
}
