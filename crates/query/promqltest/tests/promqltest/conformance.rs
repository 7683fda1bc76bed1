//! Prometheus' acceptance tests.

use engine::EngineOptions;
use promqltest::{MemoryBackend, Script, settings};

/// The scripts are those of Prometheus 3.16, and expect NaN from these queries. Since 3.17 their result is the number.
/// `make promqltest-cluster` has the same list.
const CORRECTED: [&str; 3] = ["min_of(NaN, 3)", "min_of(3, NaN)", "max_of(3, NaN)"];

#[tokio::test]
async fn scripts_pass() {
    let outcome = run_all(settings).await;
    assert!(outcome.failures.is_empty(), "{} passed, but\n{}", outcome.passed, outcome.failures.join("\n"));
}

/// By default a server drops metric names at once. The scripts assume delayed name removal, but most of their
/// expectations hold anyway.
#[tokio::test]
async fn scripts_mostly_pass_when_names_go_at_once() {
    let outcome = run_all(|| {
        let mut options = settings();
        options.features.delayed_name_removal = false;
        options
    })
    .await;
    let unexpected: Vec<&String> = outcome.failures.iter().filter(|failure| !is_about_names(failure)).collect();
    assert!(unexpected.is_empty(), "{} passed, but {unexpected:#?}", outcome.passed);
}

/// Whether a failure is due to names being dropped at once: annotations lack the metric name, series become duplicates,
/// or label sets differ.
fn is_about_names(failure: &str) -> bool {
    let traces = ["for metric name", "metrics with the same labelset", "type_and_unit.test"];
    traces.iter().any(|trace| failure.contains(trace))
}

#[derive(Default)]
struct Outcome {
    passed: usize,
    failures: Vec<String>,
}

async fn run_all(options: impl Fn() -> EngineOptions) -> Outcome {
    let mut outcome = Outcome::default();
    for path in testkit::shared_files("conformance/promqltest", ".test") {
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("read {name}: {error}"));
        let script = Script::parse(&corrected(text)).unwrap_or_else(|error| panic!("{name}: {error}"));
        let report = script.run(&mut MemoryBackend::new(options())).await;
        outcome.passed += report.passed;
        outcome.failures.extend(report.failures.iter().map(|failure| format!("{name}: {failure}")));
    }
    outcome
}

fn corrected(script: String) -> String {
    CORRECTED
        .iter()
        .fold(script, |script, query| script.replace(&format!(" 0s {query}\n  NaN\n"), &format!(" 0s {query}\n  3\n")))
}
