//! Requests that are passed on to Alertmanager.

use std::sync::Arc;

use api::ApiConfig;
use api::endpoint::Control;
use axum::body::Body;
use http::{Method, Request};

use crate::server::{Answer, Process, Server, block_on};

fn ask(answer: Option<(u16, &'static str)>, method: Method, path: &str, origin: &str) -> (Answer, Vec<String>) {
    let process = Process { alertmanager: answer, ..Process::default() };
    let asked = Arc::clone(&process.asked);
    let server = Server::new(process, ApiConfig { open_controls: vec![Control::Silences], ..ApiConfig::default() });
    let request = Request::builder().method(method).uri(format!("/api/v1/alertmanagers/{path}")).header("host", "a");
    let request = if origin.is_empty() { request } else { request.header("origin", origin) };
    let answer = block_on(server.ask(request.body(Body::from("{}")).unwrap()));
    let asked = asked.lock().unwrap().clone();
    (answer, asked)
}

#[test]
fn alerts_and_silences_are_those_of_alertmanager() {
    for (method, path, sent) in [
        (Method::GET, "alerts", "GET alerts "),
        (Method::GET, "silences", "GET silences "),
        (Method::POST, "silences", "POST silences {}"),
        (Method::DELETE, "silences/6d8b-1", "DELETE silence/6d8b-1 "),
    ] {
        let (answer, asked) = ask(Some((200, "[1]\n")), method, path, "http://a");
        let expected = (200, r#"{"status":"success","data":[1]}"#);
        assert_eq!((answer.status.as_u16(), answer.body.as_str()), expected, "{path}");
        assert_eq!(asked, [sent]);
    }
    let (answer, _) = ask(Some((200, "")), Method::DELETE, "silences/1", "");
    assert_eq!(answer.status, 204);
}

#[test]
fn errors_of_alertmanager_are_passed_on() {
    for (answer, status, error) in [
        (Some((400, "\"invalid silence\"")), 400, "invalid silence"),
        (Some((500, "x")), 500, "Alertmanager answered with status 500: x"),
        (None, 404, "there is no Alertmanager"),
    ] {
        let (answer, _) = ask(answer, Method::POST, "silences", "");
        assert_eq!(answer.status, status);
        assert!(answer.body.contains(error), "{}", answer.body);
    }
}

#[test]
fn pages_of_other_origins_change_nothing() {
    let (answer, asked) = ask(Some((200, "")), Method::POST, "silences", "http://b");
    assert_eq!((answer.status.as_u16(), asked.len()), (403, 0));
    let (answer, asked) = ask(Some((200, "[]")), Method::GET, "silences", "http://b");
    assert_eq!((answer.status.as_u16(), asked.len()), (200, 1));
    let (_, asked) = ask(Some((200, "")), Method::DELETE, "silences/..%2Falerts", "");
    assert_eq!(asked.len(), 0);
}
