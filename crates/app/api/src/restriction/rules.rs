//! The rules and alerts of a user with matchers.

use model::Matcher;
use promql::ParseOptions;
use series::QueryError;

use super::{covers, hide_growth, implies, passes};
use crate::answer::Annotations;
use crate::app::App;
use crate::backend::{AlertState, Rule, RuleGroup, RuleGroups, Scope};
use crate::caller::Caller;

/// The warning in place of those that name rulers, and the rule files of all teams.
const INCOMPLETE: &str = "some rules may be missing; the reasons are not shown to a user with matchers";
/// An error may have the labels of any series.
const FAILED: &str = "the evaluation failed; the reason is not shown to a user with matchers";

/// The rule groups of all tenants of the caller, as far as the caller may see them, and why some may be missing.
pub(crate) async fn visible_groups(
    app: &App,
    caller: &Caller,
    scope: Scope,
) -> Result<(Vec<RuleGroup>, Annotations), QueryError> {
    let mut all = RuleGroups::default();
    let keep = |found: RuleGroups| {
        let rules = found.groups.iter().flat_map(|group| &group.rules);
        let bytes = rules.map(|rule| size_of::<Rule>() + rule.query.len()).sum();
        all.groups.extend(found.groups);
        all.warnings.extend(found.warnings);
        all.warnings.sort_unstable();
        all.warnings.dedup();
        bytes
    };
    caller.ask_each(app, scope, |tenant| app.backend.rule_groups(tenant, scope), keep).await?;
    let RuleGroups { groups, warnings } = visible(caller.matchers(), all);
    let mut annotations = Annotations::default();
    warnings.into_iter().for_each(|warning| annotations.warn(warning));
    Ok((groups, annotations))
}

/// The groups that read only series which pass. Of other groups: the alerts that pass, with their rules, and the rules whose own
/// labels pass.
fn visible(matchers: &[Matcher], mut all: RuleGroups) -> RuleGroups {
    if matchers.is_empty() {
        return all;
    }
    all.groups.retain_mut(|group| {
        (group.site_sets, group.undivided) = Default::default();
        // The reason for a class can name rules that the user may not see, and the omissions name sites.
        group.rules.iter_mut().for_each(|rule| (rule.class, rule.omitted_results) = Default::default());
        let bound = promql::parse_selector(&group.matchers, &ParseOptions::default());
        if bound.is_ok_and(|bound| matchers.iter().all(|matcher| implies(&bound, matcher))) {
            group.rules.iter_mut().for_each(|rule| hide_growth(matchers, &mut rule.last_error));
            return true;
        }
        group.matchers.clear();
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
        if alerting.state != AlertState::Unknown {
            let occurs = |state: &AlertState| alerts.iter().any(|alert| alert.state == *state);
            let highest = [AlertState::Firing, AlertState::Pending].into_iter().find(occurs);
            alerting.state = highest.unwrap_or(AlertState::Inactive);
        }
    }
    // A template has no value yet.
    has_alerts
        || covers(matchers, |name| rule.labels.get(name).map(String::as_str).filter(|value| !value.contains("{{")))
}
