//! Scrapes, pushed samples, and their results.

use std::borrow::Cow;
use std::sync::Arc;

use model::{Exemplar, Histogram, Labels, LayoutHash, Metadata, SeriesHash, TargetId, Value};
use proto::entry::StartUse;
use ring::{Routing, SiteId};

use crate::limits::RecordLimits;

/// From this feature level on, a target stays split: a scrape in fewer parts is rejected with [`Outcome::Split`].
pub const PARTS_ARE_KEPT: u32 = 2;
/// From this feature level on, layouts with refused series are requested again when the series may be accepted.
pub const REFUSED_ARE_ASKED_FOR: u32 = 2;
/// From this feature level on, [`ScrapeRow::is_buffered`] and [`ScrapeRow::failed_without_lease`] have an effect.
pub(crate) const OUTAGES: u32 = 4;
/// From this feature level on, receivers may send an out-of-order window, claims of HA pairs, and metadata.
pub const PUSH_OPTIONS: u32 = 4;
/// From this feature level on, samples that are in order for their series are stored for days, also if their time is shipped.
pub const BACKLOGS: u32 = 5;
/// From this feature level on, a final record may name series that another target continues, which get no staleness marker.
pub const CONTINUED_SERIES: u32 = 5;
/// From this feature level on, the replicas of an HA pair are not elected in turn while their interval is unknown.
pub const LONG_INTERVALS: u32 = 5;
/// From this feature level on, a sample of an HA pair is dropped only if the other replica has covered its time.
pub const COVERED_TIMES: u32 = 6;
/// From this feature level on, a failed scrape of one replica of an HA pair gives way to a successful one of the other.
pub const FAILED_SCRAPES: u32 = 7;
/// From this feature level on, a scrape has a window for late samples.
pub const LATE_SCRAPED_SAMPLES: u32 = 7;
/// From this feature level on, a record may ask for samples with the value 0 at its start timestamps.
pub const START_ZEROS: u32 = 8;
/// From this feature level on, the out-of-order window of a record also applies to its exemplars.
pub const LATE_EXEMPLARS: u32 = 8;
/// From this feature level on, pushed series with the same times share the granules that one record or cut closes.
pub const SHARED_GRANULES: u32 = 8;
/// From this feature level on, a replica of an HA pair is not elected for a scrape of which a part was dropped.
pub const WHOLE_SCRAPES: u32 = 8;
/// The feature level from which shards keep the site of each target.
pub const PLACED_SITES: u32 = 7;
/// From this feature level on, shards add up deltas.
pub const SUMMED_DELTAS: u32 = 6;
/// From this feature level on, shards take records of the kind [`ScrapeKind::Reservation`].
pub const RESERVATIONS: u32 = 6;
/// From this feature level on, a shard that is ahead of the cluster's time is rewound.
pub const REWINDS: u32 = 6;
/// From this feature level on, layouts with refused series are requested again as soon as a round has found room.
pub const PROMPT_RETRIES: u32 = 6;
/// From this feature level on, series of a target with equal timestamps of their own are stored as rows, and the timestamps may be
/// sent as runs.
pub const TIME_GROUPS: u32 = 6;
/// From this feature level on, a layout that is sent as a delta takes over the reference row of its base: [`carried_reference`].
pub const CARRIED_REFERENCES: u32 = 6;
/// From this feature level on, a leader refuses single series for lack of memory, and a series without a value takes no memory.
pub const SINGLE_REFUSALS: u32 = 9;
/// From this feature level on, a shard that is short of memory cuts and drops its samples early.
pub const EARLY_CUTS: u32 = 9;
/// From this feature level on, shards give the reasons [`COLLIDING_SAMPLE`] and [`INTERRUPTING_MARKER`].
pub const COLLISIONS: u32 = 9;
/// From this feature level on, a scraped sample with a timestamp of its own may be as old as a pushed sample.
pub const OLD_SCRAPED_SAMPLES: u32 = 9;
/// From this feature level on, a scrape may have [`Increases`].
pub const INCREASES: u32 = 9;
/// From this feature level on, [`ScrapeRow::awaits_other_parts`] has an effect.
pub const AWAITED_PARTS: u32 = 9;

/// How much older than the newest sample of its tenant a backlog may be, in ms: an outage over a long weekend fits.
pub const BACKLOG_MS: i64 = 7 * 24 * 3_600_000;

/// The reason for refusing new series of a record whose receiver has asked for that.
pub const POSTPONED: &str = "new series wait while the receiver is overloaded";

