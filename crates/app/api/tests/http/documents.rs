//! Comparison with Prometheus' own OpenAPI document.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::ApiConfig;
use api::endpoint::{Origin, subjects};
use axum::body::Body;
use http::{Method, Request, StatusCode};

use crate::server::{Process, Server, block_on};

/// The paths of a document with their methods.
fn operations(document: &str) -> Vec<(String, Method)> {
    let mut operations = Vec::new();
    let mut path = "";
    let paths = document.lines().skip_while(|line| *line != "paths:").take_while(|line| *line != "components:");
    for line in paths {
        if let Some(found) = line.strip_prefix("    /").and_then(|found| found.strip_suffix(':')) {
            path = found;
        }
        let method = line.strip_prefix("        ").and_then(|found| found.strip_suffix(':')).unwrap_or_default();
        if matches!(method, "get" | "post" | "put" | "delete") {
            operations.push((format!("/{path}"), method.to_uppercase().parse().unwrap()));
        }
    }
    operations
}

#[test]
fn every_described_path_is_answered() {
    for version in ["3.1", "3.2"] {
        let name = format!("conformance/http_api/openapi_{version}_golden.yaml");
        let Some(document) = testkit::read_shared(&name) else { return };
        let process = Process { writes: Some(Arc::default()), ..Process::default() };
        let config = ApiConfig {
            search_is_enabled: true,
            remote_write_is_enabled: true,
            otlp_is_enabled: true,
            ..ApiConfig::default()
        };
        let server = Server::new(process, config);
        let offered = operations(&document);
        assert!(offered.len() > 30, "only {} operations were found", offered.len());
        testkit::check_cases(&format!("operations of OpenAPI {version}"), &offered, |case| {
            let (path, method) = case;
            let uri = format!("/api/v1{}", path.replace("{name}", "job"));
            let request = Request::builder().method(method).uri(&uri).body(Body::empty()).unwrap();
            match block_on(server.ask(request)).status {
                status @ (StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED) => {
                    Err(format!("{method} {uri}: {status}"))
                }
                _ => Ok(()),
            }
        });
    }
}

#[test]
fn the_routes_of_prometheus_are_declared_as_such() {
    let Some(document) = testkit::read_shared("conformance/http_api/openapi_3.2_golden.yaml") else { return };
    // Prometheus serves these without describing them.
    let undescribed = ["/openapi.yaml", "/query_cost", "/query_range_cost"].map(str::to_owned);
    let paths = operations(&document).into_iter().map(|(path, _)| path).chain(undescribed);
    let expected: BTreeSet<String> = paths.map(|path| format!("/api/v1{path}")).collect();
    let endpoints = subjects().into_iter().flat_map(|subject| subject.endpoints);
    let declared = endpoints.filter(|endpoint| endpoint.is_in_api && endpoint.origin == Origin::Prometheus);
    assert_eq!(declared.map(|endpoint| endpoint.path).collect::<BTreeSet<_>>(), expected);
}
