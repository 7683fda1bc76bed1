//! Every method of every route, as the router declares them, with each kind of credentials.

use std::collections::BTreeSet;

use api::endpoint::{Admits, Endpoint, Right, RouteScope, subjects};
use axum::body::Body;
use http::{Method, Request};
use http_body_util::BodyExt;

use super::fixture::{Fixture, HIDDEN, MARK, OWN, SECRET, bearer};
use super::provider::{CLIENT_SECRET, Key};
use crate::protobuf::Bytes;

/// Parameters for all routes, which select everything.
const EVERYTHING: &str = "query=%7B__name__%3D~%22.%2B%22%7D&match[]=%7B__name__%3D~%22.%2B%22%7D&label=namespace&lint=true\
                          &include_metadata=true&start=0&end=600&step=60";
/// The routes that show a user with matchers some data. Without them, the tests would pass with an empty server.
const FILTERED: [&str; 23] = [
    "/api/v1/query",
    "/api/v1/query_range",
    "/api/v1/series",
    "/api/v1/labels",
    "/api/v1/label/{name}/values",
    "/api/v1/search/metric_names",
    "/api/v1/search/label_names",
    "/api/v1/search/label_values",
    "/api/v1/metadata",
    "/api/v1/targets/metadata",
    "/api/v1/read",
    "/federate",
    "/api/v1/metrics",
    "/api/v1/targets",
    "/api/v1/scrape_pools",
    "/api/v1/rules",
    "/api/v1/alerts",
    "/api/v1/alertmanagers/alerts",
    "/api/v1/alertmanagers/silences",
    "/api/v1/alertmanagers/statuses",
    "/api/v1/status/queries",
    "/api/v1/status/sites",
    "/api/v1/status/tsdb",
];

/// A route with a method, under one of its paths.
struct Call {
    endpoint: Endpoint,
    method: Method,
    path: String,
}

fn calls() -> Vec<Call> {
    let mut all = Vec::new();
    for endpoint in subjects().into_iter().flat_map(|subject| subject.endpoints) {
        let parts = endpoint.path.split('/').map(|part| match part {
            "{name}" => "namespace",
            "{*group}" => "job/any",
            part if part.starts_with('{') => "1",
            part => part,
        });
        // This route compares the selector with the labels of rules.
        let query = if endpoint.path == "/api/v1/rules" { "lint=true" } else { EVERYTHING };
        let path = format!("{}?{query}", parts.collect::<Vec<_>>().join("/"));
        for path in endpoint.is_in_api.then(|| format!("/prometheus{path}")).into_iter().chain([path]) {
            let call =
                |method: &Method| Call { endpoint: endpoint.clone(), method: method.clone(), path: path.clone() };
            all.extend(endpoint.methods.iter().map(call));
        }
    }
    all
}

impl Call {
    /// The status, and the headers and the body as text. No answer may have a secret.
    async fn send(&self, fixture: &Fixture, headers: &[(&str, &str)]) -> (u16, String) {
        let is_read = self.endpoint.path == "/api/v1/read";
        let named = Bytes::default().number(1, 2).bytes(2, b"__name__").bytes(3, b".+");
        let read = Bytes::default().message(1, Bytes::default().number(2, 600_000).message(3, named));
        let body = if is_read { snap::raw::Encoder::new().compress_vec(&read.0).unwrap() } else { Vec::new() };
        let request = Request::builder().method(&self.method).uri(&self.path);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let (head, body) = fixture.server.response(request.body(Body::from(body)).unwrap()).await.into_parts();
        let mut body = body.collect().await.unwrap().to_bytes().to_vec();
        if is_read && head.status == 200 {
            body = snap::raw::Decoder::new().decompress_vec(&body).unwrap();
        }
        let text =
            format!("{} {}: {:?} {}", self.method, self.endpoint.path, head.headers, String::from_utf8_lossy(&body));
        assert!(!text.contains(SECRET) && !text.contains(CLIENT_SECRET), "{text}");
        (head.status.as_u16(), text)
    }

