//! Standalone series, whose samples have their own timestamps.

mod open;
mod packed;

use std::sync::Arc;

use chunk::{Presence, State};
use index::PairId;
use model::{Histogram, Labels, LabelsRef, TimeRange, Value, is_stale};
use series::{Chunk, QueryError, Samples, Series, Times};

use crate::group::Group;
use crate::head::Rules;
use crate::piece::{self, OpenPiece, SectionWriter};
use crate::row::histogram_bytes;
use crate::target::{FRAME_ROWS, Frame, GROUP_ROWS, group_of};
use record::RecordResult;

use open::Open;

/// A series that does not share the timestamps of a target's rows: it is pushed, or scraped with explicit timestamps.
#[derive(Clone, Debug)]
pub(crate) struct StandaloneSeries {
    /// Its id in the head.
    pub(crate) series: u32,
    /// Its label pairs; empty for a target's member, whose labels are stored with the target.
    pub(crate) pairs: Box<[PairId]>,
    /// Identifies a pushed series.
    pub(crate) fingerprint: Fingerprint,
    /// Samples that are not encoded yet, ascending, all of one window.
    pub(crate) open: Open,
    older: Option<Arc<Older>>,
}

/// The data of a series that most appends don't touch.
#[derive(Clone, Debug, Default)]
pub(crate) struct Older {
    /// Encoded samples before the open ones, of the same window.
    pub(crate) frames: Vec<Frame>,
    /// Out-of-order samples, in the order in which they were appended.
    pub(crate) late: Vec<Timed>,
    pub(crate) groups: Vec<Arc<Group>>,
}

/// A 96-bit hash of a label set. Comparing the labels themselves would cost several cache misses for each. Among ten million series
/// of one tenant and shard, the probability of a collision is below 10^-15.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fingerprint([u32; 3]);

impl Fingerprint {
    pub(crate) fn of(labels: LabelsRef<'_>) -> Self {
        let hash = xxhash_rust::xxh3::xxh3_128(labels.canonical_bytes());
        Self([hash as u32, (hash >> 32) as u32, (hash >> 64) as u32])
    }

    pub(crate) fn hash(self) -> u64 {
        u64::from(self.0[0]) << 32 | u64::from(self.0[1])
    }
}

/// A sample with its time in ms.
#[derive(Clone, Debug)]
pub(crate) struct Timed {
    pub(crate) time: i64,
    pub(crate) value: Value,
    /// Its start timestamp, in ms; 0: unknown.
    pub(crate) start: i64,
}

/// The outcome of appending a sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Appended {
    Stored,
    /// A sample with the same timestamp and value exists.
    Known,
    OutOfOrder,
    DuplicateTimestamp,
    TooOld,
}

/// The time limits for accepting samples.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    /// Older samples are rejected, also if they are the newest of their series: the newest time of the head minus half a
    /// window, or the start of the head's data.
    pub(crate) oldest_in_order: i64,
    /// Samples from this time on may be out of order.
    pub(crate) oldest_out_of_order: i64,
    /// Whether out-of-order samples are accepted.
    pub(crate) takes_out_of_order: bool,
    pub(crate) window_ms: i64,
}

impl Timed {
    fn same_value(&self, other: &Self) -> bool {
        match (&self.value, &other.value) {
            (Value::Float(a), Value::Float(b)) => a.to_bits() == b.to_bits(),
            (Value::Histogram(a), Value::Histogram(b)) => same_histogram(a, b),
            _ => false,
        }
    }

    pub(crate) fn size_bytes(&self) -> usize {
        size_of::<Self>()
            + match &self.value {
                Value::Float(_) => 0,
                Value::Histogram(histogram) => histogram_bytes(histogram),
            }
    }
}

/// Whether two histograms have the same observations, or are both staleness markers.
pub(crate) fn same_histogram(a: &Histogram, b: &Histogram) -> bool {
    a.equals(b) || (is_stale(a.sum) && is_stale(b.sum))
}

impl Appended {
    /// Adds the outcome of a sample to that of its record.
    pub(crate) fn count(self, answer: &mut RecordResult) {
        match self {
            Self::Stored => answer.stored += 1,
            Self::Known => {}
            Self::OutOfOrder => answer.out_of_order += 1,
            Self::DuplicateTimestamp => answer.duplicate_timestamp += 1,
            Self::TooOld => answer.too_old += 1,
        }
    }

    /// Why a sample was rejected, in the words of Prometheus; `None` if it was not.
    pub(crate) fn reason(self, rules: &Rules) -> Option<&'static str> {
        match self {
            Self::Stored | Self::Known => None,
            Self::OutOfOrder => Some("out of order sample"),
            Self::DuplicateTimestamp => Some("duplicate sample for timestamp"),
            Self::TooOld if rules.takes_out_of_order() => Some("too old sample"),
            Self::TooOld => Some("out of bounds"),
        }
    }
}

