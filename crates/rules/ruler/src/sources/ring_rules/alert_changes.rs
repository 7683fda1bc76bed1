//! What a ring changes in the central alerts about its site.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::time::Duration;

use model::{ParseDurationError, RingName, parse_duration};
use rules::AlertChange;
use serde::{Deserialize, Serialize};

use super::offer::{ALERT_CHANGES, RingRules};

/// The changes are the comment in a rule file without groups. So rulers hash and save them like an object.
const BEFORE: &str = "# ";
const AFTER: &str = "\ngroups: []\n";

/// The changes by the name of the alert, as a user writes them. A scraper does not check durations: they must not stop its scrapes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertChanges(BTreeMap<String, Written>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    disabled: bool,
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    hold: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    severity: Option<String>,
}

/// Why changes are not applied.
#[derive(Debug, thiserror::Error)]
pub(super) enum ChangeError {
    #[error("they are not applied, because the ring lacks the external label {label}=\"{ring}\"")]
    OtherSite { label: String, ring: RingName },
    #[error("they can't be read: {0}")]
    Json(#[from] serde_json::Error),
    #[error("{alert} keeps its `for`: {source}")]
    Hold { alert: String, source: ParseDurationError },
}

/// From JSON.
impl FromStr for AlertChanges {
    type Err = serde_json::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        serde_json::from_str(text)
    }
}

impl RingRules {
    /// Adds the changes of the ring, if it has any.
    #[must_use]
    pub fn with_alert_changes(mut self, changes: &AlertChanges) -> Self {
        if !changes.0.is_empty() {
            let json = serde_json::to_string(changes).expect("maps of strings are valid JSON");
            self.files.insert(ALERT_CHANGES.to_owned(), format!("{BEFORE}{json}{AFTER}"));
        }
        self
    }

    /// The changes for the site that has the name of the ring, and why some are left out. A ring chooses its labels, but only its
    /// certificate gives it that name.
    pub(super) fn alert_changes(
        &self,
        ring: &RingName,
        label: &str,
    ) -> (BTreeMap<String, AlertChange>, Vec<ChangeError>) {
        let Some(text) = self.files.get(ALERT_CHANGES) else { return Default::default() };
        if self.labels.get(label).is_none_or(|site| site != ring.as_str()) {
            return (BTreeMap::new(), vec![ChangeError::OtherSite { label: label.to_owned(), ring: ring.clone() }]);
        }
        let AlertChanges(written) = match text.trim_start_matches(BEFORE).trim_end_matches(AFTER).parse() {
            Ok(written) => written,
            Err(error) => return (BTreeMap::new(), vec![ChangeError::Json(error)]),
        };
        let mut errors = Vec::new();
        let mut changes = BTreeMap::new();
        for (alert, Written { disabled, hold, severity }) in written {
            let hold_ms = hold.as_deref().map(parse_duration).transpose().unwrap_or_else(|source| {
                errors.push(ChangeError::Hold { alert: alert.clone(), source });
                None
            });
            let hold = hold_ms.map(|ms| Duration::from_millis(ms.unsigned_abs()));
            changes.insert(alert, AlertChange { is_disabled: disabled, hold, severity });
        }
        (changes, errors)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const JSON: &str = r#"{"A":{"disabled":true},"B":{"for":"30m","severity":"info"},"C":{"for":"soon"}}"#;

    fn of_site(site: &str) -> RingRules {
        let labels = [("cluster".to_owned(), site.to_owned())].into();
        RingRules { labels, ..RingRules::default() }.with_alert_changes(&JSON.parse().unwrap())
    }

    #[test]
    fn the_format_is_stable_and_has_no_rules_for_earlier_releases() {
        let rules = of_site("east");
        assert_eq!(rules.files["alert-changes"], format!("# {JSON}\ngroups: []\n"));
        assert!(
            rules::read_file(&rules.files[ALERT_CHANGES], &rules::FileOptions::default()).unwrap().groups.is_empty()
        );
        assert_eq!(rules.objects().count(), 0);
        assert_eq!(RingRules::default().with_alert_changes(&AlertChanges::default()), RingRules::default());
    }

    #[test]
    fn a_ring_changes_only_the_site_with_its_name() {
        let east = RingName::new("east").unwrap();
        let (changes, errors) = of_site("east").alert_changes(&east, "cluster");
        assert!(changes["A"].is_disabled && changes["B"].hold == Some(Duration::from_secs(1800)));
        assert_eq!(changes["C"], AlertChange::default());
        assert!(matches!(&errors[..], [ChangeError::Hold { alert, .. }] if alert == "C"), "{errors:?}");
        let (changes, errors) = of_site("west").alert_changes(&east, "cluster");
        assert!(changes.is_empty() && matches!(errors[..], [ChangeError::OtherSite { .. }]), "{errors:?}");
    }
}
