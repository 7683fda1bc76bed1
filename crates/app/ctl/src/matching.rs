//! Counts the series that a selector matches, for previews.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use futures::TryStreamExt;
use model::{Labels, Selector, TenantId, TimeRange};
use querier::Querier;
use series::{Budget, Consistency, Hints, Select};

/// The series of a selector that pass none of the earlier ones and have samples in a range, by metric: their number, and the first one.
pub(crate) async fn matching(
    querier: &Querier,
    tenant: &TenantId,
    selector: &Selector,
    earlier: &[Selector],
    range: TimeRange,
) -> Result<BTreeMap<String, (u64, Labels)>> {
    let storage = querier.storage(tenant, Consistency::Strong);
    let mut metrics = BTreeMap::new();
    let select = Select { matchers: selector.0.clone(), range, hints: Hints { labels_only: true, ..Hints::default() } };
    let unread = || format!("look for the series of {selector}");
    let mut series = storage.select(select, &Budget::unlimited()).await.with_context(unread)?;
    while let Some(batch) = series.try_next().await.with_context(unread)? {
        for series in batch.into_iter().filter(|it| !earlier.iter().any(|earlier| earlier.matches(&it.labels))) {
            metrics.entry(series.labels.metric().to_owned()).or_insert((0, series.labels)).0 += 1;
        }
    }
    Ok(metrics)
}
