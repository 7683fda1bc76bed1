//! Requests to storage.

use std::fmt;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use model::{Exemplar, Labels, Matcher, TimeRange, Timestamp};

use crate::{
    Aggregated, Budget, Charge, DivideRequest, Division, History, HistoryEnd, KeyRange, QueryError, Series,
    ShardResult, ShardWork, Texts,
};

/// A request for series.
#[derive(Clone, Debug)]
pub struct Select {
    /// All must match. At least one must not match the empty string.
    pub matchers: Arc<[Matcher]>,
    /// The time range of the samples.
    pub range: TimeRange,
    /// What the samples are used for. Storage may use the hints to read less, but they never change the result of a
    /// PromQL query.
    pub hints: Hints,
}

/// The purpose of the selected samples.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hints {
    /// The interval between two steps of the query, in ms; 0 for an instant query.
    pub step_ms: i64,
    /// The range of a range selector, in ms; 0 for an instant selector.
    pub range_ms: i64,
    /// The innermost function or aggregation around the selector; empty if there is none.
    pub function: &'static str,
    /// Whether only the labels are needed: series with a sample in the range are then returned without chunks.
    pub labels_only: bool,
    /// Whether only the newest sample in the range, which may be a staleness marker, is needed of each series.
    pub newest_only: bool,
    /// Whether only pushed series are wanted. Only heads know which series are scraped, so the bucket is not read.
    pub pushed_only: bool,
    /// Whether the series are read with [`Series::read_hours`], so that storage may return aggregates instead of floats.
    pub hourly: bool,
    /// Whether days without raw floats return their aggregates instead of an error. Other days return raw samples.
    pub allows_aggregates: bool,
    /// The maximum number of series; 0 means no limit.
    pub limit: usize,
    /// The series that are needed. Storage may return others as well.
    pub keys: KeyRange,
    /// The labels that are needed; `None`: all. Storage may then return the series in any order, with only these labels.
    pub projection: Option<NeededLabels>,
}

/// The labels of a [projection](Hints::projection).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NeededLabels {
    /// Those with these names, and [`IDENTITY_LABEL`].
    WithIdentity(Arc<[String]>),
    /// Those with these names. Different series may then have the same labels.
    Only(Arc<[String]>),
    /// The same for all others.
    Without(Arc<[String]>),
}

impl NeededLabels {
    /// Whether a stored label is needed.
    pub fn has(&self, label: &str) -> bool {
        let (Self::WithIdentity(names) | Self::Only(names) | Self::Without(names)) = self;
        names.iter().any(|name| name == label) != matches!(self, Self::Without(_))
    }
}

/// The label that tells apart the series of a [projection](Hints::projection): a hash of all labels, which is the same in all shards.
pub const IDENTITY_LABEL: &str = "__identity__";

/// A request for label names or values.
#[derive(Clone, Debug)]
pub struct LabelQuery {
    /// All must match; empty: all series.
    pub matchers: Arc<[Matcher]>,
    /// Series without samples in this range may be omitted.
    pub range: TimeRange,
    /// The maximum number of strings; 0 means no limit.
    pub limit: usize,
    /// Its limit is the maximum total size of the strings, beyond which the request fails.
    pub budget: Budget,
}

impl LabelQuery {
    /// Charges strings to a budget with the size limit of the request, until the charge is dropped.
    ///
    /// # Errors
    /// [`QueryError::OverBudget`], which names the selector, if they exceed it.
    pub fn charge(&self, budget: &Budget, texts: &Texts) -> Result<Charge, QueryError> {
        budget.charge(texts.size_bytes() as u64, || self.to_string())
    }

    /// An unused budget with the size limit of the request. The strings of several sources are mostly the same, so each has its own.
    pub fn new_budget(&self) -> Budget {
        self.budget.sibling(self.budget.limit())
    }
}

