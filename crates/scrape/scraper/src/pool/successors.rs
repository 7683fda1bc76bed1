//! Finds the targets that may continue the series of a removed one, in all jobs.

use std::cmp::Reverse;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::Pool;
use crate::scrape_loop::Settings;
use crate::target::Target;

/// The most successors of a target. Each costs a request, and a job may have thousands of targets that write the same series.
const MAX_SUCCESSORS: usize = 4;

/// The pools of a scraper.
#[derive(Default)]
pub(crate) struct Pools(Mutex<Vec<Weak<Pool>>>);

impl Pools {
    pub(super) fn add(&self, pool: &Arc<Pool>) {
        let mut pools = self.0.lock();
        pools.retain(|pool| pool.strong_count() > 0);
        pools.push(Arc::downgrade(pool));
    }

    #[cfg(test)]
    pub(crate) fn entry_count(&self) -> usize {
        self.0.lock().iter().filter_map(Weak::upgrade).map(|pool| pool.state.lock().entries.len()).sum()
    }

    /// The discovered targets, of any owner, that have the tenant and the labels of `removed`, apart from those in `varying`. Those
    /// with the same labels come first, and then the newest ones.
    pub(crate) fn successors(&self, removed: &Target, varying: &[&str]) -> Vec<Arc<Settings>> {
        let is_fixed = |(name, _): &(&str, &str)| !varying.contains(name);
        let agrees = |other: &Target| match varying {
            [] => other.labels == removed.labels,
            _ => other.labels.iter().filter(is_fixed).eq(removed.labels.iter().filter(is_fixed)),
        };
        let pools: Vec<Arc<Pool>> = self.0.lock().iter().filter_map(Weak::upgrade).collect();
        let mut found = Vec::new();
        for pool in pools {
            let state = pool.state.lock();
            let discovered = state.entries.values().filter(|entry| entry.is_discovered());
            let similar =
                discovered.filter(|it| it.settings.target.tenant == removed.tenant && agrees(&it.settings.target));
            found.extend(similar.map(|entry| (entry.added_ms, entry.settings.clone())));
        }
        found.sort_by_key(|(added_ms, it)| {
            (it.target.id != removed.id, it.target.labels != removed.labels, Reverse(*added_ms))
        });
        found.into_iter().take(MAX_SUCCESSORS).map(|(_, settings)| settings).collect()
    }
}
