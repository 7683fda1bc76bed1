//! The default rules with two clusters, `healthy` and `failing`. Ringwood and promtool both run the files in `scenes`.
//!
//! A scene has:
//! - `series`, with one sample a minute: `NAME{LABELS} VALUES`, or `… HEALTHY | FAILING`. `3` is a constant, `+3` grows by that
//!   much each minute, and anything else is in promtool's notation. Two instances report each series of kube-state-metrics.
//! - `labels`, which all series and results have unless they set their own.
//! - `alert`, or `any` for all but Watchdog, and `fires`: exactly the alerts that fire after `minutes`, in the failing cluster.
//! - or `records`: exactly the recorded series of these names, in the notation of `series`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};

use crate::default_rules::{name, read, rules_of, standard_rules};
use crate::release::{chart, items};

type Labels<'a> = BTreeMap<&'a str, &'a str>;

fn scenes() -> Vec<Value> {
    let files = fs::read_dir(testkit::workspace_root().join("tests/e2e/chart/scenes")).unwrap();
    files.flat_map(|file| read(&file.unwrap().path()).as_array().unwrap().clone()).collect()
}

fn labels(map: &Value) -> Labels<'_> {
    map.as_object().unwrap().iter().map(|(name, value)| (name.as_str(), value.as_str().unwrap())).collect()
}

fn selector(labels: &Labels<'_>) -> String {
    let present = labels.iter().filter(|(_, value)| !value.is_empty());
    let pairs: Vec<_> = present.map(|(name, value)| format!("{name}={value:?}")).collect();
    format!("{{{}}}", pairs.join(", "))
}

/// The series of a list of a scene, for both clusters, each with its values.
fn series<'a>(scene: &'a Value, list: &str) -> Vec<(Labels<'a>, &'a str)> {
    let mut found = Vec::new();
    for line in items(&scene[list]).map(|line| line.as_str().unwrap()) {
        let (series, values) = line.split_once("} ").or(line.split_once(' ')).unwrap();
        let (metric, pairs) = series.split_once('{').unwrap_or((series, ""));
        let (healthy, failing) = values.split_once(" | ").unwrap_or((values, values));
        for (cluster, values) in [("healthy", healthy), ("failing", failing)] {
            let mut labels = labels(&scene["labels"]);
            labels.extend([("__name__", metric), ("cluster", cluster)]);
            let pairs = pairs.split_terminator(", ").map(|pair| pair.split_once('=').unwrap());
            labels.extend(pairs.map(|(name, value)| (name, value.trim_matches('"'))));
            found.push((labels, values));
        }
    }
    found
}

fn input(scene: &Value) -> Vec<Value> {
    let mut input = Vec::new();
    for (mut labels, values) in series(scene, "series") {
        let values = match values.parse::<f64>() {
            Ok(step) if values.starts_with('+') => format!("0+{step}x{}", scene["minutes"]),
            Ok(constant) => format!("{constant}+0x{}", scene["minutes"]),
            Err(_) => values.to_owned(),
        };
        input.push(json!({"series": selector(&labels), "values": values}));
        if labels.get("job") == Some(&"kube-state-metrics") && !labels.contains_key("instance") {
            labels.insert("instance", "second");
            input.push(json!({"series": selector(&labels), "values": values}));
        }
    }
    input
}

/// The expected samples by query.
fn expected(scene: &Value) -> BTreeMap<String, Vec<Value>> {
    let mut queries = BTreeMap::<_, Vec<_>>::new();
    for (mut labels, value) in series(scene, "records") {
        let query = format!("round({}, 0.001)", labels.remove("__name__").unwrap());
        let sample = json!({"labels": selector(&labels), "value": value.parse::<f64>().unwrap()});
        queries.entry(query).or_default().push(sample);
    }
    if let Some(alert) = scene["alert"].as_str() {
        let matcher = if alert == "any" { "!='Watchdog'".to_owned() } else { format!("='{alert}'") };
        let samples = items(&scene["fires"]).map(|own| {
            let mut all = labels(&scene["labels"]);
            all.extend([("alertname", alert), ("cluster", "failing")]);
            all.extend(labels(own));
            json!({"labels": selector(&all), "value": 1})
        });
        let query = format!("sum without (alertstate) (ALERTS{{alertstate='firing', alertname{matcher}}})");
        queries.insert(query, samples.collect());
    }
    queries
}

/// The rules that a scene tests, after the recording rules that they read. All rules for all scenes would take minutes.
fn needed<'a>(scene: &Value, rules: &'a [Value]) -> Vec<&'a Value> {
    let is_tested =
        |rule: &Value| rule["alert"].is_string() && (scene["alert"] == "any" || scene["alert"] == rule["alert"]);
    let alerts: Vec<_> = rules.iter().filter(|rule| is_tested(rule)).collect();
    let mut records: Vec<&Value> = Vec::new();
    loop {
        let text = json!([scene["records"], alerts, records]).to_string();
        let read = rules.iter().filter(|rule| rule["record"].is_string() && text.contains(name(rule)));
        let read: Vec<_> = read.collect();
        if read.len() == records.len() {
            return [records, alerts].concat();
        }
        records = read;
    }
}

fn run_scenes(program: PathBuf, arguments: &[&str]) {
    let folder = tempfile::tempdir().unwrap();
    let rules = [standard_rules(), rules_of(&read(&chart().join("rules/ringwood.yml")))].concat();
    let mut command = Command::new(program);
    command.args(arguments).current_dir(&folder);
    for (index, scene) in scenes().iter().enumerate() {
        let rule_file = format!("rules-{index}.yml");
        let groups = json!({"groups": [{"name": "all", "rules": needed(scene, &rules)}]});
        fs::write(folder.path().join(&rule_file), groups.to_string()).unwrap();
        let time = format!("{}m", scene["minutes"]);
        let check = |(query, samples)| json!({"expr": query, "eval_time": time, "exp_samples": samples});
        let checks: Vec<_> = expected(scene).into_iter().map(check).collect();
        assert!(!checks.is_empty(), "{scene}");
        let test = json!({"interval": "1m", "input_series": input(scene), "promql_expr_test": checks});
        let test_file = folder.path().join(format!("test-{index}.yml"));
        fs::write(&test_file, json!({"rule_files": [rule_file], "tests": [test]}).to_string()).unwrap();
        command.arg(test_file);
    }
    let run = command.output().unwrap();
    assert!(run.status.success(), "{}", String::from_utf8_lossy(&[run.stdout, run.stderr].concat()));
}

#[test]
fn ringwood_passes_the_scenes() {
    run_scenes(env!("CARGO_BIN_EXE_ringwood").into(), &["tool", "test-rules"]);
}

#[test]
fn promtool_passes_the_scenes() {
    let Some(promtool) = testkit::tool("promtool") else {
        return testkit::skip("the default rules in Prometheus", "there is no promtool: `make real-parts` builds it");
    };
    run_scenes(promtool, &["test", "rules"]);
}

#[test]
fn each_alert_fires_in_a_scene_with_each_severity() {
    let mut fired = BTreeSet::new();
    for scene in scenes() {
        fired.extend(items(&scene["fires"]).map(|alert| format!("{} {}", scene["alert"], alert["severity"])));
    }
    for rule in standard_rules().iter().filter(|rule| rule["alert"].is_string()) {
        let alert = format!("{} {}", rule["alert"], rule["labels"]["severity"]);
        assert!(fired.contains(&alert), "{alert}");
    }
}
