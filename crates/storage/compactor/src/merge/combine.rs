//! Combines aggregates from elsewhere with the samples that a cluster has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::day_of;
use model::{TimeRange, Timestamp};
use series::{Chunk, Hour, QueryError, Samples, Series};

use super::{Convert, HourWriter, MergeError, Output};
use crate::Overlap;

/// Writes the cluster's aggregates of days without raw floats, and the incoming ones that overlap none of its samples.
pub(crate) struct Combine {
    period: TimeRange,
    /// `None`: it only compares.
    writer: Option<HourWriter>,
    /// The cluster's aggregates are those that have this very list of days.
    own_days: Arc<[TimeRange]>,
    samples: Samples,
    pub(crate) overlap: Overlap,
    /// The days that get aggregates.
    pub(crate) extended_days: BTreeSet<i64>,
    /// The days on which the cluster has raw floats that its aggregates lack.
    pub(crate) raw_days: BTreeSet<i64>,
}

/// Aggregates by their start.
type Hours = BTreeMap<i64, Hour>;

impl Combine {
    pub(crate) fn new(period: i64, own_days: Arc<[TimeRange]>, writes: bool) -> Self {
        let writer = HourWriter::new(period);
        Self {
            period: writer.period,
            writer: writes.then_some(writer),
            own_days,
            samples: Samples::new(),
            overlap: Overlap::default(),
            extended_days: BTreeSet::new(),
            raw_days: BTreeSet::new(),
        }
    }

    fn is_incoming(&self, chunk: &Chunk) -> bool {
        matches!(chunk, Chunk::Hourly(hourly) if !Arc::ptr_eq(&hourly.days, &self.own_days))
    }

    fn hours_of(&mut self, series: &Series, chunks: Vec<Chunk>) -> Result<Hours, QueryError> {
        let mut hours = Vec::new();
        Series { labels: series.labels.clone(), chunks }.read_hours(self.period, &mut hours, &mut self.samples)?;
        Ok(hours.into_iter().map(|hour| (hour.start_ms, hour)).collect())
    }

    /// Adds an incoming aggregate to the `stored` ones, unless it overlaps what is `visible`: these together with the raw floats.
    fn offer(&mut self, hour: Hour, stored: &mut Hours, visible: &mut Hours) {
        let count = u64::from(hour.count);
        let own = visible.get(&hour.start_ms);
        let Some(joined) = own.map_or(Some(hour), |own| own.joined(hour)) else {
            match own.is_some_and(|own| own.includes(&hour)) {
                true => self.overlap.known += count,
                false => self.overlap.conflicting += count,
            }
            return;
        };
        self.overlap.added += count;
        self.extended_days.insert(day_of(Timestamp(hour.start_ms)));
        visible.insert(hour.start_ms, joined);
        // Raw floats between two aggregates would be covered, so they become a part of the joined one.
        stored.entry(hour.start_ms).and_modify(|own| *own = joined).or_insert(hour);
    }
}

impl Convert for Combine {
    fn add(&mut self, series: &Series, output: &mut Output) -> Result<usize, MergeError> {
        let (incoming, own): (Vec<_>, Vec<_>) = series.chunks.iter().cloned().partition(|it| self.is_incoming(it));
        let aggregated = own.iter().filter(|chunk| matches!(chunk, Chunk::Hourly(_))).cloned().collect();
        let mut stored = self.hours_of(series, aggregated)?;
        let mut visible = self.hours_of(series, own)?;
        let is_raw = |hour: &&Hour| hour.count > stored.get(&hour.start_ms).map_or(0, |it| it.count);
        self.raw_days.extend(visible.values().filter(is_raw).map(|hour| day_of(Timestamp(hour.start_ms))));
        for chunk in incoming {
            for hour in self.hours_of(series, vec![chunk])?.into_values() {
                self.offer(hour, &mut stored, &mut visible);
            }
        }
        if let Some(writer) = &mut self.writer {
            writer.add(&series.labels, &stored.into_values().collect::<Vec<_>>(), output)?;
        }
        Ok(visible.values().map(|hour| hour.count as usize).sum())
    }
}
