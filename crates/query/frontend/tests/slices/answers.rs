//! Slices change no answer. `tests/compare/promql` checks that with random queries.

use engine::{CostLimits, EngineOptions, QueryRequest};
use frontend::FrontendConfig;
use series::QueryError;

use crate::setup::{DAY, HOUR, Setup, Storage, options};

/// Four days. The pods of the job `b` come first only in the second half.
pub(crate) const SERIES: &str = r#"
load 1h
  x{i="1", job="a"} 0+1x40
  x{i="2", job="b"} _x50 0+2x45
  x{i="3", job="a"} _x45 9+1x20 stale _x10 3+3x17
  y{i="1", job="a"} _x60 1x35
  z{i="1", job="a"} 2x95
  same{i="1", job="a"} 1x20
  same{i="2", job="b"} 1x95
  same{i="3", job="a"} _x30 1x65
  h {{count:1 sum:2 buckets:[1]}}+{{count:1 sum:2 buckets:[1]}}x50 7x20 {{count:3 sum:2 buckets:[3]}}x20
  b_bucket{le="1"} 5+1x95
  b_bucket{le="2"} 4+1x30 40+2x30 0x33
  b_bucket{le="+Inf"} 200+1x95
"#;

fn request(text: &str) -> QueryRequest {
    QueryRequest::range(text, 3 * HOUR, 4 * DAY - HOUR, 2 * HOUR)
}

/// The number of slices of a query with the same answer as without.
async fn slices(text: &str) -> Result<u64, QueryError> {
    Ok(Setup::new().compare(request(text), &Storage::of(SERIES).await).await?.slices)
}

#[tokio::test]
async fn slices_have_the_values_and_annotations_of_the_whole_query() {
    for text in [
        "x",
        "h",
        "scalar(x)",
        "absent(y)",
        "rate(h[3h])",
        "sort_desc(x offset 5h)",
        "sum by (job) (rate(x[5h] offset -3h))",
        "x - on() group_left z @ start() + on() group_left z @ end()",
        "z * (end() - start()) / range() + step() + time()",
        "sum_over_time(x[range() / 8])",
        "max_over_time(rate(x[2h])[6h:30m])",
        "z + on() max(max_over_time(x[6h:1h] @ end()))",
        r#"abs({__name__=~"x|y"})"#,
        "histogram_quantile(0.5, b_bucket)",
        "quantile(2, x)",
        "topk(1, same)",
        "limitk(1, x)",
        "topk(1, sum by (job) (x @ 144000) or z)",
    ] {
        assert_eq!(slices(text).await, Ok(4), "{text}");
    }
    assert_eq!(slices("increase(x[30h])").await, Ok(2));
}

#[tokio::test]
async fn steps_may_be_longer_than_slices() {
    let work =
        Setup::new().compare(QueryRequest::range("x", HOUR, 4 * DAY, 31 * HOUR), &Storage::of(SERIES).await).await;
    assert_eq!(work.unwrap().slices, 4);
}

#[tokio::test]
async fn queries_whose_steps_depend_on_the_range_are_evaluated_as_a_whole() {
    for text in [
        "topk(1, sum by (job) (same))",
        "limitk(1, sum by (job) (same))",
        "quantile(time() / 100000, x)",
        "max_over_time((x @ 3600)[3h:1h])",
        "max_over_time(x[1h:10m])",
        "max_over_time(histogram_quantile(0.5, b_bucket)[6h:1h])",
        r#"rate(x{i="2"}[2h]) or rate(x{i="1"}[2h])"#,
        "info(x)",
    ] {
        assert_eq!(slices(text).await, Ok(0), "{text}");
    }
}

#[tokio::test]
async fn errors_are_those_of_the_whole_query() {
    // The left operand fails only in the last days, and the right one only in the first.
    let error = slices(r#"abs({__name__=~"y|z"}) + (z * on() same{i!="3"})"#).await.unwrap_err();
    assert_eq!(error.to_string(), "vector cannot contain metrics with the same labelset");
    let error = slices(r#"(z * on() same{i!="3"}) + abs({__name__=~"y|z"})"#).await.unwrap_err();
    assert!(error.to_string().starts_with("found duplicate series"), "{error}");
}

#[tokio::test]
async fn limits_apply_to_the_whole_query() {
    let storage = Storage::of(SERIES).await;
    // There are 47 steps.
    for (max_samples, expected) in [(47, Ok(4)), (46, Err(QueryError::TooManySamples))] {
        let setup = Setup::with(FrontendConfig::default(), EngineOptions { max_samples, ..options() });
        assert_eq!(setup.compare(request("z"), &storage).await.map(|work| work.slices), expected);
    }
    let setup = Setup::with(FrontendConfig::default(), EngineOptions { max_samples: 60, ..options() });
    assert_eq!(setup.compare(request("same"), &storage).await, Err(QueryError::TooManySamples));
    for (series, samples, expected) in [(4, 47, Ok(4)), (1, 0, Ok(0)), (0, 46, Err(QueryError::TooManySamplesRead))] {
        let request = QueryRequest { cost_limits: Some(CostLimits { series, samples }), ..request("z") };
        assert_eq!(Setup::new().compare(request, &storage).await.map(|work| work.slices), expected);
    }
}
