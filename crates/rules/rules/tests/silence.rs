//! Which alerts are about the silence of a site, and so are on time.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use model::NameScheme;
use promql::ParseOptions;
use rules::{Class, ClassSettings, Defaults, FileOptions, Group, Reason, Senders, SiteRules, read_file};

const HOUR: Duration = Duration::from_secs(3600);

/// Some groups with their classes.
struct Classified {
    groups: Vec<Arc<Group>>,
    rules: SiteRules,
}

impl Classified {
    fn new(groups: Vec<Arc<Group>>, late_site_limit: Duration) -> Self {
        let settings = ClassSettings { lookback: Duration::from_secs(300), late_site_limit };
        Self { rules: SiteRules::new(groups.clone(), "cluster", settings), groups }
    }

    /// The names of the divided rules that are on time.
    fn on_time(&self) -> BTreeSet<&str> {
        let of_groups = self.groups.iter().flat_map(|group| {
            let classes = self.rules.classes(group, &Senders::default(), &|_| true);
            group.rules.iter().zip(classes).filter(|(rule, class)| rule.undivided.is_none() && *class != Class::Waits)
        });
        of_groups.map(|(rule, _)| rule.name.as_str()).collect()
    }

    /// The names of the alerts that `check-rules` notes.
    fn noted(&self) -> Vec<&str> {
        let of_groups = self.groups.iter().flat_map(|group| {
            self.rules.quiet_during_silence(group).into_iter().map(|at| group.rules[at].name.as_str())
        });
        of_groups.collect()
    }
}

/// The groups of a file; `None` if the file is invalid.
fn parse(file: &str, text: &str) -> Option<Vec<Arc<Group>>> {
    let (syntax, names) = (ParseOptions::ALL, NameScheme::Utf8);
    let defaults = Defaults { interval: Duration::from_secs(15), query_offset: Duration::ZERO, syntax, names };
    let specs = read_file(text, &FileOptions { syntax, ..FileOptions::default() }).ok()?.groups;
    Some(specs.iter().map(|spec| Arc::new(Group::new(file, spec, &defaults).unwrap().divided("cluster"))).collect())
}

/// Each rule gets a group of its own, so that an undivided rule does not keep the others from being divided.
fn classify(rules: &[&str], late_site_limit: Duration) -> Classified {
    let groups = rules.iter().enumerate().flat_map(|(number, rule)| {
        parse("rules.yml", &format!("groups: [{{name: g{number}, rules: [{rule}]}}]")).expect(rule)
    });
    Classified::new(groups.collect(), late_site_limit)
}

/// Checks the reason of each alert, which is an expression with its `for`. A part of it in `<<` and `>>` is tried both in place and as
/// a recording.
#[track_caller]
fn check(expected: &Reason, alerts: &[(&str, &str)]) {
    for (expression, hold) in alerts {
        let alert = |expression: &str| format!("{{alert: A, expr: '{expression}', for: {hold}}}");
        let mut variants = vec![vec![alert(&expression.replace("<<", "(").replace(">>", ")"))]];
        if let Some((before, rest)) = expression.split_once("<<") {
            let (part, after) = rest.split_once(">>").unwrap();
            variants.push(vec![alert(&format!("{before}part{after}")), format!("{{record: part, expr: '{part}'}}")]);
        }
        for rules in variants {
            let classified = classify(&rules.iter().map(String::as_str).collect::<Vec<_>>(), HOUR);
            assert_eq!(classified.rules.reasons(&classified.groups[0])[0], *expected, "{rules:?}");
            assert_eq!(classified.on_time().len(), if expected.is_on_time() { rules.len() } else { 0 }, "{rules:?}");
            assert_eq!(classified.noted().len(), usize::from(*expected == Reason::AboutValues), "{rules:?}");
        }
    }
}

