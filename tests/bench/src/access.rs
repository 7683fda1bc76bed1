//! The time that access control adds to a request, in one thread and without a network.
//!
//! Requests with and without it alternate, and the table has the median of their differences, so that other load on the machine cancels out.
//! The long token has the size of a JWT, which after its first request also costs a hash and a lookup.

// The microbenchmarks of `api` use the same backend.
#[path = "../../../crates/app/api/benches/support/process.rs"]
mod process;

use std::sync::Arc;

use access::Access;
use anyhow::ensure;
use api::ApiConfig;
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
use crate::harness::{Table, percentile};

const SERIES: usize = 100;
const ROUNDS: usize = 300;
/// The cheapest request that there is, a small one, and the panel of a dashboard.
const QUERIES: [(&str, &str); 3] = [
    ("a number", "query?query=1"),
    ("sum of 100 rates", "query?query=sum(rate(x[5m]))&time=3600"),
    ("the same for an hour", "query_range?query=sum(rate(x[5m]))&start=0&end=3600&step=15"),
];

pub(crate) async fn run() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let mut file = "users:\n".to_owned();
    let mut tokens = Vec::new();
    for (name, bytes, more) in
        [("short", 32, ""), ("long", 1000, ""), ("matchers", 33, "matchers: '{namespace=\"a\"}'")]
    {
        std::fs::write(folder.path().join(name), "t".repeat(bytes))?;
        file += &format!("- {{name: {name}, token_files: [{name}], tenants: [a], rights: [read], {more}}}\n");
        tokens.push(format!("Bearer {}", "t".repeat(bytes)));
    }
    std::fs::write(folder.path().join("access.yml"), file)?;
    let access = Access::load(&folder.path().join("access.yml"), Clock::system())?;
    let open = timed_api(None)?;
    let guarded = timed_api(Some(access))?;
    let table = Table::new("query", &["without", "token", "long token", "token with matchers"]);
    for (name, path) in QUERIES {
        let mut without = Vec::new();
        let mut added = [const { Vec::new() }; 3];
        for _ in 0..ROUNDS {
            for (token, added) in tokens.iter().zip(&mut added) {
                let base = open(path, token).await?;
                added.push(guarded(path, token).await? - base);
                without.push(base);
            }
        }
        let without = percentile(&mut without, 50);
        let added = added.map(|mut times| percentile(&mut times, 50));
        let added = added.map(|time| format!("{time:+.1} µs, {:+.1} %", time / without * 100.0));
        table.row(name, [format!("{without:.1} µs")].into_iter().chain(added));
    }
    Ok(())
}

/// Returns a function that sends a request with a path and a token to the API, and returns its time in µs.
fn timed_api(access: Option<Access>) -> anyhow::Result<impl AsyncFn(&str, &str) -> anyhow::Result<f64>> {
    let mut storage = MemoryStorage::default();
    for number in 0..SERIES {
        let (float_times, floats) = (0..=240).map(|step| (step * 15_000, step as f64)).unzip();
        let labels = Labels::from_pairs([("__name__", "x"), ("namespace", "a"), ("pod", &number.to_string())]);
        storage.add(labels, Samples { float_times, floats, ..Samples::default() });
    }
    let engine = Engine::new(EngineOptions::default(), Clock::system(), CpuPool::inline());
    let config = ApiConfig { access, ..ApiConfig::default() };
    let process = Arc::new(Process(Arc::new(storage)));
    let router = api::router(config, process, engine, Clock::system(), CpuPool::inline(), &Registry::new())?;
    Ok(async move |path: &str, token: &str| {
        let request = Request::get(format!("/api/v1/{path}")).header("authorization", token);
        let request = request.header("x-scope-orgid", "a").body(String::new())?;
        let clock = Clock::system();
        let start = clock.now();
        let response = router.clone().oneshot(request).await?;
        ensure!(response.status() == 200, "{path}: {}", response.status());
        response.into_body().collect().await?;
        Ok((clock.now() - start).as_secs_f64() * 1e6)
    })
}
