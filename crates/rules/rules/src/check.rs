//! Checks the contents of a rule file.

use std::collections::BTreeSet;

use go_compat::quote;
use model::METRIC_NAME;
use template::Template;
use yaml::Node;

use crate::comparison::Comparison;
use crate::file::{FileOptions, GroupSpec, RuleFile, RuleSpec};
use crate::mistake::Mistake;
use crate::settings::ChosenClass;

const METRIC_TYPES: [&str; 8] =
    ["counter", "gauge", "histogram", "gaugehistogram", "summary", "info", "stateset", "unknown"];

/// Everything that is wrong with a file whose structure is valid.
pub(crate) fn check(file: &RuleFile, root: &Node, options: &FileOptions) -> Vec<Mistake> {
    let mut mistakes = Vec::new();
    let mut names = BTreeSet::new();
    let groups = root.get("groups");
    for (index, group) in file.groups.iter().enumerate() {
        let node = groups.and_then(|groups| groups.item(index)).unwrap_or(root);
        if !names.insert(&group.name) {
            let message = format!("groupname: \"{}\" is repeated in the same file", group.name);
            mistakes.push(Mistake { line: node.line, column: node.column, message });
        }
        check_group(group, node, options, &mut mistakes);
    }
    mistakes
}

/// Adds everything that is wrong with a group whose structure is valid.
pub(crate) fn check_group(group: &GroupSpec, node: &Node, options: &FileOptions, mistakes: &mut Vec<Mistake>) {
    let mut report = |message| mistakes.push(Mistake { line: node.line, column: node.column, message });
    if group.name.is_empty() {
        report("Groupname must not be empty".to_owned());
    }
    for name in group.labels.keys().filter(|name| !is_label(name, options)) {
        report(format!("invalid label name: {name}"));
    }
    check_rules(group, node, options, mistakes);
}

fn check_rules(group: &GroupSpec, node: &Node, options: &FileOptions, mistakes: &mut Vec<Mistake>) {
    let rules = node.get("rules");
    for (index, rule) in group.rules.iter().enumerate() {
        let node = rules.and_then(|rules| rules.item(index)).unwrap_or(node);
        let name = if rule.alert.is_empty() { &rule.record } else { &rule.alert };
        for (key, message) in mistakes_in(rule, options) {
            let place = node.get(key).unwrap_or(node);
            let message = format!("group {}, rule {}, {}: {message}", quote(&group.name), index + 1, quote(name));
            mistakes.push(Mistake { line: place.line, column: place.column, message });
        }
    }
}

/// What is wrong with a rule, each with the key that it concerns.
fn mistakes_in(rule: &RuleSpec, options: &FileOptions) -> Vec<(&'static str, String)> {
    let mut found = Vec::new();
    match (rule.record.is_empty(), rule.alert.is_empty()) {
        (false, false) => found.push(("record", "only one of 'record' and 'alert' must be set".to_owned())),
        (true, true) => found.push(("record", "one of 'record' or 'alert' must be set".to_owned())),
        _ => {}
    }
    if rule.expr.is_empty() {
        found.push(("expr", "field 'expr' must be set in rule".to_owned()));
    } else {
        match promql::parse(&rule.expr, &options.syntax) {
            Ok(expr) => {
                found.extend(Comparison::of(&expr, &rule.annotations).err().map(|why| ("annotations", why.to_string())))
            }
            Err(error) => found.push(("expr", format!("could not parse expression: {error}"))),
        }
    }
    if !rule.record.is_empty() {
        check_record(rule, options, &mut found);
    }
    for name in rule.labels.keys().filter(|name| !is_label(name, options)) {
        found.push(("labels", format!("invalid label name: {name}")));
    }
    for name in rule.annotations.keys().filter(|name| !options.names.allows_label(name)) {
        found.push(("annotations", format!("invalid annotation name: {name}")));
    }
    if !rule.alert.is_empty() {
        found.extend(
            rule.metadata.as_ref().map(|_| ("metadata", "invalid field 'metadata' in alerting rule".to_owned())),
        );
        found.extend(ChosenClass::of(&rule.annotations).err().map(|why| ("annotations", why.to_string())));
        let templates = [("labels", "label", &rule.labels), ("annotations", "annotation", &rule.annotations)];
        for (key, what, texts) in templates {
            for (name, text) in texts {
                if let Err(error) = Template::alert(&rule.alert, text) {
                    found.push((key, format!("{what} {}: {}", quote(name), error.detail())));
                }
            }
        }
    }
    found
}

fn check_record(rule: &RuleSpec, options: &FileOptions, found: &mut Vec<(&'static str, String)>) {
    let misplaced = [
        ("annotations", !rule.annotations.is_empty()),
        ("for", !rule.hold.is_zero()),
        ("keep_firing_for", !rule.keep_firing_for.is_zero()),
    ];
    for (key, _) in misplaced.into_iter().filter(|(_, is_set)| *is_set) {
        found.push((key, format!("invalid field '{key}' in recording rule")));
    }
    let kind = rule.metadata.as_ref().map_or("", |metadata| metadata.kind.as_str());
    if !kind.is_empty() && !METRIC_TYPES.contains(&kind) {
        found.push(("metadata", format!("invalid metric type {} in recording rule", quote(kind))));
    }
    if !options.names.allows_metric(&rule.record) {
        found.push(("record", format!("invalid recording rule name: {}", rule.record)));
    }
    // Braces are valid in a name. They are an expression in the wrong place, though.
    if rule.record.contains(['{', '}']) {
        let what = "braces present in the recording rule name; should it be in expr?";
        found.push(("record", format!("{what}: {}", rule.record)));
    }
}

fn is_label(name: &str, options: &FileOptions) -> bool {
    options.names.allows_label(name) && name != METRIC_NAME
}