impl StandaloneSeries {
    pub(crate) fn new(series: u32, pairs: Box<[PairId]>) -> Self {
        Self { series, pairs, fingerprint: Fingerprint::default(), open: Open::default(), older: None }
    }

    pub(crate) fn frames(&self) -> &[Frame] {
        self.older.as_ref().map_or(&[], |older| &older.frames)
    }

    pub(crate) fn late(&self) -> &[Timed] {
        self.older.as_ref().map_or(&[], |older| &older.late)
    }

    pub(crate) fn groups(&self) -> &[Arc<Group>] {
        self.older.as_ref().map_or(&[], |older| &older.groups)
    }

    pub(crate) fn older_mut(&mut self) -> &mut Older {
        Arc::make_mut(self.older.get_or_insert_default())
    }

    /// Appends a sample by the rules of Prometheus. Groups that this closes are passed to `closed`.
    pub(crate) fn append(&mut self, sample: Timed, bounds: &Bounds, closed: &mut impl FnMut(Arc<Group>)) -> Appended {
        let repeated =
            |other: &Timed| if sample.same_value(other) { Appended::Known } else { Appended::DuplicateTimestamp };
        let Some(last) = self.open.last().filter(|last| sample.time <= last.time) else {
            if sample.time < bounds.oldest_in_order.min(bounds.oldest_out_of_order) {
                return Appended::TooOld;
            }
            self.push(sample, bounds.window_ms, closed);
            return Appended::Stored;
        };
        if sample.time == last.time {
            return repeated(&last);
        }
        if !bounds.takes_out_of_order {
            return if sample.time < bounds.oldest_in_order { Appended::TooOld } else { Appended::OutOfOrder };
        }
        if sample.time < bounds.oldest_out_of_order {
            return Appended::TooOld;
        }
        // The first sample with a timestamp wins; one that came in order takes precedence when it is read.
        if let Some(other) = self.late().iter().find(|other| other.time == sample.time) {
            return repeated(other);
        }
        self.push_late(sample, bounds.window_ms, closed);
        Appended::Stored
    }

    fn push(&mut self, sample: Timed, window_ms: i64, closed: &mut impl FnMut(Arc<Group>)) {
        let window = |time: i64| time.div_euclid(window_ms);
        let open_time = self.open.bounds().map(|(first, _)| first).or_else(|| self.open_start());
        if open_time.is_some_and(|time| window(time) != window(sample.time)) {
            self.close_group().into_iter().for_each(&mut *closed);
        }
        self.open.push(sample);
        if self.open.len() >= FRAME_ROWS {
            self.close_frame();
            if self.frames().iter().map(|frame| frame.rows).sum::<u32>() >= GROUP_ROWS {
                self.close_group().into_iter().for_each(&mut *closed);
            }
        }
    }

    fn push_late(&mut self, sample: Timed, window_ms: i64, closed: &mut impl FnMut(Arc<Group>)) {
        self.older_mut().late.push(sample);
        if self.late().len() < GROUP_ROWS as usize {
            return;
        }
        // Earlier groups take precedence, and no group spans the end of a window.
        self.close_group().into_iter().for_each(&mut *closed);
        while let Some(oldest) = self.late().iter().map(|sample| sample.time).min() {
            self.close_late(oldest.saturating_add(window_ms - oldest.rem_euclid(window_ms)))
                .into_iter()
                .for_each(&mut *closed);
        }
    }

    /// The memory of the samples that are not in a group.
    pub(crate) fn sample_bytes(&self) -> usize {
        let frames = self.frames().iter().map(|frame| frame.bytes.len());
        let older =
            self.older.as_ref().map_or(0, |older| size_of::<Older>() + older.frames.capacity() * size_of::<Frame>());
        older + self.open.size_bytes() + frames.chain(self.late().iter().map(Timed::size_bytes)).sum::<usize>()
    }

    /// The time of the oldest sample that is not in a group.
    pub(crate) fn oldest_open(&self) -> Option<i64> {
        self.late().iter().map(|sample| sample.time).chain(self.open_start()).min()
    }

    /// The time of the first in-order sample that is not in a group.
    pub(crate) fn open_start(&self) -> Option<i64> {
        self.frames().first().map(|frame| frame.first).or_else(|| self.open.bounds().map(|(first, _)| first))
    }

