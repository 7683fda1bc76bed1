//! Carries out a plan, tenant by tenant and day by day.

mod downsampled;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use compactor::Verdict;
use go_compat::{Decimals, format_rfc3339};
use model::{TenantId, TimeRange};
use stdx::Instant;

use crate::day::{Day, DayError, Stored};
use crate::error::failed;
use crate::receipts::day_keys;
use crate::replicas::Replicas;
use crate::report::{day_text, range_text, tally_text};
use crate::scratch::Scratch;
use crate::stage::{Sink, Stage};
use crate::unit::{Unit, days_of, range_of, share};
use crate::{
    Context, DayOutcome, DayReport, Event, ImportError, Options, Plan, Progress, REVIVAL_NOTE, Summary, Target,
    reasons_of,
};

/// Carries out a plan.
pub struct Importer<'a> {
    context: &'a Context,
    observe: &'a mut (dyn FnMut(Event) + Send),
    summary: Summary,
    started: Instant,
    read_samples: u64,
    /// The weights of all units that are read, and of the finished ones.
    total_weight: f64,
    finished_weight: f64,
    /// Whether the note about deleted series is given.
    has_warned: bool,
}

/// The units of a tenant, and what is known about their days.
#[derive(Default)]
struct Work {
    tenant: TenantId,
    /// In the order of their start.
    units: Vec<Unit>,
    /// The key of each day that consists of intact blocks.
    keys: BTreeMap<i64, u128>,
    /// The days that are not read.
    skipped: BTreeSet<i64>,
    /// The days that are older than the retention, and are not reported as a failure yet.
    expired: BTreeSet<i64>,
}

impl<'a> Importer<'a> {
    /// An importer that tells `observe` what happens.
    pub fn new(context: &'a Context, observe: &'a mut (dyn FnMut(Event) + Send)) -> Self {
        let started = context.clock.now();
        Self {
            context,
            observe,
            summary: Summary::default(),
            started,
            read_samples: 0,
            total_weight: 0.0,
            finished_weight: 0.0,
            has_warned: false,
        }
    }

    /// Imports the samples. If the future is dropped, the days that are reported stay imported.
    ///
    /// # Errors
    /// If the source or the cluster fails. Samples that are left out are no error: see [`Summary::failures`].
    pub async fn run(mut self, mut plan: Plan, target: &Target) -> Result<Summary, ImportError> {
        let scratch = Scratch::new(self.context)?;
        let downsampled = std::mem::take(&mut plan.downsampled);
        let (options, works) = self.prepare(plan, Some(target), &scratch).await?;
        for mut work in works {
            let mut replicas = Replicas::new(&scratch, self.context.cpu.clone());
            let mut units = std::mem::take(&mut work.units).into_iter().peekable();
            while let Some(unit) = units.next() {
                let sink = Sink::Sorter(replicas.take(&unit.replica).await?);
                let read = self.read(unit, &options, &mut work, sink, &scratch).await?;
                let Sink::Sorter(sorter) = read else { unreachable!("`read` returns the sink that it got") };
                replicas.put_back(sorter);
                let open_from = units.peek().map_or(i64::MAX, |next| *days_of(next.range).start());
                for day in replicas.days().range(..open_from) {
                    self.finish(*day, &mut replicas, &mut work, target, &scratch).await?;
                }
            }
            self.report_expired(&mut work);
        }
        for units in self.wanted_periods(downsampled, Some(target)).await? {
            self.import_period(&units, &options, target, &scratch).await?;
        }
        Ok(self.summary)
    }

    /// Reports what [`Self::run`] would do. Only sources that do not tell their size are read, and no sample is compared with the
    /// cluster. Without a target, no day counts as imported or as beyond the retention.
    ///
    /// # Errors
    /// If the source or the cluster fails.
    pub async fn dry_run(mut self, mut plan: Plan, target: Option<&Target>) -> Result<Summary, ImportError> {
        let scratch = Scratch::new(self.context)?;
        let downsampled = std::mem::take(&mut plan.downsampled);
        let (options, works) = self.prepare(plan, target, &scratch).await?;
        for mut work in works {
            let mut counts = BTreeMap::<i64, u64>::new();
            for unit in std::mem::take(&mut work.units) {
                if let Some(size) = unit.size {
                    for day in days_of(unit.range).filter(|day| !work.skipped.contains(day)) {
                        let count = counts.entry(day).or_default();
                        *count = count.saturating_add(size.times(share(range_of(day..=day), unit.range)).samples);
                    }
                    continue;
                }
                let read = self.read(unit, &options, &mut work, Sink::Counts(counts), &scratch).await?;
                let Sink::Counts(read) = read else { unreachable!("`read` returns the sink that it got") };
                counts = read;
            }
            let days = counts.keys().map(|day| range_of(*day..=*day)).reduce(TimeRange::union);
            for (day, samples) in counts {
                if !self.is_expired(day, &mut work, target).await? {
                    self.summary.stored = self.summary.stored.saturating_add(samples);
                    self.report(&work.tenant, day, DayOutcome::Planned(samples));
                }
            }
            self.report_expired(&mut work);
            if let (Some(target), Some(days)) = (target, days) {
                self.warn_of_deletions(target).await?;
                self.note_pending_deletions(target, &work.tenant, days).await?;
            }
        }
        for units in self.wanted_periods(downsampled, target).await? {
            self.plan_period(&units);
        }
        Ok(self.summary)
    }

