//! Test files and their verdicts, which are those of promtool.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::time::Duration;

use engine::Features;
use model::NameScheme;
use rules::{Defaults, FileOptions, Group, read_file};
use ruletest::{Coverage, Report, Suite, TestFile};

const RULES: &str = "
groups:
- name: first
  rules:
  - {record: double, expr: a * 2, labels: {x: y}}
  - alert: High
    expr: double > 2
    for: 2m
    labels: {severity: page}
    annotations: {summary: '{{ $value }} in {{ $externalLabels.region }}, {{ $externalURL }}'}
  - {alert: Three, expr: a == 3, keep_firing_for: 2m}
- name: second
  rules:
  - {record: late, expr: early}
- name: third
  rules:
  - {record: early, expr: a}
";

fn suite(rules: &str, tests: &str) -> Suite {
    let defaults = Defaults {
        interval: Duration::from_secs(60),
        query_offset: Duration::ZERO,
        syntax: Features::default().parse,
        names: NameScheme::Utf8,
    };
    let file = read_file(rules, &FileOptions::default()).unwrap();
    let groups = file.groups.iter().map(|group| Group::new("a.rules", group, &defaults).unwrap()).collect();
    Suite::new(TestFile::parse(tests).unwrap(), groups, Features::default())
}

fn run(rules: &str, tests: &str) -> Report {
    let suite = suite(rules, tests);
    tokio::runtime::Runtime::new().unwrap().block_on(suite.run(&suite.tests()[0]))
}

/// Checks what a test reports, without everything that it compares. `checks` are the expectations of the test.
#[track_caller]
fn check(rules: &str, values: &str, checks: &str, expected: &[&str]) {
    let tests = format!(
        "tests: [{{input_series: [{{series: 'a{{i=\"1\"}}', values: {values}}}], external_labels: {{region: eu}},
                   external_url: 'http://x', {checks}}}]"
    );
    let report = run(rules, &tests);
    let found: Vec<String> = report.failures.iter().map(|failure| failure.brief().trim().to_owned()).collect();
    assert_eq!(found, expected);
}

#[test]
fn alerts_are_compared_after_the_last_evaluation() {
    let alert = "exp_labels: {i: 1, x: y, severity: page}, exp_annotations: {summary: '10 in eu, http://x'}";
    let check = |time: &str, expected: &[&str]| {
        let checks = format!("alert_rule_test: [{{eval_time: {time}, alertname: High, exp_alerts: [{{{alert}}}]}}]");
        check(RULES, "1 2 3 4 5 5 5", &checks, expected);
    };
    let labels = "{alertname=\"High\", i=\"1\", severity=\"page\", x=\"y\"}";
    check("4m", &[]);
    check("4m59s", &[]);
    let pending = format!("\n        missing: {labels}\n        pending for 1m: {labels}");
    check("2m59s", &[&format!("alertname: High, time: 2m59s, {pending}")]);
    let summary = "annotation summary: expected \"10 in eu, http://x\", got \"8 in eu, http://x\"";
    check("3m", &[&format!("alertname: High, time: 3m, \n        different: {labels}\n          {summary}")]);
    check("20m", &[&format!("alertname: High, time: 20m, \n        missing: {labels}")]);
}

#[test]
fn alerts_keep_firing() {
    for (time, fires) in [("1m", false), ("2m", true), ("4m", true), ("5m", false)] {
        let expected = if fires { "[{exp_labels: {i: 1}}]" } else { "[]" };
        let checks = format!("alert_rule_test: [{{eval_time: {time}, alertname: Three, exp_alerts: {expected}}}]");
        check(RULES, "1 2 3 4 5 5 5", &checks, &[]);
    }
}

#[test]
fn series_end_with_their_results() {
    let rules = "groups: [{name: g, rules: [{record: r, expr: a == 1}, {alert: A, expr: a == 1}]}]";
    let expr = |expr: &str, samples: &str| {
        format!("promql_expr_test: [{{expr: '{expr}', eval_time: 1m, exp_samples: {samples}}}]")
    };
    check(rules, "1 2", &expr("r or ALERTS", "[]"), &[]);
    let once = "[{labels: '{alertname=\"A\",alertstate=\"firing\",i=\"1\"}', value: 1}]";
    check(rules, "1 2", &expr("count_over_time(ALERTS[5m])", once), &[]);
}

