//! Finds the series that have ended, whose memory an early drop can free.

use std::collections::BTreeMap;

use index::RoaringBitmap;
use model::{METRIC_NAME, Matcher, TenantId, TimeRange, Timestamp};
use record::REPORT_SERIES;
use ring::{Item, SiteLabel};
use simd::xxhash::{xxh3_64, xxh3_64_with_seed};

use super::census::{IsOwn, is_marker};
use crate::encoding::bits::Bits;
use crate::encoding::gaps::to_gaps;
use crate::store::members::NONE;
use crate::store::places::Place;
use crate::store::series_store::{SeriesStore, labels_of};
use crate::store::standalone::StandaloneSeries;
use crate::store::target::Target;
use crate::tenant::TenantHead;

/// A target without a row for this many intervals is silent.
const SILENT_INTERVALS: i64 = 3;

/// What the leader of a shard knows about the ends of a tenant's series, beside their staleness markers.
pub struct Endings<'a> {
    /// The present time.
    pub now: Timestamp,
    /// A pushed series has ended if no sample has arrived since this time.
    pub idle_before: Timestamp,
    /// The selectors of the tenant's deletions, each with the times of the deleted samples.
    pub deletions: Vec<(&'a [Matcher], TimeRange)>,
    /// Tells which series have not moved to another shard. `None`: no series counts as moved.
    pub is_own: Option<IsOwn<'a>>,
}

/// A series that stands for some series of a head.
#[derive(Clone, Copy, Debug)]
pub struct SampledSeries<'a> {
    /// The value of the label that names sites.
    pub site: &'a str,
    /// The value of the label `job`.
    pub job: &'a str,
    /// The name of the metric.
    pub metric: &'a str,
    /// Whether the series has ended.
    pub has_ended: bool,
    /// Whether the series has ended here because it goes on in another shard.
    pub has_moved: bool,
    /// Whether the series has ended because the scrapes of its target fail, so that it is likely to return.
    pub may_return: bool,
    /// The charges of the series that this one stands for, in units.
    pub units: u64,
}

/// Whether a series goes on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Life {
    Alive,
    /// The series is missing from the newest row of its target. The head removes it together with its last sample.
    Missing,
    /// The series goes on in another shard. The head removes it early only if the leader lists it.
    Moved,
    /// The series has ended in another way, so the head removes it early only if the leader lists it.
    Over,
}

/// Visits about one in `stride` series.
pub(crate) fn sample_series(
    head: &TenantHead,
    tenant: &TenantId,
    endings: &Endings<'_>,
    site_label: &SiteLabel,
    stride: u32,
    visit: &mut dyn FnMut(SampledSeries<'_>),
) {
    let seed = xxh3_64(tenant.as_str().as_bytes());
    // A fixed position in each block would always hit the same metric of targets with equal pages.
    let pick =
        |first: u32| first.saturating_add((xxh3_64_with_seed(&first.to_le_bytes(), seed) % u64::from(stride)) as u32);
    let mut judge = Judge::new(head, endings);
    let mut down_targets = BTreeMap::<u32, bool>::new();
    for series in (0..head.store.places.len()).step_by(stride as usize).map(pick) {
        let Some(life) = judge.life(series) else { continue };
        let has_ended = life != Life::Alive;
        let may_return = match head.store.places.get(series) {
            Some(Place::Member { target, .. }) if has_ended => {
                *down_targets.entry(target).or_insert_with(|| is_down(&head.store, target))
            }
            _ => false,
        };
        let value = |name| head.store.label_value(series, name).unwrap_or_default();
        let (site, job, metric) = (value(site_label.as_str()), value("job"), value(METRIC_NAME));
        let units = u64::from(stride) * u64::from(head.store.charges.of(series).units());
        visit(SampledSeries { site, job, metric, has_ended, has_moved: life == Life::Moved, may_return, units });
    }
}

/// Whether the newest row of the target at a place has only report series such as `up`.
fn is_down(store: &SeriesStore, at: u32) -> bool {
    let Some(target) = store.targets[at as usize].as_ref() else { return false };
    let mut alive = (0u32..).zip(&target.members.series).filter(|(member, _)| target.is_alive(*member)).peekable();
    let is_report = |series| store.label_value(series, METRIC_NAME).is_some_and(|name| REPORT_SERIES.contains(&name));
    alive.peek().is_some() && alive.all(|(_, series)| is_report(*series))
}

/// The ids of the series that only an early drop can remove, encoded as gaps.
pub(crate) fn ended_series(head: &TenantHead, endings: &Endings<'_>) -> Vec<u32> {
    let mut judge = Judge::new(head, endings);
    to_gaps(
        &(0..head.store.places.len())
            .filter(|series| matches!(judge.life(*series), Some(Life::Moved | Life::Over)))
            .collect(),
    )
}

/// Tells which series of one tenant have ended.
struct Judge<'a> {
    head: &'a TenantHead,
    endings: &'a Endings<'a>,
    /// The series that each deletion selects, with the times of the deleted samples.
    deleted: Vec<(RoaringBitmap, TimeRange)>,
    /// The place of the target that was judged last, and the members of its newest layout. The ids of a target's series are mostly
    /// consecutive.
    last_layout: Option<(u32, Bits)>,
}

