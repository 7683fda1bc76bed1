//! Finds the numbers of a page by one simple rule, without parsing anything else.

use memchr::{memchr, memchr2, memmem, memrchr2};
use model::Timestamp;

use super::skeleton::Cutter;
use super::word::{Word, long_number, recent_timestamp};
use super::{Numbers, Shape, Timestamps};
use crate::float::parse_float;
use crate::openmetrics::{exemplar_at, milliseconds};
use crate::parser::Format;
use crate::text::parse_timestamp;

/// The start of an exemplar.
const EXEMPLAR: &[u8] = b" # {";

/// Cuts the last words of each line of a page; `None` if some are not numbers, so that the page needs the full parser.
pub(super) fn skim(
    page: &[u8],
    line_feeds: &[u64],
    shape: &Shape,
    skeleton: &mut impl Cutter,
    numbers: &mut Numbers,
) -> Option<()> {
    let mut start = 0;
    // The last line may lack its line break.
    for end in ones(line_feeds).chain([page.len()]) {
        let line = Line { page, start, end };
        let is_sample = line.bytes().first().is_some_and(|first| *first != b'#');
        if is_sample {
            // Most lines of such a page are new. Stopping here bounds the buffers by the size of the known page.
            if numbers.values.len() > 2 * shape.sample_count {
                return None;
            }
            skeleton.begin_sample(start..end);
            match shape.format {
                Format::OpenMetrics => line.skim_openmetrics(shape, skeleton, numbers)?,
                Format::Text | Format::OpenMetrics2 | Format::Protobuf => {
                    let (value, timestamp) = line.cut(shape.timestamps, skeleton)?;
                    numbers.push(
                        value,
                        optional(timestamp, |word| recent_timestamp(word).or_else(|| parse_timestamp(word)))?,
                    );
                }
            }
        } else {
            skeleton.other_line(start..end);
        }
        start = end + 1;
    }
    Some(())
}

/// The positions of the set bits, ascending.
fn ones(words: &[u64]) -> impl Iterator<Item = usize> {
    let mut word = 0u64;
    let mut next = 0;
    std::iter::from_fn(move || {
        while word == 0 {
            word = *words.get(next)?;
            next += 1;
        }
        let at = 64 * (next - 1) + word.trailing_zeros() as usize;
        word &= word - 1;
        Some(at)
    })
}

/// A line of a page, or the part of one before an exemplar.
#[derive(Clone, Copy)]
struct Line<'p> {
    page: &'p [u8],
    start: usize,
    end: usize,
}

impl<'p> Line<'p> {
    fn bytes(self) -> &'p [u8] {
        self.page.get(self.start..self.end).unwrap_or_default()
    }

    fn skim_openmetrics(self, shape: &Shape, skeleton: &mut impl Cutter, numbers: &mut Numbers) -> Option<()> {
        let bytes = self.bytes();
        // Start timestamps stay in the skeleton: pages of one shape have the same ones.
        if shape.options.start_timestamps && is_created_line(bytes) {
            return Some(());
        }
        let exemplar = memchr(b'#', bytes).and_then(|_| memmem::find(bytes, EXEMPLAR));
        let words = Self { end: exemplar.map_or(self.end, |at| self.start + at), ..self };
        let (value, timestamp) = words.cut(shape.timestamps, skeleton)?;
        if exemplar.is_some() {
            let read = exemplar_at(self.page, words.end + EXEMPLAR.len(), &mut numbers.exemplar_labels)?;
            numbers.exemplars.push((numbers.values.len(), read));
            skeleton.leave_out(words.end..self.end);
        }
        numbers.push(value, optional(timestamp, seconds)?);
        Some(())
    }

    /// Cuts out the value and, if there is one, the timestamp. Returns the value as a number and the timestamp as a word.
    #[inline(always)] // Runs for each sample: a call would cost 3 % of the total time.
    fn cut(self, timestamps: Timestamps, skeleton: &mut impl Cutter) -> Option<(f64, Option<&'p [u8]>)> {
        let timestamp = match timestamps {
            Timestamps::None => None,
            Timestamps::All => Some(last_word(self.bytes())?),
            Timestamps::Some => Some(last_word(self.bytes())?).filter(|start| self.has_value_before(*start)),
        };
        let Some(timestamp) = timestamp.map(|start| self.start + start) else {
            let (start, value) = self.last_number()?;
            skeleton.cut(start..self.end);
            return Some((value, None));
        };
        let before = Self { end: self.start + without_blanks(&self.page[self.start..timestamp]), ..self };
        let (start, value) = before.last_number()?;
        skeleton.cut(start..before.end);
        skeleton.cut(timestamp..self.end);
        Some((value, Some(&self.page[timestamp..self.end])))
    }

    /// Whether two words follow the series. A value follows a closing brace or a bare name.
    fn has_value_before(self, last_word: usize) -> bool {
        let bytes = self.bytes();
        let before = &bytes[..without_blanks(&bytes[..last_word])];
        !before.ends_with(b"}") && before.iter().rev().any(|byte| matches!(byte, b' ' | b'\t'))
    }

    /// The start of the last word, and its number.
    #[inline(always)] // As above.
    fn last_number(self) -> Option<(usize, f64)> {
        let bytes = self.bytes();
        // Half of all values have a single digit.
        if let [.., b' ', digit @ b'0'..=b'9'] = bytes {
            return Some((self.end - 1, f64::from(digit - b'0')));
        }
        if let Some(word) = Word::last_of(bytes)
            && let Some(value) = word.number()
        {
            return Some((self.end - word.length as usize, value));
        }
        if let Some((length, value)) = long_number(bytes) {
            return Some((self.end - length, value));
        }
        let start = last_word(bytes)?;
        let value = parse_float(&bytes[start..]).ok()?;
        Some((self.start + start, value))
    }
}

/// Reads an optional word; `None` if it is present but invalid.
fn optional<T>(word: Option<&[u8]>, read: impl Fn(&[u8]) -> Option<T>) -> Option<Option<T>> {
    match word {
        Some(word) => read(word).map(Some),
        None => Some(None),
    }
}

fn is_created_line(line: &[u8]) -> bool {
    let name_end = memchr2(b'{', b' ', line).unwrap_or(line.len());
    line[..name_end].ends_with(b"_created")
}

fn seconds(word: &[u8]) -> Option<Timestamp> {
    parse_float(word).ok().filter(|seconds| seconds.is_finite()).map(milliseconds)
}

/// The start of the last word of a line; `None` if the line is one word.
fn last_word(line: &[u8]) -> Option<usize> {
    memrchr2(b' ', b'\t', line).map(|at| at + 1)
}

/// The length of a line without its trailing blanks.
fn without_blanks(line: &[u8]) -> usize {
    let blanks = line.iter().rev().take_while(|byte| matches!(byte, b' ' | b'\t'));
    line.len() - blanks.count()
}
