//! Requests that name tenants. `tests/e2e/cluster/tenants.rs` asks every route of real processes.

use std::sync::Arc;

use api::{ApiConfig, Notice, Targets};
use axum::body::Body;
use http::Request;
use model::Labels;
use promqltest::MemoryStorage;
use series::Samples;
use stdx::ByteSize;

use crate::server::{NOW_MS, Process, Server, block_on};

fn ask(server: &Server, tenants: &[&str], path: &str) -> (u16, String) {
    let request = tenants.iter().fold(Request::get(path), |request, names| request.header("x-scope-orgid", *names));
    let answer = block_on(server.ask(request.body(Body::empty()).unwrap()));
    (answer.status.as_u16(), answer.body)
}

#[test]
fn tools_that_were_set_up_for_mimir_get_the_intervals_and_the_health() {
    let server = Server::with_series(0);
    let (status, body) = ask(&server, &["shop"], "/prometheus/api/v1/status/config");
    let expected = r#"{"yaml":"global:\n  scrape_interval: 1m\n  evaluation_interval: 1m30s\n"}"#;
    assert!(status == 200 && body.contains(expected), "{status}: {body}");
    assert_eq!(ask(&server, &["shop"], "/prometheus/-/healthy"), ask(&server, &[], "/-/healthy"));
}

#[test]
fn the_tenants_of_a_query_count_against_its_memory() {
    let mut storage = MemoryStorage::default();
    let samples = Samples { float_times: vec![NOW_MS], floats: vec![1.0], ..Samples::default() };
    storage.add(Labels::from_pairs([("__name__", "x"), ("long", "a".repeat(1000).as_str())]), samples);
    let config = ApiConfig { query_memory: ByteSize(1 << 20), ..ApiConfig::default() };
    let server = Server::new(Process { storage: Arc::new(storage), ..Process::default() }, config);
    let ask = |count: usize, path| {
        let names: Vec<String> = (0..count).map(|number| format!("t{number}")).collect();
        ask(&server, &[&names.join("|")], path)
    };
    for (count, path, expected) in [
        (100, "/api/v1/query?query=count(x)", r#""100"]"#),
        (3000, "/api/v1/query?query=count(x{__tenant_id__=~%22t1.%22})", r#""10"]"#),
        (3000, "/api/v1/query?query=absent(y)", r#""1"]"#),
        (3000, "/api/v1/labels", r#"["__name__","__tenant_id__","long"]"#),
        (3000, "/api/v1/label/long/values", r#"aaa"]"#),
        (3000, "/api/v1/label/__tenant_id__/values?limit=2", r#"["t0","t1"]"#),
        (3000, "/api/v1/query?query=count(x)", "the responses for 3000 tenants"),
        (3000, "/api/v1/series?match[]=x", "the responses for 3000 tenants"),
        (3000, "/federate?match[]=x", "the responses for 3000 tenants"),
    ] {
        let (_, body) = ask(count, path);
        assert!(body.contains(expected), "{count} tenants, {path}: {body}");
    }
}

#[test]
fn a_query_of_several_tenants_is_not_shown_to_one_of_them() {
    let server = Server::with_series(1);
    ask(&server, &["a|b"], "/api/v1/query?query=of_both");
    ask(&server, &["a"], "/api/v1/query?query=of_one");
    for path in ["/api/v1/status/queries", "/api/v1/status/metric_usage"] {
        let seen = |tenants| ["of_both", "of_one"].map(|query| ask(&server, &[tenants], path).1.contains(query));
        assert_eq!([seen("a"), seen("b"), seen("b|a")], [[false, true], [false, false], [true, true]], "{path}");
    }
}

#[test]
fn tenants_see_problems_without_names_and_addresses() {
    let notice = |text: &str, is_public| Notice { text: text.to_owned(), since: None, is_public };
    let notices = vec![notice("secret:9095 is silent", false), notice("queries fail", true)];
    let targets = Targets { silent_scrapers: vec!["secret:9090 is silent".to_owned()], ..Targets::default() };
    let server = Server::new(Process { notices, targets, ..Process::default() }, ApiConfig::default());
    for (path, expected) in [("/api/v1/notifications", "queries fail"), ("/api/v1/targets", "did not answer")] {
        let (_, body) = ask(&server, &["anonymous"], path);
        assert!(body.contains(expected) && !body.contains("secret"), "{body}");
        assert!(ask(&server, &[], path).1.contains("secret"), "{path}");
    }
}

#[test]
fn a_second_header_does_not_choose_the_tenant() {
    let server = Server::with_series(1);
    assert_eq!(ask(&server, &["a", "a"], "/api/v1/labels").0, 200);
    assert_eq!(ask(&server, &["a", "b"], "/api/v1/labels").0, 400);
}
