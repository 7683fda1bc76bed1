//! The rules of several tenants in one ruler, their limits, and the groups that users store.

use std::collections::BTreeSet;
use std::time::Duration;

use engine::{QueryRequest, Value};
use model::{Matcher, TenantId};
use ruler::{Limits, RuleStore, StoreError, StoredGroups};
use rules::{Context, Group, Restriction};
use series::Consistency;
use shared_state::{Key, SharedState, Space};
use stdx::CpuPool;
use tenant_settings::{Document, Stored};

use crate::storage::{AWAY, SLOW};
use crate::{Running, World, defaults, parse};

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).unwrap()
}

fn group(rules: &str) -> Vec<Group> {
    parse(&format!("{{name: g, rules: [{rules}]}}"))
}

fn team(name: &str) -> Restriction {
    Restriction::new(&[Matcher::equal("team", name)])
}

fn load(running: &Running, name: &str, groups: Vec<Group>) {
    running.ruler.apply(&tenant(name), groups, Context::default(), &[]);
}

/// The present result of an expression for a tenant.
async fn ask(world: &World, name: &str, expression: &str) -> Vec<String> {
    let engine = world.engine();
    let storage = world.storage.read(&tenant(name), Consistency::Strong);
    let query = engine.prepare(QueryRequest::instant(expression, world.clock.wall_ms())).unwrap();
    let Value::Vector(found) = engine.run(query, storage).await.unwrap().value else { panic!("no vector") };
    let shown = found.iter().map(|sample| match sample.value {
        model::Value::Float(value) => format!("{} {value}", sample.labels),
        model::Value::Histogram(_) => panic!("no float"),
    });
    shown.collect()
}

fn store(world: &World, user: Restriction) -> RuleStore {
    let state = SharedState::new(world.meta.clone(), CpuPool::inline(), world.clock.clone());
    RuleStore {
        state,
        cpu: CpuPool::inline(),
        tenant: tenant("a"),
        user: ruler::RuleUser { matchers: user, ..Default::default() },
    }
}

async fn put(store: &RuleStore, document: &str, limits: Limits) -> Result<String, StoreError> {
    store.put("n", document.into(), defaults(), limits, &[]).await
}

#[tokio::test(start_paused = true)]
async fn concurrent_changes_of_a_group_all_succeed() {
    let world = World::new();
    let store = store(&world, Restriction::default());
    let documents = Vec::from_iter((0..100).map(|at| format!("{{name: g, rules: [{{record: r, expr: 'x + {at}'}}]}}")));
    let limits = Limits { max_groups: 1, ..Limits::default() };
    let outcomes = futures::future::join_all(documents.iter().map(|it| put(&store, it, limits))).await;
    assert!(outcomes.iter().all(|outcome| matches!(outcome.as_deref(), Ok("g"))), "{outcomes:?}");
    put(&store, "{name: g, rules: [{record: r, expr: last}]}", Limits::default()).await.unwrap();
    assert!(store.get("n", "g").await.unwrap().contains("expr: last"));
}

