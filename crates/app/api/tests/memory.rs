//! Every route stays within twice the budget of a query plus a constant, by the count of the allocator.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

#[expect(dead_code, reason = "the other tests use the rest")]
#[path = "http/protobuf.rs"]
mod protobuf;
#[expect(dead_code, reason = "the other tests use the rest")]
#[path = "http/server.rs"]
mod server;

use std::sync::Arc;

use api::ApiConfig;
use api::endpoint::subjects;
use axum::body::Body;
use http::Request;
use http_body_util::BodyExt;
use model::Labels;
use peak_alloc::PeakAlloc;
use promqltest::MemoryStorage;
use series::Samples;
use stdx::ByteSize;

use self::protobuf::Bytes;
use self::server::{Process, Server};

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

const BUDGET_BYTES: usize = 2 << 20;
const CONSTANT_BYTES: usize = 4 << 20;
/// Parameters for all routes, which select everything.
const EVERYTHING: &str = "query=x&match[]=x&label=url&start=0&end=600&step=1";

/// A server with 20 MB of labels.
fn server() -> Server {
    let mut storage = MemoryStorage::default();
    for number in 0..10_000 {
        let samples = Samples { float_times: vec![500_000], floats: vec![1.0], ..Samples::default() };
        storage.add(Labels::from_pairs([("__name__", "x"), ("url", &format!("{number:x<2000}"))]), samples);
    }
    let config = ApiConfig {
        query_memory: ByteSize(BUDGET_BYTES as u64),
        search_is_enabled: true,
        query_cost_is_enabled: true,
        ..ApiConfig::default()
    };
    Server::new(Process { storage: Arc::new(storage), ..Process::default() }, config)
}

#[tokio::test]
async fn no_route_allocates_much_more_than_the_budget_of_a_query() {
    let server = server();
    let named = Bytes::default().bytes(2, b"__name__").bytes(3, b"x");
    let read = Bytes::default().message(1, Bytes::default().number(2, 600_000).message(3, named));
    let read = snap::raw::Encoder::new().compress_vec(&read.0).unwrap();
    let mut refused = 0;
    let mut too_large = Vec::new();
    for endpoint in subjects().into_iter().flat_map(|subject| subject.endpoints) {
        let parts: Vec<_> =
            endpoint.path.split('/').map(|part| if part.starts_with('{') { "url" } else { part }).collect();
        for method in &endpoint.methods {
            let body = if endpoint.path == "/api/v1/read" { Body::from(read.clone()) } else { Body::empty() };
            let request = Request::builder().method(method).uri(format!("{}?{EVERYTHING}", parts.join("/")));
            let before = ALLOCATOR.current_usage();
            ALLOCATOR.reset_peak_usage();
            let mut response = server.response(request.body(body).unwrap()).await;
            while let Some(Ok(_)) = response.body_mut().frame().await {}
            refused += usize::from(response.status() == 422);
            let peak = ALLOCATOR.peak_usage().saturating_sub(before);
            if peak > 2 * BUDGET_BYTES + CONSTANT_BYTES {
                too_large.push(format!("{method} {}: {} MiB, {}", endpoint.path, peak >> 20, response.status()));
            }
        }
    }
    assert!(too_large.is_empty(), "{}", too_large.join("\n"));
    assert!(refused >= 4, "only {refused} requests have reached the budget");
}
