//! Fast reading of pages whose series did not change: only their numbers are read.
//!
//! Between scrapes, usually only the numbers of a target's page change. A [`Shape`] identifies all the other bytes of a page,
//! in 128 bits; a [`PageReader`] reads a page of that shape in one pass, as columns of numbers, without building names, labels
//! or lines.
//!
//! # What a shape is, and why it is safe
//!
//! Take a page and cut out each value and each timestamp, and leave out exemplars. What remains, in order, with the length of
//! each piece written after it, is the page's *skeleton*. The lengths make it unambiguous: read from its end, it says where
//! each number was cut. The shape is a hash of the skeleton.
//!
//! The shape of a first page is computed from the positions at which the full parser found numbers. A later page is cut by a
//! simple rule: the last words of each line that is not a comment. If its skeleton equals the first one's, the two pages differ
//! only in words that were read as numbers, at the positions at which the parser found numbers: so the parser would return
//! these numbers, and the same series. Where the rule is wrong, for instance at a line break inside a label value, the
//! skeletons differ, and the full parser reads the page: that only costs time. Exemplars are read by the parser's own code.
//!
//! Skeletons are compared by hash: XXH3 with 128 bits and a seed that is drawn at random for each process. Two different
//! skeletons of one target collide with a probability of about 2⁻¹²⁸: at a billion scrapes a second, once in 10²² years. XXH3
//! does not resist an attacker who has the seed, but a collision gains nothing: a page is only compared with the last page of
//! the same target, which could as well send those values under those names.

mod changes;
mod skeleton;
mod skim;
mod word;

use model::Timestamp;

use crate::entry::{Cuts, EntryReader};
use crate::error::ParseError;
use crate::item::{Exemplar, RawExemplar, RawLabel};
use crate::openmetrics::OpenMetricsParser;
use crate::parser::{Format, Options};
use crate::text::TextParser;
pub use changes::{Changes, Lines};
use changes::{LineHasher, compare};
use skeleton::{Cutter, Skeleton};
use skim::skim;

/// The lines of a page are not hashed if it has more than this many for each sample of its shape, and [`EXTRA_LINES`].
const LINES_PER_SAMPLE: usize = 8;
const EXTRA_LINES: usize = 1 << 16;

/// The identity of a page without its numbers. The module documentation says what equality of shapes means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Shape {
    hash: u128,
    format: Format,
    options: Options,
    sample_count: usize,
    timestamps: Timestamps,
}

/// Which samples of a page have timestamps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Timestamps {
    None,
    Some,
    All,
}

impl Shape {
    /// The number of samples in a page of this shape.
    pub fn sample_count(&self) -> usize {
        self.sample_count
    }
}

/// Reads the numbers of pages whose shape is known.
///
/// It can read the pages of many targets one after the other: it only keeps buffers for the numbers of the largest page.
#[derive(Debug)]
pub struct PageReader {
    seed: u64,
    skeleton: Vec<u8>,
    /// A bit for each byte of the page.
    line_feeds: Vec<u64>,
    numbers: Numbers,
}

/// The numbers of a page.
#[derive(Debug, Default)]
struct Numbers {
    values: Vec<f64>,
    /// Empty if no sample has a timestamp.
    timestamps: Vec<Option<Timestamp>>,
    /// With the index of their sample.
    exemplars: Vec<(usize, RawExemplar)>,
    exemplar_labels: Vec<RawLabel>,
}

impl Numbers {
    fn clear(&mut self) {
        self.values.clear();
        self.timestamps.clear();
        self.exemplars.clear();
        self.exemplar_labels.clear();
    }

    #[inline]
    fn push(&mut self, value: f64, timestamp: Option<Timestamp>) {
        if timestamp.is_some() && self.timestamps.is_empty() {
            self.timestamps.resize(self.values.len(), None);
            self.timestamps.push(timestamp);
        } else if !self.timestamps.is_empty() {
            self.timestamps.push(timestamp);
        }
        self.values.push(value);
    }
}

/// The numbers of a page, in the order of its samples.
#[derive(Clone, Copy, Debug)]
pub struct Columns<'r> {
    page: &'r [u8],
    numbers: &'r Numbers,
}

impl<'r> Columns<'r> {
    /// The values.
    pub fn values(&self) -> &'r [f64] {
        &self.numbers.values
    }

    /// The timestamps; empty if no sample has one.
    pub fn timestamps(&self) -> &'r [Option<Timestamp>] {
        &self.numbers.timestamps
    }

    /// The exemplars, each with the index of its sample, from 0.
    pub fn exemplars(&self) -> impl Iterator<Item = (usize, Exemplar<'r>)> {
        let Self { page, numbers } = *self;
        let exemplars = numbers.exemplars.iter();
        exemplars.map(move |(sample, raw)| (*sample, Exemplar::new(page, raw, &numbers.exemplar_labels, true)))
    }
}

impl PageReader {
    /// A reader with this seed. It cannot use shapes made with another seed.
    pub fn new(seed: u64) -> Self {
        Self { seed, skeleton: Vec::new(), line_feeds: Vec::new(), numbers: Numbers::default() }
    }

    /// The size of the buffers that the reader keeps for the next page, in bytes.
    pub fn size_bytes(&self) -> usize {
        fn bytes_of<T>(buffer: &Vec<T>) -> usize {
            buffer.capacity() * size_of::<T>()
        }
        let Numbers { values, timestamps, exemplars, exemplar_labels } = &self.numbers;
        let of_numbers = bytes_of(values) + bytes_of(timestamps) + bytes_of(exemplars) + bytes_of(exemplar_labels);
        bytes_of(&self.skeleton) + bytes_of(&self.line_feeds) + of_numbers
    }

