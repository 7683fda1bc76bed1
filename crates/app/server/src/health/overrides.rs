//! Finds the scraped series that have their own value for an external label of their ring.

use std::collections::BTreeSet;

use proto::health::Check;
use scraper::PoolTargets;

use super::found::Found;

/// Meta keeps 300 characters of a problem.
const NAMED_METRICS: usize = 4;

pub(super) fn of_overrides(pools: &[PoolTargets], found: &mut Found) {
    let mut labels = BTreeSet::new();
    // The first metric of each job comes before the second of any.
    let mut examples = BTreeSet::new();
    for pool in pools {
        let owned = pool.active.iter().filter(|target| target.is_owned);
        let (metrics, of_job): (BTreeSet<&str>, BTreeSet<&str>) =
            owned.flat_map(|target| target.status.overrides.iter()).unzip();
        labels.extend(of_job);
        examples.extend(metrics.into_iter().enumerate());
    }
    if labels.is_empty() {
        return;
    }
    let metrics: BTreeSet<&str> = examples.into_iter().map(|(_, metric)| metric).take(NAMED_METRICS).collect();
    let text = format!(
        "needs --scrape.enforce-external-labels: the rules of its site miss the series with their own label {}, such as {}",
        Vec::from_iter(labels).join(" or "),
        Vec::from_iter(metrics).join(", ")
    );
    found.add(Check::ExternalLabelsOverridden, "labels", text);
}
