//! Carries out a plan, tenant by tenant and day by day.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bucket::{Bucket, BucketConfig};
use compactor::{Destination, Sorter, Verdict};
use model::{TenantId, TimeRange};
use stdx::Instant;
use telemetry::Registry;
use xxhash_rust::xxh3::xxh3_128;

use crate::error::failed;
use crate::stage::{Damage, Sink, Stage};
use crate::unit::{Unit, days_of, range_of, share};
use crate::{Context, DayOutcome, DayReport, Event, ImportError, Options, Plan, Progress, Summary};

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
}

/// The units of a tenant, and what is known about their days.
struct Work {
    tenant: TenantId,
    /// In the order of their start.
    units: Vec<Unit>,
    /// The key of each day that consists of intact blocks.
    keys: BTreeMap<i64, u128>,
    /// The days that are not read, or not stored.
    skipped: BTreeSet<i64>,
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
        }
    }

    /// Imports the samples. If the future is dropped, the days that are reported stay imported.
    ///
    /// # Errors
    /// If the source or the destination fails. Damaged blocks are no error: see [`Summary::failures`].
    pub async fn run(mut self, plan: Plan, destination: &Destination) -> Result<Summary, ImportError> {
        let (options, works) = self.prepare(plan, Some(destination)).await?;
        for (number, mut work) in works.into_iter().enumerate() {
            let mut sink = Sink::Sorter(Box::new(self.sorter(number)?));
            let mut units = std::mem::take(&mut work.units).into_iter().peekable();
            while let Some(unit) = units.next() {
                sink = self.read(unit, &options, &mut work, sink).await?;
                let open_from = units.peek().map_or(i64::MAX, |next| *days_of(next.range).start());
                let Sink::Sorter(sorter) = &mut sink else { unreachable!("`read` returns the sink that it got") };
                for day in BTreeSet::from_iter(sorter.days()).range(..open_from) {
                    self.finish(*day, sorter, &mut work, destination).await?;
                }
            }
        }
        Ok(self.summary)
    }

    /// Reports what [`Self::run`] would do. Only sources that do not tell their size are read. Without a destination, no day
    /// counts as imported or as beyond the retention.
    ///
    /// # Errors
    /// If the source or the destination fails.
    pub async fn dry_run(mut self, plan: Plan, destination: Option<&Destination>) -> Result<Summary, ImportError> {
        let (options, works) = self.prepare(plan, destination).await?;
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
                let read = self.read(unit, &options, &mut work, Sink::Counts(counts)).await?;
                let Sink::Counts(read) = read else { unreachable!("`read` returns the sink that it got") };
                counts = read;
            }
            for (day, samples) in counts {
                if self.is_wanted(day, &mut work, destination).await? {
                    self.summary.source.samples = self.summary.source.samples.saturating_add(samples);
                    self.report(&work.tenant, day, DayOutcome::Planned(samples));
                }
            }
        }
        Ok(self.summary)
    }

    /// Divides the units by tenant, and asks the cluster which of their days it wants.
    async fn prepare(
        &mut self,
        plan: Plan,
        destination: Option<&Destination>,
    ) -> Result<(Arc<Options>, Vec<Work>), ImportError> {
        plan.notes.into_iter().for_each(|note| (self.observe)(Event::Note(note)));
        plan.failures.into_iter().for_each(|failure| self.fail(failure));
        let mut works = Vec::<Work>::new();
        for unit in plan.units {
            match works.last_mut() {
                Some(work) if work.tenant == unit.tenant => work.units.push(unit),
                _ => works.push(Work {
                    tenant: unit.tenant.clone(),
                    units: vec![unit],
                    keys: BTreeMap::new(),
                    skipped: BTreeSet::new(),
                }),
            }
        }
        for work in &mut works {
            let keys = day_keys(&work.units, &plan.options);
            work.keys = keys.iter().filter_map(|(day, key)| Some((*day, (*key)?))).collect();
            for day in keys.into_keys() {
                self.is_wanted(day, work, destination).await?;
            }
            work.units.retain(|unit| wanted_range(unit, &work.skipped).is_some());
            self.total_weight += work.units.iter().map(|unit| weight(unit, &work.skipped)).sum::<f64>();
            if let Some(destination) = destination
                && let Some(range) = work.units.iter().map(|unit| unit.range).reduce(TimeRange::union)
                && destination.has_deletions(&work.tenant, range).await.map_err(failed("ask the cluster"))?
            {
                (self.observe)(Event::Note(format!(
                    "the tenant {} has pending deletions in this time range, which also apply to the imported samples",
                    work.tenant
                )));
            }
        }
        self.started = self.context.clock.now();
        Ok((Arc::new(plan.options), works))
    }

    /// Whether the cluster takes a day. If not, the day is reported once.
    async fn is_wanted(
        &mut self,
        day: i64,
        work: &mut Work,
        destination: Option<&Destination>,
    ) -> Result<bool, ImportError> {
        if work.skipped.contains(&day) {
            return Ok(false);
        }
        let Some(destination) = destination else { return Ok(true) };
        let verdict = destination.verdict(&work.tenant, day, work.keys.get(&day).copied()).await;
        let Some(outcome) = refusal(verdict.map_err(failed("ask the cluster"))?) else { return Ok(true) };
        work.skipped.insert(day);
        self.report(&work.tenant, day, outcome);
        Ok(false)
    }

    async fn read(
        &mut self,
        unit: Unit,
        options: &Arc<Options>,
        work: &mut Work,
        mut sink: Sink,
    ) -> Result<Sink, ImportError> {
        let Some(range) = wanted_range(&unit, &work.skipped) else { return Ok(sink) };
        let weight = weight(&unit, &work.skipped);
        let mut stage = Stage::new(unit.open, options.clone(), unit.external_labels, range, work.skipped.clone());
        while !stage.is_done() {
            (stage, sink) = self.context.cpu.run(move || stage.step(&mut sink).map(|()| (stage, sink))).await?;
            if let Sink::Sorter(sorter) = &mut sink
                && sorter.is_full()
            {
                let folder = self.context.scratch_folder.display();
                sorter.spill().await.map_err(failed(&format!("write to the scratch folder {folder}")))?;
            }
            (self.observe)(Event::Progress(Progress {
                done: ((self.finished_weight + weight * stage.progress()) / self.total_weight.max(1.0)).min(1.0),
                samples: self.read_samples + stage.read_samples,
                elapsed: self.context.clock.now() - self.started,
            }));
        }
        self.finished_weight += weight;
        self.read_samples += stage.read_samples;
        self.summary.repeated_samples += stage.repeated_samples;
        if let Some(Damage { first, count }) = stage.damage {
            // Without a key, these days are read again when the block is repaired.
            work.keys.retain(|day, _| !days_of(range).contains(day));
            let others = if count > 1 { format!(", and {} more parts", count - 1) } else { String::new() };
            self.fail(format!(
                "{} is damaged: {first}{others}; {} of its samples could be read",
                unit.name, stage.read_samples
            ));
        }
        Ok(sink)
    }

    /// Stores a day whose samples are all in the sorter.
    async fn finish(
        &mut self,
        day: i64,
        sorter: &mut Sorter,
        work: &mut Work,
        destination: &Destination,
    ) -> Result<(), ImportError> {
        if !self.is_wanted(day, work, Some(destination)).await? {
            return Ok(());
        }
        let folder = destination.new_folder(&work.tenant);
        let sorted =
            sorter.finish_day(day, destination.bucket(), &folder).await.map_err(failed("write a day to the bucket"))?;
        let source = sorted.source;
        let stored = sorted.stored;
        let duplicates = sorted.duplicates;
        let added = destination.add_files(&work.tenant, day, sorted, work.keys.get(&day).copied()).await;
        let outcome = refusal(added.map_err(failed("add a day to the cluster"))?).unwrap_or_else(|| {
            self.summary.source += source;
            self.summary.stored += stored;
            self.summary.duplicates += duplicates;
            DayOutcome::Stored(stored.samples)
        });
        self.report(&work.tenant, day, outcome);
        Ok(())
    }

    fn report(&mut self, tenant: &TenantId, day: i64, outcome: DayOutcome) {
        let report = DayReport { tenant: tenant.clone(), day, outcome };
        match outcome {
            DayOutcome::Stored(_) | DayOutcome::Planned(_) => self.summary.days += 1,
            DayOutcome::AlreadyImported => self.summary.imported_before += 1,
            DayOutcome::BeyondRetention => self.summary.beyond_retention += 1,
            DayOutcome::RawGone | DayOutcome::Conflicting(_) => return self.fail(report.to_string()),
        }
        (self.observe)(Event::Day(report));
    }

    fn fail(&mut self, failure: String) {
        self.summary.failures.push(failure.clone());
        (self.observe)(Event::Failure(failure));
    }

    fn sorter(&self, number: usize) -> Result<Sorter, ImportError> {
        let Context { clock, rng, cpu, disk, scratch_folder } = self.context;
        let folder = std::path::absolute(scratch_folder).map_err(ImportError::scratch_folder)?;
        let config = BucketConfig::new(&format!("file://{}/sorted-{number}", folder.display()));
        let scratch =
            Bucket::open(config, clock.clone(), rng, &Registry::new()).map_err(failed("open the scratch folder"))?;
        Ok(Sorter::new(scratch, cpu.clone(), disk.clone(), folder.join(format!("file-{number}"))))
    }
}

