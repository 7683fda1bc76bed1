//! Reads a standalone series.

use std::borrow::Cow;
use std::sync::Arc;

use index::PairId;
use model::{Labels, TimeRange};
use record::Fingerprint;
use series::{Chunk, QueryError, Samples, Series, Times};

use super::closed;
use super::closed::StoredFrame;
use super::packed::Packed;
use super::page::{ClosedList, Open, Page, Plain};
use crate::encoding::frame::range_of;
use crate::encoding::granule::Granule;
use crate::encoding::granules::Granules;
use crate::encoding::piece::OpenPiece;
use crate::encoding::sample::{Timed, encode};

/// A series that does not share the timestamps of a target's rows: it is pushed, or scraped with explicit timestamps
/// outside a time group.
#[derive(Clone, Copy)]
pub(crate) struct StandaloneSeries<'a> {
    pub(super) page: &'a Page,
    pub(super) position: usize,
}

impl<'a> StandaloneSeries<'a> {
    /// The id of the series.
    pub(crate) fn id(self) -> u32 {
        self.page.entries[self.position].series
    }

    /// Identifies a pushed series.
    #[inline]
    pub(crate) fn fingerprint(self) -> Fingerprint {
        self.page.entries[self.position].fingerprint
    }

    /// The label pairs of the series; none for a target's member, whose labels are stored with the target.
    pub(crate) fn pairs(self) -> impl Iterator<Item = PairId> + use<'a> {
        self.page.pairs(self.position)
    }

    /// Whether the series is pushed, and so no member of a target.
    pub(crate) fn is_pushed(self) -> bool {
        self.pairs().next().is_some()
    }

    pub(crate) fn late(self) -> &'a [Timed] {
        self.page.extra(self.position).map_or(&[], |extra| &extra.late)
    }

    /// The newest sample, which may be in a frame or in another shard.
    #[inline]
    pub(crate) fn last(self) -> Option<Timed> {
        match self.packed() {
            Some(packed) => {
                let (time, value) = packed.last();
                Some(Timed::float(time, value))
            }
            None => Some(self.plain()?.last.clone()),
        }
    }

    /// The samples that are not encoded yet, ascending, all of one window.
    pub(crate) fn open_samples(self) -> Cow<'a, [Timed]> {
        let Some(packed) = self.packed() else { return self.plain().map_or(&[][..], |plain| &plain.samples).into() };
        let mut samples: Vec<Timed> = packed
            .newest_first(self.page.records(self.position))
            .map(|(time, value)| Timed::float(time, value))
            .collect();
        samples.reverse();
        samples.into()
    }

    /// Replaces `times` and `values` with the open samples in a range, if all are floats without start timestamps. Returns whether
    /// they are. Samples before the range are not decoded.
    pub(crate) fn read_open_floats(self, range: TimeRange, times: &mut Vec<i64>, values: &mut Vec<f64>) -> bool {
        let Some(packed) = self.packed() else { return false };
        times.clear();
        values.clear();
        let newest_first = packed.newest_first(self.page.records(self.position));
        for (time, value) in newest_first.take_while(|(time, _)| *time >= range.start().as_ms()) {
            if time < range.end().as_ms() {
                times.push(time);
                values.push(value);
            }
        }
        times.reverse();
        values.reverse();
        true
    }

    /// The times of the first and the last open sample, in ms.
    #[inline]
    pub(crate) fn open_bounds(self) -> Option<(i64, i64)> {
        let plain_bounds = |plain: &Plain| Some((plain.samples.first()?.time, plain.samples.last()?.time));
        self.packed().map_or_else(|| self.plain().and_then(plain_bounds), Packed::bounds)
    }

    #[inline]
    pub(super) fn open_count(self) -> usize {
        self.packed().map_or_else(|| self.plain().map_or(0, |plain| plain.samples.len()), Packed::len)
    }

    #[inline]
    fn packed(self) -> Option<Packed> {
        if let Open::Packed(packed) = self.page.entries[self.position].open { Some(packed) } else { None }
    }

    /// The open samples and the newest sample, unless they are packed floats.
    pub(crate) fn unpacked_samples(self) -> impl Iterator<Item = &'a Timed> {
        self.plain().into_iter().flat_map(|plain| plain.samples.iter().chain([&plain.last]))
    }

    pub(super) fn plain(self) -> Option<&'a Plain> {
        self.page.extra(self.position)?.plain.as_deref()
    }

    /// The time of the oldest sample that is not in a granule.
    pub(crate) fn oldest_open(self) -> Option<i64> {
        self.late().iter().map(|sample| sample.time).chain(self.open_start()).min()
    }

    /// The time of the first in-order sample that is not in a granule.
    pub(crate) fn open_start(self) -> Option<i64> {
        self.frames().next().map(|frame| frame.first).or_else(|| self.open_bounds().map(|(first, _)| first))
    }

    /// Reads the samples in a range.
    ///
    /// # Errors
    /// If data are damaged.
    pub(crate) fn read(self, range: TimeRange, granules: &Granules) -> Result<Samples, QueryError> {
        let corrupt = |error: &dyn std::fmt::Display| QueryError::Corrupt(error.to_string());
        let mut pieces = Vec::new();
        for granule in self.granules().filter(|granule| granule.range().overlaps(range)) {
            pieces.push(granules.bytes(granule).map_err(|error| corrupt(&error))?);
        }
        pieces.extend(self.frames().filter(|frame| frame.range().overlaps(range)).map(|frame| frame.read().bytes));
        let mut late = self.late().to_vec();
        late.sort_by_key(|sample| sample.time);
        pieces.extend(
            [&*self.open_samples(), &late].into_iter().filter_map(|samples| Some(encode(self.id(), samples)?.bytes)),
        );
        let mut chunks = Vec::new();
        for piece in pieces {
            let piece = OpenPiece::open(&piece).map_err(|error| corrupt(&error))?;
            let times = Arc::new(Times::new(piece.times.clone()));
            let found = [&piece.floats, &piece.histograms].into_iter().filter_map(|section| section.find(self.id()));
            chunks.extend(found.map(|bytes| Chunk::Encoded { times: times.clone(), bytes }));
        }
        let mut samples = Samples::new();
        Series { labels: Labels::empty(), chunks }.read(range, &mut samples)?;
        Ok(samples)
    }

    /// Whether the series can be dropped with all data before `end_ms`.
    pub(crate) fn is_over(self, end_ms: i64, keep_uncut: bool) -> bool {
        let is_old = self.last().is_none_or(|last| last.time < end_ms);
        is_old && self.granule_count() == 0 && !(keep_uncut && self.oldest_open().is_some())
    }

    /// The encoded samples before the open ones, of the same window.
    pub(crate) fn frames(self) -> impl Iterator<Item = StoredFrame<'a>> {
        closed::decode_frames(self.page.closed(self.position, ClosedList::Frames))
    }

    /// The granules of the series, in the order in which they were closed.
    pub(crate) fn granules(self) -> impl Iterator<Item = Granule> + use<'a> {
        closed::decode_granules(self.page.closed(self.position, ClosedList::Granules))
    }

    pub(crate) fn granule_count(self) -> usize {
        closed::count_granules(self.page.closed(self.position, ClosedList::Granules))
    }

    /// Whether the series may have samples in a range, judging by the ranges of its frames and granules.
    pub(crate) fn has_samples_in(self, range: TimeRange) -> bool {
        self.open_bounds().is_some_and(|(first, last)| range_of(first, last).overlaps(range))
            || self.frames().any(|frame| frame.range().overlaps(range))
            || self.granules().any(|granule| granule.range().overlaps(range))
            || self.late().iter().any(|sample| range.contains(model::Timestamp(sample.time)))
    }
}
