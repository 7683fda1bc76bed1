//! Finds the active series of a tenant, and counts them.

use std::collections::HashMap;
use std::sync::Arc;

use foldhash::fast::RandomState;
use index::{PairId, Postings, RoaringBitmap};
use model::{Labels, METRIC_NAME, Matcher, SeriesHash, TargetId, TimeRange, Timestamp, Value, is_stale};
use proto::quota::Growth;
use record::REPORT_SERIES;
use ring::Item;
use series::{Samples, Series};

use super::count::newest;
use super::reading::Reading;
use crate::encoding::bits::Bits;
use crate::encoding::error::SegmentError;
use crate::encoding::gaps::to_gaps;
use crate::encoding::granules::Granules;
use crate::store::members::NONE;
use crate::store::places::Place;
use crate::store::series_store::{SeriesStore, labels_of};
use crate::store::standalone::StandaloneSeries;
use crate::store::target::Target;
use crate::tenant::TenantHead;

/// Scrapers drop samples that are further ahead than this, in ms.
const MAX_AHEAD_MS: i64 = 600_000;
/// Ended series stay in memory for hours. They are released at once only while a shard has fewer than this many times its share.
const CHURN_FACTOR: u64 = 4;
/// Fewer new series than one in this many are the usual churn.
const NOTABLE_GROWTH: u64 = 20;
/// How many series are looked at to find the label with the most values.
const LABEL_SAMPLE: usize = 2_000;

/// Tells whether a target or series still belongs to the shard.
pub type IsOwn<'a> = &'a dyn Fn(Item<'_>) -> bool;

/// Some series of a tenant in a view.
#[derive(Clone, Debug, Default)]
pub struct Census {
    head: Arc<TenantHead>,
    series: RoaringBitmap,
    /// The series of the census whose last sample is a staleness marker, unless a scrape has failed.
    ended: RoaringBitmap,
}

/// Tells which series of a tenant have left a shard.
#[derive(Clone, Copy)]
pub struct Moves<'a> {
    /// For targets.
    pub is_own: IsOwn<'a>,
    /// For pushed series.
    pub departed: &'a Departed,
}

/// The pushed series that have left a shard. They stay the same until the next move, or until the shard drops series.
#[derive(Clone, Debug, Default)]
pub struct Departed(RoaringBitmap);

/// The series of an earlier census, without their head.
#[derive(Clone, Debug, Default)]
pub struct EarlierSeries(RoaringBitmap);

/// The series of a tenant that count for its limits.
pub(crate) fn counted_series(head: Arc<TenantHead>) -> Census {
    Census { series: head.store.matching(&[]) - &*head.quota.released, head, ended: RoaringBitmap::new() }
}