/// Prometheus' reason for rejecting a sample that is older than the newest one of its series, if the record has no window.
pub const OUT_OF_ORDER_SAMPLE: &str = "out of order sample";
/// The reason that replaces [`OUT_OF_ORDER_SAMPLE`] if the series has no gap at the sample's time, so that it has another sender.
pub const COLLIDING_SAMPLE: &str = "out of order sample that fills no gap";
/// The reason that replaces [`OUT_OF_ORDER_SAMPLE`] and [`OUT_OF_BOUNDS`] for a staleness marker if its series has continued
/// without a break.
pub const INTERRUPTING_MARKER: &str = "out of order staleness marker";
/// Prometheus' reason for rejecting a sample for its age, if the record has no window.
pub const OUT_OF_BOUNDS: &str = "out of bounds";
/// Prometheus' reason for rejecting a sample that is older than the window of its record.
pub const TOO_OLD_SAMPLE: &str = "too old sample";

/// The reason for rejecting an exemplar that is too much older than the newest one of its series.
pub const EXEMPLAR_OUT_OF_ORDER: &str = "out of order exemplar";

/// The kind of a scrape record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScrapeKind {
    /// A successful or failed scrape: series without a value in it get a staleness marker.
    Row,
    /// The target was removed from service discovery: its series get a staleness marker, except for those that the record defines
    /// ([`CONTINUED_SERIES`]). Claims no tick.
    Final,
    /// The series that the record defines are admitted or refused ahead of their first row. Stores no sample, and claims no tick.
    Reservation,
}

/// One part of one scrape: a row of values with a common timestamp, except for those with timestamps of their own.
#[derive(Clone, Debug)]
pub struct ScrapeRow<'a> {
    /// The target: its id in the whole cluster.
    pub target: TargetId,
    /// The index of the part.
    pub part: u32,
    /// The number of parts of the target: a power of two.
    pub parts: u32,
    /// The version of the scrapers' membership under which the sender owns the target.
    pub owner_epoch: u64,
    /// The planned time of the scrape, in ms, which identifies it.
    pub tick_ms: i64,
    /// The time of its samples, in ms.
    pub timestamp_ms: i64,
    /// The time between two ticks, in ms.
    pub interval_ms: i64,
    /// The kind of the record.
    pub kind: ScrapeKind,
    /// The layout of the row.
    pub layout: LayoutHash,
    /// The definition of the layout, if the sender included it.
    pub change: LayoutChange,
    /// The encoded values and the slots that have one: docs/formats/chunk.md, "row".
    pub row: &'a [u8],
    /// The hash of the reference row that the values are encoded against; 0: none.
    pub reference: u64,
    /// Whether this row is a reference for later ones.
    pub becomes_reference: bool,
    /// Slots whose samples have their own timestamps, ascending, with the offsets from `timestamp_ms`.
    pub timed: Vec<(u32, i64)>,
    /// Whether series with their own timestamps get staleness markers when they are missing from a scrape.
    pub track_timestamps_staleness: bool,
    /// How far exemplars, and samples with timestamps of their own, may be out of order, in ms.
    pub out_of_order_ms: i64,
    /// Slots that hold a histogram, ascending.
    pub histograms: Vec<(u32, Arc<Histogram>)>,
    /// The start timestamps by slot, in ms since the epoch, slots ascending; 0: unknown. A row with any of them, or with a
    /// layout definition, has all of them; other rows have those of the previous row.
    pub starts: Vec<(u32, i64)>,
    /// What the shard does with them.
    pub start_use: StartUse,
    /// The slots whose samples are increases.
    pub increases: Increases,
    /// Exemplars of slots, in any order.
    pub exemplars: Vec<(u32, SentExemplar)>,
    /// Why new series are refused; `None` if they are accepted.
    pub refuse_new_series: Option<Arc<str>>,
    /// The limits of the tenant.
    pub limits: RecordLimits,
    /// The feature level that applies: see [`PARTS_ARE_KEPT`] and [`REFUSED_ARE_ASKED_FOR`].
    pub feature_level: u32,
    /// How the record was routed.
    pub routing: Routing,
    /// The site of the target, from the feature level [`PLACED_SITES`] on.
    pub site: Option<SiteId>,
    /// Whether the sender buffers its rows during outages, so that the row may have waited for hours.
    pub is_buffered: bool,
    /// Whether the scrape failed while its scraper had no lease.
    pub failed_without_lease: bool,
    /// Whether another part of the target may still have to continue the series that a split has taken from this part.
    pub awaits_other_parts: bool,
    /// Identifies the ruler that has computed the row; 0: another sender.
    pub writer: u64,
}

