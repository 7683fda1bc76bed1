//! Finds out whether a rule reads series of some late sites.

use std::ops::Range;

use futures::TryStreamExt;
use model::{MatchOp, Matcher, TimeRange, Timestamp};
use series::{Consistency, Hints, QueryError, Select, Trace};

use super::storage::Storage;
use crate::failure::Failure;

/// Whether a selector matches a series that one of some sites had during an outage, or when the outage began.
pub(crate) async fn reads_any(
    selectors: Vec<Vec<Matcher>>,
    sites: &[&str],
    outage: Range<Timestamp>,
    storage: &Storage,
) -> Result<bool, Failure> {
    let range = TimeRange::inclusive(outage.start.saturating_sub(storage.lookback()), outage.end);
    let names: Vec<String> = sites.iter().copied().map(regex_syntax::escape).collect();
    let of_sites = Matcher::new(MatchOp::Regex, &storage.sites.label, &names.join("|"));
    let of_sites = of_sites.map_err(|error| Failure::permanent(format!("select the late sites: {error}")))?;
    let failed = |error: QueryError| Failure::temporary(format!("find the series of the late sites: {error}"));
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
