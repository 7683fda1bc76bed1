//! Requests to storage.

use std::fmt;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use model::{Exemplar, Labels, Matcher, TimeRange, Timestamp};

use crate::{
    Aggregated, Budget, Charge, CountParts, CountRequest, DivideRequest, Division, History, HistoryEnd, KeyRange,
    PairCounts, PartialAggregates, PushDownRequest, QueryError, Series, Texts,
};

/// A request for series.
#[derive(Clone, Debug)]
pub struct Select {
    /// All must match. At least one must not match the empty string.
    pub matchers: Arc<[Matcher]>,
    /// The time range of the samples.
    pub range: TimeRange,
    /// What the samples are used for. Storage may use the hints to read less, but they never change the result of a
    /// query.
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
    /// Whether the series are read with [`Series::read_hours`], so that storage may return aggregates instead of floats.
    pub hourly: bool,
    /// The maximum number of series; 0 means no limit.
    pub limit: usize,
    /// The series that are needed. Storage may return others as well.
    pub keys: KeyRange,
}

/// A request for label names or values.
#[derive(Clone, Debug)]
pub struct LabelQuery {
    /// All must match; empty: all series.
    pub matchers: Arc<[Matcher]>,
    /// Series without samples in this range may be omitted.
    pub range: TimeRange,
    /// The maximum number of strings; 0 means no limit.
    pub limit: usize,
    /// The maximum total size of the strings in bytes, beyond which the request fails; 0 means no limit.
    pub limit_bytes: u64,
}

impl LabelQuery {
    /// Charges strings to a budget with the size limit of the request, until the charge is dropped.
    ///
    /// # Errors
    /// [`QueryError::OverBudget`], which names the selector, if they exceed it.
    pub fn charge(&self, budget: &Budget, texts: &Texts) -> Result<Charge, QueryError> {
        budget.charge(texts.size_bytes() as u64, || self.to_string())
    }

    /// A budget with the size limit of the request.
    pub fn budget(&self) -> Budget {
        Budget::new(if self.limit_bytes == 0 { u64::MAX } else { self.limit_bytes })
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

/// A source of samples.
///
/// Dropping the returned future or stream cancels the work. All memory held for a query is charged to its budget.
pub trait Queryable: Send + Sync {
    /// The series that match and have samples in the range, with the chunks that hold these samples.
    ///
    /// # Errors
    /// If some of the data is unavailable: results are never partial.
    fn select(&self, select: Select, budget: &Budget) -> BoxFuture<'_, Result<SeriesStream, QueryError>>;

    /// Aggregates series in storage. `None` if that is not supported or not exact, so that the series must be selected
    /// instead.
    ///
    /// # Errors
    /// As [`Queryable::select`].
    fn push_down(
        &self,
        _request: PushDownRequest,
        _budget: &Budget,
    ) -> BoxFuture<'_, Result<Option<PartialAggregates>, QueryError>> {
        Box::pin(async { Ok(None) })
    }

    /// Divides a selection that [`Queryable::push_down`] has declined into key ranges, which other processes can read. `None` if that
    /// is not supported, or the selection is too small.
    ///
    /// # Errors
    /// As [`Queryable::select`].
    fn divide(&self, _request: DivideRequest, _budget: &Budget) -> BoxFuture<'_, Result<Option<Division>, QueryError>> {
        Box::pin(async { Ok(None) })
    }

    /// The series for a count. `None` if that is not supported, so that they must be selected instead.
    ///
    /// # Errors
    /// As [`Queryable::select`].
    fn count(&self, _request: CountRequest, _budget: &Budget) -> BoxFuture<'_, Result<Option<CountParts>, QueryError>> {
        Box::pin(async { Ok(None) })
    }

    /// The number of matching series with each label pair. `None` if storage can't count them itself, so that they must be selected
    /// instead.
    ///
    /// # Errors
    /// As [`Queryable::select`].
    fn count_pairs(&self, _select: Select, _budget: &Budget) -> BoxFuture<'_, Result<Option<PairCounts>, QueryError>> {
        Box::pin(async { Ok(None) })
    }

    /// The samples that are only in the bucket. `None` if storage can't tell which these are. Shards are not asked if the end is
    /// `known`, because another process has asked them for the same query.
    ///
    /// # Errors
    /// As [`Queryable::select`].
    fn history(&self, _known: Option<HistoryEnd>) -> BoxFuture<'_, Result<Option<Arc<dyn History>>, QueryError>> {
        Box::pin(async { Ok(None) })
    }

    /// Whether there are hourly aggregates in a range. It makes no request.
    fn aggregated(&self, _range: TimeRange) -> Aggregated {
        Aggregated::No
    }

    /// The label names of matching series.
    ///
    /// # Errors
    /// As [`Queryable::select`].
    fn label_names(&self, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>>;

    /// The values of one label of matching series.
    ///
    /// # Errors
    /// As [`Queryable::select`].
    fn label_values(&self, name: &str, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>>;

    /// The exemplars of matching series, sorted by labels, without duplicate series. Empty for storage without
    /// exemplars.
    ///
    /// # Errors
    /// As [`Queryable::select`].
    fn exemplars(
        &self,
        _query: ExemplarQuery,
        _budget: &Budget,
    ) -> BoxFuture<'_, Result<Vec<SeriesExemplars>, QueryError>> {
        Box::pin(async { Ok(Vec::new()) })
    }
}