    /// Makes a group of all open samples.
    pub(crate) fn close_group(&mut self) -> Option<Arc<Group>> {
        self.close_frame();
        let frames = std::mem::take(&mut self.older_mut().frames);
        let group = group_of(&frames)?;
        self.older_mut().groups.push(group.clone());
        Some(group)
    }

    /// Makes a group of the late samples before `end`, if there are any.
    pub(crate) fn close_late(&mut self, end: i64) -> Option<Arc<Group>> {
        let mut late = std::mem::take(&mut self.older_mut().late);
        late.sort_by_key(|sample| sample.time);
        self.older_mut().late = late.split_off(late.partition_point(|sample| sample.time < end));
        let group = group_of(&[encode(self.series, &late)?])?;
        self.older_mut().groups.push(group.clone());
        Some(group)
    }

    fn close_frame(&mut self) {
        if let Some(frame) = encode(self.series, &self.open.take()) {
            self.older_mut().frames.push(frame);
        }
    }

    /// Reads the samples in a range.
    ///
    /// # Errors
    /// If data are damaged.
    pub(crate) fn read(&self, range: TimeRange) -> Result<Samples, QueryError> {
        let corrupt = |error: &dyn std::fmt::Display| QueryError::Corrupt(error.to_string());
        let mut pieces = Vec::new();
        for group in self.groups().iter().filter(|group| group.range().overlaps(range)) {
            pieces.push(group.bytes().map_err(|error| corrupt(&error))?);
        }
        pieces.extend(
            self.frames().iter().filter(|frame| frame.range().overlaps(range)).map(|frame| frame.bytes.clone()),
        );
        let mut late = self.late().to_vec();
        late.sort_by_key(|sample| sample.time);
        pieces.extend(
            [&*self.open.samples(), &late].into_iter().filter_map(|samples| Some(encode(self.series, samples)?.bytes)),
        );
        let mut chunks = Vec::new();
        for piece in pieces {
            let piece = OpenPiece::open(&piece).map_err(|error| corrupt(&error))?;
            let times = Arc::new(Times::new(piece.times.clone()));
            let found = [&piece.floats, &piece.histograms].into_iter().filter_map(|section| section.find(self.series));
            chunks.extend(found.map(|bytes| Chunk::Encoded { times: times.clone(), bytes }));
        }
        let mut samples = Samples::new();
        Series { labels: Labels::empty(), chunks }.read(range, &mut samples)?;
        Ok(samples)
    }

    /// Whether the series can be dropped with all data before `end_ms`.
    pub(crate) fn is_over(&self, end_ms: i64, keep_uncut: bool) -> bool {
        let is_old = self.open.last().is_none_or(|last| last.time < end_ms);
        is_old && self.groups().is_empty() && !(keep_uncut && self.oldest_open().is_some())
    }
}

/// Encodes samples of one series, which must ascend in time; `None` if there are none.
pub(crate) fn encode(series: u32, samples: &[Timed]) -> Option<Frame> {
    let (first, last) = (samples.first()?, samples.last()?);
    let (mut floats, mut histograms) = (SectionWriter::default(), SectionWriter::default());
    let is_float = |sample: &Timed| matches!(sample.value, Value::Float(_));
    if samples.iter().any(is_float) {
        floats.add(series, |out| encode_floats(samples, out));
    }
    if !samples.iter().all(is_float) {
        histograms.add(series, |out| encode_histograms(samples, out));
    }
    let times: Vec<i64> = samples.iter().map(|sample| sample.time).collect();
    let bytes = piece::write(&times, &floats, &histograms);
    Some(Frame { bytes, rows: samples.len() as u32, first: first.time, last: last.time })
}

fn encode_floats(samples: &[Timed], out: &mut Vec<u8>) {
    let (mut presence, mut starts) = (Presence::default(), chunk::Starts::default());
    let mut values = Vec::with_capacity(samples.len());
    for sample in samples {
        match sample.value {
            Value::Histogram(_) => presence.push(State::Absent, 1),
            Value::Float(value) if is_stale(value) => presence.push(State::Stale, 1),
            Value::Float(value) => {
                presence.push(State::Present, 1);
                starts.push(sample.start, 1);
                values.push(value);
            }
        }
    }
    chunk::encode_started_floats(&presence, &starts, &values, out);
}

fn encode_histograms(samples: &[Timed], out: &mut Vec<u8>) {
    let mut column = chunk::Samples::<Histogram>::default();
    for sample in samples {
        let histogram = match &sample.value {
            Value::Histogram(histogram) => Some(Histogram::clone(histogram)),
            Value::Float(_) => None,
        };
        column.push_started(histogram, sample.start);
    }
    column.encode(out).expect("a histogram that was accepted is valid");
}