    async fn check_refused(&self, fixture: &Fixture, headers: &[(&str, &str)], expected: u16) {
        let (status, text) = self.send(fixture, headers).await;
        assert!(status == expected && !text.contains(MARK), "{headers:?}: {status} {text}");
    }
}

/// Adds what only requests can: pushed groups, and past queries.
async fn filled() -> Fixture {
    let fixture = Fixture::new().await;
    for (user, name) in [("part", OWN), ("negative", OWN), ("team", HIDDEN)] {
        let headers = [("authorization", &*bearer(user)), ("x-scope-orgid", "team")];
        let group = format!("/metrics/job/{name}/namespace/{name}");
        assert_eq!(fixture.send("PUT", &group, &headers, "pushed 1\n").await.status, 200);
        assert_eq!(fixture.send("GET", &format!("/api/v1/query?query={name}"), &headers, "").await.status, 200);
    }
    fixture
}

#[test]
fn only_probes_and_the_login_need_no_credentials() {
    let open = calls().into_iter().filter(|call| call.endpoint.admits == Admits::Anyone).map(|call| call.endpoint.path);
    assert_eq!(
        open.collect::<Vec<_>>(),
        [
            "/-/ready",
            "/prometheus/-/ready",
            "/-/healthy",
            "/prometheus/-/healthy",
            "/login",
            "/login/callback",
            "/logout"
        ]
    );
    for Call { endpoint, method, .. } in calls().into_iter().filter(|call| call.endpoint.scope != RouteScope::Public) {
        let right = endpoint.admits.right_for(&method).unwrap();
        assert!(
            right != Right::Read || method.is_safe() || !endpoint.is_changing(),
            "readers may {method} {}",
            endpoint.path
        );
    }
}

#[tokio::test]
async fn missing_wrong_and_expired_credentials_get_nothing() {
    let fixture = filled().await;
    let expired = fixture.key.sign(&fixture.claims());
    assert_eq!(fixture.user(&[("x-id-token", &expired)]).await, "ann@example.org");
    fixture.wait(3700).await;
    let forged = Key::new("first").sign(&fixture.claims());
    let credentials = [
        ("x-none", String::new()),
        ("authorization", bearer("nobody")),
        ("authorization", format!("{SECRET}-team")),
        ("authorization", "Basic Ym9iOndyb25n".to_owned()),
        ("authorization", format!("Bearer {expired}")),
        ("authorization", format!("Bearer {forged}")),
        ("x-id-token", expired.clone()),
        ("cookie", format!("ringwood_session={expired}")),
    ];
    for call in calls() {
        for (name, value) in &credentials {
            if call.endpoint.admits == Admits::Anyone {
                assert!(!call.send(&fixture, &[(name, value)]).await.1.contains(MARK));
            } else {
                call.check_refused(&fixture, &[(name, value), ("x-scope-orgid", "team")], 401).await;
                call.check_refused(&fixture, &[(name, value)], 401).await;
            }
        }
    }
    assert!(fixture.asked.lock().unwrap().is_empty());
}

#[tokio::test]
async fn a_user_of_another_tenant_gets_nothing() {
    let fixture = filled().await;
    let stranger = bearer("stranger");
    let with = |tenants: &[&'static str]| {
        tenants.iter().map(|name| ("x-scope-orgid", *name)).chain([("authorization", &*stranger)]).collect::<Vec<_>>()
    };
    for call in calls() {
        if call.endpoint.scope == RouteScope::Public {
            assert!(!call.send(&fixture, &with(&["team"])).await.1.contains(MARK));
            continue;
        }
        for tenants in [&["team"][..], &["other|team"], &["anonymous"], &["*"], &[""], &["team", "other"]] {
            call.check_refused(&fixture, &with(tenants), 403).await;
        }
        let (_, text) = call.send(&fixture, &with(&["other", "team"])).await;
        assert!(!text.contains(MARK), "{text}");
        if call.endpoint.scope == RouteScope::Cluster {
            call.check_refused(&fixture, &with(&[]), 403).await;
        }
    }
    assert!(fixture.asked.lock().unwrap().is_empty());
}

