//! The source of a block's bytes.

use std::ops::Range;

use bytes::Bytes;
use futures::future::BoxFuture;
use series::QueryError;

/// The bytes of one block, which may be in memory, in a mapped file or in a bucket.
pub trait ByteRanges: Send + Sync {
    /// The size of the block in bytes. It is known without I/O from the catalog.
    fn len(&self) -> u64;

    /// Whether the size is 0, which no valid block has.
    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Reads some ranges, given in any order, and returns their bytes in the same order. All ranges are requested
    /// concurrently.
    ///
    /// # Errors
    /// [`QueryError::Unavailable`] if they can't be read; retrying later may help.
    fn read(&self, ranges: Vec<Range<u64>>) -> BoxFuture<'_, Result<Vec<Bytes>, QueryError>>;

    /// Reports that the bytes read from this range were damaged: the next read should bypass caches.
    fn discard(&self, range: Range<u64>) {
        let _ = range;
    }
}

/// A block in memory, or a memory-mapped one.
impl ByteRanges for Bytes {
    fn len(&self) -> u64 {
        Bytes::len(self) as u64
    }

    fn read(&self, ranges: Vec<Range<u64>>) -> BoxFuture<'_, Result<Vec<Bytes>, QueryError>> {
        let slice = |range: &Range<u64>| {
            let fits = range.start <= range.end && range.end <= ByteRanges::len(self);
            let outside = || QueryError::Unavailable(format!("bytes {range:?} of {}", Bytes::len(self)));
            fits.then(|| self.slice(range.start as usize..range.end as usize)).ok_or_else(outside)
        };
        let slices = ranges.iter().map(slice).collect();
        Box::pin(std::future::ready(slices))
    }
}
