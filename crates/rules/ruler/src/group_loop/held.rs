//! Finds the undivided rules of a group that wait for the [receivers](crate::waits::receivers).

use std::collections::BTreeMap;

use futures::TryStreamExt;
use model::{MatchOp, Matcher, TimeRange, Timestamp};
use series::{Consistency, Hints, QueryError, Select, Trace};

use crate::failure::Failure;
use crate::groups::division::Subgroup;
use crate::groups::order::Order;
use crate::reading::storage::Storage;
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
        match reads_any(selectors, &sites, now, storage).await {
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

/// Whether a selector matches a series that one of some sites had when it became late.
async fn reads_any(
    selectors: Vec<Vec<Matcher>>,
    sites: &[&AwaitedSite],
    now: Timestamp,
    storage: &Storage,
) -> Result<bool, Failure> {
    let Some(missing_since) = sites.iter().map(|site| site.missing_since).min() else { return Ok(false) };
    let range = TimeRange::inclusive(missing_since.saturating_sub(storage.lookback()), now);
    let names: Vec<String> = sites.iter().map(|site| regex_syntax::escape(&site.name)).collect();
    let of_sites = Matcher::new(MatchOp::Regex, &storage.sites.label, &names.join("|"));
    let of_sites = of_sites.map_err(|error| Failure::permanent(format!("select the pushing sites: {error}")))?;
    let failed = |error: QueryError| Failure::temporary(format!("find the series of the pushing sites: {error}"));
    let queries = storage.queries(Consistency::Bounded);
    for selector in selectors {
        let matchers = selector.into_iter().chain([of_sites.clone()]).collect();
        let select = Select { matchers, range, hints: Hints { labels_only: true, limit: 1, ..Hints::default() } };
        let budget = queries.engine.budget(queries.memory.bytes(), Trace::default());
        let mut batches = queries.storage.select(select, &budget).await.map_err(failed)?;
        while let Some(batch) = batches.try_next().await.map_err(failed)? {
            if !batch.is_empty() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
