//! Appends samples to a standalone series, and encodes them into frames and granules.

use model::Value;

use super::closed;
use super::packed::Packed;
use super::page::{ClosedList, Extra, Open, Page, Plain};
use super::series::StandaloneSeries;
use crate::encoding::frame::{FRAME_ROWS, Frame, GRANULE_ROWS, merged};
use crate::encoding::granule::Granule;
use crate::encoding::granules::MakeGranule;
use crate::encoding::sample::{Timed, encode};
use crate::store::time_rules::{Appended, Bounds, Order};

/// A standalone series that can be changed.
pub(crate) struct StandaloneMut<'a> {
    pub(super) page: &'a mut Page,
    pub(super) position: usize,
}

impl StandaloneMut<'_> {
    #[inline]
    pub(super) fn get(&self) -> StandaloneSeries<'_> {
        StandaloneSeries { page: self.page, position: self.position }
    }

    /// The id of the series.
    #[inline]
    pub(crate) fn id(&self) -> u32 {
        self.get().id()
    }

    fn extra_mut(&mut self) -> &mut Extra {
        self.page.extra_mut(self.position)
    }

    /// Appends a sample if the bounds allow its time. `make_granule` takes the pieces that are full or whose window is over.
    pub(crate) fn append(&mut self, sample: Timed, bounds: &Bounds, make_granule: &mut impl MakeGranule) -> Appended {
        match bounds.order(&sample, self.get().last()) {
            Order::NotStored(why) => return why,
            Order::Newest => self.push(sample, bounds.window_ms, make_granule),
            Order::Late => {
                // Only the late samples are searched for this timestamp, because the others are compressed. So a conflict with a sample
                // that came in order is reported as `Stored`, and reads then return the sample that came in order.
                if let Some(other) = self.get().late().iter().find(|other| other.time == sample.time) {
                    return Appended::for_same_time(&sample, other);
                }
                self.push_late(sample, bounds.window_ms, make_granule);
            }
        }
        Appended::Stored
    }

    fn push(&mut self, sample: Timed, window_ms: i64, make_granule: &mut impl MakeGranule) {
        let window = |time: i64| time.div_euclid(window_ms);
        let open_time = self.get().open_bounds().map(|(first, _)| first).or_else(|| self.get().open_start());
        if open_time.is_some_and(|time| window(time) != window(sample.time)) {
            // No granule spans the end of a window, so that a cut can take whole granules.
            self.close_granule(make_granule);
        }
        self.push_open(sample);
        if self.get().open_count() >= FRAME_ROWS {
            self.close_frame();
            if self.get().frames().map(|frame| frame.rows).sum::<u32>() >= GRANULE_ROWS {
                self.close_granule(make_granule);
            }
        }
    }

    fn push_late(&mut self, sample: Timed, window_ms: i64, make_granule: &mut impl MakeGranule) {
        self.extra_mut().late.push(sample);
        if self.get().late().len() < GRANULE_ROWS as usize {
            return;
        }
        // Earlier granules take precedence, and no granule spans the end of a window.
        self.close_granule(make_granule);
        while let Some(oldest) = self.get().late().iter().map(|sample| sample.time).min() {
            self.close_late(oldest.saturating_add(window_ms - oldest.rem_euclid(window_ms)), make_granule);
        }
    }

    /// Makes a granule of all open samples, if there are any.
    pub(crate) fn close_granule(&mut self, make_granule: &mut impl MakeGranule) {
        self.close_frame();
        if let Some(granule) = merged(&self.take_frames()).and_then(make_granule) {
            self.push_granule(granule);
        }
    }

    /// Makes a granule of the late samples before `end`, if there are any.
    pub(crate) fn close_late(&mut self, end: i64, make_granule: &mut impl MakeGranule) {
        let mut late = self.get().late().to_vec();
        late.sort_by_key(|sample| sample.time);
        self.set_late(late.split_off(late.partition_point(|sample| sample.time < end)));
        if let Some(granule) = encode(self.get().id(), &late).and_then(make_granule) {
            self.push_granule(granule);
        }
    }

    pub(crate) fn set_late(&mut self, late: Vec<Timed>) {
        if !late.is_empty() || !self.get().late().is_empty() {
            self.extra_mut().late = late;
        }
    }

    fn close_frame(&mut self) {
        if let Some(frame) = encode(self.get().id(), &self.take_open()) {
            self.push_frame(&frame);
        }
    }

    /// Adds an open sample, without any check.
    #[inline]
    pub(crate) fn push_open(&mut self, sample: Timed) {
        let is_first = self.get().open_count() == 0;
        if let Timed { time, value: Value::Float(value), start: 0 } = sample {
            if is_first {
                return self.set_packed(Packed::single(time, value));
            }
            if let Open::Packed(packed) = &mut self.page.entries[self.position].open
                && let Some(record) = packed.push(time, value)
            {
                return self.page.prepend(self.position, record.bytes());
            }
        }
        // Histograms, start timestamps and very long gaps can't be packed. All open samples are plain from then on.
        if self.get().plain().is_none() {
            self.set_plain(self.get().open_samples().into_owned(), sample.clone());
        }
        let plain = self.extra_mut().plain.as_mut().expect("the samples are plain now");
        plain.samples.push(sample.clone());
        plain.last = sample;
    }

    /// Sets the newest sample of the series without storing it, unless there is one as new.
    pub(crate) fn advance_to(&mut self, last: Timed) {
        if self.get().last().is_none_or(|own| own.time < last.time) {
            self.set_open(self.get().open_samples().into_owned(), last);
        }
    }

    /// Closes the open samples and forgets the newest one, so that a sample of any time is in order.
    pub(crate) fn restart(&mut self, make_granule: &mut impl MakeGranule) {
        self.close_granule(make_granule);
        if self.get().plain().is_some() {
            self.extra_mut().plain = None;
        }
        self.page.set_open(self.position, Open::Empty);
    }

    /// Removes the open samples.
    pub(super) fn take_open(&mut self) -> Vec<Timed> {
        let samples = self.get().open_samples().into_owned();
        if let Some(last) = self.get().last() {
            self.set_open(Vec::new(), last);
        }
        samples
    }

    fn set_open(&mut self, samples: Vec<Timed>, last: Timed) {
        match last {
            Timed { time, value: Value::Float(value), start: 0 } if samples.is_empty() => {
                self.set_packed(Packed::after(time, value));
            }
            last => self.set_plain(samples, last),
        }
    }

    fn set_packed(&mut self, packed: Packed) {
        if self.get().plain().is_some() {
            self.extra_mut().plain = None;
        }
        self.page.set_open(self.position, Open::Packed(packed));
    }

    fn set_plain(&mut self, samples: Vec<Timed>, last: Timed) {
        self.extra_mut().plain = Some(Box::new(Plain { samples, last }));
        self.page.set_open(self.position, Open::Plain);
    }

    pub(crate) fn push_frame(&mut self, frame: &Frame) {
        self.page.append_closed(self.position, ClosedList::Frames, &closed::encode_stored_frame(frame));
    }

    pub(super) fn take_frames(&mut self) -> Vec<Frame> {
        let frames = self.get().frames().map(|frame| frame.read()).collect();
        self.page.clear_closed(self.position, ClosedList::Frames);
        frames
    }

    pub(crate) fn set_granules(&mut self, granules: &[Granule]) {
        self.page.clear_closed(self.position, ClosedList::Granules);
        if !granules.is_empty() {
            self.page.append_closed(self.position, ClosedList::Granules, &closed::encode_granules(granules));
        }
    }

    pub(crate) fn push_granule(&mut self, granule: Granule) {
        self.set_granules(&self.get().granules().chain([granule]).collect::<Vec<_>>());
    }
}