#[test]
fn an_alert_that_asks_whether_samples_arrive_is_on_time() {
    check(
        &Reason::Silence,
        &[
            ("up offset 10m unless <<up>>", "5m"),
            ("<<last_over_time(up[15m])>> unless up", "5m"),
            ("<<max_over_time(up[30m:1m]) unless up>> > 0", "5m"),
            ("up unless time() - <<timestamp(up)>> < 60", "0s"),
            ("time() - <<timestamp(up)>> > 60", "1m"),
            ("<<time() - max by (cluster) (timestamp(up))>> > 60", "0s"),
            ("<<time() - timestamp(up)>> / 60 > 1", "0s"),
            ("<<timestamp(up)>> - time() < -60", "0s"),
            ("<<timestamp(up)>> + 60 < time()", "0s"),
            ("time() - 60 > <<timestamp(up) and on (cluster) important>>", "0s"),
            ("time() - max_over_time(<<timestamp(up)>>[30m:1m]) > 600", "5m"),
            ("<<count_over_time(up[5m])>> < 3", "1m"),
            ("<<sum by (cluster) (count_over_time(up[5m] offset 1m))>> / 20 < 0.5", "1m"),
            ("sum_over_time(<<count_over_time(up[1m])>>[10m:1m]) < 5", "0s"),
            ("<<count_over_time(up[5m]) < bool 3>> == 1", "0s"),
            // One part that asks is enough.
            ("rate(orders[5m]) < 5 or <<count_over_time(up[5m])>> < 3", "0s"),
            ("rate(orders[5m]) < 5 and time() - <<timestamp(up)>> > 60", "0s"),
            ("<<rate(orders[15m])>> < 5 unless maintenance", "5m"),
        ],
    );
}

#[test]
fn an_alert_whose_results_outlast_the_limit_is_on_time() {
    check(
        &Reason::Silence,
        &[
            ("time() - <<max_over_time(heartbeat[1d])>> > 60", "0s"),
            ("time() - last_over_time(last_success[1d]) > 3600", "1h"),
            ("<<increase(backups[1h1s])>> < 1", "0s"),
            ("rate(orders[5m] offset 56m) < 5", "0s"),
            ("avg_over_time(<<rate(orders[5m])>>[56m:1m]) < 5", "0s"),
            ("max_over_time(<<rate(orders[5m]) < 5>>[2h:1m]) >= 0", "10m"),
            ("<<up or 0 * last_over_time(up[2h])>> == 0", "5m"),
            ("up == 0 or <<changes(version[1d]) == 0>>", "0s"),
        ],
    );
}

#[test]
fn an_alert_about_values_waits() {
    check(
        &Reason::AboutValues,
        &[
            ("<<sum by (cluster) (rate(orders[5m]))>> < 5", "1m"),
            ("<<rate(requests[5m])>> == 0", "0s"),
            ("<<rate(orders[5m]) < bool 1>> == 1", "0s"),
            ("<<sum_over_time(up[10m])>> < 1", "0s"),
            ("<<changes(version[15m])>> == 0", "5m"),
            ("time() - <<last_success>> > 60", "0s"),
            ("<<time() - last_success>> > 60", "1m"),
            ("<<time() - last_success>> / 60 > 1", "0s"),
            ("last_success < time() - 60", "0s"),
            ("last_success - time() < -60", "0s"),
            ("time() - last_success @ end() > 60", "0s"),
            ("rate(orders[5m] @ 1700000000) < 5", "0s"),
            // The results end with the limit, or with the shortest range that they need.
            ("<<increase(backups[1h])>> < 1", "0s"),
            ("time() - <<max_over_time(heartbeat[1h])>> > 60", "0s"),
            ("rate(orders[5m] offset 55m) < 5", "0s"),
            ("avg_over_time(<<rate(orders[5m])>>[55m:1m]) < 5", "0s"),
            ("<<up or 0 * last_over_time(up[1h])>> == 0", "5m"),
            ("<<rate(orders[5m])>> / rate(orders[5m] offset 1w) < 0.5", "1m"),
            ("rate(orders[5m]) < 0.5 * <<rate(orders[1d])>>", "1m"),
            ("rate(orders[5m]) < 5 and <<increase(orders[1d])>> > 1000", "0s"),
            ("rate(orders[5m]) < 5 or <<increase(failures[1d])>> > 0", "0s"),
            // It is not `unless`, `timestamp` or `count_over_time` that makes these fire.
            ("<<rate(orders[5m])>> < 5 unless maintenance", "0s"),
            ("<<rate(orders[10m])>> < 5 unless maintenance", "5m"),
            ("rate(orders[30m]) < 5 unless on () hour() < 8", "0s"),
            ("time() - last_success > 60 unless <<up == 0>>", "0s"),
            ("rate(orders[5m]) < 5 and <<count_over_time(up[5m])>> > 3", "0s"),
            ("count_over_time(<<rate(orders[5m]) < 5>>[10m:1m]) > 3", "0s"),
            ("time() - (last_success and <<timestamp(up)>>) > 60", "0s"),
            ("rate(orders[5m]) < 5 and <<timestamp(up)>> - started > 600", "0s"),
        ],
    );
}

