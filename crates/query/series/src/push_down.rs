//! Aggregations and queries that storage runs itself.

use std::collections::BTreeSet;
use std::fmt;

use model::{Labels, MatchOp, Matcher, ShardId};

use crate::Charge;

/// The query and the engine settings on which the result of a part of it depends.
///
/// It contains the query text instead of a plan, because PromQL is stable across versions and plans are not.
#[derive(Clone, Debug, PartialEq)]
pub struct PushDownQuery {
    /// The text of the whole query.
    pub text: String,
    /// The time of the first step, in ms.
    pub start_ms: i64,
    /// The inclusive end of the range, in ms.
    pub end_ms: i64,
    /// The interval between two steps, in ms; 0 for an instant query, whose only step is the first.
    pub step_ms: i64,
    /// The lookback delta in ms.
    pub lookback_ms: i64,
    /// The default step of subqueries, in ms.
    pub subquery_step_ms: i64,
    /// The timeout of the whole query, in ms.
    pub timeout_ms: u64,
    /// The maximum number of samples it may hold at once, as Prometheus counts them.
    pub max_samples: u64,
    /// The enabled features, by the names of Prometheus' feature flags.
    pub features: Vec<String>,
    /// The part to evaluate: the position of a stage in the plan.
    pub stage: u32,
    /// How many of the last matchers of the selection are not in the query, but those of a [`Scoped`](crate::Scoped) storage.
    pub scope_matchers: u32,
    /// How many of the first matchers are those of a [`Restricted`](crate::Restricted) storage.
    pub restricting_matchers: u32,
    /// Whether the result of the query depends on the order of the groups.
    pub order: GroupOrder,
}

/// A whole query in which each result depends only on the series with its own value of a label, its *site*.
#[derive(Clone, Debug, PartialEq)]
pub struct SiteQuery {
    /// The query. Its stage and its order are not used.
    pub query: PushDownQuery,
    /// The label.
    pub label: String,
    /// See `QueryRequest::reads_annotations` of the engine.
    pub reads_annotations: bool,
}

/// The results of a [`SiteQuery`] in several parts of storage.
#[derive(Debug)]
pub struct SiteResults {
    /// The groups of each are the series of its result.
    pub parts: Vec<PartialAggregate>,
    /// The sites whose series are not in one part. Their results are wrong or missing, so the caller has to evaluate them.
    pub shared: BTreeSet<String>,
    /// The budget charge of the parts.
    pub charge: Charge,
}

impl SiteResults {
    /// The results of parts that have read all sites.
    pub fn new(parts: Vec<PartialAggregate>, charge: Charge) -> Self {
        let mut seen = BTreeSet::new();
        let shared = parts.iter().flat_map(|part| &part.sites).filter(|site| !seen.insert(*site)).cloned().collect();
        Self { parts, shared, charge }
    }
}

/// A matcher with a regular expression for some values of a label. `None` if they are too many.
pub fn matcher_of_values<'a>(op: MatchOp, label: &str, values: impl IntoIterator<Item = &'a str>) -> Option<Matcher> {
    let mut pattern = String::new();
    for (at, value) in values.into_iter().enumerate() {
        pattern.extend((at > 0).then_some('|'));
        for character in value.chars() {
            pattern.extend(r"\.+*?()|[]{}^$".contains(character).then_some('\\'));
            pattern.push(character);
        }
    }
    Matcher::new(op, label, &pattern).ok()
}

/// What has become of partial aggregates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Merge {
    /// They were merged.
    Done,
    /// They were discarded, because each of these shards has a series that another one has too. Storage may leave out such series
    /// from the next answer.
    Overlapping(BTreeSet<ShardId>),
    /// They were discarded for another reason.
    Impossible,
}

/// Tells storage what has become of its partial aggregates.
#[derive(Default)]
pub struct Feedback(Vec<Listener>);

type Listener = Box<dyn FnOnce(&Merge) + Send + Sync>;

impl Feedback {
    /// Adds a function that is called with the report.
    pub fn listen(&mut self, listener: impl FnOnce(&Merge) + Send + Sync + 'static) {
        self.0.push(Box::new(listener));
    }

    /// Only the first call has an effect.
    pub fn report(&mut self, merge: &Merge) {
        self.0.drain(..).for_each(|listener| listener(merge));
    }
}

impl fmt::Debug for Feedback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Feedback")
    }
}

