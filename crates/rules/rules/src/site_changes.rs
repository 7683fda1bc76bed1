//! What single sites change in an alerting rule that is evaluated for all of them.

use std::collections::BTreeMap;
use std::time::Duration;

use model::Labels;
use promql::preserves;

use crate::group::{AlertingRule, Rule, RuleKind};

/// The label that [`AlertChange::severity`] sets.
pub(crate) const SEVERITY: &str = "severity";

/// What a site changes in its alerts of one name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AlertChange {
    /// Whether it has none of them.
    pub is_disabled: bool,
    /// Replaces `for`.
    pub hold: Option<Duration>,
    /// Replaces the label `severity`. It is no template.
    pub severity: Option<String>,
}

/// A site can't change a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is about the silence of sites, or about more than one site")]
pub struct Unchangeable;

/// The changes of all sites to one rule.
#[derive(Clone, Debug, Default)]
pub(crate) struct SiteChanges {
    /// The label that names the site of an alert.
    label: String,
    by_site: BTreeMap<String, AlertChange>,
}

impl SiteChanges {
    pub(crate) fn of(&self, alert: &Labels) -> Option<&AlertChange> {
        self.by_site.get(alert.get(&self.label)?)
    }

    pub(crate) fn has_severity(&self) -> bool {
        self.by_site.values().any(|change| change.severity.is_some())
    }
}

impl AlertingRule {
    /// How long the alert with these labels is pending before it fires.
    pub(crate) fn hold_of(&self, alert: &Labels) -> Duration {
        self.site_changes.of(alert).and_then(|change| change.hold).unwrap_or(self.hold)
    }
}

impl Rule {
    /// Changes the alerts whose `label` has the value `site`. The rule keeps its identity, so those of other sites go on.
    ///
    /// # Errors
    /// Unless the rule makes the alerts of each site from the series of that site alone.
    pub fn change_for_site(&mut self, label: &str, site: &str, change: &AlertChange) -> Result<(), Unchangeable> {
        let has_fixed_site = self.labels.get(label).is_some_and(|text| !text.contains("{{"));
        match &mut self.kind {
            RuleKind::Alerting(alerting) if preserves(&self.expr, label) && !has_fixed_site => {
                label.clone_into(&mut alerting.site_changes.label);
                alerting.site_changes.by_site.insert(site.to_owned(), change.clone());
                Ok(())
            }
            _ => Err(Unchangeable),
        }
    }
}
