//! Benchmarks of a large matrix: 1,000 series with 1,000 values each, evaluated only, and evaluated and written as
//! JSON. The difference is the cost of JSON.

#[path = "support/process.rs"]
mod process;

use std::sync::Arc;

use api::ApiConfig;
use axum::Router;
use axum::body::Body;
use divan::counter::ItemsCount;
use engine::{Engine, EngineOptions, QueryRequest};
use http::Request;
use http_body_util::BodyExt;
use model::Labels;
use promqltest::MemoryStorage;
use series::{Queryable, Samples};
use stdx::{Clock, CpuPool};
use telemetry::Registry;
use tower::ServiceExt;

use self::process::Process;

const SERIES: usize = 1000;
const STEPS: i64 = 1000;
const STEP_MS: i64 = 15_000;
/// Two kinds of values: counters are integers, most gauges are not.
const METRICS: [&str; 2] = ["whole", "fraction"];

fn main() {
    divan::main();
}

#[divan::bench(args = METRICS)]
fn evaluate(bencher: divan::Bencher<'_, '_>, metric: &str) {
    let (engine, storage, _) = server();
    let runtime = runtime();
    bencher.counter(ItemsCount::new(SERIES * STEPS as usize)).bench(|| {
        let query = engine.prepare(QueryRequest::range(metric, 0, (STEPS - 1) * STEP_MS, STEP_MS)).expect("valid");
        runtime.block_on(engine.run(query, storage.clone())).expect("the query succeeds").size_bytes()
    });
}

#[divan::bench(args = METRICS)]
fn evaluate_and_write(bencher: divan::Bencher<'_, '_>, metric: &str) {
    let (.., router) = server();
    let runtime = runtime();
    let end = (STEPS - 1) * STEP_MS / 1000;
    let path = format!("/api/v1/query_range?query={metric}&start=0&end={end}&step={}", STEP_MS / 1000);
    bencher.counter(ItemsCount::new(SERIES * STEPS as usize)).bench(|| {
        runtime.block_on(async {
            let request = Request::get(&path).body(Body::empty()).expect("a valid request");
            let mut body = router.clone().oneshot(request).await.expect("infallible").into_body();
            let mut size = 0;
            while let Some(frame) = body.frame().await {
                size += frame.expect("the body has no errors").data_ref().map_or(0, |data| data.len());
            }
            assert!(size > SERIES * STEPS as usize * 10, "only {size} bytes");
            size
        })
    });
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime")
}

fn server() -> (Engine, Arc<dyn Queryable>, Router) {
    let mut storage = MemoryStorage::default();
    for (metric, unit) in METRICS.into_iter().zip([1.0, 0.123_456_7]) {
        for number in 0..SERIES {
            let mut samples = Samples::new();
            samples.float_times = (0..STEPS).map(|step| step * STEP_MS).collect();
            samples.floats = (0..STEPS).map(|step| (step * 7 + number as i64) as f64 * unit).collect();
            let instance = format!("host-{number}:9100");
            storage.add(Labels::from_pairs([("__name__", metric), ("instance", &instance)]), samples);
        }
    }
    let storage: Arc<dyn Queryable> = Arc::new(storage);
    let engine = Engine::new(EngineOptions::default(), Clock::system(), CpuPool::inline());
    let process = Arc::new(Process(storage.clone()));
    let router = api::router(
        ApiConfig::default(),
        process,
        engine.clone(),
        Clock::system(),
        CpuPool::inline(),
        &Registry::new(),
    );
    (engine, storage, router.expect("the default configuration is valid"))
}
