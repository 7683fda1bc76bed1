//! One group as a document of its own, as the configuration API of Mimir's ruler has it.

use std::collections::BTreeMap;
use std::time::Duration;

use yaml::{At, Library, Mistakes, Reader, record};

use crate::check::check_group;
use crate::file::{FileOptions, GroupSpec, misread};
use crate::group::{Defaults, Group};
use crate::mistake::Mistake;

record! {
    /// A group with the settings that Mimir adds.
    pub struct SingleGroup: "rulefmt.RuleGroup", check = check_own {
        /// The settings of a group in a rule file.
        pub spec: GroupSpec => inline,
        /// The former name of `query_offset`.
        pub evaluation_delay: Option<Duration>,
        /// Whether ticks are multiples of the interval.
        pub align_evaluation_time_on_interval: bool,
        /// The tenants that Mimir reads. Must be empty.
        pub source_tenants: Vec<String>,
    }
}

impl SingleGroup {
    /// Reads a document in any encoding of YAML, and checks its rules.
    ///
    /// # Errors
    /// Everything that is wrong with it.
    pub fn read(bytes: &[u8], options: &FileOptions) -> Result<Self, Vec<Mistake>> {
        let text = yaml::decode(bytes).map_err(|error| misread(error.into()))?;
        let empty = || vec![Mistake { line: 0, column: 0, message: "the rule group is empty".to_owned() }];
        let root = yaml::parse_single(&text).map_err(|error| misread(error.into()))?.ok_or_else(empty)?;
        let root = Library::V3.resolve(&root);
        let mut reader = Reader::default();
        let mut group = Self::default();
        let mut mistakes = Vec::new();
        reader.read(&root, &mut group);
        reader.finish(()).map_err(misread)?;
        check_group(&group.spec, &root, options, &mut mistakes);
        if mistakes.is_empty() { Ok(group) } else { Err(mistakes) }
    }

    /// Reads what [`Self::to_yaml`] has written, without a check of its rules.
    ///
    /// # Errors
    /// If the text is no group.
    pub fn from_yaml(text: &str) -> Result<Self, Mistakes> {
        yaml::from_text(text)
    }

    /// The document, without comments and default values.
    pub fn to_yaml(&self) -> String {
        yaml::to_text(self)
    }

    /// A document with the groups of each namespace.
    pub fn all_to_yaml(namespaces: &BTreeMap<String, Vec<Self>>) -> String {
        yaml::to_text(namespaces)
    }

    /// Prepares the group. Its namespace stands for the file.
    ///
    /// # Errors
    /// As [`Group::bounded`].
    pub fn prepare(
        &self,
        namespace: &str,
        defaults: &Defaults,
        regexes: &mut re2::Allowance,
    ) -> Result<Group, Mistake> {
        let defaults = Defaults { query_offset: self.evaluation_delay.unwrap_or(defaults.query_offset), ..*defaults };
        let group = Group::bounded(namespace, &self.spec, &defaults, Some(regexes))?;
        Ok(Group { is_aligned: self.align_evaluation_time_on_interval, is_stored: true, ..group })
    }

    fn check_own(&mut self, at: &mut At<'_>) {
        if !self.source_tenants.is_empty() {
            at.invalid_key("source_tenants", "source_tenants is not supported: rules read only their own tenant");
        }
        if self.evaluation_delay.zip(self.spec.query_offset).is_some_and(|(delay, offset)| delay != offset) {
            at.invalid_key("evaluation_delay", "evaluation_delay and query_offset differ: set only query_offset");
        }
    }
}

#[cfg(test)]
mod tests {
    use model::NameScheme;

    use super::*;

    fn read(text: &str) -> Result<SingleGroup, Vec<Mistake>> {
        SingleGroup::read(text.as_bytes(), &FileOptions::default())
    }

    #[test]
    fn a_group_is_written_as_it_was_read() {
        let text = "\u{feff}name: 'yes'\r\nevaluation_delay: 1m\r\nalign_evaluation_time_on_interval: true\r\nrules:\r\n\
                    - alert: A\r\n  expr: \"  up\\n  == 0\\n\"\r\n  labels: {code: 010, page: on}\r\n";
        let group = read(text).unwrap();
        assert_eq!(group.spec.rules[0].labels["code"], "010");
        assert_eq!(SingleGroup::from_yaml(&group.to_yaml()).unwrap(), group);
        let interval = Duration::from_secs(30);
        let query_offset = Duration::ZERO;
        let defaults = Defaults { interval, query_offset, syntax: Default::default(), names: NameScheme::Utf8 };
        let prepared = group.prepare("n", &defaults, &mut re2::Allowance::default()).unwrap();
        assert_eq!((prepared.query_offset, prepared.phase()), (Duration::from_secs(60), Duration::ZERO));
        assert_eq!(SingleGroup::all_to_yaml(&BTreeMap::new()), "{}\n");
    }

    #[test]
    fn mistakes_name_their_place() {
        for (text, expected) in [
            ("", "the rule group is empty"),
            ("rules: []", "1:1: Groupname must not be empty"),
            ("groups: []", "line 1: field groups not found"),
            ("name: g\nrules:\n- {record: a, expr: 'b('}", "3:21: group \"g\", rule 1, \"a\": could not parse"),
            ("name: g\nsource_tenants: [b]", "source_tenants is not supported"),
            ("name: g\nquery_offset: 1m\nevaluation_delay: 2m", "evaluation_delay and query_offset differ"),
        ] {
            let mistake = read(text).unwrap_err()[0].to_string();
            assert!(mistake.contains(expected), "{text}: {mistake}");
        }
    }
}
