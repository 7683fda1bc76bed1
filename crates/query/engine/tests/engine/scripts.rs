//! Our own test scripts, which also cover the engine if those of Prometheus are not available.

use promqltest::{MemoryBackend, Script};

async fn check(script: &str) {
    let script = Script::parse(script).expect("the script is valid");
    let report = script.run(&mut MemoryBackend::default()).await;
    let failures: Vec<String> = report.failures.iter().map(ToString::to_string).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[tokio::test]
async fn joins() {
    check(include_str!("scripts/joins.test")).await;
}

#[tokio::test]
async fn functions() {
    check(include_str!("scripts/functions.test")).await;
}

#[tokio::test]
async fn histograms() {
    check(include_str!("scripts/histograms.test")).await;
}