/// The subject of the error if the result is too large: the selector in PromQL notation.
impl fmt::Display for LabelQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the labels of {")?;
        for (at, matcher) in self.matchers.iter().enumerate() {
            write!(f, "{}{matcher}", if at == 0 { "" } else { "," })?;
        }
        f.write_str("}")
    }
}

/// A request for exemplars.
#[derive(Clone, Debug)]
pub struct ExemplarQuery {
    /// Series must pass all matchers of at least one of these lists.
    pub selectors: Arc<[Vec<Matcher>]>,
    /// The start of the range, inclusive.
    pub start: Timestamp,
    /// The end of the range, inclusive.
    pub end: Timestamp,
}

/// A series with its exemplars.
#[derive(Clone, Debug, PartialEq)]
pub struct SeriesExemplars {
    /// Its labels.
    pub labels: Labels,
    /// Its exemplars, sorted by time.
    pub exemplars: Vec<Exemplar>,
}

impl SeriesExemplars {
    /// The approximate size in memory.
    pub fn size_bytes(&self) -> usize {
        let exemplars = self.exemplars.iter().map(|exemplar| exemplar.labels.size_bytes() + size_of::<Exemplar>());
        size_of::<Self>() + self.labels.size_bytes() + exemplars.sum::<usize>()
    }
}

/// Batches of series, sorted by labels across batches, without duplicate label sets.
pub type SeriesStream = BoxStream<'static, Result<Vec<Series>, QueryError>>;

/// The response of storage to a request.
pub type QueryFuture<'a, T> = BoxFuture<'a, Result<T, QueryError>>;

/// The storage that a query reads.
///
/// A request fails if some of its data is unavailable: results are never partial. Dropping the returned future or stream cancels
/// the work. All memory held for a query is charged to its budget.
///
/// No method has a default, so that a wrapper has to decide what each request means for it. Storage that has nothing but series
/// implements [`SeriesSource`](crate::SeriesSource) instead.
pub trait Queryable: Send + Sync {
    /// The series that match and have samples in the range, with the chunks that hold these samples.
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream>;

    /// The values of the label `name` of matching series, or their label names if it is `None`.
    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts>;

    /// The exemplars of matching series, sorted by labels, without duplicate series.
    fn exemplars(&self, query: ExemplarQuery, budget: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>>;

    /// Lets the shards work on the series of a selection. `None` if that is not supported, not exact or exceeds the budget, so
    /// that the series must be selected instead.
    fn shard_work(&self, select: Select, work: ShardWork, budget: &Budget) -> QueryFuture<'_, Option<ShardResult>>;

    /// Divides a selection that [`Queryable::shard_work`] has declined into key ranges, which other processes can read. `None` if
    /// that is not supported, or the selection is too small.
    fn divide(&self, request: DivideRequest, budget: &Budget) -> QueryFuture<'_, Option<Division>>;

    /// The samples that are only in the bucket. `None` if storage can't tell which these are. Shards are not asked if the end is
    /// `known`, because another process has asked them for the same query.
    fn history(&self, known: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>>;

    /// Whether there are hourly aggregates in a range. It makes no request.
    fn aggregated(&self, range: TimeRange) -> Aggregated;

    /// A label, and those of its values whose series are in shards without a leader. Series with another value that is not empty can
    /// be read. `None` if all shards have a leader, or storage can't tell.
    fn unreadable_sites(&self) -> QueryFuture<'_, Option<(String, std::collections::BTreeSet<String>)>> {
        unsupported()
    }
}

impl dyn Queryable + '_ {
    /// The label names of matching series.
    pub fn label_names(&self, query: LabelQuery) -> QueryFuture<'_, Texts> {
        self.labels(None, query)
    }

    /// The values of one label of matching series.
    pub fn label_values(&self, name: &str, query: LabelQuery) -> QueryFuture<'_, Texts> {
        self.labels(Some(name), query)
    }
}

/// The response of storage to a request that it does not support: `None`, or an empty list.
pub fn unsupported<'a, T: Default + 'a>() -> QueryFuture<'a, T> {
    Box::pin(async { Ok(T::default()) })
}
