//! The share of a tenant's series limits that a shard has: docs/adr/0014-series-limits.md.
//!
//! A series counts unless it is *released*. To begin to count, it takes *room*, which only a *round* of all shards adds. So the
//! series that count and the rooms of all shards together never exceed a limit.
//!
//! A round has two steps in each shard. [`Quota::collect`] releases the idle series and stops admitting others, so that the series
//! can be counted. [`Quota::grant`] then gives the shard its share of what is left.

use std::ops::Range;
use std::sync::Arc;

use index::RoaringBitmap;
use model::LabelsRef;
use proto::quota;
use record::{RecordLimits, RecordResult, SeriesLimits, WAITS_FOR_ROOM};

use super::label_limits::LabelFault;
use super::late::LateSeries;
use super::refusal::Refusal;
use super::rooms::{Rooms, Taken};
use crate::encoding::error::SegmentError;
use crate::encoding::gaps::{from_gaps, to_gaps};

/// The state of a tenant's series limits in one shard. The default is that of a tenant without limits.
#[derive(Clone, Debug, Default)]
pub(crate) struct Quota {
    /// The last round that the shard took part in.
    round: u64,
    /// Whether that round waits for its grant. Meanwhile no series is admitted.
    is_collected: bool,
    /// `None` before the first grant.
    rooms: Option<Arc<Rooms>>,
    /// How many series found no rooms for the current limits.
    waiting: u64,
    /// When a scraped series last found no room, in ms.
    last_scrape_wait_ms: i64,
    /// The series that do not count.
    pub(crate) released: Arc<RoaringBitmap>,
    /// The series that are active although their samples are old.
    pub(crate) late: LateSeries,
}

/// How many series of a shard have found no room, for a round.
#[derive(Clone, Debug)]
pub struct Demand {
    /// The series that found no rooms for the current limits.
    pub waiting: u64,
    /// When a scraped series last found no room, in ms.
    pub last_scrape_wait_ms: i64,
    /// The rooms of the last grant, with what was wanted since.
    pub rooms: quota::Rooms,
}

impl Quota {
    /// Whether the shard has applied limits to the tenant.
    pub(crate) fn is_used(&self) -> bool {
        self.rooms.is_some() || !self.released.is_empty()
    }

    /// Sets whether a series does not count.
    pub(crate) fn set_released(&mut self, series: u32, is_released: bool) {
        if self.released.contains(series) != is_released {
            let released = Arc::make_mut(&mut self.released);
            let _ = if is_released { released.insert(series) } else { released.remove(series) };
        }
    }

    /// Forgets a series whose id is freed.
    pub(crate) fn forget(&mut self, series: u32) {
        self.set_released(series, false);
        self.late.forget(series);
    }

    /// Gives up all room, because rounds without this shard may have given it to others.
    pub(crate) fn give_up(&mut self) {
        self.is_collected = false;
        if let Some(rooms) = &mut self.rooms {
            Arc::make_mut(rooms).outdate();
        }
    }

    /// Lets nothing last longer because of a time after `now_ms`.
    pub(crate) fn rewind(&mut self, now_ms: i64) {
        // A refusal would stay final.
        self.give_up();
        self.last_scrape_wait_ms = self.last_scrape_wait_ms.min(now_ms);
        self.late.rewind(now_ms);
    }

    /// The state for a snapshot; `None` if it is the default.
    pub(crate) fn to_proto(&self) -> Option<quota::Quota> {
        let saved = quota::Quota {
            round: self.round,
            collected: self.is_collected,
            rooms: self.rooms.as_ref().map(|rooms| rooms.granted.clone()),
            waiting: self.waiting,
            last_scrape_wait_ms: self.last_scrape_wait_ms,
            released: to_gaps(&self.released),
            late: self.late.to_proto(),
        };
        (saved != quota::Quota::default()).then_some(saved)
    }

    pub(crate) fn from_proto(saved: quota::Quota) -> Result<Self, SegmentError> {
        Ok(Self {
            round: saved.round,
            is_collected: saved.collected,
            rooms: saved.rooms.map(Rooms::new).transpose()?.map(Arc::new),
            waiting: saved.waiting,
            last_scrape_wait_ms: saved.last_scrape_wait_ms,
            released: Arc::new(from_gaps(&saved.released)),
            late: LateSeries::from_proto(&saved.late),
        })
    }