#[tokio::test]
async fn each_route_needs_its_right_and_no_other() {
    let fixture = filled().await;
    for call in calls() {
        for lacking in Right::ALL {
            let (status, text) = call.send(&fixture, &[("authorization", &bearer(&format!("no-{lacking}")))]).await;
            let is_refused = status == 403 && text.contains(&format!("lacks the right {lacking}"));
            assert_eq!(is_refused, call.endpoint.admits.right_for(&call.method) == Some(lacking), "{lacking}: {text}");
            assert_ne!(status, 401, "{text}");
        }
    }
}

#[tokio::test]
async fn only_admins_of_all_tenants_get_more_of_the_configuration_than_its_intervals() {
    let fixture = Fixture::new().await;
    let yaml = async |user: &str, tenant: Option<&str>| {
        let authorization = bearer(user);
        let headers = [("authorization", &*authorization)].into_iter().chain(tenant.map(|it| ("x-scope-orgid", it)));
        let answer = fixture.send("GET", "/prometheus/api/v1/status/config", &Vec::from_iter(headers), "").await;
        serde_json::from_str::<serde_json::Value>(&answer.body).unwrap()["data"]["yaml"].take()
    };
    assert_eq!(yaml("no-read", None).await, "global:\n  scrape_interval: 1m\n");
    for (user, tenant) in [("no-write", Some("team")), ("no-admin", None), ("team", None), ("part", None)] {
        assert_eq!(
            yaml(user, tenant).await,
            "global:\n  scrape_interval: 1m\n  evaluation_interval: 1m30s\n",
            "{user}"
        );
    }
}

#[tokio::test]
async fn a_user_with_matchers_sees_only_what_passes_them() {
    let fixture = filled().await;
    let token = format!("Bearer {}", fixture.key.sign(&fixture.claims()));
    let of_team = ("x-scope-orgid", "team");
    for headers in [
        &[("authorization", &*bearer("part"))][..],
        &[("authorization", &token), of_team],
        &[("authorization", &bearer("negative")), of_team],
    ] {
        let mut filtered = BTreeSet::new();
        for call in calls() {
            if call.endpoint.scope != RouteScope::Public && !call.endpoint.applies_matchers {
                call.check_refused(&fixture, headers, 403).await;
            } else if !call.endpoint.is_changing() || call.method.is_safe() {
                let (_, text) = call.send(&fixture, headers).await;
                // Users may know their own matchers.
                assert!(!text.contains(HIDDEN) || call.endpoint.path == "/api/v1/status/user", "{headers:?}: {text}");
                let (_, unrestricted) = call.send(&fixture, &[("authorization", &bearer("team"))]).await;
                if text.contains(OWN) && unrestricted.contains(HIDDEN) {
                    filtered.insert(call.endpoint.path);
                }
            }
        }
        assert_eq!(filtered, FILTERED.map(str::to_owned).into(), "{headers:?}");
    }
}

#[tokio::test]
async fn matchers_apply_without_a_selector_and_to_several_tenants() {
    let fixture = Fixture::new().await;
    for tenants in ["team", "team|other"] {
        for path in [
            "labels",
            "label/__name__/values",
            "status/tsdb",
            "query?query=count_values(%22v%22,%7Bnamespace!%3D%22%22%7D)by(namespace)",
        ] {
            let headers = [("authorization", &*bearer("negative")), ("x-scope-orgid", tenants)];
            let body = fixture.send("GET", &format!("/api/v1/{path}"), &headers, "").await.body;
            assert!(body.contains(OWN) && !body.contains(HIDDEN), "{path}: {body}");
        }
    }
}
