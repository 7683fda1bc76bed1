//! What a client may change without an access file, for every route that the router declares.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use api::ApiConfig;
use api::endpoint::{Control, Effect, Endpoint, subjects};
use axum::body::Body;
use http::{Method, Request};

use crate::server::{Answer, Process, Server, block_on};

/// The routes that change nothing, although they take other methods than `GET`. Every other such route must declare its effect.
const ONLY_READING: [&str; 15] = [
    "/-/quit",
    "/api/v1/format_query",
    "/api/v1/labels",
    "/api/v1/parse_query",
    "/api/v1/query",
    "/api/v1/query_cost",
    "/api/v1/query_exemplars",
    "/api/v1/query_range",
    "/api/v1/query_range_cost",
    "/api/v1/query_slice",
    "/api/v1/read",
    "/api/v1/search/label_names",
    "/api/v1/search/label_values",
    "/api/v1/search/metric_names",
    "/api/v1/series",
];

/// The address of a client, and the headers of its requests.
type Client = (&'static str, &'static [(&'static str, &'static str)]);

const LOCAL: Client = ("127.0.0.1", &[("host", "localhost:9090")]);
const NOT_LOCAL: [Client; 4] = [
    ("192.0.2.1", &[("host", "localhost:9090")]),
    ("127.0.0.1", &[("host", "metrics.example:9090")]),
    ("127.0.0.1", &[("host", "other.example:9090"), ("origin", "http://other.example:9090")]),
    ("127.0.0.1", &[("host", "localhost:9090"), ("x-forwarded-for", "192.0.2.1")]),
];

/// A request with another method than `GET`.
#[derive(Debug)]
struct Call {
    endpoint: Endpoint,
    method: Method,
    path: String,
}

fn calls() -> Vec<Call> {
    let mut all = Vec::new();
    for endpoint in subjects().into_iter().flat_map(|subject| subject.endpoints) {
        let parts = endpoint.path.split('/').map(|part| if part.starts_with('{') { "1" } else { part });
        let path = parts.collect::<Vec<_>>().join("/");
        for path in endpoint.is_in_api.then(|| format!("/prometheus{path}")).into_iter().chain([path]) {
            let methods = endpoint.methods.iter().filter(|method| !method.is_safe());
            all.extend(methods.map(|method| Call {
                endpoint: endpoint.clone(),
                method: method.clone(),
                path: path.clone(),
            }));
        }
    }
    all
}

fn calls_of(control: Control) -> Vec<Call> {
    let calls = calls().into_iter().filter(|call| call.endpoint.effect == Some(Effect::Control(control)));
    let calls: Vec<Call> = calls.collect();
    assert!(!calls.is_empty(), "no route has {control:?}");
    calls
}

/// The configuration of a process that has no other flags than those of these controls.
fn config(open_controls: &[Control]) -> ApiConfig {
    ApiConfig { open_controls: open_controls.to_vec(), lifecycle_is_enabled: true, ..ApiConfig::default() }
}

fn process() -> Process {
    Process { alertmanager: Some((200, "[]")), writes: Some(Arc::default()), ..Process::default() }
}

fn send(server: &Server, (address, headers): Client, method: &Method, path: &str) -> Answer {
    let request = Request::builder().method(method).uri(path).extension(address.parse::<IpAddr>().unwrap());
    let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    block_on(server.ask(request.body(Body::empty()).unwrap()))
}

#[test]
fn every_route_that_changes_something_has_a_guard() {
    let server = Server::new(process(), config(&[]));
    let mut only_reading = BTreeSet::new();
    for Call { endpoint, method, path } in calls() {
        match endpoint.effect {
            None => drop(only_reading.insert(endpoint.path)),
            Some(Effect::Control(_)) => assert_eq!(send(&server, NOT_LOCAL[0], &method, &path).status, 403, "{path}"),
            Some(Effect::Data) => {
                assert!(endpoint.flag.is_some(), "{path} changes data without a flag");
                let answer = send(&server, NOT_LOCAL[0], &method, &path);
                assert!(answer.status.as_u16() >= 400, "{method} {path}: {answer:?}");
            }
            Some(Effect::ShortLinks) => assert_eq!(endpoint.path, "/api/v1/links"),
            Some(Effect::Session) => assert_eq!(endpoint.path, "/logout"),
        }
    }
    assert_eq!(only_reading, ONLY_READING.map(str::to_owned).into());
}

#[test]
fn a_request_that_is_not_local_needs_the_flag_of_its_route() {
    for control in Control::ALL {
        let others: Vec<Control> = Control::ALL.into_iter().filter(|other| *other != control).collect();
        for prefix in ["", "/below"] {
            let with = |open: &[Control]| ApiConfig { route_prefix: prefix.to_owned(), ..config(open) };
            let behind = process();
            let asked = behind.asked.clone();
            let closed = Server::new(behind, with(&others));
            let open = Server::new(process(), with(&[control]));
            for Call { method, path, .. } in calls_of(control) {
                let path = format!("{prefix}{path}");
                for client in NOT_LOCAL {
                    let Answer { status, body, .. } = send(&closed, client, &method, &path);
                    assert!(status == 403 && body.contains(control.flag()), "{client:?} {method} {path}: {body}");
                    assert_ne!(send(&open, client, &method, &path).status, 403, "{client:?} {method} {path}");
                }
            }
            assert!(asked.lock().unwrap().is_empty());
        }
    }
}

#[test]
fn local_requests_and_reads_need_no_flag() {
    let server = Server::new(process(), config(&[]));
    for Call { endpoint, method, path } in Control::ALL.into_iter().flat_map(calls_of) {
        assert_ne!(send(&server, LOCAL, &method, &path).status, 403, "{method} {path}");
        if endpoint.methods.contains(&Method::GET) {
            assert_ne!(send(&server, NOT_LOCAL[0], &Method::GET, &path).status, 403, "{path}");
        }
    }
}

#[test]
fn without_the_lifecycle_api_local_requests_need_the_flags_too() {
    let status = |open: &[Control], path| {
        let server = Server::new(process(), ApiConfig { lifecycle_is_enabled: false, ..config(open) });
        send(&server, LOCAL, &Method::POST, path).status
    };
    assert_eq!(status(&[], "/-/reload"), 403);
    assert_eq!(status(&[], "/-/log-level?level=loud"), 403);
    assert_eq!(status(&[Control::LogLevels], "/-/log-level?level=loud"), 400);
}

#[test]
fn the_pages_learn_what_their_requests_would_be_told() {
    let server = Server::new(process(), config(&[Control::Reloads, Control::LogLevels]));
    let json = |client, method: Method, path| {
        serde_json::from_str::<serde_json::Value>(&send(&server, client, &method, path).body).unwrap()
    };
    assert_eq!(json(LOCAL, Method::GET, "/api/v1/status/refusals")["data"], serde_json::json!({}));
    for client in NOT_LOCAL {
        let expected = serde_json::json!({
            "silences": json(client, Method::POST, "/api/v1/alertmanagers/silences")["error"],
            "endingQueries": json(client, Method::DELETE, "/api/v1/status/queries/1")["error"],
        });
        assert_eq!(json(client, Method::GET, "/api/v1/status/refusals")["data"], expected);
    }
}
