//! The metadata of a user with matchers.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use model::{METRIC_NAME, TimeRange, Timestamp};
use series::{LabelQuery, QueryError};

use crate::app::App;
use crate::backend::MetadataByMetric;
use crate::caller::Caller;

/// Series with a sample in this time count, which is about that of a Prometheus head.
const SPAN: Duration = Duration::from_secs(3 * 3600);
/// What the names of series may have after that of their family.
const SUFFIXES: [&str; 7] = ["_total", "_bucket", "_sum", "_count", "_gsum", "_gcount", "_info"];

/// Metadata have no labels. A user sees those of the families of which they can read a series.
pub(crate) async fn visible(
    app: &App,
    caller: &Caller,
    mut all: MetadataByMetric,
) -> Result<MetadataByMetric, QueryError> {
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
