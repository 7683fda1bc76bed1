//! Continues the alerts of rules that another ruler, or a former process, has evaluated.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt, stream};
use model::TargetId;
use rules::Rule;

use crate::failure::Failure;
use crate::group_loop::{Order, Shared};
use crate::plan::Plan;
use crate::rule_state::{RuleState, Tick};
use crate::{from_series, saved};

/// The longest time that a group waits for meta.
const LONGEST_WAIT: Duration = Duration::from_secs(5);
/// How many rules of a group are saved at once.
const CONCURRENCY: usize = 32;

/// The alerting rules of a group with their states.
fn alerting<'a>(
    plan: &'a Plan,
    states: &'a mut BTreeMap<TargetId, RuleState>,
) -> impl Iterator<Item = (&'a Rule, &'a mut RuleState)> {
    let all = plan.ids.iter().zip(&plan.group.rules);
    let rules: BTreeMap<&TargetId, &Rule> = all.filter(|(_, rule)| rule.alerting().is_some()).collect();
    states.iter_mut().filter_map(move |(id, state)| Some((*rules.get(id)?, state)))
}

/// Restores the alerts of those rules that have not done so yet. A rule for which that fails is not evaluated, and tries again.
pub(crate) async fn restore(
    plan: &Plan,
    order: &Order,
    states: &mut BTreeMap<TargetId, RuleState>,
    tick: Tick,
    shared: &Shared,
) {
    if !states.values().any(RuleState::needs_restoring) {
        return;
    }
    let waiting: Vec<_> = alerting(plan, states).filter(|(_, state)| state.needs_restoring()).collect();
    let state = shared.state.with_limit(order.group.interval.min(LONGEST_WAIT));
    let rules: Vec<&Rule> = waiting.iter().map(|(rule, _)| *rule).collect();
    let found = saved::read(rules.into_iter(), &state, &shared.tenant).await;
    let queries = from_series::queries(shared);
    let restore_rule = async |rule: &Rule, state: &mut RuleState| {
        let found = found.as_ref().map_err(|error| Failure::temporary(error.to_string()))?;
        if let Some(mut loaded) = saved::load(found, rule, order, tick.at.tick_ms, shared) {
            if loaded.alerts.has_unnamed() {
                let _permit = shared.permits.acquire().await;
                match from_series::restore(rule, order, tick.at, shared, &queries).await {
                    Ok(of_series) => loaded.alerts.name_like(of_series),
                    Err(error) => tracing::warn!(
                        rule = rule.name,
                        %error,
                        "can't read the labels of saved alerts; those that have ended will expire in Alertmanager"
                    ),
                }
            }
            state.resume(loaded);
        } else if found.upgraded_ago.is_some_and(|ago| ago <= shared.outage_tolerance)
            || order.configured.has_twin(rule)
        {
            // Earlier releases have left only series, and the key of a rule with a twin changes with its expression.
            let _permit = shared.permits.acquire().await;
            state.restore_from_series(rule, order, tick.at, shared, &queries).await?;
        } else {
            state.begin_without_alerts();
        }
        Ok::<(), Failure>(())
    };
    let work: Vec<_> = waiting.into_iter().map(|(rule, state)| restore_rule(rule, state)).collect();
    if let Some(error) = join_all(work).await.into_iter().find_map(Result::err) {
        tracing::warn!(file = plan.group.file, group = plan.group.name, %error, "can't restore the state of alerts");
    }
}

/// Saves the alerts of the rules that were evaluated at a tick. What fails is saved with the next one.
pub(crate) async fn save(
    plan: &Plan,
    order: &Order,
    states: &mut BTreeMap<TargetId, RuleState>,
    tick: Tick,
    shared: &Shared,
) {
    if !states.values().any(RuleState::has_something_to_save) {
        return;
    }
    let saving = async {
        if !shared.state.is_replicated().await? {
            return Ok(());
        }
        let work: Vec<_> = alerting(plan, states).map(|(rule, state)| state.save(rule, tick, order, shared)).collect();
        let outcomes: Vec<_> = stream::iter(work).buffer_unordered(CONCURRENCY).collect().await;
        outcomes.into_iter().collect()
    };
    let limit = LONGEST_WAIT.min(order.group.interval / 2);
    let error = match shared.clock.timeout(limit, saving).await {
        Some(Ok::<(), shared_state::StateError>(())) => return,
        Some(Err(error)) => error.to_string(),
        None => format!("meta has not answered within {limit:?}"),
    };
    tracing::warn!(file = plan.group.file, group = plan.group.name, error, "can't save the state of alerts");
}
