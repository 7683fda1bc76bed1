//! Partial aggregates of stages.

use series::{PartialAggregate, PartialCounts, PartialGroup, QueryError};

use super::{Accumulator, may_merge_series, subject};
use crate::ledger::Record;
use crate::plan::Source;
use crate::tally::{MemoryUse, Reads, Uniformity};
use crate::unique::Unique;

impl Accumulator {
    /// The counts and annotations of the source so far.
    pub(in crate::run) fn source_record(&self) -> &Record {
        &self.records[0]
    }

    /// Whether this many series form far fewer groups. Otherwise groups are no smaller than chunks, and cost more.
    pub(in crate::run) fn pays(&self, series: usize) -> bool {
        self.sink.group_count() * 2 <= series
    }

    /// Whether series of several metrics have lost their names. Only all their labels can then tell whether two are equal.
    pub(in crate::run) fn may_have_merged_series(&self) -> bool {
        self.checked_uniques().any(|unique| unique.one_name().is_err())
    }

    /// The series after each step that may give two of them the same labels.
    fn checked_uniques(&self) -> impl Iterator<Item = &Unique> {
        let stage = &self.plan.stages[self.stage];
        let naming = self.plan.naming;
        let may_merge = std::iter::once(may_merge_series(stage, naming))
            .chain(stage.operations.iter().map(move |operation| operation.op.may_merge_series(naming)));
        self.uniques.iter().zip(may_merge).filter(|(_, may_merge)| *may_merge).map(|(unique, _)| unique)
    }

    /// The partial aggregate of the series so far. `series` are their hashes, ascending. `None` if it can't be merged
    /// with others.
    pub(in crate::run) fn into_partial(self, series: Vec<u64>, is_projected: bool) -> Option<PartialAggregate> {
        let mut metadata = None;
        for unique in self.checked_uniques() {
            // Without their names, series of several metrics may be equal, here and in other parts.
            metadata = metadata.or(unique.one_name().ok()?);
        }
        let remark = self.records.first().map_or(Ok(None), |record| record.annotations.only_no_counter()).ok()?;
        let others = self.records.iter().skip(1).chain([&self.sink_record]);
        let says_more = others.into_iter().any(|record| !record.annotations.is_empty())
            || self.records.iter().any(|record| !record.last_annotations.is_empty());
        if says_more {
            return None;
        }
        let counts = self.records.into_iter().map(|record| counts(record, is_projected)).collect::<Option<_>>()?;
        let groups = self.sink.into_groups()?;
        Some(PartialAggregate { groups, series, is_projected, metadata, counts, remark, sites: Vec::new() })
    }

    /// Adds the partial aggregates of all parts. If these `are_in_order` of their series, the peak of samples in memory is exact.
    ///
    /// # Errors
    /// As [`Self::fold`], or if a part has an unexpected number of columns.
    pub(in crate::run) fn merge_parts(
        &mut self,
        parts: Vec<PartialAggregate>,
        are_in_order: bool,
    ) -> Result<(), QueryError> {
        let mut groups: Vec<PartialGroup> = Vec::new();
        for part in parts {
            self.records[0].series += part.series.len() as u64;
            for (at, counts) in part.counts.iter().enumerate() {
                absorb(&mut self.records[at], counts, are_in_order);
            }
            if let (Some(remark), Source::Select { reader: crate::read::Reader::Range(call), .. }) =
                (part.remark, &self.plan.stages[self.stage].source)
            {
                let metric = remark.metric.clone();
                self.records[0].annotations.add(call.span, remark.into(), &metric);
            }
            groups.extend(part.groups);
        }
        for record in &mut self.records {
            if let Uniformity::All(count, each) = record.alike {
                // The last series needs its memory in addition to what all previous ones left.
                record.memory_use = MemoryUse { peak: (count - 1) * each.rest + each.peak, rest: count * each.rest };
            }
            record.check(self.max_samples)?;
        }
        // With the labels of their first series, groups are in the same order as if these were read one after the other.
        groups.sort_by(|a, b| a.labels.cmp(&b.labels));
        for group in groups {
            let columns = group.columns.len();
            if !self.sink.add_group(group) {
                let message = format!("a part of an aggregation has {columns} columns");
                return Err(QueryError::Execution(message));
            }
        }
        let bytes = self.sink.size_bytes() + self.uniques.iter().map(Unique::size_bytes).sum::<usize>();
        self.charge.resize(bytes as u64, || subject(&self.plan, &self.plan.stages[self.stage]))
    }
}

/// The counts of an operation. `None` if they include histograms. Projected series come in any order, so their peak is that of
/// the worst one.
fn counts(record: Record, is_projected: bool) -> Option<PartialCounts> {
    let Record { tally, memory_use, alike, transient, reads, .. } = record;
    let peak = if is_projected { memory_use.rest + transient } else { memory_use.peak };
    let (changes, size) = tally.into_changes()?;
    let alike = match alike {
        Uniformity::All(count, _) => count,
        Uniformity::None | Uniformity::Not => 0,
    };
    let Reads { queryable, new } = reads;
    Some(PartialCounts { changes, size, peak, rest: memory_use.rest, alike, queryable, new })
}

/// Adds the counts of an operation in another part. Unless its series follow those so far, the peak is that of the
/// worst order of parts.
fn absorb(record: &mut Record, counts: &PartialCounts, follows: bool) {
    record.tally.absorb_changes(&counts.changes, counts.size);
    record.reads.absorb(&Reads { queryable: counts.queryable.clone(), new: counts.new.clone() });
    record.alike.absorb(Uniformity::of(counts));
    let own = record.memory_use;
    let peak = (own.rest + counts.peak).max(own.peak + if follows { 0 } else { counts.rest });
    record.memory_use = MemoryUse { peak, rest: own.rest + counts.rest };
}
