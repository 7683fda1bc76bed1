//! All state of one tenant in a shard.

use crate::admission::quota::Quota;
use crate::deltas::Deltas;
use crate::election::Elections;
use crate::election::state::Election;
use crate::metadata::PushedFamilies;
use crate::store::memory::MemoryUse;
use crate::store::series_store::SeriesStore;

/// All state of one tenant in one shard: the series, and what each job remembers about the tenant.
#[derive(Clone, Debug, Default)]
pub(crate) struct TenantHead {
    pub(crate) store: SeriesStore,
    pub(crate) quota: Quota,
    pub(crate) elections: Elections,
    pub(crate) deltas: Deltas,
    pub(crate) pushed_families: PushedFamilies,
}

impl TenantHead {
    /// Adds the memory that the tenant takes.
    pub(crate) fn add_memory(&self, used: &mut MemoryUse) {
        self.store.add_memory(used);
        used.series += self.elections.values().map(Election::size_bytes).sum::<usize>();
        used.series += self.deltas.values().map(|deltas| deltas.size_bytes()).sum::<usize>();
        used.layouts += self.pushed_families.size_bytes();
    }

    /// Whether the head has nothing of the tenant that it would have to remember.
    pub(crate) fn is_empty(&self) -> bool {
        self.store.by_target.is_empty()
            && self.store.pushed.is_empty()
            && self.store.index.is_empty()
            && self.store.uncut.is_empty()
            && self.elections.is_empty()
            && self.pushed_families.size_bytes() == 0
    }
}