#[test]
fn rules_that_fail_end_the_test() {
    let offset = "groups: [{name: g, query_offset: 1m, rules: [{record: a, expr: a}]}]";
    let until = "promql_expr_test: [{expr: nothing, eval_time: 2m, exp_samples: [{value: 1}]}]";
    let cause = "another rule or an input series has samples of a{i=\"1\"} too";
    check(offset, "1 1 1", until, &[&format!("rule: a, time: 1m0s, err: out of order sample: {cause}")]);
    let same = offset.replace("query_offset: 1m, ", "");
    check(&same, "1 1 1", "promql_expr_test: [{expr: sum(a), eval_time: 2m, exp_samples: [{value: 1}]}]", &[]);
    let other = same.replace("expr: a", "expr: a + 1");
    let duplicate = "duplicate sample for timestamp 0; overrides not allowed: existing 1, new value 2";
    check(&other, "1 1 1", until, &[&format!("rule: a, time: 0s, err: {duplicate}: {cause}")]);
}

#[test]
fn groups_have_an_order() {
    let tests = |order: &str| {
        format!(
            "{{group_eval_order: {order}, tests: [{{input_series: [{{series: a, values: 1 2}}],
              promql_expr_test: [{{expr: late, eval_time: 1m, exp_samples: [{{labels: late, value: 2}}]}}]}}]}}"
        )
    };
    for (order, passes) in [("[third, second]", true), ("[second, third]", false), ("[first, second]", true)] {
        assert_eq!(run(RULES, &tests(order)).failures.is_empty(), passes, "{order}");
    }
}

#[test]
fn expected_samples_are_checked() {
    let histogram = "{{schema:0 sum:1 count:1 buckets:[1]}}";
    for (sample, expected) in [
        (format!("{{labels: a, histogram: '{histogram}'}}"), "\n        missing: a {{count:1 sum:1 buckets:[1]}}"),
        (
            format!("{{labels: a, value: 2, histogram: '{histogram}'}}"),
            " err: labels \"a\": a sample has either a value or a histogram",
        ),
        ("{labels: a 1}".to_owned(), " err: labels \"a 1\": the labels are followed by a value"),
        ("{labels: a, histogram: 1}".to_owned(), " err: labels \"a\": expected a histogram, got 1"),
    ] {
        let checks = format!("promql_expr_test: [{{expr: b, eval_time: 0, exp_samples: [{sample}]}}]");
        check(RULES, "1", &checks, &[&format!("expr: \"b\", time: 0s,{expected}")]);
    }
}

#[test]
fn input_is_one_block() {
    let tests = "
tests:
- input_series:
  - series: a
    values: |
      1 2
  - {series: b, values: 1 2}
  promql_expr_test: [{expr: b, eval_time: 0, exp_samples: []}]";
    let report = run(RULES, tests);
    assert!(report.failures.is_empty() && report.warnings[0].contains("the 1 series after it are ignored"));
    let invalid = run(RULES, &tests.replace("series: a", "series: 'a{'"));
    assert!(invalid.failures[0].to_string().contains("input_series 1, a{: 1:"), "{:?}", invalid.failures);
}

#[test]
fn long_times_are_refused() {
    let tests = "tests: [{promql_expr_test: [{expr: a, eval_time: 100y}]}]";
    assert!(run(RULES, tests).failures[0].to_string().contains("evaluations are too many"));
}

#[test]
fn coverage_names_the_other_alerts() {
    let tests = "
tests:
- alert_rule_test: [{alertname: High, eval_time: 0}]
- promql_expr_test: [{expr: 'ALERTS{alertname=~\"T.*\"}'}]";
    let suite = suite(RULES, tests);
    let mut coverage = Coverage::default();
    coverage.add(&suite, &suite.tests()[..1]);
    let expected = "1 of 2 alerts are covered by tests\n  not covered: Three (a.rules, group first)";
    assert_eq!(coverage.to_string(), expected);
    coverage.add(&suite, suite.tests());
    assert_eq!(coverage.to_string(), "2 of 2 alerts are covered by tests");
}

#[test]
fn a_partial_match_needs_a_different_alert_for_each_expected_one() {
    let passes = |expected: &str| {
        let tests = format!(
            "tests: [{{input_series: [{{series: 'a{{i=\"1\"}}', values: 5x5}}, {{series: 'a{{i=\"2\"}}', values: 5x5}}],
              alert_rule_test: [{{alertname: High, eval_time: 4m, partial_match: true, exp_alerts: [{expected}]}}]}}]"
        );
        run(RULES, &tests).failures.is_empty()
    };
    assert!(passes("{}, {exp_labels: {i: '1'}}"));
    assert!(!passes("{exp_labels: {i: '1'}}, {exp_labels: {i: '1'}}"));
    assert!(!passes("{}, {exp_annotations: {summary: other}}") && !passes("{}"));
}
