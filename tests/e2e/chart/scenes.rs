//! The default rules with two clusters, `healthy` and `failing`. Ringwood and promtool both run the files in `scenes`.
//!
//! A scene has:
//! - `series`, with one sample a minute: `NAME{LABELS} VALUES`, or `… HEALTHY | FAILING`. `3` is a constant, `+3` grows by that
//!   much each minute, and anything else is in promtool's notation. Two instances report each series of kube-state-metrics.
//! - `step`, if samples and evaluations are that many minutes apart, and `minutes` counts such steps.
//! - `labels`, which all series and results have unless they set their own.
//! - `alert`, or `any` for all but Watchdog, and `fires`: exactly the alerts that fire after `minutes`, in the failing cluster.
//! - or `records`: exactly the recorded series of these names, in the notation of `series`. `_` is no series.
//! - `sums_scrapes: true`, if its records are totals in which a target counts once for each job that scrapes it.
//! - `scrapes_succeed: true`, if a failed scrape changes its result.
//!
//! In Ringwood, each scene must have the same result with each [`Trouble`].

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};

use crate::default_rules::{name, read, rules_of, standard_rules};
use crate::release::{chart, items};

type Labels<'a> = BTreeMap<&'a str, &'a str>;

/// The job and the instance of a series.
type Target<'a> = [Option<&'a str>; 2];

/// What happens to the scrapes of a scene.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Trouble<'a> {
    None,
    /// Every eighth scrape fails, of one target or of all. The last one is among them if the scene is about alerts.
    FailedScrapes(Option<Target<'a>>),
    /// Each target is also scraped with the label `copy`, as through a second Service.
    Duplicates,
}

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

fn target<'a>(labels: &Labels<'a>) -> Target<'a> {
    ["job", "instance"].map(|name| labels.get(name).copied())
}

fn is_scraped(labels: &Labels<'_>) -> bool {
    labels["__name__"] != "ALERTS" && !labels["__name__"].contains(':')
}

fn troubles(scene: &Value) -> Vec<Trouble<'_>> {
    let mut troubles = vec![Trouble::None, Trouble::Duplicates];
    if scene["scrapes_succeed"] == true {
        return troubles;
    }
    troubles.push(Trouble::FailedScrapes(None));
    let targets: BTreeSet<_> = series(scene, "series").iter().map(|(labels, _)| target(labels)).collect();
    // All rules for each target would be slow.
    if targets.len() > 1 && scene["alert"] != "any" {
        troubles.extend(targets.into_iter().map(|target| Trouble::FailedScrapes(Some(target))));
    }
    troubles
}

/// One word of promtool's notation for each minute.
fn samples(values: &str, minutes: usize) -> Vec<String> {
    let values = match values.parse::<f64>() {
        Ok(step) if values.starts_with('+') => format!("0+{step}x{minutes}"),
        Ok(constant) => format!("{constant}x{minutes}"),
        Err(_) => values.to_owned(),
    };
    let mut samples = Vec::new();
    for word in values.split(' ') {
        match word.split_once('x').map(|(start, count)| (start, count.parse::<usize>().unwrap())) {
            None => samples.push(word.to_owned()),
            Some(("_", count)) => samples.extend(vec!["_".to_owned(); count]),
            Some((start, count)) => {
                let sign = start.rfind(['+', '-']).filter(|index| *index > 0);
                let (first, step) = sign.map_or((start, "0"), |index| start.split_at(index));
                let [first, step] = [first, step].map(|number| number.parse::<f64>().unwrap());
                samples.extend((0..=count).map(|index| (first + step * index as f64).to_string()));
            }
        }
    }
    samples
}

fn input(scene: &Value, trouble: Trouble<'_>) -> Vec<Value> {
    let minutes = scene["minutes"].as_u64().unwrap() as usize;
    // A recorded series may have a gap, but no wrong value afterwards.
    let last_failure = if scene["alert"].is_string() { minutes } else { minutes - 3 };
    let mut input = Vec::new();
    let mut push = |labels: &Labels<'_>, samples: &[String]| {
        input.push(json!({"series": selector(labels), "values": samples.join(" ")}));
    };
    for (mut labels, values) in series(scene, "series") {
        let mut samples = samples(values, minutes);
        if let Trouble::FailedScrapes(failing) = trouble
            && failing.is_none_or(|failing| failing == target(&labels))
            && is_scraped(&labels)
        {
            let failed = if labels["__name__"] == "up" { "0" } else { "stale" };
            let at_failures = samples.iter_mut().skip(last_failure % 8).step_by(8);
            at_failures.filter(|sample| sample.parse::<f64>().is_ok()).for_each(|sample| *sample = failed.to_owned());
        }
        push(&labels, &samples);
        if trouble == Trouble::Duplicates && is_scraped(&labels) {
            labels.insert("copy", "yes");
            push(&labels, &samples);
        }
        if labels.get("job") == Some(&"kube-state-metrics") && !labels.contains_key("instance") {
            labels.insert("instance", "second");
            push(&labels, &samples);
        }
    }
    input
}

