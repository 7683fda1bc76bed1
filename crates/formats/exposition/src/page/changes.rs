//! Finds the lines in which a page differs from an earlier one, so that only those need the parser.
//!
//! A sample's line is identified by a hash of its text without the numbers, and of the `TYPE` and `UNIT` lines that apply to it. The
//! hash has 64 bits and a random seed: on a page of a million lines, one new line in 10¹³ is taken for a known one.

use std::ops::Range;

use memchr::memmem;

use super::Shape;
use super::skeleton::{Cutter, Skeleton};

/// How many earlier lines are searched for the next one. Lines that have moved further are found by sorting.
const LOOK_AHEAD: usize = 64;

/// The lines of a page's samples.
#[derive(Clone, Debug, Default)]
pub struct Lines(pub(super) Vec<u64>);

impl Lines {
    /// The memory of the lines, in bytes.
    pub fn size_bytes(&self) -> usize {
        self.0.capacity() * size_of::<u64>()
    }

    /// Lets the line of a sample count as new in the next page.
    pub fn forget(&mut self, sample: u32) {
        self.0[sample as usize] = 0;
    }
}

/// How a page differs from an earlier one. Samples are numbered from 0.
#[derive(Debug)]
pub struct Changes {
    /// The shape of the page.
    pub shape: Shape,
    /// Its lines.
    pub lines: Lines,
    /// The number that each sample of the earlier page has now.
    pub moved: Vec<Option<u32>>,
    /// The other samples, ascending.
    pub new_samples: Vec<u32>,
    /// A valid page with those samples, and with all comments and metadata.
    pub excerpt: Vec<u8>,
}

/// Hashes the lines of a page while its skeleton is built.
pub(super) struct LineHasher<'s, 'p> {
    pub(super) skeleton: Skeleton<'s, 'p>,
    pub(super) hashes: Vec<u64>,
    page: &'p [u8],
    seed: u64,
    type_hash: u64,
    unit_hash: u64,
    /// The end of the bytes that are hashed.
    done: usize,
    /// Where the lines of samples begin, and where the others do.
    sample_starts: Vec<usize>,
    other_starts: Vec<usize>,
}

impl<'s, 'p> LineHasher<'s, 'p> {
    /// A hasher for a page with about this many samples.
    pub(super) fn new(page: &'p [u8], buffer: &'s mut Vec<u8>, seed: u64, samples: usize) -> Self {
        let capacity = samples + samples / 32;
        Self {
            skeleton: Skeleton::new(page, buffer, seed),
            hashes: Vec::with_capacity(capacity),
            page,
            seed,
            type_hash: seed,
            unit_hash: 0,
            done: 0,
            sample_starts: Vec::with_capacity(capacity),
            other_starts: Vec::new(),
        }
    }

    /// The page without the lines of other samples than these.
    pub(super) fn excerpt(&self, samples: &[u32]) -> Vec<u8> {
        let mut starts = self.other_starts.clone();
        starts.extend(samples.iter().map(|sample| self.sample_starts[*sample as usize]));
        starts.sort();
        let mut excerpt = Vec::new();
        for rest in starts.into_iter().map(|start| &self.page[start..]) {
            excerpt.extend_from_slice(memchr::memchr(b'\n', rest).map_or(rest, |end| &rest[..=end]));
        }
        excerpt
    }
}

impl Cutter for LineHasher<'_, '_> {
    fn begin_sample(&mut self, line: Range<usize>) {
        let lacks_line_break = line.end == self.page.len();
        self.hashes.push(self.type_hash ^ self.unit_hash ^ u64::from(lacks_line_break));
        self.sample_starts.push(line.start);
        self.done = line.start;
    }

    fn other_line(&mut self, line: Range<usize>) {
        self.other_starts.push(line.start);
        let text = &self.page[line];
        let has = |word: &str| memmem::find(text, word.as_bytes()).is_some();
        if text.starts_with(b"# TYPE ") {
            self.type_hash = hash(text, self.seed);
        } else if text.starts_with(b"# UNIT ") {
            self.unit_hash = hash(text, self.seed);
        } else if !text.starts_with(b"# HELP ") && (has("TYPE") || has("EOF")) {
            // This may be a type with other blanks, or the end, or a comment after which the last type still applies.
            self.type_hash = hash(text, self.type_hash);
        }
    }

    #[inline]
    fn cut(&mut self, number: Range<usize>) {
        if let Some(line) = self.hashes.last_mut() {
            *line = hash(&self.page[self.done..number.start], *line);
        }
        self.done = number.end;
        self.skeleton.cut(number);
    }

    fn leave_out(&mut self, place: Range<usize>) {
        self.skeleton.leave_out(place);
    }
}

fn hash(bytes: &[u8], seed: u64) -> u64 {
    simd::xxhash::xxh3_128_with_seed(bytes, seed) as u64
}

/// The position of each earlier line among the present ones, and the positions of the others.
pub(super) fn compare(earlier: &[u64], present: &[u64]) -> (Vec<Option<u32>>, Vec<u32>) {
    let mut moved = vec![None; earlier.len()];
    let mut unknown = Vec::new();
    let mut next = 0;
    for (number, hash) in (0..).zip(present) {
        match earlier[next..].iter().take(LOOK_AHEAD).position(|other| other == hash) {
            Some(skipped) => {
                moved[next + skipped] = Some(number);
                next += skipped + 1;
            }
            None => unknown.push(number),
        }
    }
    let mut missing: Vec<(u64, usize)> =
        earlier.iter().copied().zip(0..).filter(|(_, at)| moved[*at].is_none()).collect();
    missing.sort_unstable();
    unknown.retain(|number| {
        let found = missing.binary_search_by_key(&present[*number as usize], |(hash, _)| *hash).ok();
        found.is_none_or(|at| moved[missing[at].1].get_or_insert(*number) != number)
    });
    (moved, unknown)
}

#[cfg(test)]
mod tests {
    use crate::{Format, Options, PageReader};

    #[test]
    fn only_new_lines_are_left_to_the_parser_wherever_the_others_go() {
        let page = |pods: Vec<u32>| {
            pods.iter().fold("# TYPE m gauge\n".to_owned(), |page, pod| page + &format!("m{{pod=\"{pod}\"}} 1\n"))
        };
        let mut reader = PageReader::new(1);
        let first = page((0..1000).collect());
        let shape = reader.shape(first.as_bytes(), Format::Text, Options::default()).unwrap().unwrap();
        let lines = reader.lines(first.as_bytes(), &shape).unwrap();
        let second = page((500..1001).chain((0..300).rev()).collect());
        let (changes, columns) = reader.read_changed(second.as_bytes(), &shape, &lines).unwrap();
        assert_eq!(changes.excerpt, page(vec![1000]).as_bytes());
        assert_eq!(changes.new_samples, [500]);
        assert_eq!([0, 300, 500].map(|at| changes.moved[at]), [Some(800), None, Some(0)]);
        assert_eq!(columns.values().len(), 801);
        assert!(reader.read(second.as_bytes(), &changes.shape).is_some());
    }
}