    /// Divides the units by tenant, and finds the days of blocks that need not be read.
    async fn prepare(
        &mut self,
        plan: Plan,
        target: Option<&Target>,
        scratch: &Scratch,
    ) -> Result<(Arc<Options>, Vec<Work>), ImportError> {
        plan.notes.into_iter().for_each(|note| (self.observe)(Event::Note(note)));
        plan.failures.into_iter().for_each(|failure| self.fail(failure));
        let mut works = Vec::<Work>::new();
        for unit in plan.units {
            match works.last_mut() {
                Some(work) if work.tenant == unit.tenant => work.units.push(unit),
                _ => works.push(Work { tenant: unit.tenant.clone(), units: vec![unit], ..Work::default() }),
            }
        }
        let cpu = &self.context.cpu;
        for work in &mut works {
            for (day, key) in day_keys(&work.units, &plan.options) {
                work.keys.extend(key.map(|key| (day, key)));
                if self.is_expired(day, work, target).await? {
                    work.skipped.insert(day);
                } else if let Some(target) = target
                    && (Day { target, scratch, cpu, tenant: &work.tenant, day, key }).is_confirmed().await?
                {
                    work.skipped.insert(day);
                    self.report(&work.tenant, day, DayOutcome::AlreadyImported);
                }
            }
            self.report_expired(work);
            work.units.retain(|unit| wanted_range(unit, &work.skipped).is_some());
            self.total_weight += work.units.iter().map(|unit| weight(unit, &work.skipped)).sum::<f64>();
        }
        self.started = self.context.clock.now();
        Ok((Arc::new(plan.options), works))
    }

    /// Whether the retention would remove a day at once. Such a day is reported.
    async fn is_expired(&mut self, day: i64, work: &mut Work, target: Option<&Target>) -> Result<bool, ImportError> {
        let Some(target) = target else { return Ok(false) };
        let verdict = target.destination.verdict(&work.tenant, day).await.map_err(failed("ask the cluster"))?;
        if verdict == Verdict::BeyondRetention {
            work.expired.insert(day);
            self.report(&work.tenant, day, DayOutcome::BeyondRetention);
        }
        Ok(verdict == Verdict::BeyondRetention)
    }

    /// Reports the days that are older than the retention as one failure.
    fn report_expired(&mut self, work: &mut Work) {
        let expired = std::mem::take(&mut work.expired);
        let (Some(first), Some(last)) = (expired.first(), expired.last()) else { return };
        let range = range_of(*first..=*last);
        let failure = format!(
            "tenant {}: the samples from {} are left out, because the retention would remove them at once. Raise it, or set \
             --start={}",
            work.tenant,
            range_text(range),
            format_rfc3339(range.end().as_ms(), Decimals::Shortest)
        );
        self.summary.failures.push(failure.clone());
        (self.observe)(Event::Expired(failure));
    }

    async fn read(
        &mut self,
        unit: Unit,
        options: &Arc<Options>,
        work: &mut Work,
        mut sink: Sink,
        scratch: &Scratch,
    ) -> Result<Sink, ImportError> {
        let Some(range) = wanted_range(&unit, &work.skipped) else { return Ok(sink) };
        let weight = weight(&unit, &work.skipped);
        let mut stage = Stage::new(unit.open, options.clone(), unit.external_labels, range, work.skipped.clone());
        while !stage.is_done() {
            (stage, sink) = self.context.cpu.run(move || stage.step(&mut sink).map(|()| (stage, sink))).await?;
            if let Sink::Sorter(sorter) = &mut sink
                && sorter.is_full()
            {
                scratch.spill(sorter).await?;
            }
            (self.observe)(Event::Progress(Progress {
                done: ((self.finished_weight + weight * stage.progress()) / self.total_weight.max(1.0)).min(1.0),
                samples: self.read_samples + stage.read_samples,
                elapsed: self.context.clock.now() - self.started,
            }));
        }
        self.finished_weight += weight;
        self.read_samples += stage.read_samples;
        self.summary.repeated += stage.repeated_samples;
        if let Some(damage) = stage.damage {
            // Without a key, these days are read again when the block is repaired.
            work.keys.retain(|day, _| !days_of(range).contains(day));
            self.fail(format!(
                "{} is damaged: {damage}; {} of its samples could be read",
                unit.name, stage.read_samples
            ));
        }
        Ok(sink)
    }

