//! The format of rule files.

use std::collections::BTreeMap;
use std::time::Duration;

use model::NameScheme;
use promql::ParseOptions;
use re2::Allowance;
use yaml::{Library, MistakeKind, Mistakes, Reader, record};

use crate::check::check;
use crate::enforced_namespace::EnforcedNamespace;
use crate::group::{Defaults, Group};
use crate::mistake::Mistake;

record! {
    /// A rule file.
    pub struct RuleFile: "rulefmt.RuleGroups" {
        /// Its groups.
        pub groups: Vec<GroupSpec>,
        /// The namespace to which its rules are restricted. Prometheus lacks this field.
        pub enforced_namespace: Option<EnforcedNamespace>,
    }
}

impl RuleFile {
    /// Prepares the groups of the file `name`. The costly regular expressions of a tenant count for `regexes`.
    ///
    /// # Errors
    /// As [`Group::bounded`].
    pub fn prepare(
        &self,
        name: &str,
        defaults: &Defaults,
        mut regexes: Option<&mut Allowance>,
    ) -> Result<Vec<Group>, Mistake> {
        let prepare = |spec: &GroupSpec| match &self.enforced_namespace {
            None => Group::bounded(name, spec, defaults, regexes.as_deref_mut()),
            Some(enforced) => {
                let spec = enforced.rewrite(spec, &defaults.syntax)?;
                Ok(Group::bounded(name, &spec, defaults, regexes.as_deref_mut())?.restricted(&enforced.restriction()))
            }
        };
        self.groups.iter().map(prepare).collect()
    }
}

record! {
    /// A group of rules, as it is written.
    pub struct GroupSpec: "rulefmt.RuleGroup" {
        /// Its name, unique in the file.
        pub name: String => always,
        /// The time between two evaluations; 0 for the global one.
        pub interval: Duration,
        /// How far evaluation is shifted into the past; `None` for the global setting.
        pub query_offset: Option<Duration>,
        /// The maximum number of series or alerts of a rule; 0 for no limit.
        pub limit: i64,
        /// Its rules.
        pub rules: Vec<RuleSpec> => always,
        /// Labels for all its rules, whose own labels take precedence.
        pub labels: BTreeMap<String, String>,
    }
}

record! {
    /// A rule, as it is written.
    pub struct RuleSpec: "rulefmt.Rule" {
        /// The metric of a recording rule; empty for an alerting rule.
        pub record: String,
        /// The name of an alerting rule; empty for a recording rule.
        pub alert: String,
        /// The expression.
        pub expr: String => always,
        /// How long an alert is pending before it fires.
        pub hold as "for": Duration,
        /// How long an alert keeps firing when the expression has no result for it any more.
        pub keep_firing_for: Duration,
        /// Labels of the stored series, or templates of the alerts' labels.
        pub labels: BTreeMap<String, String>,
        /// Templates of the alerts' annotations.
        pub annotations: BTreeMap<String, String>,
        /// The metadata of a recorded metric. They are checked, and not stored.
        pub metadata: Option<MetadataSpec>,
    }
}

record! {
    /// The metadata of a recording rule.
    pub struct MetadataSpec: "metadata.Metadata" {
        /// The type of the metric.
        pub kind as "type": String,
        /// Its unit.
        pub unit: String,
        /// Its description.
        pub help: String,
    }
}

/// How rule files are read.
#[derive(Clone, Copy, Debug, Default)]
pub struct FileOptions {
    /// Which names are valid.
    pub names: NameScheme,
    /// The syntax that expressions may use.
    pub syntax: ParseOptions,
    /// Whether unknown fields are ignored.
    pub ignores_unknown_fields: bool,
}

/// Reads a rule file.
///
/// # Errors
/// Everything that is wrong with it.
pub fn read_file(text: &str, options: &FileOptions) -> Result<RuleFile, Vec<Mistake>> {
    let Some(root) = yaml::parse(text).map_err(|error| misread(error.into()))? else { return Ok(RuleFile::default()) };
    let root = Library::V3.resolve(&root);
    let mut reader = Reader::default();
    let mut file = RuleFile::default();
    reader.read(&root, &mut file);
    if let Err(Mistakes(mut mistakes)) = reader.finish(()) {
        if options.ignores_unknown_fields {
            mistakes.retain(|mistake| mistake.kind != MistakeKind::UnknownKey);
        }
        if !mistakes.is_empty() {
            return Err(misread(Mistakes(mistakes)));
        }
    }
    let mistakes = check(&file, &root, options);
    if mistakes.is_empty() { Ok(file) } else { Err(mistakes) }
}

/// The mistakes in the structure of a document, as one.
pub(crate) fn misread(mistakes: Mistakes) -> Vec<Mistake> {
    // All other messages name the lines themselves.
    let (line, column) = match mistakes.0.as_slice() {
        [only] if only.kind == MistakeKind::Value => (only.line, only.column),
        _ => (0, 0),
    };
    vec![Mistake { line, column, message: mistakes.to_string() }]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recording_rules_have_metadata() {
        let read = |rule: &str| {
            let file =
                read_file(&format!("groups: [{{name: g, rules: [{{expr: up, {rule}}}]}}]"), &FileOptions::default());
            file.err().map(|mistakes| mistakes[0].message.clone())
        };
        assert_eq!(read("record: a, metadata: {type: gauge, unit: bytes, help: Any text.}"), None);
        assert_eq!(read("record: a, metadata: {}"), None);
        assert!(
            read("record: a, metadata: {type: rate}")
                .unwrap()
                .ends_with("invalid metric type \"rate\" in recording rule")
        );
        assert!(read("alert: A, metadata: {}").unwrap().ends_with("invalid field 'metadata' in alerting rule"));
    }

    #[test]
    fn the_own_labels_of_a_rule_replace_the_inherited_ones() {
        let text = "groups:\n- name: g\n  rules:\n  - &warning {alert: A, expr: up, labels: {severity: warning, route: ticket}}\n  \
                    -\n  - {labels: {severity: critical}, <<: *warning, alert: B}\n";
        let rules = read_file(text, &FileOptions::default()).unwrap().groups.remove(0).rules;
        let labels = BTreeMap::from([("severity".to_owned(), "critical".to_owned())]);
        assert_eq!(rules[1..], [RuleSpec { alert: "B".to_owned(), labels, ..rules[0].clone() }]);
    }

    #[test]
    fn mistakes_in_the_structure_have_one_position() {
        for (text, expected) in [
            (
                "groups: [{owner: me}]",
                "yaml: unmarshal errors:\n  line 1: field owner not found in type rulefmt.RuleGroup",
            ),
            ("groups: [", "yaml: line 1: "),
            ("groups: [{name: a, interval: b}]", "1:30: not a valid duration string: \"b\""),
        ] {
            let mistakes = read_file(text, &FileOptions::default()).unwrap_err();
            let shown = mistakes[0].to_string();
            assert!(shown.starts_with(expected), "{shown}");
        }
    }
}