#[test]
fn an_alert_that_silence_cannot_start_waits() {
    check(
        &Reason::NotAboutSilence,
        &[
            ("up == 0", "0s"),
            ("free_bytes < 10", "0s"),
            ("<<count by (cluster) (up)>> < 3", "0s"),
            ("rate(errors[5m]) > 1", "0s"),
            ("<<increase(errors[1d])>> > 1", "0s"),
            ("rate(good[5m]) / <<rate(all[5m])>> < 0.99", "0s"),
            ("rate(errors[5m]) > 2 * rate(errors[1h])", "0s"),
            ("rate(errors[5m]) > 1 or rate(errors[1h]) > 1", "0s"),
            ("histogram_quantile(0.01, rate(days_bucket[5m])) < 7", "0s"),
            ("rate(orders[5m]) < 1", "5m"),
            ("count_over_time(up[5m]) < 3", "5m"),
            ("count_over_time(up[1d]) > 3", "0s"),
            ("sum_over_time(up[1d]) / <<count_over_time(up[1d])>> < 0.9", "0s"),
            ("expiry - time() < 86400", "0s"),
            ("time() - started > 12 * 3600", "0s"),
            ("time() - timestamp(up) > 600", "0s"),
            ("timestamp(up) - last_success > 60", "0s"),
            ("up unless on () hour() > 8", "0s"),
            ("up unless up offset 1h", "0s"),
            ("up @ 1700000000 unless up", "0s"),
            ("last_over_time(broken[5m]) unless up == 1", "0s"),
            ("last_over_time(up[15m]) unless up", "15m"),
            ("last_over_time(up[1h]) and up unless up == 1", "0s"),
            ("(last_over_time(up[1h]) unless up) and on (cluster) up", "0s"),
            ("broken unless (last_over_time(up[1h]) unless up)", "0s"),
        ],
    );
}

#[test]
fn an_alert_that_combines_sites_needs_its_recording_on_time_only_if_it_is_about_silence() {
    let recording = "{record: speed, expr: 'rate(orders[5m])'}";
    for (alert, on_time, noted) in [
        ("expr: absent(speed), for: 1d", &["speed"][..], &[][..]),
        ("expr: 'absent_over_time(speed[10m])'", &["speed"], &[]),
        ("expr: 'rate(orders[5m]) < 5 and on () absent(speed)'", &[], &["A"]),
        ("expr: 'rate(orders[10m]) < 5 and on () absent(speed)'", &["speed"], &[]),
        ("expr: (sum(speed) or vector(0)) < 5, for: 1h", &["speed"], &[]),
        ("expr: count(speed) < 3", &[], &[]),
        ("expr: sum(speed) < 5", &[], &["A"]),
        ("expr: sum(speed) < 5, annotations: {ringwood_class: on_time}", &["speed"], &[]),
        ("expr: sum(speed) < 5, annotations: {ringwood_class: waits}", &[], &[]),
        // This alert reads nothing that waits, so it still fires for a silent site.
        ("expr: 'sum(rate(orders[5m])) < 5'", &[], &[]),
    ] {
        let classified = classify(&[recording, &format!("{{alert: A, {alert}}}")], HOUR);
        assert_eq!((&Vec::from_iter(classified.on_time())[..], &classified.noted()[..]), (on_time, noted), "{alert}");
    }
}