impl<'a> Judge<'a> {
    fn new(head: &'a TenantHead, endings: &'a Endings<'a>) -> Self {
        let deleted =
            endings.deletions.iter().map(|(matchers, range)| (head.store.matching(matchers), *range)).collect();
        Self { head, endings, deleted, last_layout: None }
    }

    /// `None` if no series has the id.
    fn life(&mut self, series: u32) -> Option<Life> {
        match self.head.store.places.get(series)? {
            Place::Free => None,
            Place::Standalone(at) => Some(self.life_of_pushed(self.head.store.standalone.get(at)?)),
            Place::Member { target: at, member } => {
                Some(self.life_of_member(at, self.head.store.targets[at as usize].as_ref()?, member))
            }
        }
    }

    fn life_of_pushed(&self, series: StandaloneSeries<'_>) -> Life {
        let Some(last) = series.last() else { return Life::Alive };
        let idle_before_ms = self.endings.idle_before.as_ms();
        // The samples of a sender that delivers a backlog are old, but its series are not idle.
        let is_idle = last.time < idle_before_ms && !self.head.quota.late.has(series.id(), idle_before_ms);
        let has_moved =
            |is_own: IsOwn<'_>| !is_own(Item::Series(labels_of(&self.head.store.index, series.pairs()).borrowed()));
        if is_marker(&last.value) || is_idle || self.is_deleted(series.id(), last.time) {
            return Life::Over;
        }
        if self.endings.is_own.is_some_and(has_moved) { Life::Moved } else { Life::Alive }
    }

    fn life_of_member(&mut self, at: u32, target: &Target, member: u32) -> Life {
        if self.endings.is_own.is_some_and(|is_own| !is_own(Item::Keyed(target.key()))) {
            return Life::Moved;
        }
        // A deleted series returns with the next scrape, unless its target is gone for good.
        if let Some(last_ms) = target.last_time
            && last_ms.saturating_add(target.interval_ms.saturating_mul(SILENT_INTERVALS)) < self.endings.now.as_ms()
            && self.is_deleted(target.members.series[member as usize], last_ms)
        {
            return Life::Over;
        }
        // The newest layout may be that of a late row, so it does not tell which series still need a staleness marker.
        let is_in_newest_row = target.is_alive(member) || target.alive_timed.contains(member as usize);
        if is_in_newest_row || target.awaits_samples(member, &self.head.store.index) {
            return Life::Alive;
        }
        match self.head.store.last_timed(target, member) {
            Some(last) if is_marker(&last.value) || target.ended || self.has_left_page(at, target, member) => {
                Life::Over
            }
            None if !target.members.timed.contains_key(&member) => Life::Missing,
            _ => Life::Alive,
        }
    }

    /// Whether the last sample of a series is deleted.
    fn is_deleted(&self, series: u32, last_ms: i64) -> bool {
        self.deleted.iter().any(|(selected, range)| range.contains(Timestamp(last_ms)) && selected.contains(series))
    }

    /// Whether the newest layout of a target lacks a member. Series with timestamps of their own usually get no staleness marker.
    fn has_left_page(&mut self, at: u32, target: &Target, member: u32) -> bool {
        let Some(layout) = target.layouts.last() else { return false };
        self.last_layout.take_if(|(known, _)| *known != at);
        let members = || layout.slots.iter().filter(|member| **member != NONE).map(|member| *member as usize).collect();
        !self.last_layout.get_or_insert_with(|| (at, members())).1.contains(member as usize)
    }
}
