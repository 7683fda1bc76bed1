//! Finds rules that are valid, but probably not meant.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use go_compat::quote;
use rules::{ClassSettings, Defaults, FileOptions, Group, RuleFile, SiteRules};

/// Describes the rules that have the same name and the same labels as another rule of the file, as promtool does; `None` if there
/// are none.
pub fn duplicate_rules(file: &RuleFile) -> Option<String> {
    let mut counts: BTreeMap<(&str, BTreeMap<&str, &str>), usize> = BTreeMap::new();
    for group in &file.groups {
        for rule in &group.rules {
            let name = if rule.alert.is_empty() { &rule.record } else { &rule.alert };
            let labels = group.labels.iter().chain(&rule.labels);
            let labels = labels.map(|(name, value)| (name.as_str(), value.as_str())).collect();
            *counts.entry((name, labels)).or_default() += 1;
        }
    }
    counts.retain(|_, count| *count > 1);
    if counts.is_empty() {
        return None;
    }
    let mut text = format!("{} duplicate rule(s) found.\n", counts.len());
    for (name, labels) in counts.keys() {
        let _ = writeln!(text, "Metric: {name}\nLabel(s):");
        for (name, value) in labels {
            let _ = writeln!(text, "\t{name}: {value}");
        }
    }
    text.push_str("Might cause inconsistency while recording expressions");
    Some(text)
}

/// Describes the mistakes in labels and expressions of a file that was read with these options. promtool does not look for them.
pub fn rule_warnings(file: &RuleFile, options: &FileOptions) -> Vec<String> {
    let defaults = defaults(options);
    let mut warnings = Vec::new();
    for spec in &file.groups {
        let group = quote(&spec.name);
        let rules = Group::new("", spec, &defaults).map(|group| group.rules).unwrap_or_else(|mistake| {
            warnings.push(format!("group {group}: {mistake}"));
            Vec::new()
        });
        for (number, rule) in (1..).zip(&rules) {
            let findings = rule.lint_expression().into_iter().chain(rule.lint_labels());
            warnings.extend(findings.map(|it| format!("group {group}, rule {number}, {}: {it}", quote(&rule.name))));
        }
    }
    warnings
}

/// Describes the alerts that look as if they reported a silent site, and do not, because rulers wait for the samples of that site.
///
/// The files are taken together, because an alert may read the recordings of another file. Each note begins with the key of its file.
pub fn silence_notes(
    files: &BTreeMap<String, RuleFile>,
    options: &FileOptions,
    site_label: &str,
    settings: ClassSettings,
) -> Vec<String> {
    let defaults = defaults(options);
    let specs = files.iter().flat_map(|(prefix, file)| file.groups.iter().map(move |spec| (prefix, spec)));
    // A group that can't be prepared gets a warning from `rule_warnings`.
    let groups = specs.filter_map(|(prefix, spec)| Group::new(prefix, spec, &defaults).ok());
    let groups: Vec<_> = groups.map(|group| Arc::new(group.divided(site_label))).collect();
    let rules = SiteRules::new(groups.clone(), site_label, settings);
    let mut notes = Vec::new();
    for group in &groups {
        for at in rules.quiet_during_silence(group) {
            notes.push(format!(
                "{}group {}, rule {}, {}: the alert does not report a silent site, because rulers wait for the site's samples. \
                 If it should, add the annotation ringwood_class: on_time",
                group.file,
                quote(&group.name),
                at + 1,
                quote(&group.rules[at].name),
            ));
        }
    }
    notes
}

/// The defaults of groups that are never evaluated.
fn defaults(options: &FileOptions) -> Defaults {
    Defaults { interval: Duration::ZERO, query_offset: Duration::ZERO, syntax: options.syntax, names: options.names }
}

/// Whether the text of a YAML file has a second document, which Prometheus ignores.
pub fn has_second_document(text: &str) -> bool {
    let is_content = |line: &&str| !line.trim().is_empty() && !line.starts_with(['#', '%']);
    let is_start = |line: &str| line == "---" || line.starts_with("--- ");
    text.lines().map(str::trim_end).filter(is_content).skip(1).any(is_start)
}

#[cfg(test)]
mod tests {
    use rules::read_file;

    use super::*;

    #[test]
    fn rules_with_the_same_name_and_labels_are_found() {
        let text = "
groups:
- {name: a, labels: {team: x}, rules: [{record: m, expr: 1}, {record: n, expr: 1}, {record: m, expr: 2}]}
- {name: b, rules: [{record: m, expr: 1}, {record: m, expr: 3, labels: {team: x}}, {alert: n, expr: 1}]}";
        let found = duplicate_rules(&read_file(text, &FileOptions::default()).unwrap());
        let expected = "1 duplicate rule(s) found.\nMetric: m\nLabel(s):\n\tteam: x\n\
                        Might cause inconsistency while recording expressions";
        assert_eq!(found.as_deref(), Some(expected));
        let different = "groups: [{name: a, rules: [{record: m, expr: 1}, {record: m, expr: 1, labels: {a: b}}]}]";
        assert_eq!(duplicate_rules(&read_file(different, &FileOptions::default()).unwrap()), None);
    }

    #[test]
    fn mistakes_in_labels_and_expressions_are_found() {
        for (rule, expected) in [
            ("alert: A, expr: count(a) == 0", "the alert can't fire: its comparison is never true"),
            ("record: A, expr: up > 1", "the rule records nothing"),
            ("alert: A, expr: a > bool 1", "fires for every series"),
            ("alert: A, expr: a, labels: {v: '{{ $value }}'}", "the label v contains the value"),
            ("alert: A, expr: a, labels: {alertname: B}", "is replaced by the name of the rule"),
            ("alert: A, expr: a, labels: {__b: c}", "is reserved"),
            ("record: A, expr: a, labels: {b: '{{ $labels.c }}'}", "recording rules do not expand"),
            ("alert: A, expr: sum(a), annotations: {s: '{{ $labels.job }}'}", "job, which the expression removes"),
            ("record: A, expr: a > bool 1", ""),
            ("alert: A, expr: a, labels: {v: '{{ if gt $value 1.0 }}high{{ end }}'}", ""),
            ("alert: A, expr: sum by (job) (a), annotations: {s: '{{ $labels.job }} {{ $value }}'}", ""),
        ] {
            let text = format!("groups: [{{name: g, rules: [{{{rule}}}]}}]");
            let options = FileOptions::default();
            let warnings = rule_warnings(&read_file(&text, &options).unwrap(), &options);
            assert_eq!(warnings.len(), usize::from(!expected.is_empty()), "{rule}: {warnings:?}");
            let is_expected = |it: &String| it.starts_with("group \"g\", rule 1, \"A\": ") && it.contains(expected);
            assert!(warnings.iter().all(is_expected), "{rule}: {warnings:?}");
        }
    }

    #[test]
    fn second_documents_are_found() {
        for (text, expected) in [
            ("", false),
            ("# a\n---\ngroups: []\n", false),
            ("%YAML 1.1\n---\ngroups:\n- name: \"---\"\n", false),
            ("groups: []\n---\ngroups: []\n", true),
            ("---\r\ngroups: []\r\n--- # b\r\ngroups: []\r\n", true),
        ] {
            assert_eq!(has_second_document(text), expected, "{text}");
        }
    }
}
