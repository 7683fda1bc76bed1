//! The results that parts compute for their sites equal those over all series.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use engine::{Engine, EngineOptions, Features, PushDown, QueryRequest};
use model::{Labels, Matcher};
use proptest::prelude::*;
use series::{GroupOrder, Restricted};
use stdx::{Clock, CpuPool};

use super::{At, Made, assert_same, block_on, floats, series, storage};

/// Joins that copy a matcher to the selector `level`, and that selector with it.
const NARROWED: [(&str, &str); 2] = [
    ("requests_total{other=\"1\"} * on (group, other) max by (group, other) (level)", "level{other=\"1\"}"),
    ("requests_total{group=\"1\"} unless on (group) count by (group) (level > 30)", "level{group=\"1\"}"),
];

/// Queries that preserve the label `group`.
const OF_SITES: &[&str] = &[
    "sum by (group) (rate(requests_total[2m]))",
    "avg without (other) (level offset 1m)",
    "sum by (group) (rate(level[2m]))",
    "max by (group) (quantile_over_time(2, level[2m]))",
    "rate({__name__=~\"requests_total|level\"}[2m])",
    "requests_total > 50",
    "stddev by (group) (level) + 1",
    "requests_total / level",
    "sum by (group) (requests_total * on (group) group_left level)",
    "sum by (group) (level{other=\"1\"} * on (group) group_right requests_total)",
    "requests_total * on (group) group_left (other) level{other=~\"1|2\"}",
    "sum by (group, other) (level{other=~\"0|1\"} > on (group) group_right (other) max by (group) (requests_total))",
    "requests_total - on (group, other) level",
    "requests_total{group!=\"\"} and on (group) -{group!=\"\"}",
    "requests_total unless on (group) (delta(level[1m]) > 0)",
    "requests_total or on (group) level",
    "sum by (group) (rate({__name__=~\"requests_total|level\"}[2m]))",
    NARROWED[0].0,
    NARROWED[1].0,
    "max by (group, other) (requests_total) or level",
    "topk by (group) (2, sum by (group, other) (level))",
    "topk by (group) (1, group by (group, other) (level))",
    "max_over_time(sum by (group) (rate(requests_total[1m]))[5m:30s])",
    "count by (group) (label_replace(level, \"other\", \"x\", \"\", \"\"))",
    "sum by (group) (level) and on () hour() < 5",
];

/// Compares a query by site with a plain one. Returns the shared sites if the parts have evaluated it.
fn check_sites(all: &[Made], request: QueryRequest, delayed: bool, user: &[Matcher]) -> Option<BTreeSet<String>> {
    let storage = Arc::new(storage(all));
    let features = Features { delayed_name_removal: delayed, ..Features::default() };
    let lookback = Duration::from_secs(60);
    let options = EngineOptions { features, lookback, site_label: "group".to_owned(), ..EngineOptions::default() };
    let engine = Engine::new(options, Clock::system(), CpuPool::inline());
    let run = |text: &str, push_down| {
        let request = QueryRequest { text: text.to_owned(), push_down, ..request.clone() };
        let query = engine.prepare(request).expect("the query is valid");
        block_on(engine.run(query, Arc::new(Restricted::new(storage.clone(), user.into()))))
    };
    match (run(&request.text, PushDown::Uncounted), run(&request.text, PushDown::Never)) {
        (Ok(pushed), Ok(whole)) => {
            assert_same(&pushed.value, &whole.value, GroupOrder::Any);
            match NARROWED.iter().find(|(text, _)| *text == request.text) {
                // Only the annotations of series that the copied matcher leaves out may be missing.
                Some((text, narrowed)) => {
                    let least = run(&text.replace("level", narrowed), PushDown::Never).expect("a result").annotations;
                    assert!(least.iter().all(|it| pushed.annotations.contains(it)), "{least:?}");
                    assert!(pushed.annotations.iter().all(|it| whole.annotations.contains(it)));
                }
                None => assert_eq!(pushed.annotations, whole.annotations),
            }
            if request.text.starts_with("topk") {
                let by_site = |value| {
                    let mut labels: Vec<Labels> = floats(value).into_iter().map(|row| row.0).collect();
                    labels.sort_by(|a, b| a.value("group").cmp(b.value("group")));
                    labels
                };
                assert_eq!(by_site(&pushed.value), by_site(&whole.value));
            }
            if request.text.starts_with("avg without") && storage.shared_sites.get().is_some() {
                assert!(floats(&pushed.value).is_sorted_by_key(|row| &row.0));
            }
        }
        (pushed, whole) => assert_eq!(pushed.map(drop).err(), whole.map(drop).err()),
    }
    storage.shared_sites.get().cloned()
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(1500) })]

    #[test]
    fn the_results_of_sites_equal_the_whole(
        mut all in prop_oneof![3 => series(false), 1 => series(true)],
        spread_sites in 0..4usize,
        query in prop::sample::select(OF_SITES),
        (delayed, instant, has_user) in any::<(bool, bool, bool)>(),
    ) {
        all.iter_mut().filter(|series| series.1 >= spread_sites).for_each(|series| series.3 = series.1);
        let request = match instant {
            true => QueryRequest::instant(query, 300_000),
            false => QueryRequest::range(query, 0, 900_000, 30_000),
        };
        let user = Matcher::new(model::MatchOp::Regex, "other", "[0-2]").unwrap();
        check_sites(&all, request, delayed, &Vec::from_iter(has_user.then_some(user)));
    }
}

#[test]
fn parts_evaluate_their_own_sites_and_leave_the_shared_ones() {
    let one = |name, site, other, part| (name, site, other, part, vec![At::Value(7.0); 40]);
    let all = [one(0, 0, 0, 0), one(1, 0, 0, 0), one(0, 1, 0, 1), one(1, 1, 0, 2)];
    let shared = |text: &str| check_sites(&all, QueryRequest::instant(text, 300_000), false, &[]).map(Vec::from_iter);
    assert_eq!(shared("requests_total / level"), Some(vec!["1".to_owned()]));
    assert_eq!(shared("sum by (group) (level)"), Some(Vec::new()));
    for text in ["level", "sum(level)", "sort(level * 2)", "count by (group) (level)", "rate(level[1m])"] {
        assert_eq!(shared(text), None, "{text}");
    }
}

#[test]
fn series_that_differ_only_in_labels_that_are_not_read_are_no_duplicates() {
    let one = |name, other| (name, 0, other, 0, vec![At::Value(7.0); 40]);
    let all = [one(0, 0), one(1, 1), one(1, 2)];
    for text in [
        "requests_total and on (group) level",
        "requests_total{group!=\"\"} and on (group) -{group!=\"\"}",
        "sum by (group) (-{__name__=~\".+\"})",
    ] {
        let shared = check_sites(&all, QueryRequest::instant(text, 300_000), false, &[]);
        assert_eq!(shared, Some(BTreeSet::new()), "{text}");
    }
}

#[test]
fn duplicates_of_a_site_fail_a_join_whose_other_operand_is_elsewhere() {
    let one = |name, site, other| (name, site, other, site, vec![At::Value(7.0); 40]);
    let request = QueryRequest::instant("requests_total * on (group) group_left level", 300_000);
    assert_eq!(check_sites(&[one(0, 0, 0), one(1, 1, 0), one(1, 1, 1)], request, false, &[]), None);
}
