//! Which rules are on time for a site whose samples are late.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::sync::Arc;
use std::time::Duration;

use model::{Labels, NameScheme};
use promql::ParseOptions;
use rules::{Class, ClassSettings, Defaults, FileOptions, Group, Senders, SiteRules, read_file};

fn parse(file: &str, text: &str) -> Vec<Group> {
    let defaults = Defaults {
        interval: Duration::from_secs(15),
        query_offset: Duration::ZERO,
        syntax: ParseOptions::default(),
        names: NameScheme::Utf8,
    };
    let groups = read_file(text, &FileOptions::default()).unwrap().groups;
    groups.iter().map(|group| Group::new(file, group, &defaults).unwrap()).collect()
}

fn group(name: &str, rules: &str) -> Group {
    parse("rules.yml", &format!("groups: [{{name: {name}, rules: [{rules}]}}]")).remove(0)
}

fn of_ring(zone: &str, rules: &str) -> Group {
    group(zone, rules).within(&Labels::from_pairs([("cluster", "east"), ("zone", zone)]))
}

fn site_rules(groups: &[Group]) -> SiteRules {
    let divided = groups.iter().map(|group| Arc::new(group.clone().divided("cluster")));
    let settings = ClassSettings { lookback: Duration::from_secs(300), late_site_limit: Duration::from_secs(3600) };
    SiteRules::new(divided.collect(), "cluster", settings)
}

/// The names of the rules of a group that are divided.
fn divided(group: Group) -> Vec<String> {
    let rules = group.divided("cluster").rules.into_iter();
    rules.filter(|rule| rule.undivided.is_none()).map(|rule| rule.name).collect()
}

/// The rules that are on time if the late ring sends `up{job="ring"}`, and another sender has these jobs. Those that keep no alerts
/// end with `!`. Only the ring of the zone `healthy` is not late.
fn on_time(groups: &[Group], other_jobs: &[&str]) -> Vec<String> {
    let rules = site_rules(groups);
    let up = |job: &str| rules.sources_of(&Labels::from_pairs([("__name__", "up"), ("cluster", "east"), ("job", job)]));
    let with_others = other_jobs.iter().copied().flat_map(up).collect();
    let without_ring = rules.read_together_with(&with_others).into_keys().filter(|it| !up("ring").contains(it));
    let senders = Senders { without_ring: without_ring.collect(), with_others };
    let mut names = Vec::new();
    for group in groups {
        let classes = rules.classes(group, &senders, &|scope| scope.value("zone") != "healthy");
        for (rule, class) in group.rules.iter().zip(classes) {
            if let Class::OnTime { keeps_alerts } = class {
                names.push(rule.name.clone() + if keeps_alerts { "" } else { "!" });
            }
        }
    }
    names
}

#[test]
fn all_recordings_that_it_reads_are_on_time() {
    let groups = [
        group(
            "a",
            "{alert: Gone, expr: known unless seen}, {alert: Errors, expr: errors > 1}, {alert: Slow, expr: double < 1}",
        ),
        group("b", "{record: seen, expr: base}, {record: double, expr: speed * 2}, {record: watched, expr: up}"),
        group("c", "{record: speed, expr: 'rate(orders[2h])'}, {record: errors, expr: 'rate(failures[5m])'}"),
        group("undivided", "{alert: Absent, expr: absent(watched)}, {alert: Many, expr: sum(errors) > 1}"),
        of_ring(
            "late",
            "{record: base, expr: up}, {record: known, expr: up or known}, {alert: Own, expr: absent(errors)}",
        ),
    ];
    assert_eq!(
        on_time(&groups, &[]),
        ["Gone", "Slow", "seen", "double", "watched", "speed", "Absent", "base", "known"]
    );
}

#[test]
fn other_senders_count_by_selectors_also_through_recordings() {
    let rules = "{alert: Any, expr: up == 0}, {alert: Probe, expr: 'up{job=`probe`} == 0 unless maintenance'}, \
                 {alert: Ring, expr: 'up{job=`ring`} == 0'}, {record: probes, expr: 'up{job=`probe`}'}, \
                 {record: unread, expr: 'sum by (cluster) (up)'}, {record: read, expr: 'sum by (cluster) (up)'}, \
                 {alert: Sum, expr: read > 5}, {record: by_job, expr: 'sum by (cluster, job) (up)'}, \
                 {alert: Job, expr: 'by_job{job=`ring`} > 5'}";
    assert_eq!(on_time(&[group("g", rules)], &["probe"]), ["Any", "Probe!", "probes!", "read", "Sum"]);
    assert_eq!(on_time(&[group("g", rules)], &[]), [""; 0]);
}

