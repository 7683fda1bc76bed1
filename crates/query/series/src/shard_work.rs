//! Work that shards do on their series, so that these need not be sent.

use std::sync::Arc;

use crate::{
    CountPart, CountParts, PairCounts, PairsPart, PartialAggregate, PartialAggregates, PushDownQuery, SiteQuery,
    SiteResults,
};

/// What each shard does with the series of a selection.
///
/// It has no matchers and no time range. These are in the [`Select`](crate::Select) beside it, so that a user's matchers and the
/// check for deletions apply to all kinds of work alike.
#[derive(Clone, Debug, PartialEq)]
pub enum ShardWork {
    /// Evaluates an aggregation that is part of a query.
    Aggregate(PushDownQuery),
    /// Evaluates a whole query. The selection covers all of its selectors, and may have more series than these.
    BySite(SiteQuery),
    /// Finds the series that `count by` counts at the end of the range.
    Count {
        /// The names of the labels that form groups.
        by: Arc<[String]>,
    },
    /// Counts the series with each label pair.
    Pairs {
        /// The series to count, as in [`PairsPart::series`]; empty: all.
        only: Arc<[u64]>,
    },
}

/// The result of one shard.
#[derive(Debug)]
pub enum ShardPart {
    /// For [`ShardWork::Aggregate`] and [`ShardWork::BySite`].
    Aggregate(PartialAggregate),
    /// For [`ShardWork::Count`].
    Count(CountPart),
    /// For [`ShardWork::Pairs`].
    Pairs(PairsPart),
}

/// The result of all shards, charged to the budget of its query.
#[derive(Debug)]
pub enum ShardResult {
    /// For [`ShardWork::Aggregate`].
    Aggregate(PartialAggregates),
    /// For [`ShardWork::BySite`].
    BySite(SiteResults),
    /// For [`ShardWork::Count`].
    Count(CountParts),
    /// For [`ShardWork::Pairs`].
    Pairs(PairCounts),
}

impl ShardWork {
    /// Whether shards run the engine for it.
    pub fn is_query(&self) -> bool {
        matches!(self, Self::Aggregate(_) | Self::BySite(_))
    }
}

impl ShardPart {
    /// The approximate size in memory.
    pub fn size_bytes(&self) -> usize {
        match self {
            Self::Aggregate(part) => part.size_bytes(),
            Self::Count(part) => part.size_bytes(),
            Self::Pairs(part) => part.size_bytes(),
        }
    }
}