    /// Forgets the limits if the tenant of a record has none any more.
    pub(crate) fn follow(&mut self, limits: &RecordLimits) {
        if limits.series == SeriesLimits::None && self.is_used() {
            *self = Self { round: self.round, ..Self::default() };
        }
    }

    /// Whether series need room.
    pub(crate) fn is_enforced(&self, limits: &RecordLimits) -> bool {
        match limits.series {
            SeriesLimits::None => false,
            SeriesLimits::Unknown => self.rooms.is_some(),
            SeriesLimits::Hashed(_) => true,
        }
    }

    /// Whether the last round has found a limit reached.
    pub(crate) fn has_refusal(&self) -> bool {
        self.rooms.as_ref().is_some_and(|rooms| rooms.has_refusal())
    }

    /// Whether a limit was reached so long ago that series may have ended since.
    pub(crate) fn has_expired_refusal(&self, limits: &RecordLimits) -> bool {
        self.rooms.as_ref().is_some_and(|rooms| limits.wall_ms > rooms.granted.final_until_ms && rooms.has_refusal())
    }

    /// Whether the last round has begun within these times, in ms, and has found no limit reached.
    pub(crate) fn has_found_room(&self, times_ms: Range<i64>) -> bool {
        // The number of a round is its time.
        times_ms.contains(&self.round.cast_signed())
            && !self.is_collected
            && self.rooms.as_ref().is_some_and(|rooms| !rooms.has_refusal())
    }

    /// Checks the labels of a series, and takes room for it. The answer gets the exceeded limit, and whether a round is needed.
    pub(crate) fn admit(
        &mut self,
        labels: LabelsRef<'_>,
        is_scraped: bool,
        limits: &RecordLimits,
        answer: &mut RecordResult,
    ) -> Result<(), Refusal> {
        if let Some(fault) = LabelFault::find(labels, limits) {
            answer.limit = Some(fault.limit);
            // The answer to a push has a reason for each refused series, and its receiver names the series.
            let why = if is_scraped { fault.in_series(labels) } else { fault.in_metric(labels) };
            return Err(Refusal { reason: why.into() });
        }
        if !self.is_enforced(limits) {
            return Ok(());
        }
        // Rooms that were given up, or granted for other limits than those of the record, can't be used.
        let is_current =
            |hash: u64| hash != 0 && [SeriesLimits::Unknown, SeriesLimits::Hashed(hash)].contains(&limits.series);
        let rooms = self.rooms.as_mut().filter(|rooms| is_current(rooms.granted.limits));
        // A refusal is final only for a while, because series may have ended since the round.
        let is_expired = rooms.as_ref().is_none_or(|rooms| limits.wall_ms > rooms.granted.final_until_ms);
        let taken = match rooms {
            // During a round no room is taken, because the series are being counted.
            Some(rooms) if !self.is_collected => Some(Arc::make_mut(rooms).take(labels, is_scraped)),
            _ => None,
        };
        if is_scraped && !matches!(taken, Some(Taken::Room { .. })) {
            self.last_scrape_wait_ms = limits.wall_ms;
        }
        match taken {
            Some(Taken::Room { is_low }) => {
                answer.needs_room |= is_low;
                return Ok(());
            }
            // A scraper sends a refused series again anyway. A pushed sample would be lost, so if the refusal has expired, the
            // sample waits for the next round instead.
            Some(Taken::Refused(limit, why)) if is_scraped || !is_expired => {
                answer.needs_room |= is_expired;
                answer.limit = Some(limit);
                // All series that a record loses to one limit share the text.
                let reason = answer.reason.clone().filter(|last| **last == *why).unwrap_or_else(|| why.into());
                return Err(Refusal { reason });
            }
            // The rooms have counted the series as wanted.
            Some(Taken::Refused(..) | Taken::NotHere) => {}
            None => self.waiting += 1,
        }
        // Unlike the refusal above, this one is not final. The answer asks for a round, and the sender knows the text `WAITS_FOR_ROOM`,
        // which is a part of the protocol, and sends the series again.
        answer.needs_room = true;
        Err(Refusal { reason: WAITS_FOR_ROOM.into() })
    }

