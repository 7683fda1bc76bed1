//! Evaluates the rules of a group for its subgroups at the present tick.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use rules::Rule;
use series::Consistency;
use telemetry::Span;
use tokio::sync::Semaphore;

use super::held::held_rules;
use super::subgroups::Subgroups;
use crate::failure::Failure;
use crate::groups::division::Subgroup;
use crate::groups::order::Order;
use crate::groups::schedule::Tick;
use crate::reading::sets::SetQueries;
use crate::reading::sizing::Sizing;
use crate::services::Services;
use crate::state::rule_state::{Input, RuleState, Turn};
use crate::status::Health;

/// One rule in all subgroups that are evaluated.
struct Column<'a> {
    states: Vec<&'a mut RuleState>,
    sizing: &'a mut Sizing,
}

/// What the rules of a stage have in common.
#[derive(Clone, Copy)]
struct Stage<'a> {
    order: &'a Order,
    tick: Tick,
    services: &'a Arc<Services>,
    places: &'a Semaphore,
}

/// Returns the subgroups for which storage was unavailable.
pub(crate) async fn evaluate(
    subgroups: &mut Subgroups,
    chosen: &BTreeSet<Subgroup>,
    order: &Order,
    tick: Tick,
    services: &Arc<Services>,
) -> BTreeSet<Subgroup> {
    let Subgroups { plan, states, sizings, .. } = subgroups;
    let mut columns: Vec<Column<'_>> = sizings.iter_mut().map(|sizing| Column { states: Vec::new(), sizing }).collect();
    for (id, state) in
        states.iter_mut().filter(|(subgroup, _)| chosen.contains(subgroup)).flat_map(|(_, it)| &mut it.rules)
    {
        columns[plan.positions[id]].states.push(state);
    }
    let group = &plan.group;
    let queries_of = |consistency, metrics| {
        let mut whole = services.storage.queries_of_group(group, consistency, metrics);
        whole.is_spared = services.storage.outage.spares(group.scope.get(&services.sites.label));
        SetQueries::new(whole, &order.division, Some(&plan.repeated))
    };
    let bounded = queries_of(Consistency::Bounded, plan.metrics.clone());
    // Only a few rules of a group queue for the tenant's permits, so that a small group does not wait for all of a large one.
    let places = Semaphore::new(services.permits.present.count);
    let held = if chosen.contains(&Subgroup::Rest) { held_rules(order, services).await } else { BTreeMap::new() };
    // For each rule, the subgroups for which storage was unavailable.
    let mut incomplete = vec![Vec::<Subgroup>::new(); group.rules.len()];
    for (number, members) in plan.stages.iter().enumerate() {
        // The next stage waits for these results.
        let is_last = number + 1 == plan.stages.len();
        let tick = if is_last { tick.with_scrapes() } else { tick };
        // A strong read costs a round trip between replicas. Only rules that read results of this tick need one.
        let has_results = |at: &usize| columns[*at].states.iter().any(|state| !state.is_idle());
        let readers: BTreeSet<usize> =
            members.iter().copied().filter(|at| plan.inputs[*at].iter().any(has_results)).collect();
        let strong =
            queries_of(Consistency::Strong, rules::selected_metrics(readers.iter().map(|at| &group.rules[*at])));
        let stage = Stage { order, tick, services, places: &places };
        let work = columns.iter_mut().enumerate().filter(|(at, _)| members.binary_search(at).is_ok());
        let work = work.map(|(at, column)| {
            let queries = if readers.contains(&at) { &strong } else { &bounded };
            let rule = &group.rules[at];
            let span = Span::root("rule", None).with("name", &rule.name).with("group", &group.name);
            // A failure holds up only the rules that depend on it: a rule over a month fails without the bucket, and others need none.
            let mut blocked =
                blocked_by(plan.prerequisites[at].iter().flat_map(|earlier| &incomplete[*earlier]), services);
            blocked.extend(held.get(&at).map(|failure| (Subgroup::Rest, failure.clone())));
            span.with("tenant", &services.storage.tenant).run(column.evaluate(rule, stage, queries, blocked))
        });
        let failed = join_all(work.collect::<Vec<_>>()).await;
        for (at, subgroups) in members.iter().zip(failed) {
            incomplete[*at] = subgroups;
        }
    }
    incomplete.into_iter().flatten().collect()
}

/// The failures of a rule in the subgroups in which storage was unavailable to one of its prerequisites. The rule would store results
/// that are based on those of the previous tick.
fn blocked_by<'a>(subgroups: impl Iterator<Item = &'a Subgroup>, services: &Services) -> BTreeMap<Subgroup, Failure> {
    let outage = &services.storage.outage;
    // The queries of the other subgroups fail with the cause of the outage.
    let readable = subgroups.filter(|subgroup| outage.cause().is_none() || outage.spares(subgroup.site()));
    let failure = || Failure::temporary("storage was unavailable for an earlier rule of the group");
    readable.map(|subgroup| (subgroup.clone(), failure())).collect()
}

impl Column<'_> {
    /// Returns the subgroups for which storage was unavailable. The rule fails for the `blocked` subgroups without a query.
    async fn evaluate(
        &mut self,
        rule: &Rule,
        stage: Stage<'_>,
        queries: &SetQueries,
        blocked: BTreeMap<Subgroup, Failure>,
    ) -> Vec<Subgroup> {
        let Stage { order, tick, services, places } = stage;
        if services.import.holds_back(rule, &order.group, tick) {
            self.states.iter_mut().for_each(|state| state.wait_for_import(rule, &order.group, tick, services));
            return Vec::new();
        }
        let started = services.clock.now();
        let asking = self.states.iter().filter(|state| state.needs_result(tick)).map(|state| state.subgroup());
        let asking: Vec<Subgroup> = asking.filter(|subgroup| !blocked.contains_key(subgroup)).cloned().collect();
        let mut found = BTreeMap::new();
        if asking.len() > 1 {
            let _place = places.acquire().await.expect("the semaphore is never closed");
            let _permit = services.permits.present.acquire().await;
            found = self.sizing.evaluate(queries, rule, &order.group, tick.at, &asking).await;
        }
        found.extend(blocked.into_iter().map(|(subgroup, failure)| (subgroup, Err(failure))));
        let work = self.states.iter_mut().map(|state| {
            let input = Input { queries, found: found.remove(state.subgroup()) };
            state.evaluate(rule, Turn { order, tick, started, places }, services, input)
        });
        let outcomes = join_all(work.collect::<Vec<_>>()).await;
        let states = || self.states.iter().zip(&outcomes);
        let fails_in_rest = states().any(|(state, is_complete)| {
            *is_complete && *state.subgroup() == Subgroup::Rest && state.status.health == Health::Bad
        });
        if fails_in_rest && order.is_divisible && rule.undivided.is_none() {
            services.sites.suspect(rules::selected_metrics([rule]));
        }
        states().filter(|(_, is_complete)| !**is_complete).map(|(state, _)| state.subgroup().clone()).collect()
    }
}
