//! What remains of a page without its numbers.

use std::ops::Range;

/// Builder of the skeleton of a page, from front to back.
///
/// ```text
/// page      up{a="b"} 1⏎x 2 1700⏎
/// cuts                ^   ^ ^^^^
/// skeleton  up{a="b"} [10]⏎x [3] [1]⏎        [n]: a length in four bytes, little-endian
/// ```
pub(super) struct Skeleton<'s, 'p> {
    page: &'p [u8],
    bytes: &'s mut Vec<u8>,
    /// The end of the bytes that were copied or left out.
    done: usize,
    /// The position in the skeleton of the piece after the last cut.
    piece: usize,
}

impl<'s, 'p> Skeleton<'s, 'p> {
    /// An empty skeleton, in a reused buffer.
    pub(super) fn new(page: &'p [u8], bytes: &'s mut Vec<u8>) -> Self {
        bytes.clear();
        // Most pages have no more cuts than this leaves room for.
        bytes.reserve(page.len() + page.len() / 8);
        Self { page, bytes, done: 0, piece: 0 }
    }

    /// Cuts out a number, which must be after all previous cuts.
    #[inline]
    pub(super) fn cut(&mut self, number: Range<usize>) {
        self.leave_out(number);
        // Larger pages are refused before this point. Even if they were not, lengths that wrap around cannot make skeletons
        // with different bytes equal.
        let length = (self.bytes.len() - self.piece) as u32;
        self.bytes.extend_from_slice(&length.to_le_bytes());
        self.piece = self.bytes.len();
    }

    /// Leaves out a range without recording its position.
    #[inline]
    pub(super) fn leave_out(&mut self, place: Range<usize>) {
        self.bytes.extend_from_slice(&self.page[self.done..place.start]);
        self.done = place.end;
    }

    /// The hash of the whole skeleton.
    pub(super) fn finish(mut self, seed: u64) -> u128 {
        let end = self.page.len();
        self.leave_out(end..end);
        simd::hash(self.bytes, seed)
    }
}
