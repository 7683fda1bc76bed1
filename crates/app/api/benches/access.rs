//! The time that access control adds to a request, in one thread and without a network.
//!
//! Requests with and without it alternate, and the table has the median of their differences, so that other load on the machine cancels out.
//! The long token has the size of a JWT, which after its first request also costs a hash and a lookup.

#![expect(clippy::print_stdout, reason = "the table is the result")]

#[path = "support/process.rs"]
mod process;

use std::sync::Arc;

use access::Access;
use api::ApiConfig;
use axum::Router;
use axum::body::Body;
use engine::{Engine, EngineOptions};
use http::Request;
use http_body_util::BodyExt;
use model::Labels;
use promqltest::MemoryStorage;
use series::Samples;
use stdx::{Clock, CpuPool};
use telemetry::Registry;
use tower::ServiceExt;

use self::process::Process;

const SERIES: usize = 100;
const ROUNDS: usize = 300;
/// The cheapest request that there is, a small one, and the panel of a dashboard.
const QUERIES: [(&str, &str); 3] = [
    ("a number", "query?query=1"),
    ("sum of 100 rates", "query?query=sum(rate(x[5m]))&time=3600"),
    ("the same for an hour", "query_range?query=sum(rate(x[5m]))&start=0&end=3600&step=15"),
];

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut file = "users:\n".to_owned();
    let mut tokens = Vec::new();
    for (name, bytes, more) in
        [("short", 32, ""), ("long", 1000, ""), ("matchers", 33, "matchers: '{namespace=\"a\"}'")]
    {
        std::fs::write(folder.path().join(name), "t".repeat(bytes)).expect("a writable folder");
        file += &format!("- {{name: {name}, token_files: [{name}], tenants: [a], rights: [read], {more}}}\n");
        tokens.push(format!("Bearer {}", "t".repeat(bytes)));
    }
    std::fs::write(folder.path().join("access.yml"), file).expect("a writable folder");
    let access = Access::load(&folder.path().join("access.yml"), Clock::system()).expect("a valid file");
    let open = router(None);
    let guarded = router(Some(access));
    println!("| query | without | token | long token | token with matchers |\n| --- | --- | --- | --- | --- |");
    for (name, path) in QUERIES {
        let mut without = Vec::new();
        let mut added = [const { Vec::new() }; 3];
        for _ in 0..ROUNDS {
            for (token, added) in tokens.iter().zip(&mut added) {
                let base = microseconds(&open, path, token).await;
                added.push(microseconds(&guarded, path, token).await - base);
                without.push(base);
            }
        }
        let without = median(without);
        let added = added.map(median).map(|time| format!("{time:+.1} µs, {:+.1} %", time / without * 100.0));
        println!("| {name} | {without:.1} µs | {} |", added.join(" | "));
    }
}

fn median(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all[all.len() / 2]
}

async fn microseconds(router: &Router, path: &str, token: &str) -> f64 {
    let request = Request::get(format!("/api/v1/{path}")).header("authorization", token).header("x-scope-orgid", "a");
    let request = request.body(Body::empty()).expect("a valid request");
    let clock = Clock::system();
    let start = clock.now();
    let response = router.clone().oneshot(request).await.expect("infallible");
    assert_eq!(response.status(), 200, "{path}");
    response.into_body().collect().await.expect("the body has no errors");
    (clock.now() - start).as_secs_f64() * 1e6
}

fn router(access: Option<Access>) -> Router {
    let mut storage = MemoryStorage::default();
    for number in 0..SERIES {
        let (float_times, floats) = (0..=240).map(|step| (step * 15_000, step as f64)).unzip();
        let labels = Labels::from_pairs([("__name__", "x"), ("namespace", "a"), ("pod", &number.to_string())]);
        storage.add(labels, Samples { float_times, floats, ..Samples::default() });
    }
    let engine = Engine::new(EngineOptions::default(), Clock::system(), CpuPool::inline());
    let config = ApiConfig { access, ..ApiConfig::default() };
    let process = Arc::new(Process(Arc::new(storage)));
    api::router(config, process, engine, Clock::system(), CpuPool::inline(), &Registry::new())
        .expect("a valid configuration")
}