#[tokio::test(start_paused = true)]
async fn equal_groups_of_tenants_have_their_own_series_alerts_and_alertmanagers() {
    let world = World::new();
    let rules = |value: u8| {
        format!("{{record: r, expr: 'vector({value})'}}, {{alert: A, expr: r, annotations: {{v: '{{{{ $value }}}}'}}}}")
    };
    let running = world.start(&rules(1), Duration::ZERO);
    let forged = rules(2).replace("expr: r,", "expr: r, labels: {__tenant_id__: b},");
    load(&running, "a", group(&forged));
    running.ruler.apply(&tenant("b"), group(&rules(3)), Context::default(), &["http://own:9093".to_owned()]);
    world.sleep(1).await;
    for (name, value) in [("anonymous", 1), ("a", 2), ("b", 3)] {
        assert_eq!(ask(&world, name, "sum(r)").await, [format!("{{}} {value}")]);
        assert_eq!(running.ruler.groups(&tenant(name))[0].rules[1].alerts[0].value, f64::from(value));
    }
    let received = || -> BTreeSet<String> {
        let alerts = world.alertmanager.take().into_iter();
        alerts
            .map(|it| format!("{} {} {}", it["annotations"]["v"], it["labels"]["__tenant_id__"], it["sentTo"]))
            .collect()
    };
    assert_eq!(Vec::from_iter(received()), [r#""1" null null"#, r#""2" "a" null"#, r#""3" null "own as b""#]);
    assert!(running.registry.encode().unwrap().contains(r#"rule_evaluations_total{rule_group="a:rules.yml;g"}"#));

    load(&running, "a", Vec::new());
    load(&running, "b", group(&rules(3)));
    world.sleep(2).await;
    assert!(ask(&world, "a", "r").await.is_empty() && !running.ruler.has_tenant(&tenant("a")));
    assert_eq!(Vec::from_iter(received()), [r#""1" null null"#, r#""3" "b" null"#]);
    assert!(!running.registry.encode().unwrap().contains("=\"a:"), "the metrics of the tenant are removed");
}

#[tokio::test(start_paused = true)]
async fn slow_rules_and_unreadable_storage_of_a_tenant_delay_no_other() {
    let world = World::new();
    let quick = "{record: r, expr: 'absent(x)'}";
    let running = world.start(quick, Duration::from_secs(3600));
    let many: Vec<String> = (0..20).map(|number| format!("{{name: g{number}, rules: [{quick}]}}")).collect();
    load(&running, SLOW, parse(&many.join(",")));
    load(&running, AWAY, group(quick));
    load(&running, "quiet", group(quick));
    world.sleep(6).await;
    for name in ["anonymous", "quiet"] {
        assert_eq!(ask(&world, name, "count_over_time(r[5m] offset 8s)").await, ["{} 20"], "{name}");
    }
    assert!(running.ruler.groups(&tenant(AWAY))[0].rules[0].last_error.contains("no replica"));
    let slow = running.ruler.groups(&tenant(SLOW));
    assert!(slow.iter().any(|group| group.evaluation_time >= Duration::from_secs(60)));
    assert!(world.alertmanager.take().is_empty(), "the common Alertmanagers hear of no outage");
}

#[tokio::test(start_paused = true)]
async fn the_query_limits_of_a_tenant_apply_to_its_rules() {
    let rules = "{record: m, expr: 'vector(1)', labels: {a: x}}, {record: m, expr: 'vector(1)', labels: {a: y}}, \
                 {record: all, expr: sum(m)}";
    let world = World::new();
    let file = Document::parse(b"overrides: {a: {max_fetched_series_per_query: 1}}").unwrap();
    let running = world.start(rules, Duration::ZERO);
    running.settings.set(&Stored { file, ..Stored::default() });
    load(&running, "a", group(rules));
    world.sleep(1).await;
    let error = |name| running.ruler.groups(&tenant(name))[0].rules[2].last_error.clone();
    assert!(
        error("anonymous").is_empty() && error("a").contains("max_fetched_series_per_query is 1"),
        "{}",
        error("a")
    );
}

#[tokio::test(start_paused = true)]
async fn matchers_bind_what_rules_read_write_and_restore() {
    let world = World::new();
    let running = world.start("", Duration::ZERO);
    let input = "{name: in, rules: [{record: m, expr: 'vector(1)', labels: {team: x}}, {record: m, expr: 'vector(7)', labels: {team: y}}]}";
    let rules = "{record: total, expr: sum(m)}, {record: forged, expr: m, labels: {team: y}}, \
                 {alert: Forged, expr: m, labels: {team: '{{ \"y\" }}'}}, \
                 {alert: A, expr: sum(m), annotations: {seen: '{{ query \"m\" | len }}'}}";
    let with = |name| [parse(input), vec![group(rules).remove(0).restricted(&team(name))]].concat();
    load(&running, "a", with("x"));
    world.sleep(1).await;
    assert_eq!(ask(&world, "a", "sum by (team) (total or forged)").await, [r#"{team="x"} 1"#]);
    let status = running.ruler.groups(&tenant("a")).remove(0);
    for rule in &status.rules[1..3] {
        assert!(rule.last_error.contains(r#" match team="x""#), "{}", rule.last_error);
    }
    let sent = |team: &str| {
        let alerts = world.alertmanager.take();
        alerts.iter().for_each(|alert| assert_eq!(alert["labels"]["team"], team, "{alert}"));
        alerts.into_iter().find(|alert| alert["labels"]["alertname"] == "A").unwrap()
    };
    assert_eq!(sent("x")["annotations"]["seen"], "1");
    let backfills =
        |user, metric| running.ruler.backfill(&tenant("a"), &team(user), metric, model::TimeRange::ALL).is_ok();
    assert_eq!([backfills("x", "total"), backfills("y", "total"), backfills("x", "m")], [true, false, false]);
    // The same rules of another team neither show nor resolve the saved alerts of the first one.
    running.kill().await;
    let running = world.start("", Duration::ZERO);
    load(&running, "a", with("y"));
    world.sleep(1).await;
    sent("y");
}

#[tokio::test(start_paused = true)]
async fn users_see_and_change_only_groups_with_their_matchers() {
    let world = World::new();
    let none = Limits::default();
    let [x, y, admin] = [team("x"), team("y"), Restriction::default()].map(|user| store(&world, user));
    for (store, name) in [(&x, "of-x"), (&y, "of-y"), (&admin, "of-all")] {
        assert_eq!(put(store, &format!("name: {name}"), none).await.unwrap(), name);
    }
    assert_eq!(x.list(None, Vec::new()).await.unwrap(), "\"n\":\n- name: of-x\n  rules: []\n");
    for other in ["of-y", "of-all"] {
        assert!(matches!(x.get("n", other).await, Err(StoreError::NotFound)));
        assert!(matches!(x.delete("n", other).await, Err(StoreError::NotFound)));
        assert!(matches!(put(&x, &format!("name: {other}"), none).await, Err(StoreError::Taken)));
    }
    put(&admin, "{name: of-y, limit: 3}", none).await.unwrap();
    x.delete_namespace("n").await.unwrap();
    assert!(matches!(x.delete_namespace("n").await, Err(StoreError::NotFound)));

    let damaged = Key { space: Space::RuleGroups, tenant: tenant("a"), name: "damaged".to_owned() };
    admin.state.put(&damaged, Some("{".into())).await.unwrap();
    let mut copy = StoredGroups::new(admin.state.clone());
    assert_eq!([copy.update().await, copy.update().await], [Ok(true), Ok(false)]);
    let stored = copy.by_tenant().remove(&tenant("a")).unwrap();
    let groups = stored.groups.iter().map(|group| group.prepare(&defaults(), &mut re2::Allowance::default()).unwrap());
    let groups: Vec<String> = groups.map(|it| format!("{}{} {}", it.name, it.restriction, it.limit)).collect();
    assert_eq!(groups, ["of-all 0", r#"of-y{team="y"} 3"#]);
    assert!(stored.warnings[0].contains("is damaged"));
}

#[tokio::test(start_paused = true)]
async fn limits_refuse_stored_groups_and_apply_to_all_others() {
    let limits = Limits { max_groups: 2, max_rules_per_group: 1, min_interval: Duration::from_secs(30) };
    let world = World::new();
    let rule = "{record: r, expr: m}";
    let admin = store(&world, Restriction::default());
    let large = format!("{{name: large, rules: [{rule}, {rule}]}}");
    for name in ["a", "b", "b"] {
        put(&admin, &format!("name: {name}"), limits).await.unwrap();
    }
    for (document, expected) in [
        ("name: c", "ruler_max_rule_groups_per_tenant of 2"),
        (&large, "it has 2 rules, and the limit ruler_max_rules_per_rule_group is 1"),
        ("{name: a, interval: 5s}", "its interval is 5s, and the limit ruler_min_rule_evaluation_interval is 30s"),
        ("name: ..", "can't have the name"),
    ] {
        let refusal = put(&admin, document, limits).await;
        assert!(matches!(&refusal, Err(StoreError::Invalid(why)) if why.to_string().contains(expected)), "{refusal:?}");
    }
    put(&admin, &format!("{{name: a, rules: [{rule}]}}"), limits).await.unwrap();
    assert_eq!([admin.count_others(&[]).await, admin.count_others(&[("n", "a")]).await], [Ok(1), Ok(0)]);
    let mut groups = parse(&format!("{large}, {{name: a}}, {{name: b, interval: 1m}}, {{name: c}}"));
    assert_eq!(limits.enforce(&mut groups).len(), 3);
    assert_eq!(groups.iter().map(|it| (&*it.name, it.interval.as_secs())).collect::<Vec<_>>(), [("a", 30), ("b", 60)]);
}

#[tokio::test(start_paused = true)]
async fn the_results_of_all_rules_of_a_tenant_share_one_limit() {
    let world = World::new();
    let running = world.start("", Duration::ZERO);
    let text = r#"'{{ range 3 }}{{ printf "%1000000s" "x" }}{{ end }}'"#;
    let rules = ["A", "B", "C"]
        .map(|name| format!("{{alert: {name}, expr: 'vector(1)', for: 1h, annotations: {{text: {text}}}}}"));
    load(&running, "a", group(&rules.join(", ")));
    load(&running, "b", group(&rules[0]));
    world.sleep(1).await;
    let refused = |name| {
        let rules = running.ruler.groups(&tenant(name)).remove(0).rules;
        rules.iter().filter(|rule| rule.last_error.contains("part of this ruler's memory")).count()
    };
    assert_eq!([refused("a"), refused("b")], [1, 0]);
}