/// Keeps the `counted` series that have a sample since `since_ms`, have not moved away and are no report series.
pub(crate) fn active_series(
    counted: Census,
    granules: &Granules,
    since_ms: i64,
    moves: Option<Moves<'_>>,
) -> Result<Census, SegmentError> {
    let Census { head, mut series, mut ended } = counted;
    let reports = report_series(&head.store);
    series -= &reports;
    let is_late = |series: u32| head.quota.late.has(series, since_ms);
    let is_recent = |series: &StandaloneSeries<'_>| series.last().is_some_and(|last| last.time >= since_ms);
    let range = TimeRange::new(Timestamp(since_ms), Timestamp::MAX);
    let mut reading = Reading::new(head.clone(), granules.clone(), range).newest_only();
    let mut read = Series { labels: Labels::empty(), chunks: Vec::new() };
    let mut samples = Samples::new();
    for target in head.store.targets.iter().flatten() {
        let is_here = moves.is_none_or(|moves| (moves.is_own)(Item::Keyed(target.key())));
        let is_scraped = target.last_time.is_some_and(|last| last >= since_ms);
        let members = (0u32..).zip(target.members.series.iter().copied()).filter(|(_, id)| *id != NONE);
        // The series of a target that is down keep their places, since they are likely to return.
        let mut alive = members.clone().filter(|(member, _)| target.is_alive(*member)).peekable();
        let is_down =
            target.alive_timed.is_empty() && alive.peek().is_some() && alive.all(|(_, id)| reports.contains(id));
        let grouped = in_recent_groups(target, since_ms);
        for (member, id) in members {
            if is_here && (is_scraped && target.is_alive(member) || grouped.contains(member as usize))
                || !series.contains(id)
            {
                continue;
            }
            let is_idle = !is_scraped || target.members.dormant.get(&member).is_some_and(|last| *last < since_ms);
            // Whether the series has a recent sample, and whether the last one is a staleness marker.
            let mut has_ended = || -> Result<Option<bool>, SegmentError> {
                if let Some(last) = head.store.last_timed(target, member).filter(|last| last.time >= since_ms) {
                    return Ok(Some(is_marker(&last.value)));
                }
                if is_idle {
                    return Ok(None);
                }
                read.chunks.clear();
                reading.read(id, &mut read.chunks)?;
                let newest =
                    newest(&read, range, &mut samples).map_err(|error| SegmentError::Damaged(error.to_string()))?;
                Ok(newest.map(|(_, is_stale)| is_stale))
            };
            let has_ended = if is_here { has_ended()? } else { None };
            if has_ended == Some(true) && !is_down {
                ended.insert(id);
            }
            let is_active = is_here
                && match has_ended {
                    // No other part has continued a series that was missing at the split.
                    Some(true) => true,
                    Some(false) => !is_split_off(&head.store, target, member),
                    None if is_late(id) => !is_split_off(&head.store, target, member),
                    // A series that another part is about to continue has no sample here if its target has just moved here, or
                    // after an early drop.
                    None => !is_idle && target.is_being_split() && target.is_of_other_part(member, &head.store.index),
                };
            if !is_active {
                series.remove(id);
            }
        }
    }
    for pushed in head.store.standalone.iter().filter(|series| series.is_pushed()) {
        let has_left = moves.is_some_and(|moves| moves.departed.0.contains(pushed.id()));
        if has_left || !(is_recent(&pushed) || is_late(pushed.id())) {
            series.remove(pushed.id());
        } else if series.contains(pushed.id()) && pushed.last().is_some_and(|last| is_marker(&last.value)) {
            ended.insert(pushed.id());
        }
    }
    Ok(Census { head, series, ended })
}

/// The pushed series that belong to other shards.
pub(crate) fn departed_series(head: &TenantHead, is_own: IsOwn<'_>) -> Departed {
    let pushed = head.store.standalone.iter().filter(|series| series.is_pushed());
    let departed =
        pushed.filter(|series| !is_own(Item::Series(labels_of(&head.store.index, series.pairs()).borrowed())));
    Departed(departed.map(StandaloneSeries::id).collect())
}

/// The series that the part `part` of `parts` continues from the part `parent` of a target. If the parent has moved since the split,
/// the series of its other new parts are among them.
pub(crate) fn continued_series(head: &TenantHead, id: TargetId, parent: u32, part: u32, parts: u32) -> Vec<SeriesHash> {
    let Some(target) = head.store.by_target.get(&(id, parent)).and_then(|at| head.store.targets[*at as usize].as_ref())
    else {
        return Vec::new();
    };
    split_off_series(head, target, |labels| ring::part_of(labels, parts) == part)
}

/// The series that have left a part of a target, and still count: the members whose labels `is_wanted` accepts, and all series that
/// had left before the part moved to this head, whose labels are unknown here.
pub(crate) fn split_off_series(
    head: &TenantHead,
    target: &Target,
    is_wanted: impl Fn(&Labels) -> bool,
) -> Vec<SeriesHash> {
    let members = (0u32..).zip(&target.members.series).filter(|(member, _)| !target.is_alive(*member));
    // Report series never count, but they need memory in the other part.
    let is_report =
        |series| head.store.label_value(series, METRIC_NAME).is_some_and(|name| REPORT_SERIES.contains(&name));
    let goes_on = |series: u32| series != NONE && (!head.quota.released.contains(series) || is_report(series));
    let counted = members.filter(|(_, series)| goes_on(**series));
    let labels = counted.map(|(member, _)| target.members.labels(member, &head.store.index));
    let mut hashes: Vec<SeriesHash> = labels.filter(is_wanted).map(|labels| labels.series_hash()).collect();
    hashes.extend_from_slice(target.split_off_before_move.as_deref().unwrap_or_default());
    hashes
}

/// Members that are known to be active from the newest rows of their time groups.
fn in_recent_groups(target: &Target, since_ms: i64) -> Bits {
    // Members may have gone to another part since a row that was scraped before a split.
    let since_ms = target.parts_since.map_or(since_ms, |split_ms| since_ms.max(split_ms.saturating_add(MAX_AHEAD_MS)));
    let groups = target.time_groups.iter().filter(|group| group.last.time >= since_ms);
    groups.flat_map(|group| group.alive()).map(|member| member as usize).collect()
}

