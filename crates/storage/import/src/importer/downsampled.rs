//! Imports downsampled blocks, period by period. That follows the raw blocks, whose samples are preferred.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::{PERIOD_DAYS, day_range};
use model::{Labels, TenantId, TimeRange};

use super::{Importer, Work};
use crate::blocks::{DownsampledUnit, HourStage};
use crate::period::{Period, SortedPeriod};
use crate::report::range_text;
use crate::scratch::Scratch;
use crate::unit::days_of;
use crate::{Event, ImportError, Options, Progress, Target};

/// The downsampled blocks of a tenant in one period.
pub(super) struct PeriodUnits {
    tenant: TenantId,
    period: i64,
    /// The days that they touch and that the retention keeps. There is at least one.
    days: Vec<TimeRange>,
    replicas: BTreeMap<Labels, Vec<Arc<DownsampledUnit>>>,
}

impl PeriodUnits {
    fn name(&self) -> String {
        format!("{}, tenant {}", range_text(self.days[0].union(self.days[self.days.len() - 1])), self.tenant)
    }
}

impl Importer<'_> {
    /// Divides units by tenant and period, and reports their days that are older than the retention.
    pub(super) async fn wanted_periods(
        &mut self,
        units: Vec<Arc<DownsampledUnit>>,
        target: Option<&Target>,
    ) -> Result<Vec<PeriodUnits>, ImportError> {
        let mut tenants = BTreeMap::<TenantId, Vec<Arc<DownsampledUnit>>>::new();
        units.into_iter().for_each(|unit| tenants.entry(unit.tenant.clone()).or_default().push(unit));
        let mut periods = Vec::new();
        for (tenant, units) in tenants {
            let mut work = Work { tenant: tenant.clone(), ..Work::default() };
            let mut days = BTreeMap::<i64, Vec<TimeRange>>::new();
            let touched: BTreeSet<i64> =
                units.iter().flat_map(|unit| &unit.ranges).flat_map(|range| days_of(*range)).collect();
            for day in touched {
                if !self.is_expired(day, &mut work, target).await? {
                    days.entry(day.div_euclid(PERIOD_DAYS)).or_default().push(day_range(day));
                }
            }
            self.report_expired(&mut work);
            for (period, days) in days {
                let mut replicas = BTreeMap::<_, Vec<_>>::new();
                for unit in &units {
                    if unit.ranges.iter().any(|range| days.iter().any(|day| day.overlaps(*range))) {
                        replicas.entry(unit.replica.clone()).or_default().push(unit.clone());
                    }
                }
                periods.push(PeriodUnits { tenant: tenant.clone(), period, days, replicas });
            }
        }
        Ok(periods)
    }

    /// Reports what [`Self::import_period`] would do.
    pub(super) fn plan_period(&mut self, units: &PeriodUnits) {
        let windows = units.replicas.values().flatten().map(|unit| unit.windows).fold(0, u64::saturating_add);
        self.summary.days += units.days.len();
        let note = format!("{}: up to {windows} downsampled windows would become hourly aggregates", units.name());
        (self.observe)(Event::Note(note));
    }

    pub(super) async fn import_period(
        &mut self,
        units: &PeriodUnits,
        options: &Arc<Options>,
        target: &Target,
        scratch: &Scratch,
    ) -> Result<(), ImportError> {
        let period = Period { target, scratch, cpu: &self.context.cpu, tenant: &units.tenant, period: units.period };
        let read_before = self.read_samples;
        let mut replicas = Vec::new();
        for of_replica in units.replicas.values() {
            replicas.push(self.read_replica(of_replica, &units.days, options, &period).await?);
        }
        let mut stored = period.store(replicas).await?;
        let duplicates = (self.read_samples - read_before).saturating_sub(stored.comparison.total());
        match units.replicas.len() {
            1 => self.summary.repeated += duplicates,
            _ => self.summary.replicated += duplicates,
        }
        if units.replicas.values().flatten().any(|unit| unit.has_raw_replica) {
            self.summary.replicated += std::mem::take(&mut stored.comparison.conflicting).samples;
        }
        self.account(target, &units.tenant, &units.name(), &stored).await?;
        self.summary.aggregated += stored.added.samples;
        if stored.added.samples > 0 {
            self.summary.days += units.days.len();
            let note = format!("{}: {} samples are imported as hourly aggregates", units.name(), stored.added.samples);
            (self.observe)(Event::Note(note));
        } else if stored.comparison.present > 0 && stored.comparison.present == stored.comparison.total() {
            self.summary.imported_before += units.days.len();
        }
        Ok(())
    }

    async fn read_replica(
        &mut self,
        units: &[Arc<DownsampledUnit>],
        days: &[TimeRange],
        options: &Arc<Options>,
        period: &Period<'_>,
    ) -> Result<SortedPeriod, ImportError> {
        let (mut sorter, bucket) = period.scratch.hour_sorter()?;
        for unit in units {
            let mut stage = HourStage::new(unit.clone(), options.clone(), days);
            while !stage.is_done {
                (stage, sorter) =
                    self.context.cpu.run(move || stage.step(&mut sorter).map(|()| (stage, sorter))).await?;
                period.spill_if_full(&mut sorter).await?;
                let elapsed = self.context.clock.now() - self.started;
                let samples = self.read_samples + stage.read_samples;
                (self.observe)(Event::Progress(Progress { done: 0.0, samples, elapsed }));
            }
            self.read_samples += stage.read_samples;
            if let Some(damage) = stage.damage {
                self.fail(format!("{} is downsampled, and can't be read completely: {damage}", unit.name));
            }
        }
        period.finish(sorter, bucket).await
    }
}
