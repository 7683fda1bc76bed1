//! The files in `rules/kubernetes`, and what the values make of them.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use promql::ast::Cardinality;
use promql::{BinaryOp, Expr, ParseOptions};
use serde_json::{Value, json};

use crate::release::{Release, chart, items, parse, with};

pub(crate) fn read(path: &Path) -> Value {
    parse(&fs::read_to_string(path).unwrap())
}

pub(crate) fn rules_of(file: &Value) -> Vec<Value> {
    items(&file["groups"]).flat_map(|group| items(&group["rules"])).cloned().collect()
}

pub(crate) fn standard_rules() -> Vec<Value> {
    let files = fs::read_dir(chart().join("rules/kubernetes")).unwrap();
    let paths: BTreeSet<_> = files.map(|file| file.unwrap().path()).collect();
    paths.iter().flat_map(|path| rules_of(&read(path))).collect()
}

pub(crate) fn name(rule: &Value) -> &str {
    rule["alert"].as_str().or(rule["record"].as_str()).unwrap()
}

/// The list of all rules of a release. Ringwood must accept them, and find no rule twice.
pub(crate) fn loaded(release: &Release) -> Value {
    let config = release.object("ConfigMap", "-config")["data"].as_object().unwrap();
    let standard = release.object("ConfigMap", "-rules")["data"].as_object().unwrap();
    let files = config.iter().filter(|(name, _)| name.starts_with("rules-")).chain(standard);
    let files: Vec<_> = files.map(|(_, text)| parse(text.as_str().unwrap())).collect();
    let groups: Vec<_> = files.iter().flat_map(|file| items(&file["groups"])).collect();
    let all = json!({"groups": groups});
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, all.to_string()).unwrap();
    let arguments = ["tool", "check-rules", "--lint-fatal", "--warnings-fatal"];
    let run = Command::new(env!("CARGO_BIN_EXE_ringwood")).args(arguments).arg(file.path()).output().unwrap();
    assert!(run.status.success(), "{run:?}");
    rules_of(&all).into()
}

fn count(rules: &Value, wanted: &str) -> usize {
    items(rules).filter(|rule| name(rule) == wanted).count()
}

#[test]
fn each_alert_has_a_runbook() {
    for rule in standard_rules().iter().filter(|rule| rule["alert"].is_string()) {
        let (page, anchor) = rule["annotations"]["runbook"].as_str().unwrap().split_once('#').unwrap();
        let text = fs::read_to_string(testkit::workspace_root().join(page)).unwrap();
        assert!(text.contains(&format!("\n## {}\n", name(rule))), "{}", name(rule));
        assert_eq!(anchor, name(rule).to_lowercase());
    }
}

/// Whether `cluster` is the first label of each list that has it, where the chart adds further ones.
fn has_cluster_first(expression: &Expr) -> bool {
    let labels = match expression {
        Expr::Aggregation(it) => &it.grouping.labels[..],
        Expr::Binary(it) => it.matching.as_ref().map_or(&[][..], |matching| &matching.labels),
        _ => &[],
    };
    labels.iter().skip(1).all(|label| label != "cluster") && expression.children().all(has_cluster_first)
}

fn is_divisible(rule: &Value) -> bool {
    let expression = promql::parse(rule["expr"].as_str().unwrap(), &ParseOptions::default()).unwrap();
    let is_preserving = rules::mixing_part(&expression, "cluster").is_none() && rule["labels"]["cluster"].is_null();
    is_preserving && has_cluster_first(&expression)
}

#[test]
fn rules_that_mix_clusters_are_alone_in_their_groups() {
    let files = fs::read_dir(chart().join("rules/kubernetes")).unwrap().map(|file| file.unwrap().path());
    for file in files.map(|path| read(&path)) {
        for group in items(&file["groups"]).filter(|group| !items(&group["rules"]).all(is_divisible)) {
            let names: Vec<_> = items(&group["rules"]).map(name).collect();
            assert!(names == ["Watchdog"] || names == ["KubeClusterSilent"], "{}: {names:?}", group["name"]);
        }
    }
}

