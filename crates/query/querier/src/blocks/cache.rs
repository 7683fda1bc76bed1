//! A cache of open blocks.

use std::collections::BTreeMap;

use block::BlockReader;
use model::BlockId;

/// The most recently used readers, up to a size.
pub(super) struct Cache {
    readers: BTreeMap<BlockId, Cached>,
    /// The blocks by their last use.
    by_use: BTreeMap<u64, BlockId>,
    uses: u64,
    size_bytes: usize,
    limit_bytes: usize,
}

struct Cached {
    reader: BlockReader,
    last_use: u64,
    size_bytes: usize,
}

impl Cache {
    pub(super) fn new(limit_bytes: usize) -> Self {
        Self { readers: BTreeMap::new(), by_use: BTreeMap::new(), uses: 0, size_bytes: 0, limit_bytes }
    }

    pub(super) fn get(&self, id: BlockId) -> Option<BlockReader> {
        self.readers.get(&id).map(|cached| cached.reader.clone())
    }

    /// Keeps a reader that was just used, which may have loaded more of its index. Evicts the least recently used ones.
    pub(super) fn keep(&mut self, id: BlockId, reader: BlockReader, size_bytes: usize) {
        self.remove(id);
        self.uses += 1;
        self.size_bytes += size_bytes;
        self.by_use.insert(self.uses, id);
        self.readers.insert(id, Cached { reader, last_use: self.uses, size_bytes });
        while self.size_bytes > self.limit_bytes
            && let Some((_, oldest)) = self.by_use.first_key_value().filter(|(_, oldest)| **oldest != id)
        {
            self.remove(*oldest);
        }
    }

    fn remove(&mut self, id: BlockId) {
        if let Some(cached) = self.readers.remove(&id) {
            self.by_use.remove(&cached.last_use);
            self.size_bytes -= cached.size_bytes;
        }
    }
}