/// The samples of a scrape that are increases, of which the shard stores running totals. Scrapers send the counters that they
/// have summed in this form, because the next scraper of the target would not know a total.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Increases {
    /// The slots of these samples, ascending.
    pub slots: Vec<u32>,
    /// The tick in ms since which the increases have accrued.
    pub since_tick_ms: i64,
}

/// How a record refers to its layout.
#[derive(Clone, Debug)]
pub enum LayoutChange {
    /// By its hash only: the shard should have the layout.
    Known,
    /// With the full definition.
    Defined(LayoutDefinition),
    /// With the difference from another layout of the same target and part.
    Delta {
        /// The hash of the other layout.
        base: LayoutHash,
        /// The removed slots of `base`, ascending. The remaining ones are renumbered.
        removed: Vec<u32>,
        /// The series that are appended after the remaining ones.
        appended: LayoutDefinition,
    },
}

/// The ordered series of a scrape.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LayoutDefinition {
    /// Labels that all its series share.
    pub common: Labels,
    /// The other labels of each series, without duplicates.
    pub series: Vec<Labels>,
    /// The metadata of the metric families.
    pub families: Vec<(Box<str>, Metadata)>,
}

impl LayoutDefinition {
    /// The hash of the layout that results from `base` without the slots in `removed`, and with this definition's series
    /// appended.
    pub fn hash_as_delta(&self, base: LayoutHash, removed: &[u32]) -> LayoutHash {
        let mut hash = simd::xxhash::Xxh3_128::new();
        hash.update(&base.0.to_le_bytes());
        removed.iter().for_each(|slot| hash.update(&slot.to_le_bytes()));
        hash.update(&self.hash().0.to_le_bytes());
        LayoutHash(hash.digest128())
    }

    /// The hash of this layout.
    pub fn hash(&self) -> LayoutHash {
        let mut hash = simd::xxhash::Xxh3_128::new();
        let mut text = |bytes: &[u8]| {
            hash.update(&(bytes.len() as u64).to_le_bytes());
            hash.update(bytes);
        };
        text(self.common.canonical_bytes());
        self.series.iter().for_each(|labels| text(labels.canonical_bytes()));
        for (name, metadata) in &self.families {
            [name, metadata.metric_type.as_str(), &metadata.help, &metadata.unit]
                .iter()
                .for_each(|field| text(field.as_bytes()));
        }
        LayoutHash(hash.digest128())
    }
}

/// How the pushed series of a record are appended.
#[derive(Clone, Debug, Default)]
pub struct PushOptions {
    /// Why new series are refused; `None` if they are accepted.
    pub refuse_new_series: Option<Arc<str>>,
    /// The limits of the tenant.
    pub limits: RecordLimits,
    /// How the record was routed.
    pub routing: Routing,
    /// With these, the series without labels are found by their places.
    pub references: Option<crate::References>,
    /// How much older than the tenant's newest sample the samples may be, in ms; 0: the limit of the shard applies.
    pub out_of_order_ms: i64,
    /// What the shard does with start timestamps.
    pub start_use: StartUse,
    /// The feature level that applies: see [`BACKLOGS`] and [`SUMMED_DELTAS`].
    pub feature_level: u32,
    /// The leader's wall clock, in ms.
    pub wall_ms: i64,
}

/// An exemplar as it was sent.
#[derive(Clone, Debug, PartialEq)]
pub struct SentExemplar {
    /// The exemplar.
    pub exemplar: Exemplar,
    /// Whether the exemplar has a timestamp of its own. Else it has that of its sample, which is ignored when detecting
    /// duplicates.
    pub is_timed: bool,
}

/// The outcome of a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Outcome {
    /// Stored, except for the rejected samples in the counts.
    #[default]
    Stored,
    /// The same tick was stored before.
    Duplicate,
    /// The tick is older than the window.
    TooOld,
    /// The tick is too far in the future.
    TooNew,
    /// The shard does not have the layout. The tick is not claimed.
    UnknownLayout,
    /// The shard does not have the reference row, or the referenced series. Nothing is stored.
    UnknownReference,
    /// The record is invalid.
    Malformed,
    /// A final record, or a scrape that failed without a lease, from a former owner of the target.
    Superseded,
    /// The slot was moved to another shard: nothing was stored.
    Moved,
    /// The target has more parts than the record has. The tick is not claimed.
    Split,
}