#[test]
fn each_recorded_series_keeps_or_gets_the_labels_of_its_site() {
    let defaults = rules::Defaults {
        interval: std::time::Duration::from_secs(30),
        query_offset: std::time::Duration::ZERO,
        syntax: ParseOptions::default(),
        names: model::NameScheme::Utf8,
    };
    let set = standard_rules();
    let records: Vec<_> = set.iter().filter(|rule| rule["record"].is_string()).collect();
    let text = json!({"groups": [{"name": "all", "rules": records}]}).to_string();
    let file = rules::read_file(&text, &rules::FileOptions::default()).unwrap();
    let mut all = rules::Group::new("", &file.groups[0], &defaults).unwrap().rules;
    all.iter_mut().for_each(|rule| rule.gets_site_labels = true);
    let labeled = rules::SiteLabeled::new(&all, "cluster");
    let has_it = |rule: &&rules::Rule| labeled.gets(&rule.name, "environment") || keeps(&rule.expr, &labeled);
    let lacking: Vec<_> = all.iter().filter(|rule| !has_it(rule)).map(|rule| &rule.name).collect();
    assert!(lacking.is_empty(), "{lacking:?}");
}

/// Whether the results have the label `environment` of the scraped series.
fn keeps(expression: &Expr, labeled: &rules::SiteLabeled) -> bool {
    match expression {
        // Rules read it without the label.
        _ if expression.selector().is_some_and(|it| labeled.gets(it.name(), "environment")) => false,
        Expr::Aggregation(it) => it.grouping.without && keeps(&it.expr, labeled),
        Expr::Binary(it) => match it.matching.as_deref().map(|matching| (matching.cardinality, matching.on)) {
            Some((Cardinality::OneToOne, true)) => false,
            Some((Cardinality::OneToMany, _)) => keeps(&it.right, labeled),
            Some(_) if it.op != BinaryOp::Or => keeps(&it.left, labeled),
            _ => expression.children().all(|side| keeps(side, labeled)),
        },
        _ => expression.children().all(|operand| keeps(operand, labeled)),
    }
}

#[test]
fn names_severities_and_durations_are_those_of_kube_prometheus_stack() {
    let interface = |rule: &Value| {
        let duration = rule["for"].as_str().unwrap_or("0s");
        format!("{} {} {duration}", name(rule), rule["labels"]["severity"])
    };
    let ours: BTreeSet<_> = standard_rules().iter().map(interface).collect();
    for path in testkit::shared_files("corpus/rules/kube-prometheus-stack", ".yaml") {
        let file = read(&path);
        let theirs = rules_of(file.get("spec").unwrap_or(&file));
        assert!(!theirs.is_empty(), "{}", path.display());
        for rule in theirs.iter().map(interface) {
            // That warning selects no integration, so that it never fires.
            let exempt = ["Prometheus", "windows", "AlertmanagerClusterFailedToSendAlerts \"warning\""];
            assert!(ours.contains(&rule) || exempt.iter().any(|part| rule.contains(part)), "{rule}");
        }
    }
}

#[test]
fn each_default_rule_is_loaded_once() {
    let Some(release) = Release::new("") else { return };
    let rules = loaded(&release);
    for name in ["KubePodNotReady", "InfoInhibitor", "RingwoodRemoteWriteFailing", "Watchdog", "count:up0"] {
        assert_eq!(count(&rules, name), 1, "{name}");
    }
    assert_eq!(release.volume_at("", "/etc/ringwood-rules")["configMap"]["name"], "r-ringwood-rules");
}

#[test]
fn each_removed_alert_is_gone_and_its_successors_exist() {
    let rules = Value::from(standard_rules());
    for (removed, successors) in read(&chart().join("known/removed-alerts.yaml")).as_object().unwrap() {
        assert_eq!(count(&rules, removed), 0, "{removed}");
        assert!(items(successors).all(|name| count(&rules, name.as_str().unwrap()) > 0), "{removed}");
    }
}

