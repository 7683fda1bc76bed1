//! Recognizes a source, and divides it into units.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;

use bucket::Bucket;
use model::{TenantId, TimeRange, Timestamp};

use crate::blocks::{self, DownsampledUnit, Store};
use crate::error::SourceError;
use crate::report::range_text;
use crate::unit::{DAY_MS, Unit, days_of, share};
use crate::{Context, Endpoint, ImportError, Options, text};

/// The start of the year 1900. Earlier timestamps are mistakes.
const EARLIEST: Timestamp = Timestamp(-25_567 * DAY_MS);
/// Timestamps that are this far in the future are mistakes. A block of out-of-order samples covers its whole window of two hours.
const FUTURE_MS: i64 = 3 * 60 * 60 * 1000;
/// The bytes of a sample in a run, for estimates. Usual data need less.
const BYTES_PER_SAMPLE: f64 = 1.5;

/// Where samples come from.
pub enum Source {
    /// A data directory, a snapshot or a block of Prometheus, a copy of a bucket, or a file.
    Path(PathBuf),
    /// A bucket of Thanos, Mimir or Cortex, or one with blocks of Prometheus.
    Bucket(Bucket),
    /// An endpoint of remote read, or VictoriaMetrics.
    Endpoint(Endpoint),
}

/// What an import will read. It holds the files of a Prometheus open, which may therefore go on compacting.
pub struct Plan {
    /// What the source is, such as `a Prometheus data directory with 3 blocks`.
    pub description: String,
    /// What the user should know, such as blocks that are skipped.
    pub notes: Vec<String>,
    /// The parts of the source that are damaged.
    pub(crate) failures: Vec<String>,
    pub(crate) units: Vec<Unit>,
    pub(crate) downsampled: Vec<Arc<DownsampledUnit>>,
    pub(crate) options: Options,
    /// The times that a sample can have.
    pub(crate) plausible: TimeRange,
}

/// The approximate size of an import.
#[derive(Clone, Copy, Debug, Default)]
pub struct Estimate {
    /// The number of samples.
    pub samples: u64,
    /// Their size in the source.
    pub source_bytes: u64,
    /// The most samples that are in the scratch folder at a time.
    pub scratch_samples: u64,
}

impl Plan {
    /// Recognizes a source, and reads its metadata.
    ///
    /// # Errors
    /// If the source can't be read, or is of no known kind.
    pub async fn of(source: Source, options: Options, context: &Context) -> Result<Self, ImportError> {
        let cpu = &context.cpu;
        let context = context.clone();
        cpu.run(move || {
            let plausible = TimeRange::new(EARLIEST, Timestamp(context.clock.wall_ms() + FUTURE_MS));
            let mut plan = Self {
                description: String::new(),
                notes: Vec::new(),
                failures: Vec::new(),
                units: Vec::new(),
                downsampled: Vec::new(),
                options,
                plausible,
            };
            plan.add(source, &context)?;
            plan.limit_units();
            Ok(plan)
        })
        .await
    }

    /// The size of the import, before selectors; `None` if only reading the source tells that.
    pub fn estimate(&self) -> Option<Estimate> {
        let mut estimate = Estimate::default();
        let mut largest_unit = 0;
        let mut days = HashMap::<_, u64>::new();
        for unit in &self.units {
            let size = unit.size?;
            estimate.samples = estimate.samples.saturating_add(size.samples);
            estimate.source_bytes = estimate.source_bytes.saturating_add(size.bytes);
            largest_unit = largest_unit.max(size.samples);
            let day = days.entry((&unit.tenant, *days_of(unit.range).start())).or_default();
            *day = day.saturating_add(size.samples);
        }
        // A unit is read while the days of those before it may still be open. A day is written again when it is finished.
        let largest_day = days.into_values().max().unwrap_or(0);
        estimate.scratch_samples =
            largest_day.saturating_add(largest_unit).min(estimate.samples).saturating_add(largest_day);
        Some(estimate)
    }

    /// The bytes that this many samples usually need at most, in the bucket or in the scratch folder.
    pub fn stored_bytes(samples: u64) -> u64 {
        (samples as f64 * BYTES_PER_SAMPLE) as u64
    }

    /// The tenant of a source that has no tenants.
    pub(crate) fn tenant(&self) -> TenantId {
        self.options.tenant.clone().unwrap_or_default()
    }

    fn add(&mut self, source: Source, context: &Context) -> Result<(), SourceError> {
        match source {
            Source::Path(path) => match std::fs::metadata(&path) {
                Ok(metadata) if metadata.is_dir() => blocks::plan(self, &Store::Folder(path)),
                Ok(_) => text::plan(self, &path),
                Err(source) => Err(SourceError::Io { name: path.display().to_string(), source }),
            },
            Source::Bucket(bucket) => blocks::plan(self, &Store::Bucket(bucket, context.clone())),
            Source::Endpoint(endpoint) => endpoint.plan(self, &context.clock),
        }
    }

    /// Limits the units to the wanted range, and sorts them.
    fn limit_units(&mut self) {
        for unit in &mut self.units {
            let wanted = unit.range.intersection(self.options.range);
            let range = wanted.intersection(self.plausible);
            if unit.is_dated && !wanted.is_empty() && range != wanted {
                let own = range_text(unit.range);
                self.failures
                    .push(format!("{} covers {own}: its samples in the future or before 1900 are left out", unit.name));
                unit.id = None;
            }
            unit.size = unit.size.map(|size| size.times(share(range, unit.range)));
            unit.range = range;
        }
        self.units.retain(|unit| !unit.range.is_empty());
        self.units.sort_by(|a, b| (a.tenant.as_str(), a.range.start()).cmp(&(b.tenant.as_str(), b.range.start())));
    }
}