pub(super) fn is_marker(value: &Value) -> bool {
    match value {
        Value::Float(value) => is_stale(*value),
        Value::Histogram(histogram) => histogram.is_stale(),
    }
}

impl Census {
    /// The number of series.
    pub fn count(&self) -> u64 {
        self.series.len()
    }

    /// The series that pass all matchers.
    pub fn matching(&self, matchers: &[Matcher]) -> Self {
        Self {
            ended: RoaringBitmap::new(),
            head: self.head.clone(),
            series: self.head.store.matching(matchers) & &self.series,
        }
    }

    /// The values that a label has among the series, ascending, each with its number of series.
    pub fn by_value<'a>(&'a self, label: &'a str) -> impl Iterator<Item = (&'a str, u64)> {
        let values =
            self.head.store.index.labels().find(|(name, _)| *name == label).into_iter().flat_map(|(_, values)| values);
        let count = |postings: &Postings| postings.to_set().intersection_len(&self.series);
        values.map(move |(value, postings)| (value, count(postings))).filter(|(_, count)| *count > 0)
    }

    /// The series for [`proto::quota::Collect::released`]: those that count but are not among these, and the ended ones as far as
    /// the bound for churn allows. `share` is the shard's even share of the tenant's limit.
    pub fn to_release(&self, share: u64) -> Vec<u32> {
        let not_counted = self.head.store.matching(&[]) - &self.series;
        let in_memory = not_counted.difference_len(&report_series(&self.head.store));
        let room = share.max(self.series.len()).saturating_mul(CHURN_FACTOR).saturating_sub(in_memory);
        let mut released = not_counted - &*self.head.quota.released;
        released.extend(self.ended.iter().take(usize::try_from(room).unwrap_or(usize::MAX)));
        to_gaps(&released)
    }

    /// The series, for a later comparison.
    pub fn keep(&self) -> EarlierSeries {
        EarlierSeries(self.series.clone())
    }

    /// What has grown most since an earlier census; if the series have hardly grown, what is largest. `None` if there are no series.
    pub fn growth(&self, earlier: &EarlierSeries) -> Option<Growth> {
        let added = Self { ended: RoaringBitmap::new(), head: self.head.clone(), series: &self.series - &earlier.0 };
        let grown = if added.count() * NOTABLE_GROWTH < self.count() { self } else { &added };
        let (metric, count) = grown.by_value(METRIC_NAME).max_by_key(|(_, count)| *count)?;
        let in_metric = self.head.store.index.series_with(METRIC_NAME, metric).to_set() & &grown.series;
        let mut pairs: Vec<PairId> = Vec::new();
        let step = (count as usize).div_ceil(LABEL_SAMPLE);
        in_metric.iter().step_by(step).for_each(|series| self.head.store.add_pairs(series, &mut pairs));
        pairs.sort_unstable();
        pairs.dedup();
        let mut values: HashMap<&str, u64, RandomState> = HashMap::default();
        let names =
            pairs.into_iter().map(|id| &*self.head.store.index.pair(id).name).filter(|name| *name != METRIC_NAME);
        names.for_each(|name| *values.entry(name).or_default() += 1);
        let label = values.into_iter().max_by_key(|(name, count)| (*count, *name)).map_or("", |(name, _)| name);
        Some(Growth { metric: metric.to_owned(), label: label.to_owned(), series: count })
    }
}

/// The report series of all targets: of each, the last members with their names.
fn report_series(store: &SeriesStore) -> RoaringBitmap {
    let named = REPORT_SERIES.iter().flat_map(|name| store.index.series_with(METRIC_NAME, name).to_set());
    let member = |series: u32| match store.places.get(series)? {
        Place::Member { target, member } => Some((target, member, series)),
        Place::Standalone(_) | Place::Free => None,
    };
    let mut members: Vec<_> = named.filter_map(member).collect();
    members.sort_unstable();
    let by_target = members.chunk_by(|a, b| a.0 == b.0);
    by_target.flat_map(|members| members.iter().rev().take(REPORT_SERIES.len())).map(|(.., series)| *series).collect()
}

/// Whether a member belongs to another part of its target, which has had the time to continue it.
fn is_split_off(store: &SeriesStore, target: &Target, member: u32) -> bool {
    target.continued_by_ms().is_some_and(|time_ms| target.ticks.newest() >= Some(time_ms))
        && target.is_of_other_part(member, &store.index)
}
