//! `/api/v1/rules`: filters and pages.

use api::{Alert, AlertingRule, ApiConfig, Rule, RuleClass, RuleGroup};
use serde_json::Value;

use crate::server::{Process, Server, block_on};

fn record(name: &str) -> Rule {
    Rule { name: name.to_owned(), omitted_results: [("eu".to_owned(), 3)].into(), ..Rule::default() }
}

fn alert(name: &str, severity: &str) -> Rule {
    let labels = [("severity".to_owned(), severity.to_owned())].into();
    let alerting = AlertingRule { alerts: Some(vec![Alert::default()]), ..AlertingRule::default() };
    let class = RuleClass { is_on_time: severity == "page", reason: "it is so".to_owned() };
    Rule { labels, alerting: Some(alerting), class: Some(class), ..record(name) }
}

fn server() -> Server {
    let group = |file: &str, name: &str, rules| RuleGroup {
        file: file.to_owned(),
        name: name.to_owned(),
        rules,
        ..RuleGroup::default()
    };
    let rule_groups = vec![
        group("a.yml", "first", vec![alert("Down", "page"), record("x")]),
        group("a.yml", "second", vec![record("y")]),
        group("b.yml", "first", vec![alert("Slow", "info")]),
    ];
    Server::new(Process { rule_groups, ..Process::default() }, ApiConfig::default())
}

fn data(server: &Server, query: &str) -> Value {
    let answer = block_on(server.get(&format!("/api/v1/rules?{query}")));
    assert_eq!(answer.status, 200, "{query}: {}", answer.body);
    serde_json::from_str::<Value>(&answer.body).unwrap()["data"].take()
}

/// The groups of a response with their rules.
fn shown(data: &Value) -> Vec<String> {
    let name = |value: &Value| value["name"].as_str().unwrap().to_owned();
    let rules = |group: &Value| group["rules"].as_array().unwrap().iter().map(name).collect::<Vec<_>>().join(" ");
    let groups = data["groups"].as_array().unwrap().iter();
    groups.map(|group| format!("{} {}: {}", group["file"].as_str().unwrap(), name(group), rules(group))).collect()
}

#[test]
fn rules_are_filtered() {
    let server = server();
    for (query, expected) in [
        ("", &["a.yml first: Down x", "a.yml second: y", "b.yml first: Slow"][..]),
        ("type=alert", &["a.yml first: Down", "b.yml first: Slow"]),
        ("type=record", &["a.yml first: x", "a.yml second: y"]),
        ("rule_name[]=y&rule_name[]=Slow", &["a.yml second: y", "b.yml first: Slow"]),
        ("rule_group[]=first&file[]=b.yml", &["b.yml first: Slow"]),
        ("match[]=%7Bseverity%3D%22page%22%7D", &["a.yml first: Down"]),
        ("rule_name[]=z", &[]),
    ] {
        assert_eq!(shown(&data(&server, query)), expected, "{query}");
    }
    let alerts = |query| data(&server, query)["groups"][0]["rules"][0]["alerts"].clone();
    assert_eq!(alerts("").as_array().unwrap().len(), 1);
    assert_eq!(alerts("exclude_alerts=true"), Value::Null);
}

#[test]
fn classes_and_omitted_results_are_shown_only_on_request() {
    let server = server();
    let first_rule = |query, group: usize| data(&server, query)["groups"][group]["rules"][0].clone();
    assert_eq!(first_rule("lint=true", 0)["class"], "on_time");
    assert_eq!(first_rule("lint=true", 2)["class"], "waits");
    assert_eq!(first_rule("lint=true", 2)["classReason"], "it is so");
    assert_eq!(first_rule("lint=true", 0)["omittedResults"], serde_json::json!({"eu": 3}));
    assert_eq!(["class", "omittedResults"].map(|key| first_rule("", 0).get(key).cloned()), [None, None]);
}

#[test]
fn pages_have_each_group_once() {
    let server = server();
    let mut found = Vec::new();
    let mut query = "group_limit=1".to_owned();
    loop {
        let page = data(&server, &query);
        found.extend(shown(&page));
        let Some(token) = page["groupNextToken"].as_str() else { break };
        query = format!("group_limit=1&group_next_token={token}");
    }
    assert_eq!(found, shown(&data(&server, "")));
    for query in ["group_next_token=a", "group_limit=1&group_next_token=a", "group_limit=0", "group_limit=a", "type=a"]
    {
        assert_eq!(block_on(server.get(&format!("/api/v1/rules?{query}"))).status, 400, "{query}");
    }
}

#[test]
fn loaded_rules_and_the_function_info_count_as_usage() {
    let rules = ["rate(a[5m])", "info(a) > b"].map(|query| Rule { query: query.to_owned(), ..record("x") }).into();
    let rule_groups = vec![RuleGroup { rules, ..RuleGroup::default() }];
    let server = Server::new(Process { rule_groups, ..Process::default() }, ApiConfig::default());
    let metrics = [("a", 2), ("b", 1), ("target_info", 1)]
        .map(|(name, count)| format!(r#"{{"name":"{name}","queries":{count},"lastQuery":600}}"#));
    // The second request does not count them again.
    for _ in 0..2 {
        let expected = format!(r#"{{"since":600,"metrics":[{}],"patterns":[]}}"#, metrics.join(","));
        server.check_data("/api/v1/status/metric_usage", &expected);
    }
}