#[test]
fn each_group_can_be_switched_off() {
    let upstream = read(&chart().join("known/kube-prometheus-stack.yaml"));
    let keys = upstream["defaultRules"]["rules"].as_object().unwrap().keys();
    let off: Value = keys.map(|key| (key, false)).collect();
    let values = json!({"defaultRules": {"rules": off}});
    let Some(release) = Release::new(&values.to_string()) else { return };
    assert!(items(&loaded(&release)).all(|rule| rule["alert"].is_null()));
    let files = release.object("ConfigMap", "-rules")["data"].as_object().unwrap();
    assert_eq!(files.keys().filter(|file| file.starts_with("record-")).collect::<Vec<_>>(), ["record-targets.yml"]);
}

#[test]
fn values_change_the_rules() {
    let values = r#"
kubeApiServer: {enabled: false}
customRules: {KubePodNotReady: {for: 47m, severity: ticket}}
defaultRules:
  disabled: {KubeJobFailed: true, etcdNoLeader: true, NodeClockSkewDetected: false}
  labels: {owner: ops}
  keepFiringFor: 3m
  runbookUrl: https://example.org/books
  appNamespacesOperator: "!~"
  appNamespacesTarget: test-.*
  node: {fsSelector: 'fstype="xfs"'}
  kubeletClientCertificateExpiration: {warning: 86400, critical: 3600}
  additionalAggregationLabels: [region]
  additionalRuleLabels: {team: all, stage: live}
  additionalRuleGroupLabels: {kubernetesApps: {team: apps}, kubePrometheusGeneral: {origin: chart}}
  additionalRuleAnnotations: {chat: ops, KubePodNotReady: {summary: mine}}
  additionalRuleGroupAnnotations: {kubernetesApps: {summary: of apps}}"#;
    let Some(release) = Release::new(values) else { return };
    assert!(!release.notes.contains("defaultRules."), "{}", release.notes);
    assert_eq!(release.object("ConfigMap", "-rules")["metadata"]["labels"]["owner"], "ops");
    let rules = loaded(&release);
    let names = ["KubeJobFailed", "etcdNoLeader", "KubeAPIDown", "NodeClockSkewDetected"];
    assert_eq!(names.map(|name| count(&rules, name)), [0, 0, 0, 1]);
    assert_eq!(with(&rules, "record", "count:up0")["labels"], json!({"origin": "chart"}));
    let alert = |name| with(&rules, "alert", name);
    assert_eq!(alert("KubePodNotReady")["labels"], json!({"severity": "ticket", "stage": "live", "team": "apps"}));
    for (name, field, part) in [
        ("KubePodNotReady", "/for", "47m"),
        ("KubePodNotReady", "/keep_firing_for", "3m"),
        ("KubePodNotReady", "/annotations/summary", "mine"),
        ("KubePodNotReady", "/expr", r#"namespace!~"test-.*""#),
        ("KubeHpaMaxedOut", "/annotations/summary", "of apps"),
        ("KubeletDown", "/annotations/chat", "ops"),
        ("KubeletDown", "/expr", "by (cluster, region)"),
        ("KubeletClientCertificateExpiration", "/expr", "< (86400)"),
        ("NodeRAIDDegraded", "/annotations/runbook_url", "https://example.org/books/node/noderaiddegraded"),
        ("NodeFilesystemAlmostOutOfFiles", "/expr", r#"fstype="xfs""#),
        ("RingwoodStoreFilling", "/expr", "data-r-ringwood-store-0"),
    ] {
        let text = alert(name).pointer(field).unwrap().as_str().unwrap();
        assert!(text.contains(part), "{name}{field}: {text}");
    }
}

#[test]
fn rules_of_the_values_may_have_the_fields_of_an_object() {
    let values = "
additionalPrometheusRulesMap:
  - {groups: [{name: a, interval: '', partial_response_strategy: warn, rules: [{alert: A, expr: up == 0, for: ''}]}]}";
    let Some(release) = Release::new(values) else { return };
    assert_eq!(*with(&loaded(&release), "alert", "A"), json!({"alert": "A", "expr": "up == 0"}));
    assert!(!release.notes.contains("no effect"), "{}", release.notes);
}

#[test]
fn labels_of_targets_do_not_change_the_joins() {
    let Some(plain) = Release::new("defaultRules: {additionalAggregationLabels: []}") else { return };
    let changed = Release::new("defaultRules: {additionalAggregationLabels: [node, namespace]}").unwrap();
    assert_eq!(loaded(&changed), loaded(&plain));
}

/// Asserts the results of queries after 30 hours, with these rules and a sample each hour.
fn assert_results(rules: &[&Value], series: &[(&str, &str)], results: &[(&str, &[&str])]) {
    let folder = tempfile::tempdir().unwrap();
    let input: Vec<_> = series.iter().map(|(series, values)| json!({"series": series, "values": values})).collect();
    let check = |(query, found): &(&str, &[&str])| {
        let samples: Vec<_> = found.iter().map(|labels| json!({"labels": labels, "value": 1})).collect();
        json!({"expr": query, "eval_time": "30h", "exp_samples": samples})
    };
    let checks: Vec<_> = results.iter().map(check).collect();
    let test = json!({"interval": "1h", "input_series": input, "promql_expr_test": checks});
    let file = json!({"rule_files": ["rules.yml"], "evaluation_interval": "1h", "tests": [test]});
    fs::write(folder.path().join("rules.yml"), json!({"groups": [{"name": "all", "rules": rules}]}).to_string())
        .unwrap();
    fs::write(folder.path().join("test.yml"), file.to_string()).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_ringwood"));
    let run = command.args(["tool", "test-rules", "test.yml"]).current_dir(&folder).output().unwrap();
    assert!(run.status.success(), "{}", String::from_utf8_lossy(&[run.stdout, run.stderr].concat()));
}

#[test]
fn a_part_that_is_switched_off_is_forgotten_only_in_the_own_cluster() {
    let Some(release) = Release::new("{clusterName: hub.1, kubeProxy: {enabled: false}}") else { return };
    let rules = loaded(&release);
    let record = with(&rules, "record", "cluster_job:up:last_success_timestamp_seconds");
    let series = [
        ("up{cluster='hub.1', job='kubelet'}", "1x30"),
        ("up{cluster='hub.1', job='kube-proxy'}", "1x29"),
        ("up{cluster='hub.1', job='kube-scheduler'}", "1"),
        ("up{cluster='hub-1', job='kubelet'}", "1x30"),
        ("up{cluster='hub-1', job='kube-proxy'}", "1"),
    ];
    let query = "group by (cluster, job) (cluster_job:up:last_success_timestamp_seconds{job!='kubelet'})";
    let kept = ["{cluster='hub.1', job='kube-scheduler'}", "{cluster='hub-1', job='kube-proxy'}"];
    assert_results(&[record], &series, &[(query, &kept)]);
}

#[test]
fn kube_state_metrics_reports_scheduling_gates() {
    let values = read(&chart().join("values.yaml"));
    let tag = values["kubeStateMetrics"]["image"]["tag"].as_str().unwrap();
    let version: Vec<u32> = tag.trim_start_matches('v').split('.').map(|part| part.parse().unwrap()).collect();
    assert!(version >= vec![2, 19], "KubePodNotReady needs the reason SchedulingGated, which {tag} lacks");
}

#[test]
fn each_alert_names_its_cluster() {
    for rule in standard_rules().iter().filter(|rule| rule["alert"].is_string()) {
        let text = rule["annotations"].get("description").unwrap_or(&rule["annotations"]["summary"]).as_str().unwrap();
        let names_it = match name(rule) {
            "Watchdog" => true,
            "KubeClusterSilent" => text.contains("{{ $labels.cluster }}"),
            // The series of a single cluster may lack the label.
            _ => text.starts_with("{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}"),
        };
        assert!(names_it, "{}: {text}", name(rule));
    }
}

#[test]
fn a_rule_label_renames_only_the_own_cluster() {
    let values = |more: &str| {
        let labels =
            "additionalRuleLabels: {cluster: old}, additionalRuleGroupLabels: {kubePrometheusGeneral: {cluster: old}}";
        format!("{{defaultRules: {{{labels}}}, {more}}}")
    };
    let Some(single) = Release::new(&values("clusterName: hub")) else { return };
    assert_eq!(with(&loaded(&single), "alert", "TargetDown")["labels"]["cluster"], "old");
    assert!(!single.notes.contains("additionalRuleLabels"), "{}", single.notes);

    let central = Release::new(&values("clusterName: hub, gateway: {enabled: true}")).unwrap();
    assert!(central.notes.contains("`cluster` in defaultRules.additionalRuleGroupLabels."), "{}", central.notes);
    let rules = loaded(&central);
    assert_results(
        &[with(&rules, "alert", "TargetDown"), with(&rules, "record", "count:up0")],
        &[("up{cluster='hub'}", "0x30"), ("up{cluster='east'}", "0x30")],
        &[
            ("count by (cluster) (ALERTS)", &["{cluster='old'}", "{cluster='east'}"]),
            ("count by (cluster) (count:up0)", &["{cluster='hub'}", "{cluster='east'}"]),
        ],
    );

    let same_name = Release::new(&values("clusterName: old, gateway: {enabled: true}")).unwrap();
    assert!(items(&loaded(&same_name)).all(|rule| rule["labels"]["cluster"].is_null()));
}

const EDGE: &str = "mode: edge, clusterName: east, edge: {gateway: 'centre:9095'}";

#[test]
fn an_edge_passes_on_its_changes() {
    let Some(plain) = Release::new(&format!("{{{EDGE}}}")) else { return };
    assert!(!plain.container("-scraper")["env"].to_string().contains("ALERT_CHANGES"));
    let values = "kubeProxy: {enabled: false}, kubeScheduler: {enabled: false}, customRules: {KubePodNotReady: {for: 47m, severity: ticket}}, \
                  defaultRules: {disabled: {KubeJobFailed: true, KubeSchedulerDown: false, KubeClusterSilent: true, Unknown: true}}";
    let edge = Release::new(&format!("{{{EDGE}, {values}}}")).unwrap();
    let (off, slow) = (json!({"disabled": true}), json!({"for": "47m", "severity": "ticket"}));
    let expected = json!({
        "KubeJobFailed": off, "KubeProxyDown": off, "KubeClusterSilent": off, "Unknown": off,
        "KubePodNotReady": slow,
    });
    assert_eq!(parse(edge.variable("-scraper", "RINGWOOD_RULES_ALERT_CHANGES").as_str().unwrap()), expected);
    let is_reported =
        ["KubeJobFailed", "KubePodNotReady", "KubeClusterSilent", "Unknown"].map(|name| edge.notes.contains(name));
    assert_eq!(is_reported, [false, false, true, true], "{}", edge.notes);
}

#[test]
fn sites_may_change_only_the_default_alerts() {
    let name = "RINGWOOD_RULES_SITES_MAY_CHANGE";
    for (value, is_allowed) in [("null", true), ("false", false), ("true", true)] {
        let Some(release) = Release::new(&format!("defaultRules: {{allowSiteChanges: {value}}}")) else { return };
        let variables = release.container("")["env"].to_string();
        assert_eq!((variables.contains(name), variables.contains("FOR_ALL_TENANTS")), (is_allowed, false), "{value}");
    }
    let values =
        "{querier: {tenantRules: {defaultRules: true}}, additionalPrometheusRulesMap: {ringwood: {groups: []}}}";
    let release = Release::new(values).unwrap();
    for name in [name, "RINGWOOD_RULES_FOR_ALL_TENANTS", "RINGWOOD_RULES_WITH_SITE_LABELS"] {
        assert_eq!(release.variable("", name), r"/etc/ringwood-rules/.*|/etc/ringwood/rules-ringwood-2\.yml");
    }
}

#[test]
fn no_site_can_change_the_alerts_about_its_silence() {
    let all = [standard_rules(), rules_of(&read(&chart().join("rules/ringwood.yml")))].concat();
    for silent in ["KubeClusterSilent", "RingwoodRingSilent", "RingwoodRingFallsBehind"] {
        let rule = all.iter().find(|rule| name(rule) == silent).unwrap();
        let expression = promql::parse(rule["expr"].as_str().unwrap(), &ParseOptions::default()).unwrap();
        assert!(rules::mixing_part(&expression, "cluster").is_some(), "{silent}");
    }
}