    /// Frees the buffers that the reader keeps for the next page.
    pub fn release_buffers(&mut self) {
        *self = Self::new(self.seed);
    }

    /// The shape of a page; `None` if pages like this one must be read by the full parser.
    ///
    /// These are pages in protobuf or OpenMetrics 2.0.0 or with histograms to be converted, and pages with rare syntax such as
    /// line breaks in label values, or, if start timestamps are read, gauges whose names end with `_created`. Costs about as
    /// much as parsing the page.
    ///
    /// # Errors
    /// If the page is invalid.
    pub fn shape(&mut self, page: &[u8], format: Format, options: Options) -> Result<Option<Shape>, ParseError> {
        if options.convert_classic_histograms {
            return Ok(None);
        }
        let mut skeleton = Skeleton::new(page, &mut self.skeleton, self.seed);
        let [mut sample_count, mut timestamp_count] = [0, 0];
        let mut cut = |cuts: Cuts| {
            sample_count += 1;
            timestamp_count += usize::from(cuts.timestamp.is_some());
            skeleton.cut(cuts.value);
            cuts.timestamp.into_iter().for_each(|place| skeleton.cut(place));
            cuts.exemplar.into_iter().for_each(|place| skeleton.leave_out(place));
        };
        match format {
            Format::OpenMetrics2 | Format::Protobuf => return Ok(None),
            Format::Text => {
                let mut parser = TextParser::new(page);
                while let Some(cuts) = parser.next_cuts()? {
                    cut(cuts);
                }
            }
            Format::OpenMetrics => {
                let mut parser = OpenMetricsParser::new(page, options.start_timestamps);
                while let Some(cuts) = parser.next_cuts()? {
                    cut(cuts);
                }
            }
        }
        let shape = Shape {
            hash: skeleton.finish(),
            format,
            options,
            sample_count,
            timestamps: match timestamp_count {
                0 => Timestamps::None,
                count if count == sample_count => Timestamps::All,
                _ => Timestamps::Some,
            },
        };
        Ok(self.read(page, &shape).is_some().then_some(shape))
    }

    /// The numbers of a page, if it has this shape. `None` if the full parser must read it, because its series changed or
    /// because it is invalid.
    pub fn read<'r>(&'r mut self, page: &'r [u8], shape: &Shape) -> Option<Columns<'r>> {
        self.begin(page);
        let mut skeleton = Skeleton::new(page, &mut self.skeleton, self.seed);
        skim(page, &self.line_feeds, shape, &mut skeleton, &mut self.numbers)?;
        let same = self.numbers.values.len() == shape.sample_count && skeleton.finish() == shape.hash;
        same.then_some(Columns { page, numbers: &self.numbers })
    }

    /// The numbers of the page that was read last, which must be this one.
    pub fn columns<'r>(&'r self, page: &'r [u8]) -> Columns<'r> {
        Columns { page, numbers: &self.numbers }
    }

    /// The lines of a page that has this shape; `None` if they depend on each other, as those with start timestamps do, or if
    /// nearly all of very many lines are comments or empty.
    pub fn lines(&mut self, page: &[u8], shape: &Shape) -> Option<Lines> {
        self.hash_lines(page, shape).map(|hasher| Lines(hasher.hashes))
    }

    /// How a page differs from the one with this shape and these lines, and its numbers. `None` if the full parser must read it,
    /// because most lines are new or because it is invalid.
    pub fn read_changed<'r>(
        &'r mut self,
        page: &'r [u8],
        shape: &Shape,
        lines: &Lines,
    ) -> Option<(Changes, Columns<'r>)> {
        let mut checker = Self::new(self.seed);
        let hasher = self.hash_lines(page, shape)?;
        let sample_count = hasher.hashes.len();
        let (moved, new_samples) = compare(&lines.0, &hasher.hashes);
        if 2 * new_samples.len() > sample_count {
            return None;
        }
        let excerpt = hasher.excerpt(&new_samples);
        // The rule by which the page was cut must find the same numbers in the new lines as the parser.
        let parsed = checker.shape(&excerpt, shape.format, shape.options).ok()??;
        checker.read(&excerpt, &Shape { timestamps: shape.timestamps, ..parsed })?;
        let shape = Shape { hash: hasher.skeleton.finish(), sample_count, ..*shape };
        let changes = Changes { shape, lines: Lines(hasher.hashes), moved, new_samples, excerpt };
        Some((changes, Columns { page, numbers: &self.numbers }))
    }

    fn hash_lines<'p>(&mut self, page: &'p [u8], shape: &Shape) -> Option<LineHasher<'_, 'p>> {
        if shape.format == Format::OpenMetrics && shape.options.start_timestamps {
            return None;
        }
        self.begin(page);
        // Each comment and each empty line takes memory, too.
        let line_count: usize = self.line_feeds.iter().map(|word| word.count_ones() as usize).sum();
        if line_count > LINES_PER_SAMPLE * shape.sample_count + EXTRA_LINES {
            return None;
        }
        let mut hasher = LineHasher::new(page, &mut self.skeleton, self.seed, shape.sample_count);
        skim(page, &self.line_feeds, shape, &mut hasher, &mut self.numbers)?;
        Some(hasher)
    }

    fn begin(&mut self, page: &[u8]) {
        self.numbers.clear();
        self.line_feeds.clear();
        simd::line_feeds(page, &mut self.line_feeds);
    }
}

#[cfg(test)]
mod tests;