    /// The last round that the shard took part in; 0: none.
    pub(crate) fn round(&self) -> u64 {
        self.round
    }

    /// Begins a round. `has_same_ids`: no series was dropped since the leader has listed those to release.
    pub(crate) fn collect(&mut self, collect: &quota::Collect, has_same_ids: bool) {
        if self.is_collected && !collect.keeps_rooms {
            // The round before may have been completed in the other shards.
            self.give_up();
        }
        self.round = collect.round;
        self.is_collected = true;
        if has_same_ids && !collect.released.is_empty() {
            *Arc::make_mut(&mut self.released) |= from_gaps(&collect.released);
        }
    }

    /// Whether the shard waits for the grant of this round.
    pub(crate) fn awaits_grant(&self, round: u64) -> bool {
        self.is_collected && self.round == round
    }

    /// Ends a round, unless the grant is preliminary. A grant without rooms keeps the former ones.
    pub(crate) fn grant(&mut self, rooms: Option<Rooms>, is_preliminary: bool) {
        self.is_collected = is_preliminary;
        if let Some(rooms) = rooms {
            self.rooms = Some(Arc::new(rooms));
            self.waiting = if is_preliminary { self.waiting } else { 0 };
        }
    }

    /// The rooms of the last grant, less what was taken.
    pub(crate) fn rooms(&self) -> Option<&quota::Rooms> {
        self.rooms.as_ref().map(|rooms| &rooms.granted)
    }

    /// What has found no room; `None` unless the shard waits for the grant of this round.
    pub(crate) fn demand(&self, round: u64) -> Option<Demand> {
        self.awaits_grant(round).then(|| Demand {
            waiting: self.waiting,
            last_scrape_wait_ms: self.last_scrape_wait_ms,
            rooms: self.rooms().cloned().unwrap_or_default(),
        })
    }
}

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;

    const LIMITS: u64 = 7;

    fn granted(left: u64, refusal: &str) -> Quota {
        let total = Some(quota::Room { left, refusal: refusal.to_owned(), ..quota::Room::default() });
        let rooms = quota::Rooms { limits: LIMITS, total, final_until_ms: 1000, ..quota::Rooms::default() };
        let mut quota = Quota::default();
        quota.grant(Some(Rooms::new(rooms).unwrap()), false);
        quota
    }

    /// Why a pushed series is refused at a time of the leader.
    fn refusal(quota: &mut Quota, wall_ms: i64) -> Option<String> {
        let limits = RecordLimits { series: SeriesLimits::Hashed(LIMITS), wall_ms, ..RecordLimits::default() };
        let labels = Labels::from_pairs([("__name__", "up")]);
        let admitted = quota.admit(labels.borrowed(), false, &limits, &mut RecordResult::default());
        admitted.err().map(|refusal| refusal.reason.to_string())
    }

    #[test]
    fn a_series_waits_when_the_room_is_used_up() {
        let mut quota = granted(1, "");
        assert_eq!(refusal(&mut quota, 0), None);
        assert_eq!(refusal(&mut quota, 0).as_deref(), Some(WAITS_FOR_ROOM));
    }

    #[test]
    fn no_series_is_admitted_during_a_round() {
        let mut quota = granted(5, "");
        quota.collect(&quota::Collect { round: 2, ..quota::Collect::default() }, true);
        assert_eq!(refusal(&mut quota, 0).as_deref(), Some(WAITS_FOR_ROOM));
        assert_eq!([1, 2].map(|round| quota.demand(round).map(|demand| demand.waiting)), [None, Some(1)]);
        quota.grant(None, false);
        assert_eq!(refusal(&mut quota, 0), None);
    }

    #[test]
    fn a_pushed_series_waits_for_a_round_once_the_refusal_has_expired() {
        let mut quota = granted(0, "too many series");
        assert_eq!(refusal(&mut quota, 1000).as_deref(), Some("too many series"));
        assert_eq!(refusal(&mut quota, 1001).as_deref(), Some(WAITS_FOR_ROOM));
    }
}