/// The result of a record, which is returned to its sender.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordResult {
    /// The outcome.
    pub outcome: Outcome,
    /// How many samples were stored.
    pub stored: u32,
    /// How many series are new.
    pub new_series: u32,
    /// Out-of-order samples that were rejected.
    pub out_of_order: u32,
    /// Samples with the timestamp of a stored sample, but another value.
    pub duplicate_timestamp: u32,
    /// Samples too old for the shard.
    pub too_old: u32,
    /// Refused series.
    pub refused_series: u32,
    /// Rejected exemplars: too long, out of order, or of refused series.
    pub refused_exemplars: u32,
    /// Why series, or else exemplars, were refused.
    pub reason: Option<Arc<str>>,
    /// The number of parts of the target; 0 if the record is not a scrape, or if the feature level is below [`PARTS_ARE_KEPT`].
    pub parts: u32,
    /// The tick, in ms, from which on all ticks are stored in this many parts, if known.
    pub parts_since_ms: Option<i64>,
    /// For pushed samples: what was rejected of which series. A series may come several times.
    pub rejected: Vec<Rejected>,
    /// For a duplicate: the [`ScrapeRow::writer`] of the part's newest tick; 0: unknown.
    pub writer: u64,
    /// Whether the shard needs more room for series of the tenant.
    pub needs_room: bool,
    /// The setting of the tenant that has refused series, if any.
    pub limit: Option<&'static str>,
    /// For a stored scrape: whether it has values of refused series.
    pub lacks_series: bool,
    /// For a scrape: one series whose sample was rejected as out of order, duplicate or too old.
    pub rejected_series: Option<Labels>,
}

/// Samples and exemplars of one series that were rejected for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejected {
    /// The series.
    pub series: SeriesHash,
    /// Why, in the words of Prometheus where it has some.
    pub reason: Cow<'static, str>,
    /// The number of floats.
    pub floats: u32,
    /// The number of histograms.
    pub histograms: u32,
    /// The number of exemplars.
    pub exemplars: u32,
}

impl Rejected {
    /// Nothing is counted yet.
    pub fn new(series: SeriesHash, reason: impl Into<Cow<'static, str>>) -> Self {
        Self { series, reason: reason.into(), floats: 0, histograms: 0, exemplars: 0 }
    }

    /// Counts a rejected sample.
    pub fn count(&mut self, value: &Value) {
        match value {
            Value::Float(_) => self.floats += 1,
            Value::Histogram(_) => self.histograms += 1,
        }
    }
}

impl RecordResult {
    /// A result without counts.
    pub fn of(outcome: Outcome) -> Self {
        Self { outcome, ..Self::default() }
    }

    /// The result of an invalid record.
    pub fn malformed(why: impl Into<Arc<str>>) -> Self {
        Self { outcome: Outcome::Malformed, reason: Some(why.into()), ..Self::default() }
    }
}

/// The hash of a reference row's values by their bits; never 0.
pub fn reference_hash(values: &[f64]) -> u64 {
    let mut hash = simd::xxhash::Xxh3_64::new();
    let mut bytes = [[0; 8]; 128];
    for some in values.chunks(bytes.len()) {
        bytes.iter_mut().zip(some).for_each(|(bytes, value)| *bytes = value.to_le_bytes());
        hash.update(bytes[..some.len()].as_flattened());
    }
    hash.digest().max(1)
}

/// The items of the slots that a delta keeps.
pub fn without_slots<T>(mut items: Vec<T>, removed: &[u32]) -> Vec<T> {
    let mut is_kept = vec![true; items.len()];
    for slot in removed.iter().map(|slot| *slot as usize).filter(|slot| *slot < items.len()) {
        is_kept[slot] = false;
    }
    let mut is_kept = is_kept.into_iter();
    items.retain(|_| is_kept.next() == Some(true));
    items
}

/// A reference row for the layout that a delta makes of its own. That has `slots` slots, and the new ones get zeros.
pub fn carried_reference(values: &[f64], removed: &[u32], slots: usize) -> Box<[f64]> {
    let mut kept = without_slots(values.to_vec(), removed);
    kept.reserve_exact(slots.saturating_sub(kept.len()));
    kept.resize(slots, 0.0);
    kept.into()
}