/// The order of the groups of a merged aggregation, which decides the labels that each part must send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupOrder {
    /// That of their first series, as without push-down. Each group has all labels of that series.
    FirstSeries,
    /// Any. A group needs only its own labels.
    Any,
}

/// The partial aggregates of several parts of storage.
#[derive(Debug)]
pub struct PartialAggregates {
    /// One aggregate for each part of storage.
    pub parts: Vec<PartialAggregate>,
    /// Whether all series of each part sort before those of the next part, by their labels.
    pub are_in_order: bool,
    /// Their budget charge.
    pub charge: Charge,
    /// For whether they can be merged.
    pub feedback: Feedback,
    /// The shard of each part; empty if the parts are not those of shards.
    pub shards: Vec<ShardId>,
    /// The series that no part has, so that the caller has to aggregate them. Only with [`GroupOrder::Any`].
    pub left_out: Option<Matcher>,
}

impl PartialAggregates {
    /// Parts in any order, which have all series.
    pub fn new(parts: Vec<PartialAggregate>, charge: Charge) -> Self {
        Self { parts, are_in_order: false, charge, feedback: Feedback::default(), shards: Vec::new(), left_out: None }
    }
}

/// The aggregate of one part of storage, to be merged with those of other parts.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartialAggregate {
    /// The groups, in the order of their first series.
    pub groups: Vec<PartialGroup>,
    /// [`Labels::series_hash`] of all series with samples, ascending. Parts that share a series can't be merged.
    pub series: Vec<u64>,
    /// Whether those are the hashes of a [projection](crate::Hints::projection). They can't be compared with others.
    pub is_projected: bool,
    /// The metric's name, type and unit, if all series must have the same.
    pub metadata: Option<[String; 3]>,
    /// The counts of the source, and of each subsequent operation.
    pub counts: Vec<PartialCounts>,
    /// The annotation that a metric might not be a counter, if there is one.
    pub remark: Option<NoCounter>,
    /// For a [`SiteQuery`]: the sites of the series that were read, ascending.
    pub sites: Vec<String>,
}

/// A group of aggregated series.
#[derive(Clone, Debug, PartialEq)]
pub struct PartialGroup {
    /// Its own labels, or the stored ones of its first series: see [`GroupOrder`]. Groups are sorted by them.
    pub labels: Labels,
    /// Whether the metric name is kept.
    pub name: PartialName,
    /// The step of the first value.
    pub first_step: u32,
    /// The state of the aggregation at each step, such as sums and their compensations. All columns have the same
    /// length, except that one with only zeros may be empty; the first one has staleness markers at steps without a
    /// value.
    pub columns: Vec<Vec<f64>>,
}

/// Whether an aggregated series keeps its metric name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartialName {
    /// The name is kept.
    Kept,
    /// The name is dropped at the end of the query.
    ToDrop,
    /// The name is dropped, though the labels still contain it.
    Gone,
}

/// The counts of one operation, in samples as Prometheus counts them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartialCounts {
    /// The change in the number of values from one step to the next.
    pub changes: Vec<i64>,
    /// The number of values.
    pub size: u64,
    /// The peak of samples in memory while series are processed one by one.
    pub peak: u64,
    /// The samples that remain in memory.
    pub rest: u64,
    /// The number of series with samples in memory, if all have the same peak and rest; otherwise 0.
    pub alike: u64,
    /// The samples read, by step.
    pub queryable: Vec<u64>,
    /// The samples read that no earlier step has read, by step.
    pub new: Vec<u64>,
}

/// A rate of a metric that might not be a counter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoCounter {
    /// The metric name.
    pub metric: String,
    /// The value of its label `__type__`, if that was checked.
    pub metric_type: Option<String>,
}

impl PartialAggregate {
    /// The approximate size in memory.
    pub fn size_bytes(&self) -> usize {
        let groups = self.groups.iter().map(PartialGroup::size_bytes);
        let counts = self.counts.iter().map(|counts| 8 * (counts.changes.len() + 2 * counts.new.len()));
        let sites = self.sites.iter().map(|site| site.len() + size_of::<String>());
        groups.chain(counts).chain(sites).sum::<usize>() + 8 * self.series.len() + size_of::<Self>()
    }
}

impl PartialGroup {
    /// The approximate size in memory.
    pub fn size_bytes(&self) -> usize {
        let columns = self.columns.iter().map(|column| column.len() * size_of::<f64>() + size_of::<Vec<f64>>());
        self.labels.size_bytes() + columns.sum::<usize>() + size_of::<Self>()
    }
}
