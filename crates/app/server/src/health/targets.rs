//! Names the targets of this scraper whose pages, series or samples are not stored.

use std::collections::HashSet;

use proto::health::Check;
use scraper::{Merging, PoolTargets, ScrapeStatus};
use tenant_settings::GROWTH_CLAUSE;

use super::found::Found;
use super::identity::shown_error;

/// Finds the targets whose series are refused, apart from those of a tenant at its limit and those of the culprit of a label
/// explosion. The ingesters report these two.
pub(super) fn of_refused_series(pools: &[PoolTargets], found: &mut Found) {
    fn reason(status: &ScrapeStatus) -> Option<&str> {
        status.refused_series.reasons_of_cluster().find(|reason| !reason.contains(GROWTH_CLAUSE))
    }
    add_jobs(pools, Check::SeriesRefused, "loses series of", reason, found);
}

/// Finds the targets whose last scrape has failed for lack of memory.
pub(super) fn of_memory(pools: &[PoolTargets], found: &mut Found) {
    fn reason(status: &ScrapeStatus) -> Option<&str> {
        status.lacks_memory.then_some(&status.last_error)
    }
    add_jobs(pools, Check::ScrapeLimitHit, "fails to scrape", reason, found);
}

/// Whether the last scrape of any target has failed for lack of memory.
pub(super) fn lack_memory(pools: &[PoolTargets]) -> bool {
    pools.iter().flat_map(|pool| &pool.active).any(|target| target.is_owned && target.status.lacks_memory)
}

/// Finds the targets whose last scrape had samples that were rejected.
pub(super) fn of_rejected_samples(pools: &[PoolTargets], found: &mut Found) {
    add_jobs(pools, Check::SamplesRejected, "drops samples of", |status| status.rejected_samples.reason(), found);
}

/// Finds the targets with series that an entry of `drop_series` is not applied to.
pub(super) fn of_unapplied_entries(pools: &[PoolTargets], found: &mut Found) {
    fn reason(status: &ScrapeStatus) -> Option<&str> {
        status.unapplied_entry.as_deref().filter(|_| status.last_error.is_empty())
    }
    add_jobs(pools, Check::EntryNotApplied, "keeps series of", reason, found);
}

/// Finds the jobs in which the relabelling of a tenant gives two targets the same series. Shards need not reject any of their samples.
pub(super) fn of_merged_series(pools: &[PoolTargets], found: &mut Found) {
    let mut written = HashSet::new();
    for PoolTargets { scrape_pool: job, active, .. } in pools {
        let owned = active.iter().filter(|it| it.is_owned);
        let mut merging = owned.filter_map(|it| Some((&it.target.tenant, it.status.merging.as_ref()?)));
        if let Some((_, Merging { advice, .. })) = merging.find(|(tenant, it)| !written.insert((*tenant, &it.series))) {
            let text = format!("mixes the series of the targets of job {job}: {advice}");
            found.add(Check::SamplesRejected, &format!("merged {job}"), shown_error(&text));
        }
    }
}

/// Adds a problem for each job with targets that have a reason. It names the first such target, and counts the others.
fn add_jobs(
    pools: &[PoolTargets],
    check: Check,
    verb: &str,
    reason_of: fn(&ScrapeStatus) -> Option<&str>,
    found: &mut Found,
) {
    for PoolTargets { scrape_pool: job, active, .. } in pools {
        let owned = active.iter().filter(|target| target.is_owned);
        let mut affected = owned.filter_map(|target| Some((&target.target, reason_of(&target.status)?)));
        let Some((target, reason)) = affected.next() else { continue };
        let others = match affected.count() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        let instance = target.labels.value("instance");
        found.add(check, job, shown_error(&format!("{verb} target {instance}{others} of job {job}: {reason}")));
    }
}
