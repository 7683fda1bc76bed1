//! Estimates and limits of query costs.

use api::{ApiConfig, QueryCeilings};
use engine::{Engine, EngineOptions, Features};
use model::Labels;
use promql::ParseOptions;
use promqltest::MemoryStorage;
use series::Samples;
use stdx::{Clock, CpuPool};

use crate::server::{Process, Server, block_on};

/// A server with three series of eleven samples, a minute apart, and cost limits.
fn server(ceilings: QueryCeilings) -> Server {
    let mut storage = MemoryStorage::default();
    for number in ["0", "1", "2"] {
        let times: Vec<i64> = (0..=10).map(|minute| minute * 60_000).collect();
        let samples = Samples { floats: vec![1.0; times.len()], float_times: times, ..Samples::default() };
        storage.add(Labels::from_pairs([("__name__", "x"), ("i", number)]), samples);
    }
    let process = Process { storage: storage.into(), ceilings, ..Process::default() };
    let features = Features { parse: ParseOptions::ALL, ..Features::default() };
    let options = EngineOptions { features, ..EngineOptions::default() };
    let engine = Engine::new(options, Clock::system(), CpuPool::inline());
    Server::with_engine(process, ApiConfig { query_cost_is_enabled: true, ..ApiConfig::default() }, engine)
}

#[test]
fn costs_are_estimated_without_an_evaluation() {
    let server = server(QueryCeilings::default());
    for (path, series, samples) in [
        ("query_cost?query=1", 0, 0),
        ("query_cost?query=x", 3, 3),
        ("query_cost?query=x%2Bx", 6, 6),
        ("query_cost?query=rate(x[5m])", 3, 15),
        // Each further step reads one more sample.
        ("query_range_cost?query=rate(x[5m])&start=300&end=600&step=60", 3, 30),
        ("query_range_cost?query=x&start=300&end=600&step=60", 3, 18),
        // A fixed range is read once.
        ("query_range_cost?query=rate(x[5m]@600)&start=300&end=600&step=60", 3, 15),
        ("query_cost?query=sum_over_time(x[5m:1m])", 3, 15),
    ] {
        let expected = format!(r#"{{"estimate":{{"seriesTouched":{series},"samplesRead":{samples}}}}}"#);
        server.check_data(&format!("/api/v1/{path}"), &expected);
    }
    let incomplete = block_on(server.get("/api/v1/query_cost?query=info(x)"));
    assert!(incomplete.body.contains("\"warnings\":[\"query cost estimate is incomplete"), "{}", incomplete.body);
}

#[test]
fn an_answer_compares_its_cost_with_the_estimate() {
    let server = server(QueryCeilings::default());
    for (query, series, samples) in [("x", 3, 3), ("rate(x[5m])", 3, 15), ("sum(x)%2Bsum_over_time(x[5m:1m])", 6, 18)] {
        let answer = block_on(server.get(&format!("/api/v1/query?query={query}&cost=true")));
        let read: serde_json::Value = serde_json::from_str(&answer.body).unwrap();
        for side in ["estimated", "actual"] {
            let cost = &read["data"]["cost"][side];
            assert_eq!(
                (&cost["seriesTouched"], &cost["samplesRead"]),
                (&series.into(), &samples.into()),
                "{side}: {query}"
            );
        }
        assert!(read["data"]["cost"]["actual"]["peakSamples"].as_u64() >= Some(3), "{query}");
    }
}

#[test]
fn queries_beyond_cost_limits_are_rejected() {
    let ceilings = QueryCeilings { series: 5, samples: 20, ..QueryCeilings::default() };
    let server = server(ceilings);
    let many_series = "query would load too many series into memory in query execution";
    let many_samples = "query would read too many samples in query execution";
    for (query, message) in [
        ("query=x%2Bx", many_series),
        ("query=sum(x)%2Bsum(x)", many_series),
        ("query=x&max_series=2", many_series),
        ("query=rate(x[10m])", many_samples),
        ("query=x[10m]", many_samples),
        ("query=x&max_samples_read=2", many_samples),
        ("query=sum(sum_over_time(x[10m:1m]))", many_samples),
    ] {
        server.check_error(&format!("/api/v1/query?{query}"), 422, "cost_limit", message);
    }
    for query in ["x&max_series=3&max_samples_read=3", "rate(x[5m])", "x&max_query_duration=2m"] {
        assert_eq!(block_on(server.get(&format!("/api/v1/query?query={query}"))).status, 200, "{query}");
    }
}

#[test]
fn a_query_can_only_lower_limits() {
    let server = server(QueryCeilings { series: 5, ..QueryCeilings::default() });
    for path in ["query?query=x", "query_cost?query=x"] {
        for (parameter, message) in [
            ("max_series=6", "requested max_series of 6 exceeds the server limit of 5"),
            ("max_series=a", "error parsing max_series: strconv.ParseUint: parsing \"a\": invalid syntax"),
            (
                "max_samples_read=-1",
                "error parsing max_samples_read: strconv.ParseUint: parsing \"-1\": invalid syntax",
            ),
            ("max_query_duration=121", "requested max_query_duration of 2m1s exceeds the server limit of 2m0s"),
            ("max_query_duration=-1", "error parsing max_query_duration: must not be negative, got -1s"),
            ("cost=maybe", "invalid parameter \"cost\": must be a boolean"),
        ] {
            server.check_error(&format!("/api/v1/{path}&{parameter}"), 400, "bad_data", message);
        }
    }
}

#[test]
fn costs_need_their_feature() {
    let server = Server::with_series(1);
    assert_eq!(block_on(server.get("/api/v1/query_cost?query=x")).status, 404);
    let answer = block_on(server.get("/api/v1/query?query=x&cost=maybe&max_series=a"));
    assert!(answer.status == 200 && !answer.body.contains("cost"), "{}", answer.body);
}
