//! `/status/tsdb`: cardinality statistics.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use futures::TryStreamExt;
use go_compat::{DAY_SECONDS, parse_rfc3339, quote};
use model::{METRIC_NAME, MatchOp, Matcher, TimeRange, Timestamp};
use series::{Budget, Hints, PairCounts, QueryError, Queryable, Select, ShardResult, ShardWork};

use crate::answer::{Annotations, success_with};
use crate::app::App;
use crate::backend::{HeadStats, Heads};
use crate::caller::{Caller, charge_matchers};
use crate::description::{Origin, Parameter};
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::params::Params;
use crate::route::Route;

/// Series with a sample in this time range are counted, which is about that of a Prometheus head.
const SPAN: Duration = Duration::from_secs(3 * 3600);
const DEFAULT_LIMIT: usize = 10;
const MAX_LIMIT: usize = 10_000;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::of_tenant("/api/v1/status/tsdb", "Get cardinality statistics.")
            .applying_matchers()
            .get(status)
            .origin(Origin::Prometheus)
            .parameters([
                Parameter::integer("limit", "The number of entries per list, from 1 to 10000."),
                Parameter::text("match[]", "A selector of the series that are counted.").extension(),
                Parameter::time("time", "Count series with samples in the three hours before this time.").extension(),
                Parameter::text("date", "Count series with samples on this UTC day, such as 2026-11-30.").extension(),
            ])
            .returns_json("Counts, largest first."),
    ]
}

/// `/status/tsdb`
async fn status(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let limit = match params.first("limit") {
        "" => DEFAULT_LIMIT,
        text => text
            .parse::<i64>()
            .ok()
            .and_then(|limit| usize::try_from(limit).ok())
            .filter(|limit| *limit > 0)
            .ok_or_else(|| ApiError::bad_data("limit must be a positive number"))?,
    };
    if limit > MAX_LIMIT {
        return Err(ApiError::bad_data(format!("limit must not exceed {MAX_LIMIT}")));
    }
    let turn = caller.turn(&app).await?;
    // The other parameters are extensions of Prometheus' API.
    let selectors = params.selectors(&app).await.map_err(|fault| ApiError::parameter("match[]", fault))?;
    let past = past_range(&params, app.now())?;
    if selectors.len() > 1 {
        return Err(ApiError::bad_data("only one match[] is supported"));
    }
    let matchers = selectors.into_iter().next();
    let storage = caller.storage(&app);
    let range = past.unwrap_or(TimeRange::inclusive(app.now().saturating_sub(SPAN), Timestamp::MAX));
    let budget = caller.budget_with_warnings(&app, &turn);
    let _matchers = charge_matchers(&budget, matchers.as_slice())?;
    let is_whole = matchers.is_none() && past.is_none() && caller.matchers().is_empty();
    let counts = app.in_time(count(&*storage, matchers, range, &budget)).await?;
    let counted = past.unwrap_or(TimeRange::inclusive(range.start(), app.now()));
    let heads = if is_whole { heads(&app, &caller, counts.0.series).await? } else { None };
    let head = head_stats(heads, counts.0.series, counted);
    let mut annotations = Annotations::default();
    app.backend.storage_warnings(budget.trace()).into_iter().for_each(|warning| annotations.warn(warning));
    Ok(success_with(Shown { head, counts, limit }, &annotations))
}

/// The range that the parameter `time` or `date` asks for.
fn past_range(params: &Params, now: Timestamp) -> Result<Option<TimeRange>, ApiError> {
    match (params.optional_time("time")?, params.first("date")) {
        (time, "") => Ok(time.map(|time| TimeRange::inclusive(time.saturating_sub(SPAN), time))),
        (None, date) => day(date, now).map(Some),
        (Some(_), _) => Err(ApiError::bad_data("only one of time and date is supported")),
    }
}

/// The UTC day with a date.
fn day(date: &str, now: Timestamp) -> Result<TimeRange, ApiError> {
    let Some(start_ms) = parse_rfc3339(&format!("{date}T00:00:00Z")) else {
        return Err(ApiError::parameter("date", format!("{} is not a valid date of the form YYYY-MM-DD", quote(date))));
    };
    if start_ms > now.as_ms() {
        return Err(ApiError::parameter("date", format!("the day {date} has not begun in UTC")));
    }
    Ok(TimeRange::new(Timestamp(start_ms), Timestamp(start_ms + DAY_SECONDS * 1000)))
}

/// The size of the heads: for all tenants if the caller is an operator. `counted` is the number of the caller's distinct series.
///
/// The heads do not know that number: a series that has moved is in two heads for some hours, and an early drop removes series that
/// have recent samples.
async fn heads(app: &App, caller: &Caller, counted: u64) -> Result<Option<HeadStats>, QueryError> {
    let tenants = [std::slice::from_ref(&caller.tenant), &caller.others].concat();
    let Some(Heads { own, all }) = app.in_time(app.backend.head_stats(&tenants)).await? else { return Ok(None) };
    let shown = if caller.is_operator { all } else { own };
    let of_other_tenants = shown.series.saturating_sub(own.series);
    Ok(Some(HeadStats { series: counted + of_other_tenants, ..shown }))
}

