//! The metadata that a caller may see.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use model::{METRIC_NAME, Metadata, TimeRange, Timestamp};
use series::{LabelQuery, QueryError};

use crate::app::App;
use crate::backend::{MetadataByMetric, Scope};
use crate::caller::Caller;

/// Series with a sample in this time count, which is about that of a Prometheus head.
const SPAN: Duration = Duration::from_secs(3 * 3600);
/// What the names of series may have after that of their family.
const SUFFIXES: [&str; 7] = ["_total", "_bucket", "_sum", "_count", "_gsum", "_gcount", "_info"];

/// The metadata of a metric, or of all metrics, from all tenants of the caller, as far as the caller may see them.
pub(crate) async fn metadata_of(
    app: &App,
    caller: &Caller,
    metric: Option<&str>,
) -> Result<MetadataByMetric, QueryError> {
    let mut metadata = MetadataByMetric::new();
    let keep = |found: MetadataByMetric| {
        let mut bytes = 0;
        for (metric, found) in found {
            let name_bytes = metric.len();
            let known = metadata.entry(metric).or_default();
            bytes += found.difference(known).map(|new| name_bytes + size_bytes(new)).sum::<usize>();
            known.extend(found);
        }
        bytes
    };
    caller.ask_each(app, Scope::Cluster, |tenant| app.backend.metadata(tenant, metric), keep).await?;
    visible(app, caller, metadata).await
}

pub(crate) fn size_bytes(metadata: &Metadata) -> usize {
    size_of::<Metadata>() + metadata.help.len() + metadata.unit.len()
}

/// Metadata have no labels. A user sees those of the families of which they can read a series.
async fn visible(app: &App, caller: &Caller, mut all: MetadataByMetric) -> Result<MetadataByMetric, QueryError> {
    if caller.matchers().is_empty() || all.is_empty() {
        return Ok(all);
    }
    let range = TimeRange::inclusive(app.now().saturating_sub(SPAN), Timestamp::MAX);
    let turn = caller.turn(app).await?;
    let query = LabelQuery { matchers: Arc::default(), range, limit: 0, budget: caller.budget(app, &turn) };
    let names = app.in_time(caller.storage(app).label_values(METRIC_NAME, query)).await?;
    let families = names.iter().flat_map(|name| SUFFIXES.iter().filter_map(|it| name.strip_suffix(it)).chain([name]));
    let families: BTreeSet<&str> = families.collect();
    all.retain(|family, _| families.contains(&**family));
    Ok(all)
}
