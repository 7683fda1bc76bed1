//! Stores the results of rules.
//!
//! A query about a site needs every shard that has a series with the site's label. So each series is stored in the shards of the site
//! that it names, whichever subgroup has computed it: docs/adr/0024-sites-in-shards.md.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use membership::WorkerRing;
use model::{Labels, STALE_NAN, TargetId, TenantId, Value};
use row_writer::{ComputedSeries, ComputedTick, Sink, Stored};
use stdx::Clock;

use crate::failure::Failure;
use crate::groups::ids::derived_id;
use crate::groups::schedule::Tick;
use crate::sites::{MOST_SITES, is_site};
use crate::time::milliseconds;
use crate::waits::outage::Outage;

/// Writes the series of one tenant.
pub(crate) struct ResultWriter {
    /// The name of this ruler.
    pub(crate) name: String,
    /// Identifies this process in its results; not 0.
    pub(crate) process: u64,
    pub(crate) tenant: TenantId,
    /// The label that names the site of a series.
    pub(crate) site_label: String,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) outage: Arc<Outage>,
    pub(crate) clock: Clock,
}

/// The rows that have the results of a rule in one subgroup, or the progress of a group.
#[derive(Debug)]
pub(crate) struct ResultTarget {
    id: TargetId,
    /// The process that the rows name; 0: none.
    process: u64,
    /// The row of the series that no row of a site has.
    main: ComputedSeries,
    /// A row for each site that the last results have named; `None`: `main` has all series, because they are from one site or ring.
    of_sites: Option<BTreeMap<String, ComputedSeries>>,
}

impl ResultTarget {
    /// Names a process in the rows, so that the process can tell its own repeated records from those of another one.
    pub(crate) fn written_by(self, process: u64) -> Self {
        Self { process, main: self.main.written_by(process), ..self }
    }

    /// Stores all series in one row, in the shards of `site`.
    pub(crate) fn in_one_row(self, site: Option<&str>) -> Self {
        Self { main: self.main.of_site(site), of_sites: None, ..self }
    }

    /// Places the series as another target does.
    pub(crate) fn placed_like(self, other: &Self) -> Self {
        if other.is_split() { self } else { self.in_one_row(other.main.site()) }
    }

    /// Whether the series of each site get a row of their own.
    pub(crate) fn is_split(&self) -> bool {
        self.of_sites.is_some()
    }

    /// Whether the last results were all empty, so that nothing more is sent for empty ones.
    pub(crate) fn has_ended(&self) -> bool {
        self.main.has_ended() && self.of_sites.iter().flat_map(BTreeMap::values).all(ComputedSeries::has_ended)
    }

    /// Forgets what the shards have: the next result is sent with everything that they may need.
    pub(crate) fn forget(&mut self) {
        self.main.forget();
        self.of_sites.iter_mut().flat_map(BTreeMap::values_mut).for_each(ComputedSeries::forget);
    }

    /// Drops the rows of the other sites, without ending their series.
    pub(crate) fn keep_sites(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.of_sites.iter_mut().for_each(|rows| rows.retain(|site, _| is_kept(site)));
    }
}

impl ResultWriter {
    /// A target that gives the series of each site a row of their own.
    pub(crate) fn target(&self, id: TargetId) -> ResultTarget {
        ResultTarget { id, process: 0, main: self.row(id), of_sites: Some(BTreeMap::new()) }
    }

    fn row(&self, id: TargetId) -> ComputedSeries {
        ComputedSeries::new(WorkerRing::Rulers.name(), self.tenant.clone(), id)
    }

    /// Makes sure that a target has a row for a site. Returns false if the series of that site belong in the main row.
    pub(crate) fn add_site(&self, target: &mut ResultTarget, site: &str) -> bool {
        let Some(rows) = &mut target.of_sites else { return false };
        if rows.contains_key(site) {
            return true;
        }
        let gets_row = is_site(site) && rows.len() < MOST_SITES;
        if gets_row {
            let row = self.row(derived_id(target.id, &format!("results of {site}")));
            rows.insert(site.to_owned(), row.written_by(target.process).of_site(Some(site)));
        }
        gets_row
    }

