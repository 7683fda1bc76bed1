//! The interface between storage and the query engine.
//!
//! Storage implements [`Queryable`]. The engine calls [`select`](Queryable::select), which returns a stream of
//! [`Series`], sorted by labels, and decodes their chunks into [`Samples`] on demand. Chunks are passed as stored, and
//! share the [`Times`] of their rows.

mod budget;
mod consistency;
mod count;
mod error;
mod history;
mod hours;
mod keys;
mod local;
mod memory_pool;
mod merge;
mod order;
mod pairs;
mod push_down;
mod queryable;
mod restricted;
mod samples;
mod scoped;
mod series;
mod shard_work;
mod source;
pub mod start_time;
mod texts;
mod times;
mod trace;

pub use budget::{Budget, Cancel, Charge};
pub use consistency::Consistency;
pub use count::{CountPart, CountParts, CountedSeries, count_series};
pub use error::QueryError;
pub use history::{Changes, DataVersion, History, HistoryEnd};
pub use hours::{Aggregated, Covered, Edge, HOUR_MS, Hour, HourColumn, HourEncoder, HourFields, Hourly};
pub use keys::{DivideRequest, Division, KeyRange, KeySample};
pub use local::{LocalSelection, LocalShard, LocalShards};
pub use memory_pool::MemoryPool;
pub use merge::merge;
pub use pairs::{PairCount, PairCounts, PairsPart};
pub use push_down::{
    Feedback, GroupOrder, Merge, NoCounter, PartialAggregate, PartialAggregates, PartialCounts, PartialGroup,
    PartialName, PushDownQuery, SiteQuery, SiteResults, matcher_of_values,
};
pub use queryable::{
    ExemplarQuery, Hints, IDENTITY_LABEL, LabelQuery, NeededLabels, QueryFuture, Queryable, Select, SeriesExemplars,
    SeriesStream, unsupported,
};
pub use restricted::Restricted;
pub use samples::Samples;
pub use scoped::{PartlyLabeled, Scoped, narrow};
pub use series::{Chunk, Series};
pub use shard_work::{ShardPart, ShardResult, ShardWork};
pub use source::SeriesSource;
pub use texts::Texts;
pub use times::Times;
pub use trace::{Reads, Source, Trace, Work};