    /// Stores a day whose samples are all in the sorters.
    async fn finish(
        &mut self,
        day: i64,
        replicas: &mut Replicas<'_>,
        work: &mut Work,
        target: &Target,
        scratch: &Scratch,
    ) -> Result<(), ImportError> {
        let sorted = replicas.finish_day(day, target, &work.tenant).await?;
        let samples: u64 = sorted.files.iter().map(|file| file.sample_count).sum();
        self.summary.repeated += sorted.repeated;
        self.summary.replicated += sorted.replicated;
        if self.is_expired(day, work, Some(target)).await? {
            self.summary.left_out += samples;
            return scratch.remove(&sorted.files).await;
        }
        let tenant = &work.tenant;
        let key = work.keys.get(&day).copied();
        match (Day { target, scratch, cpu: &self.context.cpu, tenant, day, key }).store(&sorted.files).await {
            Ok(stored) => self.report_stored(target, tenant, day, stored).await?,
            Err(DayError::Failed(error)) => return Err(error),
            Err(DayError::Unreadable(error)) => {
                self.summary.left_out += samples;
                self.fail(format!(
                    "{}: a query of this day fails: {error}. Import again after a repair; `ringwood ctl verify` names the \
                     damaged files",
                    day_text(tenant, day)
                ));
                self.report(tenant, day, DayOutcome::Incomplete { stored: 0, left_out: samples });
            }
        }
        scratch.remove(&sorted.files).await
    }

    async fn report_stored(
        &mut self,
        target: &Target,
        tenant: &TenantId,
        day: i64,
        stored: Stored,
    ) -> Result<(), ImportError> {
        let left_out = stored.comparison.total() - stored.comparison.present;
        self.account(target, tenant, &day_text(tenant, day), &stored).await?;
        let outcome = match (stored.added.samples, left_out) {
            (0, 0) => DayOutcome::AlreadyImported,
            (stored, 0) => DayOutcome::Stored(stored),
            (stored, left_out) => DayOutcome::Incomplete { stored, left_out },
        };
        self.report(tenant, day, outcome);
        Ok(())
    }

    /// Counts the samples of a day or a period with this name, and reports those that are left out or have come back.
    async fn account(
        &mut self,
        target: &Target,
        tenant: &TenantId,
        name: &str,
        stored: &Stored,
    ) -> Result<(), ImportError> {
        let Stored { comparison, added, is_revived } = stored;
        self.summary.stored += added.samples;
        self.summary.stored_before += comparison.present - added.samples;
        self.summary.left_out += comparison.total() - comparison.present;
        if *is_revived {
            let note =
                format!("{name}: {} were deleted or lost after an earlier import, and are back", tally_text(added));
            (self.observe)(Event::Note(note));
        } else if added.samples > 0 {
            self.warn_of_deletions(target).await?;
        }
        if added.samples > 0
            && let Some(failure) = target.exceeded_size(tenant).await?
            && !self.summary.failures.contains(&failure)
        {
            self.fail(failure);
        }
        reasons_of(comparison).into_iter().for_each(|reason| self.fail(format!("{name}: {reason}")));
        Ok(())
    }

    async fn warn_of_deletions(&mut self, target: &Target) -> Result<(), ImportError> {
        if !self.has_warned && target.has_deleted().await? {
            self.has_warned = true;
            (self.observe)(Event::Note(REVIVAL_NOTE.to_owned()));
        }
        Ok(())
    }

    async fn note_pending_deletions(
        &mut self,
        target: &Target,
        tenant: &TenantId,
        range: TimeRange,
    ) -> Result<(), ImportError> {
        let state = target.destination.state().await.map_err(failed("ask the cluster"))?;
        if state.lifecycle.deletions_of(tenant).any(|deletion| deletion.range.overlaps(range)) {
            (self.observe)(Event::Note(format!(
                "the tenant {tenant} has deletions in this time range that are not completed. The import leaves out the samples \
                 to which they apply"
            )));
        }
        Ok(())
    }

    fn report(&mut self, tenant: &TenantId, day: i64, outcome: DayOutcome) {
        match outcome {
            DayOutcome::Incomplete { stored: 0, .. } => {}
            DayOutcome::Stored(_) | DayOutcome::Planned(_) | DayOutcome::Incomplete { .. } => self.summary.days += 1,
            DayOutcome::AlreadyImported => self.summary.imported_before += 1,
            DayOutcome::BeyondRetention => self.summary.beyond_retention += 1,
        }
        (self.observe)(Event::Day(DayReport { tenant: tenant.clone(), day, outcome }));
    }

    fn fail(&mut self, failure: String) {
        self.summary.failures.push(failure.clone());
        (self.observe)(Event::Failure(failure));
    }
}

/// The range of a unit without the skipped days at its ends; `None` if all are skipped.
fn wanted_range(unit: &Unit, skipped: &BTreeSet<i64>) -> Option<TimeRange> {
    let mut days = days_of(unit.range).filter(|day| !skipped.contains(day));
    let first = days.next()?;
    Some(unit.range.intersection(range_of(first..=days.next_back().unwrap_or(first))))
}

/// The work of reading a unit, relative to others of its source.
fn weight(unit: &Unit, skipped: &BTreeSet<i64>) -> f64 {
    let wanted = wanted_range(unit, skipped).map_or(0.0, |range| share(range, unit.range));
    unit.size.map_or(1.0, |size| size.samples as f64 * wanted).max(1.0)
}
