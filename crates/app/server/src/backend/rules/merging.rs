//! Makes one status of a group from those of several rulers.

use api::{AlertState, Rule, RuleGroup, RuleHealth};

/// Adds the status that another ruler has. Unless both evaluate the group for some sites, the newer one counts.
pub(super) fn add(known: &mut RuleGroup, other: RuleGroup) {
    let names = |group: &RuleGroup| group.rules.iter().map(|rule| rule.name.clone()).collect::<Vec<_>>();
    if known.site_sets.is_empty() || other.site_sets.is_empty() || names(known) != names(&other) {
        let rank = |group: &RuleGroup| (!group.site_sets.is_empty(), group.last_evaluation);
        if known.name.is_empty() || rank(&other) > rank(known) {
            *known = other;
        }
        return;
    }
    known.site_sets.extend(other.site_sets);
    known.site_sets.sort_by(|a, b| a.ruler.cmp(&b.ruler));
    known.evaluation_time = known.evaluation_time.max(other.evaluation_time);
    known.last_evaluation = known.last_evaluation.max(other.last_evaluation);
    known.rules.iter_mut().zip(other.rules).for_each(|(rule, other)| add_rule(rule, other));
}

fn add_rule(known: &mut Rule, other: Rule) {
    if known.health == RuleHealth::Unknown || other.health == RuleHealth::Err {
        known.health = other.health;
    }
    let errors = [std::mem::take(&mut known.last_error), other.last_error];
    known.last_error = errors.into_iter().filter(|error| !error.is_empty()).collect::<Vec<_>>().join("; ");
    if known.warnings.is_empty() {
        known.warnings = other.warnings;
    }
    known.omitted_results.extend(other.omitted_results);
    known.evaluation_time = known.evaluation_time.max(other.evaluation_time);
    known.last_evaluation = known.last_evaluation.max(other.last_evaluation);
    let (Some(known), Some(other)) = (&mut known.alerting, other.alerting) else { return };
    known.state = std::cmp::max_by_key(known.state, other.state, |state| match state {
        AlertState::Unknown => 0,
        AlertState::Inactive => 1,
        AlertState::Pending => 2,
        AlertState::Firing => 3,
    });
    let alerts = known.alerts.get_or_insert_default();
    alerts.extend(other.alerts.into_iter().flatten());
    // Two rulers evaluate a site during its hand-over.
    alerts.sort_by(|a, b| a.labels.cmp(&b.labels));
    alerts.dedup_by(|a, b| a.labels == b.labels);
}
