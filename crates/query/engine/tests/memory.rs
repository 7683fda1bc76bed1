//! Every function and operator stays within twice its budget plus a constant, by the count of the allocator.

use std::sync::Arc;

use engine::{Engine, EngineOptions, Features, QueryRequest};
use model::Labels;
use peak_alloc::PeakAlloc;
use promql::{FUNCTIONS, ParseOptions, ValueType};
use promqltest::MemoryStorage;
use series::{Budget, QueryError, Samples};
use stdx::{Clock, CpuPool};

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

const BUDGET_BYTES: usize = 2 << 20;
/// For pieces of series in flight, and for what the storage of this test copies.
const CONSTANT_BYTES: usize = 4 << 20;

const AGGREGATIONS: [&str; 8] = ["sum", "avg", "count", "min", "max", "group", "stddev", "stdvar"];
const OPERATORS: [&str; 13] = ["+", "-", "*", "/", "%", "^", "atan2", "==", "!=", "<", "<=", ">", ">= bool"];

fn storage() -> MemoryStorage {
    let mut storage = MemoryStorage::default();
    for series in 0..500 {
        let mut samples = Samples::new();
        samples.float_times = (0..60).map(|at| at * 60_000).collect();
        samples.floats = (0..60).map(|at| f64::from(at + 60 * series)).collect();
        let id = series.to_string();
        storage.add(Labels::from_pairs([("__name__", "x"), ("id", &id), ("le", "+Inf"), ("job", "j")]), samples);
    }
    storage
}

/// An expression whose label `job` is eight times as long, so many times over.
fn widened(expression: &str, times: usize) -> String {
    let widen = |inner, _| format!(r#"label_replace({inner}, "job", "$1$1$1$1$1$1$1$1", "job", "(.*)")"#);
    (0..times).fold(expression.to_owned(), widen)
}

/// All functions, aggregations and operators over an operand.
fn queries_over(operand: &str) -> Vec<String> {
    let argument = |kind: &ValueType| match kind {
        ValueType::Vector => operand.to_owned(),
        ValueType::Matrix => format!("({operand})[10m:1m]"),
        ValueType::Scalar => "0.5".to_owned(),
        _ => r#""job""#.to_owned(),
    };
    let mut all = Vec::new();
    for function in FUNCTIONS.iter() {
        let count = if function.name == "info" { 1 } else { function.args.len() };
        let arguments: Vec<_> = function.args[..count].iter().map(argument).collect();
        all.push(format!("{}({})", function.name, arguments.join(", ")));
    }
    all.extend(AGGREGATIONS.map(|name| format!("{name} without () ({operand})")));
    let with_parameters = ["topk(999", "bottomk(999", "limitk(999", "limit_ratio(1", "quantile(0.5"];
    all.extend(with_parameters.map(|start| format!("{start}, {operand}) without ()")));
    all.push(format!(r#"count_values without () ("value", {operand})"#));
    all.push(format!(r#"label_join({operand}, "joined", ""{})"#, r#", "job""#.repeat(100)));
    all.extend(OPERATORS.map(|operator| format!("x {operator} on () group_left (job) max by (job) ({operand})")));
    all.extend(["and", "or", "unless", "+"].map(|operator| format!("{operand} {operator} {operand}")));
    all.push(format!("max_over_time(({operand})[1h:10ms])"));
    all
}

#[tokio::test]
async fn no_query_allocates_much_more_than_its_budget() {
    let features = Features { parse: ParseOptions::ALL, ..Features::default() };
    let engine =
        Engine::new(EngineOptions { features, ..EngineOptions::default() }, Clock::system(), CpuPool::inline());
    let storage = Arc::new(storage());
    let operands = ["x".to_owned(), widened("x", 3), widened(r#"x{id="1"}"#, 6), "(x @ 600)".to_owned()];
    let mut queries: Vec<String> = operands.iter().flat_map(|operand| queries_over(operand)).collect();
    queries.push(widened("x", 12));
    let mut answered = 0;
    let mut refused = 0;
    let mut too_large = Vec::new();
    for (text, step_ms) in queries.iter().flat_map(|text| [(text, 60_000), (text, 500)]) {
        let budget = Budget::new(BUDGET_BYTES as u64);
        let request = QueryRequest { budget, ..QueryRequest::range(text, 0, 3_600_000, step_ms) };
        let query = engine.prepare(request).unwrap_or_else(|error| panic!("{text}: {error}"));
        let before = ALLOCATOR.current_usage();
        ALLOCATOR.reset_peak_usage();
        let outcome = engine.run(query, storage.clone()).await;
        let peak = ALLOCATOR.peak_usage().saturating_sub(before);
        answered += usize::from(outcome.is_ok());
        refused += usize::from(matches!(outcome, Err(QueryError::OverBudget { .. })));
        if peak > 2 * BUDGET_BYTES + CONSTANT_BYTES {
            too_large.push(format!("{} MiB with a step of {step_ms} ms: {text}", peak >> 20));
        }
    }
    assert!(too_large.is_empty(), "{}", too_large.join("\n"));
    assert!(answered > 200 && refused > 200, "{answered} queries were answered, and {refused} refused");
}
