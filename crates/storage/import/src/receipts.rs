//! What the manifest of a day says about earlier imports.
//!
//! The *key* of a day stands for its samples in a source. When a query has returned all of them, the manifest gets that key and a
//! *receipt*: a hash of the key and of what the cluster has stored for that day. A receipt spares a later import the source, and
//! fits no other state: any sample that is added, deleted, hidden or lost makes it void.

use std::collections::BTreeMap;

use cluster_state::day_range;
use runs::{Filter, Run};
use simd::xxhash::xxh3_128;

use crate::Options;
use crate::target::DayState;
use crate::unit::{Unit, days_of, range_of};

impl DayState {
    /// Whether the manifest has a key or a receipt.
    pub(crate) fn has(&self, key: u128) -> bool {
        self.manifest.imports.contains(&(self.day, key))
    }

    /// The receipt for a key in this state; `None` if the manifest has nothing of the day, and so can't hold one.
    pub(crate) fn receipt(&self, key: u128) -> Option<u128> {
        let runs = self.manifest.days().remove(&self.day);
        let aggregates = self.manifest.aggregates.as_ref().and_then(|aggregates| aggregates.days.get(&self.day));
        let aggregates = aggregates.filter(|aggregates| aggregates.raw_is_gone);
        if runs.is_none() && aggregates.is_none() {
            return None;
        }
        let lifecycle = &self.state.lifecycle;
        let deletions = lifecycle.deletions_of(&self.tenant).cloned().collect();
        let filter = Filter { deletions, ..Filter::new(lifecycle, &self.tenant, self.now_ms) };
        let mut words = vec![key, Run::content_of(&runs.unwrap_or_default())];
        words.extend(filter.of_day(self.day).ids().into_iter().map(u128::from));
        if let Some(aggregates) = aggregates {
            words.push(aggregates.content);
            words.extend(aggregates.applied.iter().copied().map(u128::from));
        }
        Some(xxh3_128(&words.into_iter().flat_map(u128::to_le_bytes).collect::<Vec<_>>()))
    }

    /// Whether blocks have samples of the day. No receipt covers these.
    pub(crate) fn has_blocks(&self) -> bool {
        self.state.blocks.overlapping(&self.tenant, day_range(self.day)).next().is_some()
    }
}

/// All days that units of a known size touch. A day has a key if its samples follow from the ids of blocks and from the options.
pub(crate) fn day_keys(units: &[Unit], options: &Options) -> BTreeMap<i64, Option<u128>> {
    let mut parts = BTreeMap::<i64, Vec<Option<String>>>::new();
    for unit in units.iter().filter(|unit| unit.size.is_some()) {
        let replica = if unit.replica.is_empty() { String::new() } else { unit.replica.to_string() };
        for day in days_of(unit.range) {
            let range = unit.range.intersection(range_of(day..=day));
            let describe = |id| format!("{id} {} {} {}{replica}\n", range.start(), range.end(), unit.external_labels);
            parts.entry(day).or_default().push(unit.id.map(describe));
        }
    }
    let key = |mut parts: Vec<Option<String>>| {
        parts.sort();
        let blocks: String = parts.into_iter().collect::<Option<_>>()?;
        Some(xxh3_128((options.fingerprint() + &blocks).as_bytes()))
    };
    parts.into_iter().map(|(day, parts)| (day, key(parts))).collect()
}