#[test]
fn the_limit_is_a_setting() {
    let alert = "{alert: A, expr: 'time() - max_over_time(heartbeat[30m]) > 60'}";
    let is_on_time = |seconds| !classify(&[alert], Duration::from_secs(seconds)).on_time().is_empty();
    assert_eq!([1799, 1800].map(is_on_time), [true, false]);
}

/// The groups of a rule file or of a PrometheusRule object. The tests in `files.rs` say which public files are invalid.
fn read(path: &Path) -> Option<Vec<Arc<Group>>> {
    let mut text = fs::read_to_string(path).unwrap();
    if let Some((_, spec)) = text.split_once("\nspec:\n") {
        text = spec.lines().map(|line| line.strip_prefix("  ").unwrap_or(line)).collect::<Vec<_>>().join("\n");
    }
    parse(path.to_str().unwrap(), &text)
}

/// The rules that wait only because they ask about values. With a limit of zero, all results outlast it, and so every alert that
/// silence can start is on time. No rule may be on time beyond these.
fn spared(groups: Vec<Arc<Group>>) -> Vec<String> {
    let [usual, widest] = [HOUR, Duration::ZERO].map(|limit| Classified::new(groups.clone(), limit));
    let mut spared = Vec::new();
    for group in &groups {
        let [usual, widest] = [&usual, &widest].map(|it| it.rules.reasons(group));
        for (rule, (usual, widest)) in group.rules.iter().zip(usual.iter().zip(&widest)) {
            assert!(widest.is_on_time() || !usual.is_on_time(), "{}: {usual}", rule.name);
            if widest.is_on_time() && !usual.is_on_time() {
                spared.push(rule.name.clone());
            }
        }
    }
    spared
}

#[test]
fn the_charts_alerts_about_silent_sites_are_on_time() {
    let folder = testkit::workspace_root().join("deploy/helm/ringwood/rules");
    let files = fs::read_dir(folder.join("kubernetes")).unwrap().map(|file| file.unwrap().path());
    let groups: Vec<_> = files.chain([folder.join("ringwood.yml")]).flat_map(|path| read(&path).unwrap()).collect();
    let classified = Classified::new(groups.clone(), HOUR);
    assert_eq!(Vec::from_iter(classified.on_time()), ["cluster_job:up:last_success_timestamp_seconds"]);
    let mut rules = groups.iter().flat_map(|group| group.rules.iter().zip(classified.rules.reasons(group)));
    for name in ["KubeClusterSilent", "RingwoodRingSilent"] {
        assert!(rules.clone().any(|(rule, reason)| rule.name == name && reason.is_on_time()), "{name}");
    }
    assert!(rules.all(|(_, reason)| reason != Reason::AboutValues));
    assert_eq!(spared(groups), [""; 0]);
}

#[test]
fn public_alerts_about_values_wait() {
    let folders = testkit::shared_files("corpus/rules", "");
    let mut found = Vec::new();
    for folder in &folders {
        let files = testkit::shared_files(&format!("corpus/rules/{}", folder.file_name().unwrap().display()), "yaml");
        let groups: Vec<_> = files.iter().filter_map(|path| read(path)).flatten().collect();
        found.extend(spared(groups));
    }
    if !folders.is_empty() {
        assert_eq!(
            found,
            ["ContainerKilled", "ElasticsearchNoNewDocuments", "KafkaTopicOffsetDecreased", "PostgresqlCommitRateLow"]
        );
    }
}