fn refusal(verdict: Verdict) -> Option<DayOutcome> {
    match verdict {
        Verdict::Wanted => None,
        Verdict::Imported => Some(DayOutcome::AlreadyImported),
        Verdict::BeyondRetention => Some(DayOutcome::BeyondRetention),
        Verdict::RawGone => Some(DayOutcome::RawGone),
        Verdict::Overlapping(overlap) if overlap.conflicting > 0 => Some(DayOutcome::Conflicting(overlap.conflicting)),
        Verdict::Overlapping(overlap) => (overlap.added == 0).then_some(DayOutcome::AlreadyImported),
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

/// All days that dated units touch. A day has a key if its samples follow from the ids of blocks and from the options.
fn day_keys(units: &[Unit], options: &Options) -> BTreeMap<i64, Option<u128>> {
    let mut parts = BTreeMap::<i64, Vec<Option<String>>>::new();
    for unit in units.iter().filter(|unit| unit.is_dated) {
        for day in days_of(unit.range) {
            let range = unit.range.intersection(range_of(day..=day));
            let part = unit.id.map(|id| format!("{id} {} {} {}\n", range.start(), range.end(), unit.external_labels));
            parts.entry(day).or_default().push(part);
        }
    }
    let key = |mut parts: Vec<Option<String>>| {
        parts.sort();
        let blocks: String = parts.into_iter().collect::<Option<_>>()?;
        Some(xxh3_128((options.fingerprint() + &blocks).as_bytes()))
    };
    parts.into_iter().map(|(day, parts)| (day, key(parts))).collect()
}