/// The member `headStats`. The series that were counted in a range stand in for what the heads do not report.
fn head_stats(heads: Option<HeadStats>, series: u64, range: TimeRange) -> HeadStats {
    let series = heads.map_or(series, |heads| heads.series);
    match heads.filter(|heads| heads.min_time.is_some() || series == 0) {
        Some(heads) => heads,
        None => HeadStats {
            series,
            chunks: series,
            min_time: (series > 0).then(|| range.start()),
            max_time: (series > 0).then(|| Timestamp(range.end().as_ms() - 1)),
        },
    }
}

/// The number of series by label.
struct Counts(PairCounts);

/// Counts each series once, however many shards, runs and blocks have it. Of files, only the indexes are read.
async fn count(
    storage: &dyn Queryable,
    matchers: Option<Vec<Matcher>>,
    range: TimeRange,
    budget: &Budget,
) -> Result<Counts, QueryError> {
    let named = || Matcher::new(MatchOp::NotEqual, METRIC_NAME, "").expect("an inequality always compiles");
    let hints = Hints { function: "series", labels_only: true, ..Hints::default() };
    let select = Select { matchers: matchers.unwrap_or_else(|| vec![named()]).into(), range, hints };
    let work = ShardWork::Pairs { only: [].into() };
    if let Some(ShardResult::Pairs(counts)) = storage.shard_work(select.clone(), work, budget).await? {
        return Ok(Counts(counts));
    }
    let mut batches = storage.select(select, budget).await?;
    let mut counts = PairCounts::new(budget)?;
    while let Some(batch) = batches.try_next().await? {
        for series in batch {
            counts.add_series(&series.labels)?;
        }
        tokio::task::yield_now().await;
    }
    Ok(Counts(counts))
}

impl Counts {
    fn pairs(&self) -> u64 {
        self.0.by_name().values().map(|values| values.len() as u64).sum()
    }

    fn by_metric(&self) -> impl Iterator<Item = Count<'_>> {
        let metrics = self.0.by_name().get(METRIC_NAME).into_iter().flatten();
        metrics.map(|(metric, count)| Count { name: metric, label: None, value: *count })
    }

    fn values_by_name(&self) -> impl Iterator<Item = Count<'_>> {
        self.0.by_name().iter().map(|(name, values)| Count { name, label: None, value: values.len() as u64 })
    }

    /// The memory that each label would take in a Prometheus, where every series has its own copy. Labels are shared
    /// here, but these numbers show which labels are worth optimizing.
    fn bytes_by_name(&self) -> impl Iterator<Item = Count<'_>> {
        self.0.by_name().iter().map(|(name, values)| {
            let sizes = values.iter().map(|(value, series)| (encoded_size(name) + encoded_size(value)) * series);
            Count { name, label: None, value: sizes.sum() }
        })
    }

    fn by_pair(&self) -> impl Iterator<Item = Count<'_>> {
        let pairs = self.0.by_name().iter().flat_map(|(name, values)| values.iter().map(move |value| (name, value)));
        pairs.map(|(name, (label, count))| Count { name, label: Some(label), value: *count })
    }
}

/// The size of a length-prefixed string, whose prefix has one byte, or four if that is not enough.
fn encoded_size(text: &str) -> u64 {
    text.len() as u64 + if text.len() < 255 { 1 } else { 4 }
}

/// A count for a metric name or a label.
struct Count<'a> {
    name: &'a str,
    /// The label value.
    label: Option<&'a str>,
    value: u64,
}

/// The largest counts, in descending order.
fn top<'a>(counts: impl Iterator<Item = Count<'a>>, limit: usize) -> Vec<Count<'a>> {
    let order =
        |a: &Count<'_>, b: &Count<'_>| b.value.cmp(&a.value).then_with(|| (a.name, a.label).cmp(&(b.name, b.label)));
    let mut all: Vec<Count<'_>> = counts.collect();
    if all.len() > limit {
        all.select_nth_unstable_by(limit, order);
        all.truncate(limit);
    }
    all.sort_unstable_by(order);
    all
}

struct Shown {
    head: HeadStats,
    counts: Counts,
    limit: usize,
}

impl ToJson for Shown {
    fn write(&self, json: &mut Json) {
        let Self { head, counts, limit } = self;
        json.object(|json| {
            json.key("headStats").object(|json| {
                json.member("numSeries", head.series);
                json.member("numLabelPairs", counts.pairs());
                json.member("chunkCount", head.chunks);
                // For an empty head, Prometheus reports the maximum time as its start and the minimum time as its end.
                json.member("minTime", head.min_time.unwrap_or(Timestamp::MAX).as_ms());
                json.member("maxTime", head.max_time.unwrap_or(Timestamp::MIN).as_ms());
            });
            json.member("seriesCountByMetricName", top(counts.by_metric(), *limit));
            json.member("labelValueCountByLabelName", top(counts.values_by_name(), *limit));
            json.member("memoryInBytesByLabelName", top(counts.bytes_by_name(), *limit));
            json.member("seriesCountByLabelValuePair", top(counts.by_pair(), *limit));
        });
    }
}

impl ToJson for Count<'_> {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            match self.label {
                Some(value) => json.member("name", format!("{}={value}", self.name)),
                None => json.member("name", self.name),
            }
            json.member("value", self.value);
        });
    }
}
