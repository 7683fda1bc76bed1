//! The entries of retention policies, as commands and the tenants' file write them.

use cluster_state::{FOREVER_MS, Policy, PolicyRule};
use model::{Matcher, Selector};
use promql::ParseOptions;
use yaml::Text;

const EXPECTED: &str =
    "expected an entry such as 'raw: 30d', '1h: 3y', '{namespace=\"dev\"}: 7d' or 'resolution: auto'";

/// A part of a policy, which is written as `key: value`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PolicyEntry {
    /// The period of raw samples, in ms.
    Raw(i64),
    /// The period of aggregates, in ms.
    Hourly(i64),
    /// Whether queries are approximate by default.
    Approximate(bool),
    /// The period of some series.
    Rule(PolicyRule),
}

/// Why a text is no entry, or some entries are no policy.
#[derive(Debug, thiserror::Error)]
pub enum InvalidEntry {
    /// It has no key.
    #[error("{EXPECTED}")]
    Syntax,
    /// Its key is unknown.
    #[error("{EXPECTED}; the series of a metric are '{0}{{}}'")]
    Key(String),
    /// Its value is no period.
    #[error("{0:?} is no period: expected a duration such as 30d, or forever")]
    Period(String),
    /// Its value is no resolution.
    #[error("the resolution is exact or auto")]
    Resolution,
    /// Its selector can't be parsed.
    #[error(transparent)]
    Selector(#[from] promql::ParseError),
    /// Its selector matches all series.
    #[error("a selector must have a matcher that does not match the empty string")]
    MatchesAll,
    /// The entry with this number repeats a key.
    #[error("entry {0} has the same key as an earlier one")]
    Repeated(usize),
}

impl PolicyEntry {
    /// Reads an entry.
    ///
    /// # Errors
    /// Why it is none.
    pub fn parse(text: &str) -> Result<Self, InvalidEntry> {
        let (key, value) = text.rsplit_once(':').ok_or(InvalidEntry::Syntax)?;
        let key = key.trim();
        let value = value.trim();
        let period = || match value {
            "forever" => Ok(FOREVER_MS),
            _ => model::parse_duration(value).map_err(|_| InvalidEntry::Period(value.to_owned())),
        };
        Ok(match (key, value) {
            ("raw", _) => Self::Raw(period()?),
            ("1h", _) => Self::Hourly(period()?),
            ("resolution", "auto" | "exact") => Self::Approximate(value == "auto"),
            ("resolution", _) => return Err(InvalidEntry::Resolution),
            // A mistyped key must not become a rule for a metric of that name.
            _ if !key.contains('{') => return Err(InvalidEntry::Key(key.to_owned())),
            _ => {
                let matchers = promql::parse_selector(key, &ParseOptions::default())?;
                if matchers.iter().all(Matcher::matches_empty) {
                    return Err(InvalidEntry::MatchesAll);
                }
                Self::Rule(PolicyRule { selector: Selector(matchers.into()), keep_ms: period()? })
            }
        })
    }

    /// A policy with further entries. Their rules come before those that it has, and replace those with the same selector.
    ///
    /// # Errors
    /// If two entries have the same key.
    pub fn add_to(mut policy: Policy, entries: &[Self]) -> Result<Policy, InvalidEntry> {
        let mut rules: Vec<PolicyRule> = Vec::new();
        for (at, entry) in entries.iter().enumerate() {
            if entries[..at].iter().any(|earlier| earlier.has_key_of(entry)) {
                return Err(InvalidEntry::Repeated(at + 1));
            }
            match entry {
                Self::Raw(period_ms) => {
                    policy.raw_ms = *period_ms;
                    policy.inherits_raw = false;
                }
                Self::Hourly(period_ms) => policy.hourly_ms = Some(*period_ms),
                Self::Approximate(is_approximate) => policy.is_approximate = *is_approximate,
                Self::Rule(rule) => rules.push(rule.clone()),
            }
        }
        policy.rules.retain(|known| rules.iter().all(|rule| rule.selector != known.selector));
        policy.rules.splice(0..0, rules);
        Ok(policy)
    }

    fn has_key_of(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Rule(own), Self::Rule(other)) => own.selector == other.selector,
            _ => std::mem::discriminant(self) == std::mem::discriminant(other),
        }
    }
}

/// An entry in the tenants' file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenEntry {
    text: String,
    /// `None`: null.
    pub(crate) parsed: Option<PolicyEntry>,
}

impl Default for WrittenEntry {
    fn default() -> Self {
        <Self as Text>::empty()
    }
}

impl Text for WrittenEntry {
    type Error = InvalidEntry;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        Ok(Self { text: text.to_owned(), parsed: Some(PolicyEntry::parse(text)?) })
    }

    fn print(&self) -> String {
        self.text.clone()
    }

    fn empty() -> Self {
        Self { text: String::new(), parsed: None }
    }
}

yaml::as_text!(WrittenEntry);

#[cfg(test)]
mod tests {
    use model::TenantId;

    use super::*;
    use crate::Document;

    fn policy(base: Policy, entries: &[&str]) -> Policy {
        let entries: Vec<_> = entries.iter().map(|text| PolicyEntry::parse(text).unwrap()).collect();
        PolicyEntry::add_to(base, &entries).unwrap()
    }

    #[test]
    fn entries_are_shown_as_they_are_written() {
        let entries = ["raw: 30d", "1h: 3y", r#"{a="b:c"}: 1w"#, r#"{__name__="up"}: forever"#, "resolution: auto"];
        assert_eq!(policy(Policy::empty(), &entries).entries(), entries);
    }

    #[test]
    fn added_rules_come_first_and_replace_those_with_their_selector() {
        let base = policy(Policy::empty(), &[r#"{a="1"}: 2d"#, r#"{a="2"}: 3d"#]);
        assert_eq!(policy(base, &[r#" {a="2"} :4d "#]).entries(), [r#"{a="2"}: 4d"#, r#"{a="1"}: 2d"#]);
    }

    #[test]
    fn mistyped_entries_are_refused() {
        for text in ["raw", "rwa: 30d", "raw: 30", "resolution: 1h", r#"{a=""}: 7d"#, r#"{a="b": 7d"#] {
            assert!(PolicyEntry::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_file_has_the_policies_of_ringwood_and_the_periods_of_mimir() {
        let file = "defaults: {retention_policy: ['1h: 3y'], compactor_blocks_retention_period: 30d}\n\
                    overrides: {a: {compactor_blocks_retention_period: 0}, b: {ingestion_rate: 5}}";
        let policies = Document::parse(file.as_bytes()).unwrap().policies();
        assert_eq!(policies.len(), 2, "a tenant without these keys has the policy of all");
        assert_eq!(policies[&None].entries(), ["raw: 30d", "1h: 3y"]);
        assert_eq!(policies[&TenantId::new("a")].entries(), ["raw: forever"]);
        for invalid in [
            "retention_policy: ['raw: 1h']",
            "retention_policy: ['raw: 2d'], compactor_blocks_retention_period: 3d",
            "retention_policy: ['rwa: 2d']",
        ] {
            assert!(Document::parse(format!("defaults: {{{invalid}}}").as_bytes()).is_err(), "{invalid}");
        }
    }
}
