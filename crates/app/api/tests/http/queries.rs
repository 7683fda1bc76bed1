//! Instant and range queries.

use api::ApiConfig;
use model::Labels;
use promqltest::MemoryStorage;
use series::Samples;

use crate::server::{Process, Server, block_on};

#[test]
fn instant_queries_return_the_type_of_the_expression() {
    let server = Server::with_series(1);
    for (path, expected) in [
        ("query=1%2B1&time=4", r#"{"resultType":"scalar","result":[4,"2"]}"#),
        ("query=1e21&time=4.25", r#"{"resultType":"scalar","result":[4.25,"1000000000000000000000"]}"#),
        ("query=%22a%3Cb%22&time=0.1", r#"{"resultType":"string","result":[0.1,"a\u003cb"]}"#),
        ("query=x", r#"{"resultType":"vector","result":[{"metric":{"__name__":"x","i":"0"},"value":[600,"10"]}]}"#),
        (
            "query=x/3&time=60.5",
            r#"{"resultType":"vector","result":[{"metric":{"i":"0"},"value":[60.500,"0.3333333333333333"]}]}"#,
        ),
        ("query=x/0&time=60", r#"{"resultType":"vector","result":[{"metric":{"i":"0"},"value":[60,"+Inf"]}]}"#),
        ("query=nothing", r#"{"resultType":"vector","result":[]}"#),
        ("query=nothing[5m]", r#"{"resultType":"matrix","result":[]}"#),
        (
            "query=x[2m]&time=120",
            r#"{"resultType":"matrix","result":[{"metric":{"__name__":"x","i":"0"},"values":[[60,"1"],[120,"2"]]}]}"#,
        ),
    ] {
        server.check_data(&format!("/api/v1/query?{path}"), expected);
    }
}

#[test]
fn columns_have_a_number_or_null_for_each_step() {
    let server = Server::with_series(1);
    for (query, values) in
        [("1/(x!=2)", r#""column":[null,1,null,0.3333333333333333,0.25]"#), ("-x==-2", r#""values":[[120,"-2"]]"#)]
    {
        let expected = format!(r#"{{"resultType":"matrix","result":[{{"metric":{{"i":"0"}},{values}}}]}}"#);
        server
            .check_data(&format!("/api/v1/query_range?query={query}&start=0&end=250&step=60&columns=true"), &expected);
    }
}

#[test]
fn range_queries_return_a_matrix() {
    let server = Server::with_series(2);
    for (path, expected) in [
        (
            "query=x&start=0&end=60&step=30s",
            r#"{"resultType":"matrix","result":[{"metric":{"__name__":"x","i":"0"},"values":[[0,"0"],[30,"0"],[60,"1"]]},{"metric":{"__name__":"x","i":"1"},"values":[[0,"0"],[30,"0"],[60,"1"]]}]}"#,
        ),
        (
            "query=1&start=0.05&end=0.6&step=0.5",
            r#"{"resultType":"matrix","result":[{"metric":{},"values":[[0.050,"1"],[0.550,"1"]]}]}"#,
        ),
        ("query=nothing&start=0&end=60&step=30", r#"{"resultType":"matrix","result":[]}"#),
    ] {
        server.check_data(&format!("/api/v1/query_range?{path}"), expected);
    }
}

#[test]
fn parameters_of_body_and_url_are_combined() {
    let server = Server::with_series(1);
    let answer = block_on(server.post("/api/v1/query?time=60&query=ignored", "query=x%5B1m%5D&stats="));
    let expected = r#"{"status":"success","data":{"resultType":"matrix","result":[{"metric":{"__name__":"x","i":"0"},"values":[[60,"1"]]}]}}"#;
    assert_eq!(answer.body, expected);
}

#[test]
fn truncated_results_have_a_warning() {
    let server = Server::with_series(3);
    let truncated = r#","warnings":["results truncated due to limit"]}"#;
    server.check(
        "/api/v1/query?query=count+by(i)(x)&limit=1&time=0",
        &format!(r#"{{"status":"success","data":{{"resultType":"vector","result":[{{"metric":{{"i":"0"}},"value":[0,"1"]}}]}}{truncated}"#),
    );
    let answer = block_on(server.get("/api/v1/query_range?query=x&start=0&end=0&step=1&limit=2"));
    assert!(answer.body.ends_with(truncated), "{}", answer.body);
    let answer = block_on(server.get("/api/v1/query_range?query=x&start=0&end=0&step=1&limit=3"));
    assert!(!answer.body.contains("warnings"), "{}", answer.body);
}

#[test]
fn invalid_parameters_have_the_errors_of_prometheus() {
    let server = Server::with_series(1);
    for (path, message) in [
        ("query", "invalid parameter \"query\": unknown position: parse error: no expression found in input"),
        ("query?query=up%7B", "invalid parameter \"query\": 1:4: parse error: unexpected end of input inside braces"),
        (
            "query?query=x&time=y",
            "invalid parameter \"time\": invalid time value for 'time': cannot parse \"y\" to a valid timestamp",
        ),
        ("query?query=x&timeout=y", "invalid parameter \"timeout\": cannot parse \"y\" to a valid duration"),
        ("query?query=x&timeout=0", "invalid parameter \"timeout\": timeout must be positive, got 0s"),
        ("query?query=x&timeout=-1.5", "invalid parameter \"timeout\": timeout must be positive, got -1.5s"),
        (
            "query?query=x&lookback_delta=1e10",
            "error parsing lookback delta duration: cannot parse \"1e10\" to a valid duration. It overflows int64",
        ),
        (
            "query?query=x&lookback_delta=y",
            "error parsing lookback delta duration: cannot parse \"y\" to a valid duration",
        ),
        ("query?query=x&limit=y", "invalid parameter \"limit\": strconv.Atoi: parsing \"y\": invalid syntax"),
        ("query_range?query=x", "invalid parameter \"start\": cannot parse \"\" to a valid timestamp"),
        ("query_range?query=x&start=0", "invalid parameter \"end\": cannot parse \"\" to a valid timestamp"),
        ("query_range?query=x&start=1&end=0", "invalid parameter \"end\": end timestamp must not be before start time"),
        (
            "query_range?query=x&start=0&end=1&step=a",
            "invalid parameter \"step\": cannot parse \"a\" to a valid duration",
        ),
        (
            "query_range?query=x&start=0&end=1&step=0",
            "invalid parameter \"step\": zero or negative query resolution step widths are not accepted. Try a positive integer",
        ),
        (
            "query_range?query=x&start=0&end=11001&step=1",
            "exceeded maximum resolution of 11,000 points per timeseries. Try decreasing the query resolution (?step=XX)",
        ),
        (
            "query_range?query=x%5B1m%5D&start=0&end=1&step=1",
            "invalid parameter \"query\": invalid expression type \"range vector\" for range query, must be Scalar or instant Vector",
        ),
    ] {
        server.check_error(&format!("/api/v1/{path}"), 400, "bad_data", message);
    }
}

#[test]
fn errors_have_a_type_and_a_status_code() {
    let silent = Server::new(Process { answers_never: true, ..Process::default() }, ApiConfig::default());
    let message = "query timed out in expression evaluation";
    silent.check_error("/api/v1/query?query=x&timeout=0.001", 503, "timeout", message);
    let server = Server::with_series(2);
    let answer = block_on(server.get("/api/v1/query?query=x*on()x"));
    assert_eq!(answer.status, 422);
    assert!(answer.body.starts_with(r#"{"status":"error","errorType":"execution","error":""#), "{}", answer.body);
}

#[test]
fn statistics_are_returned_on_request() {
    let server = Server::with_series(1);
    let answer = block_on(server.get("/api/v1/query?query=x&stats=all"));
    let read: serde_json::Value = serde_json::from_str(&answer.body).unwrap();
    let stats = &read["data"]["stats"];
    assert_eq!(stats["samples"]["totalQueryableSamples"], 1);
    assert_eq!(stats["samples"]["totalQueryableSamplesPerStep"], serde_json::Value::Null);
    assert!(stats["timings"]["execTotalTime"].is_number());
    let answer = block_on(server.get("/api/v1/query?query=1&stats=yes"));
    let warning = r#","warnings":["value \"yes\" for parameter \"stats\" is deprecated and will be rejected in the next major release, use \"true\" or \"all\""]}"#;
    assert!(answer.body.contains(r#""stats":{"timings""#) && answer.body.ends_with(warning), "{}", answer.body);
}

#[test]
fn long_queries_are_evaluated_in_slices_unless_the_client_refuses() {
    let mut config = ApiConfig::default();
    config.frontend.slice = std::time::Duration::from_secs(180);
    let mut storage = MemoryStorage::default();
    for (name, minutes) in [("b", 0..4), ("a", 7..10)] {
        let float_times: Vec<i64> = minutes.map(|minute| minute * 60_000).collect();
        let samples = Samples { floats: vec![1.0; float_times.len()], float_times, ..Samples::default() };
        storage.add(Labels::from_pairs([("__name__", "x"), ("i", name)]), samples);
    }
    let server = Server::new(Process { storage: storage.into(), ..Process::default() }, config);
    let [mut sliced, mut whole] = ["on", "off"].map(|switch| {
        let request =
            http::Request::get("/api/v1/query_range?query=rate(x[2m])&start=0&end=600&step=60&limit=1&stats=true");
        let answer =
            block_on(server.ask(request.header("x-query-slices", switch).body(axum::body::Body::empty()).unwrap()));
        serde_json::from_str::<serde_json::Value>(&answer.body).unwrap()
    });
    let [sliced_stats, whole_stats] = [&mut sliced, &mut whole].map(|answer| answer["data"]["stats"].take());
    assert_eq!([&sliced_stats["work"]["slices"], &whole_stats["work"]["slices"]], [4, 0]);
    assert_eq!(sliced_stats["samples"]["totalQueryableSamples"], whole_stats["samples"]["totalQueryableSamples"]);
    assert_eq!(sliced, whole);
    assert_eq!(sliced["data"]["result"][0]["metric"]["i"], "a");
    assert!(sliced["warnings"][0].is_string() && sliced["infos"][0].is_string(), "{sliced}");
}

#[test]
fn headers_select_tenant_and_consistency() {
    let server = Server::with_series(1);
    for (name, value, status) in [
        ("x-scope-orgid", "team-a", 200),
        ("x-scope-orgid", "a|b", 200),
        ("x-scope-orgid", "a|", 400),
        ("x-scope-orgid", "a/b", 400),
        ("x-scope-orgid", "", 400),
        ("x-read-consistency", "strong", 200),
        ("x-read-consistency", "weak", 400),
    ] {
        let request = http::Request::get("/api/v1/query?query=1").header(name, value);
        let answer = block_on(server.ask(request.body(axum::body::Body::empty()).unwrap()));
        assert_eq!(answer.status, status, "{name}: {value}");
    }
}

#[test]
fn a_header_enables_start_timestamps() {
    let mut storage = MemoryStorage::default();
    let samples = Samples {
        float_times: vec![60_000, 120_000],
        floats: vec![5.0, 7.0],
        float_starts: vec![30_000, 90_000],
        ..Samples::default()
    };
    storage.add(Labels::from_pairs([("__name__", "x_total")]), samples);
    let server = Server::over(storage);
    let ask = |value: &str| {
        let request = http::Request::get("/api/v1/query?query=resets(x_total[5m])&time=120");
        let request = request.header("X-Prometheus-Use-Start-Timestamps", value);
        block_on(server.ask(request.body(axum::body::Body::empty()).unwrap()))
    };
    for (value, resets) in [("", "0"), ("false", "0"), ("T", "1")] {
        let body = ask(value).body;
        assert!(body.contains(&format!("[120,\"{resets}\"]")), "{value}: {body}");
    }
    let refused = ask("yes");
    let message =
        r#"error parsing X-Prometheus-Use-Start-Timestamps header: strconv.ParseBool: parsing \"yes\": invalid syntax"#;
    assert!(refused.status == 400 && refused.body.contains(message), "{}", refused.body);
}
