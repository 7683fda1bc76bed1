//! A byte buffer that consists of blocks of one size.
//!
//! Buffers that grow at different rates pass through the size classes of the allocator, and the slowest ones keep its slabs of each
//! class from being returned. That takes as much memory as the buffers themselves.

use std::ops::Range;

const BLOCK: usize = 256;

/// The bytes. Their number is not stored.
#[derive(Clone, Debug, Default)]
pub(super) struct Blocks(Box<[Box<[u8; BLOCK]>]>);

impl Blocks {
    /// Inserts `bytes` at a position, before the bytes up to `len`.
    #[inline]
    pub(super) fn insert(&mut self, at: usize, bytes: &[u8], len: usize) {
        self.resize(len + bytes.len());
        let mut end = len;
        while end > at {
            let in_block = |end: usize| (end - 1) % BLOCK + 1;
            let count = (end - at).min(in_block(end)).min(in_block(end + bytes.len()));
            end -= count;
            self.copy(end, end + bytes.len(), count);
        }
        let mut at = at;
        let mut rest = bytes;
        while !rest.is_empty() {
            let (fitting, others) = rest.split_at(rest.len().min(BLOCK - at % BLOCK));
            self.0[at / BLOCK][at % BLOCK..][..fitting.len()].copy_from_slice(fitting);
            at += fitting.len();
            rest = others;
        }
    }

    /// Removes a range of the bytes up to `len`.
    pub(super) fn remove(&mut self, range: Range<usize>, len: usize) {
        let mut to = range.start;
        let mut from = range.end;
        while from < len {
            let count = (len - from).min(BLOCK - from % BLOCK).min(BLOCK - to % BLOCK);
            self.copy(from, to, count);
            to += count;
            from += count;
        }
        self.resize(to);
    }

    #[inline]
    pub(super) fn read(&self, range: Range<usize>) -> Reader<'_> {
        Reader { blocks: &self.0, range }
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.0.len() * (BLOCK + size_of::<usize>())
    }

    /// Keeps or adds as many blocks as `len` bytes need.
    #[inline]
    fn resize(&mut self, len: usize) {
        let count = len.div_ceil(BLOCK);
        if count != self.0.len() {
            let mut blocks = std::mem::take(&mut self.0).into_vec();
            blocks.reserve_exact(count.saturating_sub(blocks.len()));
            blocks.resize_with(count, || Box::new([0; BLOCK]));
            self.0 = blocks.into();
        }
    }

    /// Copies bytes of one block into one block.
    #[inline]
    fn copy(&mut self, from: usize, to: usize, count: usize) {
        let source = from % BLOCK..from % BLOCK + count;
        match self.0.get_disjoint_mut([from / BLOCK, to / BLOCK]) {
            Ok([one, other]) => other[to % BLOCK..][..count].copy_from_slice(&one[source]),
            Err(_) => self.0[from / BLOCK].copy_within(source, to % BLOCK),
        }
    }
}

/// Some of the bytes.
#[derive(Clone, Debug, Default)]
pub(super) struct Reader<'a> {
    blocks: &'a [Box<[u8; BLOCK]>],
    range: Range<usize>,
}

impl Reader<'_> {
    /// Splits off the first `count` bytes, which must exist.
    #[inline]
    pub(super) fn split_to(&mut self, count: usize) -> Self {
        let start = self.range.start;
        self.range.start += count;
        Self { blocks: self.blocks, range: start..start + count }
    }

    pub(super) fn to_vec(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.range.len());
        let Range { mut start, end } = self.range.clone();
        while start < end {
            let count = (end - start).min(BLOCK - start % BLOCK);
            bytes.extend_from_slice(&self.blocks[start / BLOCK][start % BLOCK..][..count]);
            start += count;
        }
        bytes
    }
}

impl Iterator for Reader<'_> {
    type Item = u8;

    #[inline]
    fn next(&mut self) -> Option<u8> {
        self.range.next().map(|at| self.blocks[at / BLOCK][at % BLOCK])
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.range.size_hint()
    }
}

impl ExactSizeIterator for Reader<'_> {}

/// Reads a varint that this process has written; `None` at the end of the bytes.
#[inline]
pub(super) fn take_varint(bytes: &mut impl Iterator<Item = u8>) -> Option<u64> {
    go_compat::read_wrapping_varint(|| bytes.next()).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::Index;

    use super::*;

    proptest! {
        #[test]
        fn blocks_behave_like_a_vector(
            changes in prop::collection::vec((any::<Index>(), 0..3 * BLOCK, any::<Option<u8>>()), 0..30),
        ) {
            let mut blocks = Blocks::default();
            let mut model = Vec::<u8>::new();
            for (at, count, first) in changes {
                let at = at.index(model.len() + 1);
                let len = model.len();
                if let Some(first) = first {
                    let bytes: Vec<u8> = (0..count).map(|offset| first.wrapping_add((offset % 251) as u8)).collect();
                    blocks.insert(at, &bytes, len);
                    model.splice(at..at, bytes);
                } else {
                    blocks.remove(at..len.min(at + count), len);
                    model.drain(at..len.min(at + count));
                }
                prop_assert!(blocks.read(0..model.len()).eq(model.iter().copied()));
                prop_assert_eq!(blocks.0.len(), model.len().div_ceil(BLOCK));
            }
        }
    }
}