#[test]
fn an_alert_is_on_time_if_an_undivided_group_records_its_input_for_each_site() {
    let groups = [
        group("undivided", "{record: copy, expr: up}, {record: limit, expr: vector(1)}, {alert: Own, expr: sum(copy)}"),
        group("g", "{record: twice, expr: 2 * copy}, {alert: Chain, expr: twice}, {alert: Limit, expr: up > limit}"),
    ];
    assert_eq!(on_time(&groups, &[]), ["copy", "twice", "Chain"]);
    assert_eq!(site_rules(&groups).undivided_delay(&groups[1]), Duration::from_secs(15));
}

#[test]
fn ranges_and_offsets_over_recordings_add_up() {
    let rules = "{record: a, expr: 'rate(raw[5s])'}, {record: b, expr: 'rate(a[1s] offset 2s) + raw offset 1h'}, \
                 {alert: C, expr: 'max_over_time(b[4s:1s])'}";
    let groups = [group("g", rules)];
    assert_eq!(site_rules(&groups).recorded_past(&groups[0]), [0, 3_000, 7_000]);
}

#[test]
fn the_readers_of_alerts_wait() {
    let rules = "{alert: Down, expr: up == 0}, {record: firing, expr: 'count by (cluster) (ALERTS)'}, \
                 {record: copy, expr: up}, {alert: Both, expr: 'copy and on (cluster) firing'}";
    assert_eq!(on_time(&[group("g", rules)], &["probe"]), ["Down"]);
}

#[test]
fn what_a_healthy_ring_of_the_site_reads_is_on_time() {
    let groups = [
        group("g", "{record: read, expr: up}, {record: unread, expr: up}"),
        of_ring("healthy", "{alert: Own, expr: read}"),
    ];
    assert_eq!(on_time(&groups, &[]), ["read", "Own"]);
}

#[test]
fn inputs_cross_rings_and_may_be_mutual() {
    let groups = [
        group("a", "{record: first, expr: second + own}, {record: count, expr: count + 1}, {record: plain, expr: up}"),
        group("b", "{record: second, expr: first}"),
        of_ring("late", "{record: own, expr: up}"),
    ];
    let rules = site_rules(&groups);
    let inputs = rules.inputs_of(&groups[0]);
    let inputs: Vec<_> = inputs.iter().map(|it| (it.group.name.as_str(), it.is_mutual)).collect();
    assert_eq!(inputs, [("b", true), ("late", false)]);
    assert_eq!(rules.read_before_their_turn(&groups[0]), [0, 1].into());
}

/// The ranges outlast the limit, so an alert on a low rate is on time.
const RATES: &str = "{record: requests, expr: 'rate(all[2h])'}, {record: errors, expr: 'rate(failed[2h])'}";
const LOW_TRAFFIC: &str = "{alert: Low, expr: requests < 1}";

#[test]
fn a_rule_that_combines_incomplete_results_with_other_input_is_on_time() {
    for (readers, expected) in [
        ("{record: ratio, expr: errors / requests}, {alert: High, expr: ratio > 1}", &["errors", "ratio"][..]),
        ("{alert: High, expr: 'rate(failed[5m]) / requests > 1'}", &["High"]),
        ("{alert: High, expr: errors > 1 and requests > 1}", &["errors", "High"]),
        // Incomplete results pass through a recording that waits.
        ("{record: twice, expr: 2 * requests}, {record: ratio, expr: errors / twice}", &["errors", "twice", "ratio"]),
        // A recording that the class has reached passes it on.
        (
            "{record: ratio, expr: errors / requests}, {record: cost, expr: errors * price}",
            &["errors", "ratio", "cost"],
        ),
        ("{record: twice, expr: 2 * requests}, {alert: Busy, expr: twice > 9}", &[]),
        // The replay adds the series that were missing, and does not remove those that were too many.
        ("{alert: High, expr: errors > 1 and requests}", &[]),
        ("{record: low, expr: requests < 1}, {record: both, expr: errors and low}", &["errors", "low", "both"]),
    ] {
        let groups = [group("g", &format!("{RATES}, {readers}")), group("low", LOW_TRAFFIC)];
        assert_eq!(on_time(&groups, &[]), [&["requests"], expected, &["Low"]].concat(), "{readers}");
    }
}

#[test]
fn an_undivided_rule_mixes_no_input_either() {
    let fleet = group("fleet", "{record: ratio, expr: sum(errors) / sum(requests)}");
    assert_eq!(on_time(&[group("g", RATES), fleet.clone()], &[]), [""; 0]);
    assert_eq!(
        on_time(&[group("g", RATES), fleet, group("low", LOW_TRAFFIC)], &[]),
        ["requests", "errors", "ratio", "Low"]
    );
    let undivided = Group { limit: 9, ..group("limited", "{record: speed, expr: 'rate(all[5m])'}") };
    assert_eq!(on_time(&[undivided, group("g", "{record: ratio, expr: failed / speed}")], &[]), ["speed", "ratio"]);
}

