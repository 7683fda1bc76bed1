//! Lets shards evaluate aggregations, counts and whole queries on their own series: see ADR 4.
//!
//! [`evaluate`] chooses the form of the work: [`by_site`], [`moved_sites`], or plainly [`in_shards`]. [`requests`] sends the work to other
//! processes, and a [`collector`] combines the partial results, as long as the result is [`exact`]. Otherwise the work is declined, and
//! the engine selects the series instead.

mod by_site;
mod collector;
mod exact;
pub(crate) mod failed_attempts;
mod in_shards;
mod moved_sites;
mod parts;
mod requests;
mod stop;

use futures::FutureExt;
use series::{Budget, GroupOrder, QueryError, Select, ShardResult, ShardWork};

use self::by_site::evaluate_by_site;
use self::failed_attempts::FailedAttempts;
use self::in_shards::work_in_shards;
use self::moved_sites::aggregate_without_moved_sites;
use crate::heads::Heads;

/// Lets the shards do some work on a selection: see [`series::Queryable::shard_work`]. `None` if the work is declined.
pub(crate) async fn evaluate(
    heads: &Heads,
    failed_attempts: &FailedAttempts,
    select: Select,
    work: ShardWork,
    budget: Budget,
) -> Result<Option<ShardResult>, QueryError> {
    match work {
        ShardWork::BySite(query) => evaluate_by_site(heads, failed_attempts, select, query, budget).boxed().await,
        ShardWork::Aggregate(query) if query.order == GroupOrder::Any && query.scope_matchers == 0 => {
            aggregate_without_moved_sites(heads, failed_attempts, select, query, budget).boxed().await
        }
        work => work_in_shards(heads, select, work, budget).await,
    }
}
