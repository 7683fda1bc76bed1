//! Finds the undivided rules of a group that wait for the [receivers](crate::waits::receivers).

use std::collections::BTreeMap;

use crate::failure::Failure;
use crate::groups::division::Subgroup;
use crate::groups::order::Order;
use crate::reading::late_sites::reads_any;
use crate::services::Services;
use crate::time::wall_time;
use crate::waits::receivers::AwaitedSite;

/// The positions of the rules that can't be evaluated for the rest, each with the cause.
pub(super) async fn held_rules(order: &Order, services: &Services) -> BTreeMap<usize, Failure> {
    let group = &order.group;
    let storage = &services.storage;
    // Without storage, these rules fail in any case.
    if group.rules.iter().all(|rule| rule.undivided.is_none()) || storage.outage.cause().is_some() {
        return BTreeMap::new();
    }
    let awaited = services.receivers.awaited_sites(&services.sites.now()).await;
    if awaited.is_empty() {
        return BTreeMap::new();
    }
    let (rules, now) = (order.configured.rules_beside(group, &Subgroup::Rest), wall_time(&services.clock));
    let inputs = rules.selectors_of(group).into_iter().zip(rules.input_delays(group)).enumerate();
    let mut held = BTreeMap::new();
    for (position, (selectors, delay)) in inputs.filter(|(at, _)| group.rules[*at].undivided.is_some()) {
        // The recordings that the rule reads have no results until they have had a tick after the site's return.
        let is_missing = |site: &&AwaitedSite| site.returned_at.is_none_or(|time| now < time.saturating_add(*delay));
        let sites: Vec<&AwaitedSite> = awaited.iter().filter(is_missing).collect();
        let Some(missing_since) = sites.iter().map(|site| site.missing_since).min() else { continue };
        let names: Vec<&str> = sites.iter().map(|site| &*site.name).collect();
        match reads_any(selectors, &names, missing_since..now, storage).await {
            Ok(false) => {}
            Ok(true) => {
                services.receivers.has_held_rule.notify_one();
                held.insert(
                    position,
                    Failure::temporary("pushing sites have not delivered since the receivers stopped"),
                );
            }
            Err(failure) => drop(held.insert(position, failure)),
        }
    }
    held
}
