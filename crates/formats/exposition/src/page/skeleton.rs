//! What remains of a page without its numbers.

use std::ops::Range;

/// A skeleton is hashed in pieces of about this size, which stay in the processor's cache.
const PIECE_BYTES: usize = 16 << 10;

/// Takes the lines of a page and the positions of its numbers, from front to back.
pub(super) trait Cutter {
    /// Begins the line of a sample.
    fn begin_sample(&mut self, _line: Range<usize>) {}

    /// Notes a comment or an empty line.
    fn other_line(&mut self, _line: Range<usize>) {}

    /// Cuts out a number, which must be after all previous cuts.
    fn cut(&mut self, number: Range<usize>);

    /// Leaves out a range without recording its position.
    fn leave_out(&mut self, place: Range<usize>);
}

/// Builder of the skeleton of a page, from front to back.
///
/// ```text
/// page      up{a="b"} 1⏎x 2 1700⏎
/// cuts                ^   ^ ^^^^
/// skeleton  up{a="b"} [10]⏎x [3] [1]⏎        [n]: a length in four bytes, little-endian
/// ```
pub(super) struct Skeleton<'s, 'p> {
    page: &'p [u8],
    seed: u64,
    /// The hash of the earlier pieces, and the rest of the skeleton.
    bytes: &'s mut Vec<u8>,
    /// The end of the bytes that were copied or left out.
    done: usize,
    /// The position in the skeleton of the piece after the last cut.
    piece: usize,
}

impl<'s, 'p> Skeleton<'s, 'p> {
    /// An empty skeleton, in a reused buffer.
    pub(super) fn new(page: &'p [u8], bytes: &'s mut Vec<u8>, seed: u64) -> Self {
        bytes.clear();
        Self { page, seed, bytes, done: 0, piece: 0 }
    }

    /// The hash of the whole skeleton.
    pub(super) fn finish(mut self) -> u128 {
        let end = self.page.len();
        self.leave_out(end..end);
        simd::xxhash::xxh3_128_with_seed(self.bytes, self.seed)
    }

    #[cold]
    fn replace_by_hash(&mut self) {
        let hash = simd::xxhash::xxh3_128_with_seed(self.bytes, self.seed);
        self.bytes.clear();
        self.bytes.extend_from_slice(&hash.to_le_bytes());
    }
}

impl Cutter for Skeleton<'_, '_> {
    #[inline]
    fn cut(&mut self, number: Range<usize>) {
        self.leave_out(number);
        // Larger pages are refused before this point. Even if they were not, lengths that wrap around cannot make skeletons
        // with different bytes equal.
        let length = (self.bytes.len() - self.piece) as u32;
        self.bytes.extend_from_slice(&length.to_le_bytes());
        if self.bytes.len() >= PIECE_BYTES {
            self.replace_by_hash();
        }
        self.piece = self.bytes.len();
    }

    #[inline]
    fn leave_out(&mut self, place: Range<usize>) {
        self.bytes.extend_from_slice(&self.page[self.done..place.start]);
        self.done = place.end;
    }
}