    /// Stores the series of one tick. The series of the last tick that are missing in it end.
    pub(crate) async fn store(
        &self,
        target: &mut ResultTarget,
        mut series: Vec<(Labels, Value)>,
        tick: Tick,
    ) -> Result<Stored, Failure> {
        let mut by_site: BTreeMap<String, Vec<_>> = BTreeMap::new();
        if target.is_split() {
            for own in series.extract_if(.., |(labels, _)| self.add_site(target, labels.value(&self.site_label))) {
                by_site.entry(own.0.value(&self.site_label).to_owned()).or_default().push(own);
            }
        }
        let Some(of_sites) = target.of_sites.as_mut().filter(|rows| !rows.is_empty()) else {
            return self.store_row(&mut target.main, series, tick).await;
        };
        let mut rows = vec![(&mut target.main, series)];
        rows.extend(of_sites.iter_mut().map(|(site, row)| (row, by_site.remove(site).unwrap_or_default())));
        // Two rulers may each be the first for some rows. The first row with series decides for all.
        let deciding = rows.iter().position(|(_, series)| !series.is_empty());
        let storing: Vec<_> = rows.into_iter().map(|(row, series)| self.store_row(row, series, tick)).collect();
        let outcomes = join_all(storing).await;
        of_sites.retain(|_, row| !row.has_ended());
        // The catch-up repeats the tick only after a temporary failure.
        let failures = outcomes.iter().filter_map(|outcome| outcome.as_ref().err());
        if let Some(failure) = failures.min_by_key(|failure| !failure.is_temporary) {
            return Err(failure.clone());
        }
        let mut stored: Vec<Stored> = outcomes.into_iter().flatten().collect();
        let deciding = deciding.or_else(|| stored.iter().position(|row| row.is_of_other_writer));
        Ok(stored.swap_remove(deciding.unwrap_or(0)))
    }

    async fn store_row(
        &self,
        target: &mut ComputedSeries,
        series: Vec<(Labels, Value)>,
        tick: Tick,
    ) -> Result<Stored, Failure> {
        let at = ComputedTick {
            tick_ms: tick.at.tick_ms,
            timestamp_ms: tick.at.time_ms,
            interval_ms: milliseconds(tick.interval),
            owner_epoch: tick.owner_epoch,
        };
        // During an outage, a shard without a leader must not take the time of the sites that can be evaluated.
        let share = if self.outage.cause().is_some() { 4 } else { 1 };
        let limit = Duration::from_millis(milliseconds(tick.interval).unsigned_abs() / share);
        // A rule has a future for each site, which would otherwise have room for this one several times.
        let storing = Box::pin(target.store_within(&self.sink, at, series, tick.may_wait));
        let Some(stored) = self.clock.timeout(limit, storing).await else {
            target.forget();
            return Err(Failure::temporary(format!("storing the result took longer than {limit:?}")));
        };
        let stored = stored?;
        match &stored.refused {
            Some((count, why)) => Err(Failure::permanent(format!("{count} series were refused: {why}"))),
            None if stored.rejected > 0 => {
                let what = format!("{} samples were rejected: out of order, too old or duplicate", stored.rejected);
                Err(Failure::permanent(what))
            }
            None => Ok(stored),
        }
    }
}

/// The staleness marker of a series.
pub(crate) fn marker(labels: Labels) -> (Labels, Value) {
    (labels, Value::Float(STALE_NAN))
}

/// Adds a staleness marker for each of some earlier series that a result lacks.
pub(crate) fn ending(mut earlier: BTreeSet<Labels>, mut result: Vec<(Labels, Value)>) -> Vec<(Labels, Value)> {
    for (labels, _) in &result {
        earlier.remove(labels);
    }
    result.extend(earlier.into_iter().map(marker));
    result
}
