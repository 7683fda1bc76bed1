//! Finds in the logs of shards when they may have dropped a series, and with it the time of its newest sample.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use model::ShardId;
use proto::entry::entry::Entry as Command;
use proto::entry::record::Record as Body;

use crate::shard_logs::records_of;

/// The order in which the scrapes of one target were logged, and in which their shards dropped data.
#[derive(Default)]
pub(super) struct Drops {
    /// The positions of the first and the last copy of each scrape, by its time in ms.
    scrapes: BTreeMap<i64, RangeInclusive<usize>>,
    /// The time in ms before which data were dropped, by the position of that entry.
    dropped_before: BTreeMap<usize, i64>,
    /// The time in ms before which an early drop has dropped data, by the position of that entry. An early drop forgets only the
    /// series that have ended.
    dropped_early_before: BTreeMap<usize, i64>,
}

/// A sample that a shard has stored.
#[derive(Clone, Copy)]
pub(super) struct Stored {
    pub(super) time_ms: i64,
    /// The time of the scrape that had the sample.
    pub(super) scrape_ms: i64,
    /// The time of the first scrape after the sample whose page lacked the series. For a staleness marker, this is the time of the
    /// scrape that wrote the marker.
    pub(super) missing_since_ms: Option<i64>,
}

impl Drops {
    /// Those of the only target of a ring.
    pub(super) fn of_ring(ring: &str, commands: &[(ShardId, Command)]) -> Self {
        let mut drops = Self::default();
        let mut shards = BTreeSet::new();
        for (position, (shard, command)) in commands.iter().enumerate() {
            for record in records_of(command).iter().filter(|record| record.ring == ring) {
                let Some(Body::Scrape(scrape)) = &record.record else { continue };
                let copies = drops.scrapes.entry(scrape.timestamp_ms).or_insert(position..=position);
                *copies = *copies.start()..=position;
                shards.insert(*shard);
            }
        }
        for (position, (shard, command)) in commands.iter().enumerate() {
            if let Command::Shipped(shipped) = command
                && shards.contains(shard)
            {
                drops.dropped_before.insert(position, shipped.drop_before_ms);
                drops.dropped_early_before.extend(shipped.early.as_ref().map(|early| (position, early.before_ms)));
            }
        }
        drops
    }

    /// Whether a shard has dropped a sample after the sample was stored, and before a scrape arrived.
    ///
    /// An early drop counts only after a page has lacked the series, because all other series must remember their newest sample.
    pub(super) fn has_dropped(&self, sample: Stored, scrape_ms: i64) -> bool {
        let arrived = *self.scrapes[&scrape_ms].end();
        let is_dropped_after = |drops: &BTreeMap<usize, i64>, earlier_scrape_ms: i64| {
            let logged = *self.scrapes[&earlier_scrape_ms].start();
            drops.range(logged..arrived.max(logged)).any(|(_, before_ms)| sample.time_ms < *before_ms)
        };
        is_dropped_after(&self.dropped_before, sample.scrape_ms)
            || sample.missing_since_ms.is_some_and(|since_ms| is_dropped_after(&self.dropped_early_before, since_ms))
    }
}
