//! Lets shards evaluate whole queries for their sites: docs/adr/0004-push-down.md.
//!
//! The result is exact by the sites that the shards report. What is known before only avoids wasted evaluations.

use std::collections::BTreeSet;

use futures::FutureExt;
use model::MatchOp;
use series::{Budget, QueryError, Select, ShardResult, ShardWork, SiteQuery, matcher_of_values};

use super::exact::{Done, Exact};
use super::failed_attempts::{FailedAttempt, FailedAttempts, query_key};
use super::requests;
use super::stop::Stop;
use crate::cluster::data_shards;
use crate::heads::Heads;
use crate::selection::AskedShards;

enum Outcome {
    Done(Done),
    Declined,
    /// No shard has one of the metrics.
    NotAsked,
}

/// Lets each shard evaluate a query for the sites that no other shard has: see [`ShardWork::BySite`]. `None` if that is declined.
pub(crate) async fn evaluate_by_site(
    heads: &Heads,
    failed_attempts: &FailedAttempts,
    mut select: Select,
    mut asked: SiteQuery,
    budget: Budget,
) -> Result<Option<ShardResult>, QueryError> {
    let shards = &heads.router.shards;
    let key = query_key(&heads.tenant, &select, &asked.query, asked.reads_annotations);
    let Some(mut shared) = shared_sites(heads, failed_attempts, key, &select, &asked.label).await else {
        return Ok(None);
    };
    if !shared.is_empty() {
        let others = matcher_of_values(MatchOp::NotRegex, &asked.label, shared.iter().map(String::as_str));
        let Some(others) = others else { return Ok(None) };
        select.matchers = [others].into_iter().chain(select.matchers.iter().cloned()).collect();
        asked.query.restricting_matchers += 1;
    }
    let work = ShardWork::BySite(asked);
    let ask = |asked| evaluate_in(heads, asked, &select, &work, &budget).boxed();
    let last_move = |outcome: &Outcome| if let Outcome::Done(done) = outcome { done.last_move } else { 0 };
    match heads.router.read_selected(heads.selected(&select.matchers), heads.consistency, ask, last_move).await? {
        Outcome::Done(Done { result: ShardResult::BySite(mut results), .. }) => {
            let has_new = !results.shared.is_empty();
            results.shared.append(&mut shared);
            let is_wasted = results.parts.iter().flat_map(|part| &part.sites).all(|it| results.shared.contains(it));
            if has_new {
                let attempt =
                    if is_wasted { FailedAttempt::Declined } else { FailedAttempt::Shared(results.shared.clone()) };
                failed_attempts.note(key, attempt, shards.clock.now());
            }
            Ok(Some(ShardResult::BySite(results)))
        }
        Outcome::Declined => {
            failed_attempts.note(key, FailedAttempt::Declined, shards.clock.now());
            Ok(None)
        }
        Outcome::Done(_) | Outcome::NotAsked => Ok(None),
    }
}

/// The sites that the shards leave out. `None` if they are not asked at all.
async fn shared_sites(
    heads: &Heads,
    failed_attempts: &FailedAttempts,
    key: u64,
    select: &Select,
    label: &str,
) -> Option<BTreeSet<String>> {
    let shards = &heads.router.shards;
    let state = shards.client.state();
    // Replicas in this process are read without a request.
    let is_local = heads.router.local.as_ref().is_some_and(|it| data_shards(&state).into_iter().all(|id| it.has(id)));
    if label != state.site_label().as_str() || is_local {
        return None;
    }
    let mut shared = match failed_attempts.get(key, shards.clock.now()) {
        Some(FailedAttempt::Declined) => return None,
        Some(FailedAttempt::Shared(sites)) => sites,
        Some(FailedAttempt::Overlapping(_)) | None => BTreeSet::new(),
    };
    shared.append(&mut shards.sites.spread_sites(heads.selected(&select.matchers)).await?);
    Some(shared)
}

async fn evaluate_in(
    heads: &Heads,
    asked: AskedShards,
    select: &Select,
    work: &ShardWork,
    budget: &Budget,
) -> Result<Outcome, QueryError> {
    let (selections, skipped) = heads.selections(asked, select, budget).await?;
    if selections.is_empty() {
        return Ok(Outcome::NotAsked);
    }
    let running = async {
        let exact = Exact::new(&heads.router.shards.client, &heads.tenant, select, &skipped, &heads.dropped)?;
        let result = requests::run(&heads.router.shards, &selections, work, &exact).await?;
        Ok(exact.done(result))
    };
    match running.await {
        Ok(done) => Ok(Outcome::Done(done)),
        Err(Stop::Declined) => Ok(Outcome::Declined),
        Err(Stop::Failed(error)) => Err(error),
    }
}