#[test]
fn the_complete_results_of_another_sender_put_no_reader_on_time() {
    let rules = "{record: probes, expr: 'up{job=`probe`}'}, {record: both, expr: 'probes + up{job=`ring`}'}";
    assert_eq!(on_time(&[group("g", rules)], &["probe"]), ["probes!"]);
}

#[test]
fn an_annotation_overrides_the_class_of_an_alert() {
    let alert =
        |expr: &str, class: &str| format!("{{alert: A, expr: '{expr}', annotations: {{ringwood_class: {class}}}}}");
    let on_time_with = |rules: &str| on_time(&[group("g", &format!("{RATES}, {rules}"))], &["probe"]);
    assert_eq!(on_time_with(&alert("requests < 1", "waits")), [""; 0]);
    assert_eq!(on_time_with(&alert("up == 0", "waits")), [""; 0]);
    assert_eq!(on_time_with(&format!("{LOW_TRAFFIC}, {}", alert("errors / requests", "waits"))), ["requests", "Low"]);
    assert_eq!(on_time_with(&alert("errors > 1", "on_time")), ["errors", "A"]);
    let firing = "{alert: B, expr: errors > 1}, {record: firing, expr: 'ALERTS{alertname=`B`}'}";
    assert_eq!(on_time_with(&format!("{firing}, {}", alert("firing", "on_time"))), ["firing", "A"]);
    assert_eq!(on_time(&[group("g", RATES), of_ring("late", &alert("errors > 1", "on_time"))], &[]), ["errors", "A"]);
    // An undivided alert can't wait, so it still needs its recording.
    assert_eq!(on_time(&[group("g", RATES), group("all", &alert("absent(errors)", "waits"))], &[]), ["errors", "A"]);
}

#[test]
fn each_rule_has_a_reason_for_its_class() {
    let others = "{record: ratio, expr: errors / requests}, {alert: High, expr: ratio > 1}, {alert: Gone, expr: absent(up)}, \
         {alert: Stuck, expr: time() - last_success > 60}";
    let groups = [group("g", &format!("{RATES}, {LOW_TRAFFIC}, {others}"))];
    let reasons = site_rules(&groups).reasons(&groups[0]);
    assert_eq!(
        reasons.iter().map(ToString::to_string).collect::<Vec<_>>(),
        [
            "the rule Low reads it, and is on time",
            "the rule ratio reads it, and is on time",
            "the silence of a site can start it",
            "it combines other input with requests, which is on time",
            "the silence of a site can't start it",
            "it is evaluated for all sites together: in rule Gone, absent(up) does not preserve the label cluster",
            "it asks about values, and would fire falsely without the site's samples",
        ]
    );
}

#[test]
fn only_the_rules_that_share_results_with_a_rule_that_mixes_sites_stay_undivided() {
    let rules = format!(
        "{RATES}, {{record: ratio, expr: errors / requests}}, {{alert: Gone, expr: absent(requests)}}, \
         {{record: free, expr: disk}}, {{alert: Full, expr: free < 1}}, {{alert: Unnamed, expr: 'absent({{job=`a`}})'}}, \
         {{alert: Down, expr: up == 0}}, {{alert: Many, expr: 'count(ALERTS{{alertname=`Down`}}) > 9'}}"
    );
    assert_eq!(divided(group("g", &rules)), ["free", "Full"]);
    assert_eq!(divided(Group { limit: 9, ..group("g", RATES) }), [""; 0]);
}

#[test]
fn a_rule_about_all_metrics_affects_no_other_rule() {
    let cardinality = "{alert: Many, expr: 'count by (__name__) ({__name__=~`.+`}) > 9'}";
    let rules =
        group("g", &format!("{RATES}, {{record: low, expr: requests < 1}}, {{alert: Low, expr: low}}, {cardinality}"));
    assert_eq!(divided(rules.clone()), ["requests", "errors", "low", "Low"]);
    assert_eq!(on_time(&[rules], &[]), ["requests", "low", "Low"]);
}

#[test]
fn the_divided_rules_of_a_group_await_only_their_own_inputs() {
    let groups = [
        group("a", "{record: own, expr: by_site + copy}, {record: all, expr: sum(other)}"),
        group("b", "{record: by_site, expr: up}, {record: copy, expr: up}, {alert: Both, expr: sum(copy) + all}"),
        group("c", "{record: other, expr: up}"),
    ];
    let inputs = site_rules(&groups).inputs_of(&groups[0]);
    let inputs: Vec<_> = inputs.iter().map(|it| (it.group.name.as_str(), it.is_divided, it.is_mutual)).collect();
    assert_eq!(inputs, [("b", false, false), ("b", true, false)]);
}
