//! The rules and alerts of a user with matchers.

use model::Matcher;

use super::{covers, hide_growth, passes};
use crate::backend::{Rule, RuleGroups};

/// The warning in place of those that name rulers, and the rule files of all teams.
const INCOMPLETE: &str = "some rules may be missing; the reasons are not shown to a user with matchers";
/// An error may have the labels of any series.
const FAILED: &str = "the evaluation failed; the reason is not shown to a user with matchers";

/// The groups that are bound to the same matchers. Of groups without any: the alerts that pass, with their rules, and the rules whose
/// own labels pass.
pub(crate) fn visible(matchers: &[Matcher], mut all: RuleGroups) -> RuleGroups {
    if matchers.is_empty() {
        return all;
    }
    all.groups.retain_mut(|group| {
        if !group.matchers.is_empty() {
            group.rules.iter_mut().for_each(|rule| hide_growth(matchers, &mut rule.last_error));
            return group.has_matchers(matchers);
        }
        group.rules.retain_mut(|rule| restrict(matchers, rule));
        !group.rules.is_empty()
    });
    RuleGroups { warnings: all.warnings.first().map(|_| INCOMPLETE.to_owned()).into_iter().collect(), ..all }
}

/// Removes what is about other series, and returns whether the rule is shown.
fn restrict(matchers: &[Matcher], rule: &mut Rule) -> bool {
    rule.warnings.clear();
    if !rule.last_error.is_empty() {
        FAILED.clone_into(&mut rule.last_error);
    }
    let mut has_alerts = false;
    if let Some(alerting) = &mut rule.alerting {
        let alerts = alerting.alerts.get_or_insert_default();
        alerts.retain(|alert| passes(matchers, |name| alert.labels.get(name)));
        has_alerts = !alerts.is_empty();
        if alerting.state != "unknown" {
            let highest =
                ["firing", "pending"].into_iter().find(|state| alerts.iter().any(|alert| alert.state == *state));
            highest.unwrap_or("inactive").clone_into(&mut alerting.state);
        }
    }
    // A template has no value yet.
    has_alerts
        || covers(matchers, |name| rule.labels.get(name).map(String::as_str).filter(|value| !value.contains("{{")))
}