/// The expected samples by query.
fn expected(scene: &Value, trouble: Trouble<'_>) -> BTreeMap<String, Vec<Value>> {
    let mut queries = BTreeMap::<_, Vec<_>>::new();
    let factor = if trouble == Trouble::Duplicates && scene["sums_scrapes"] == true { 2.0 } else { 1.0 };
    for (mut labels, value) in series(scene, "records") {
        let query = format!("max without (copy) (round({} / {factor}, 0.001))", labels.remove("__name__").unwrap());
        let samples = queries.entry(query).or_default();
        samples.extend(value.parse::<f64>().map(|value| json!({"labels": selector(&labels), "value": value})));
    }
    if let Some(alert) = scene["alert"].as_str() {
        let matcher = if alert == "any" { "!='Watchdog'".to_owned() } else { format!("='{alert}'") };
        let samples = items(&scene["fires"]).map(|own| {
            let mut all = labels(&scene["labels"]);
            all.extend([("alertname", alert), ("cluster", "failing")]);
            all.extend(labels(own));
            json!({"labels": selector(&all), "value": 1})
        });
        let query = format!("max without (alertstate, copy) (ALERTS{{alertstate='firing', alertname{matcher}}})");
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

fn run_scenes(program: PathBuf, arguments: &[&str], troubles: fn(&Value) -> Vec<Trouble<'_>>) {
    let folder = tempfile::tempdir().unwrap();
    let rules = [standard_rules(), rules_of(&read(&chart().join("rules/ringwood.yml")))].concat();
    let mut command = Command::new(program);
    command.args(arguments).current_dir(&folder);
    for (index, scene) in scenes().iter().enumerate() {
        let rule_file = format!("rules-{index}.yml");
        let groups = json!({"groups": [{"name": "all", "rules": needed(scene, &rules)}]});
        fs::write(folder.path().join(&rule_file), groups.to_string()).unwrap();
        let step = scene["step"].as_u64().unwrap_or(1);
        let (interval, time) = (format!("{step}m"), format!("{}m", step * scene["minutes"].as_u64().unwrap()));
        let check = |(query, samples)| json!({"expr": query, "eval_time": time, "exp_samples": samples});
        let test = |trouble| {
            let checks: Vec<_> = expected(scene, trouble).into_iter().map(check).collect();
            assert!(!checks.is_empty(), "{scene}");
            let name = format!("{} with {trouble:?}", scene["alert"].as_str().unwrap_or("records"));
            json!({"name": name, "interval": interval, "input_series": input(scene, trouble), "promql_expr_test": checks})
        };
        let tests: Vec<_> = troubles(scene).into_iter().map(test).collect();
        let test_file = folder.path().join(format!("test-{index}.yml"));
        let file = json!({"rule_files": [rule_file], "evaluation_interval": interval, "tests": tests});
        fs::write(&test_file, file.to_string()).unwrap();
        command.arg(test_file);
    }
    let run = command.output().unwrap();
    assert!(run.status.success(), "{}", String::from_utf8_lossy(&[run.stdout, run.stderr].concat()));
}

#[test]
fn ringwood_passes_the_scenes() {
    run_scenes(env!("CARGO_BIN_EXE_ringwood").into(), &["tool", "test-rules"], troubles);
}

#[test]
fn promtool_passes_the_scenes() {
    let Some(promtool) = testkit::tool("promtool") else {
        return testkit::skip("the default rules in Prometheus", "there is no promtool: `make real-parts` builds it");
    };
    // It opens a database for each test, so the troubles would take half a minute.
    run_scenes(promtool, &["test", "rules"], |_| vec![Trouble::None]);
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

#[test]
fn each_recorded_series_has_a_value_in_a_scene() {
    let scenes = scenes();
    let records = scenes.iter().flat_map(|scene| series(scene, "records"));
    let tested: BTreeSet<_> = records.map(|(labels, _)| labels["__name__"]).collect();
    let rules = standard_rules();
    let missing = rules.iter().filter_map(|rule| rule["record"].as_str()).filter(|name| !tested.contains(name));
    assert_eq!(missing.collect::<BTreeSet<_>>(), BTreeSet::new());
}
