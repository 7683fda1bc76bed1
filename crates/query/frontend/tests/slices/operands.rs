//! Operands that are read in part, or once for several queries, give the results and errors of reading each as a whole.

use std::sync::Arc;

use engine::{Engine, EngineOptions, PushDown, QueryRequest, Repeated, SharedOperands};
use series::{Budget, Queryable};
use stdx::{Clock, CpuPool};

use crate::setup::Storage;

const SERIES: &str = r#"load 1m
  a{ns="x",pod="1"} 1+1x5
  a{ns="y",pod="1"} 2+2x5
  a{pod="3"} 3x5
  b{ns="x",pod="1",node="m"} 4x5
  b{ns="y",pod="1",node="m"} 5x5
  b{ns="y",pod="1",node="n"} 6x5
  b{pod="3",node="n"} 7x5
  c{ns="y",pod="1",node="n"} 8x5
"#;

async fn setup() -> (Engine, Arc<dyn Queryable>) {
    (Engine::new(EngineOptions::default(), Clock::system(), CpuPool::inline()), Arc::new(Storage::of(SERIES).await))
}

fn request(text: &str, push_down: PushDown) -> QueryRequest {
    QueryRequest { push_down, ..QueryRequest::instant(text, 300_000) }
}

/// The value or the error, and the samples that were read.
async fn run((engine, storage): &(Engine, Arc<dyn Queryable>), request: QueryRequest) -> (String, u64) {
    match engine.run(engine.prepare(request).expect("the query is valid"), storage.clone()).await {
        Ok(result) => (format!("{:?}", result.value), result.statistics.queryable_samples),
        Err(error) => (error.to_string(), 0),
    }
}

#[tokio::test]
async fn copied_matchers_change_no_result_and_hide_no_error() {
    let setup = setup().await;
    let operands = [
        r#"a{ns="x"}"#,
        r#"2 * rate(a{ns=~"x|z"}[3m])"#,
        r#"a{ns!="y"}"#,
        r#"sum by (pod) (a{ns="x"})"#,
        r#"sum without (ns) (a{ns="x"})"#,
        r#"label_replace(a{ns="x"}, "ns", "y", "", "")"#,
        "b",
        "max by (ns, pod) (b > 1)",
        "max by (ns, pod, node) (b)",
        "sum by (pod) (b)",
        "topk(1, b)",
        "topk by (ns, pod) (2, b)",
        "topk by (ns, pod) (1, max by (ns, pod, node) (b))",
        r#"max by (ns, pod) ({__name__=~"b|c"} * 2)"#,
        "max by (ns, pod) (b > scalar(count(b)))",
    ];
    let joins = [
        "* on (ns, pod)",
        "* on (pod)",
        "* ignoring (ns, node)",
        "/ on (ns, pod) group_left (node)",
        "- on (ns, pod) group_right ()",
    ];
    let mut narrowed = Vec::new();
    for join in joins.into_iter().chain(["and on (ns)", "unless on (ns)", "or on (ns)"]) {
        for text in operands.iter().flat_map(|left| operands.map(|right| format!("({left}) {join} ({right})"))) {
            let (expected, all) = run(&setup, request(&text, PushDown::Counted)).await;
            let (answer, read) = run(&setup, request(&text, PushDown::Uncounted)).await;
            assert_eq!(answer, expected, "{text}");
            narrowed.extend((read < all).then_some(text));
        }
    }
    assert!(narrowed.contains(&format!("({}) {} ({})", operands[1], joins[3], operands[12])), "{narrowed:?}");
    // Storage without a history may include remote read.
    let other = (setup.0, Storage::of(SERIES).await.series as _);
    let counted = run(&other, request(&narrowed[0], PushDown::Counted)).await;
    assert_eq!(run(&other, request(&narrowed[0], PushDown::Uncounted)).await, counted);
}

#[tokio::test]
async fn repeated_operands_are_read_once() {
    let setup = setup().await;
    let queries = [
        ("a * on (ns, pod) max by (ns, pod) (b > 4)", 7),
        ("sum(a + on (ns, pod) max by(ns,pod) ((b>4)))", 0),
        ("max by (ns, pod) (b > 5)", 4),
        ("max by (ns, pod) (b offset 1m > 4)", 4),
        ("a offset 2m", 3),
        ("timestamp(a)", 3),
        ("-a", 3),
        ("last_over_time(a[2m:1m])", 6),
    ];
    let parsed = queries.map(|(text, _)| setup.0.prepare(request(text, PushDown::Never)).unwrap());
    let repeated = Repeated::of(parsed.iter().map(|query| (&*query.request().text, query.expr())));
    let shared = Some(Arc::new(SharedOperands::new(repeated.into(), Budget::unlimited())));
    for (text, samples) in queries {
        let alone = request(text, PushDown::Uncounted);
        let (expected, _) = run(&setup, alone.clone()).await;
        assert_eq!(run(&setup, QueryRequest { shared: shared.clone(), ..alone }).await, (expected, samples), "{text}");
    }
}
