//! Finds the series that a record would add, and their charges, so that the leader of a shard can judge their memory before it proposes
//! the record.

use std::collections::HashSet;

use capacity::{SampleShape, SeriesShape, charge};
use foldhash::fast::RandomState;
use index::Index;
use model::Labels;
use record::{Fingerprint, LayoutChange, PushedBatch, PushedRef, RecordLimits, ScrapeKind, ScrapeRow, StartUse};

use super::candidate::{Candidate, NewSeries, Origin, candidates, slots_with_values};
use crate::encoding::histogram::histogram_shape;
use crate::encoding::sample::sample_shape;
use crate::store::charges::shape_of_labels;
use crate::store::series_store::SeriesStore;
use crate::store::target::Target;

/// The series that a scrape would add to the head if no limit refused them, in the order of the scrape's definition.
pub(crate) fn new_scraped_series(store: Option<&SeriesStore>, row: &ScrapeRow<'_>) -> Vec<NewSeries> {
    let (definition, with_values) = match &row.change {
        _ if row.kind == ScrapeKind::Final => return Vec::new(),
        LayoutChange::Known => return Vec::new(),
        LayoutChange::Defined(definition) => (definition, Some(slots_with_values(row, definition.series.len()))),
        // A sender appends only series that have values.
        LayoutChange::Delta { appended, .. } => (appended, None),
    };
    let target = store.and_then(|store| target_of(store, row));
    let found = store.zip(target).map(|(store, target)| target.members.find_defined(definition, &store.index));
    let is_new = |at: usize| {
        found.as_ref().is_none_or(|found| found[at].is_none())
            && with_values.as_ref().is_none_or(|slots| slots.contains(at))
    };
    let first_slot = first_defined_slot(target, row);
    let samples_of = |at: usize| {
        let place = row.histograms.binary_search_by_key(&(first_slot + at), |(slot, _)| *slot as usize);
        place.map_or(SampleShape::Float, |place| histogram_shape(&row.histograms[place].1))
    };
    let mut growth = IndexGrowth::new(store);
    let new = candidates(definition, Origin::Scraped).enumerate().filter(|(at, _)| is_new(*at));
    new.filter_map(|(at, series)| series.to_new_series(charge(growth.add(series, samples_of(at))), &row.limits))
        .collect()
}

/// The part of a target that a row is for, if the head has it.
pub(super) fn target_of<'a>(store: &'a SeriesStore, row: &ScrapeRow<'_>) -> Option<&'a Target> {
    store.targets[*store.by_target.get(&(row.target, row.part))? as usize].as_deref()
}

/// The slot of the first series that a row defines. The series of a delta follow those that the delta keeps of its base.
fn first_defined_slot(target: Option<&Target>, row: &ScrapeRow<'_>) -> usize {
    let LayoutChange::Delta { base, removed, appended } = &row.change else { return 0 };
    match target.and_then(|target| target.layouts.iter().find(|layout| layout.hash == *base)) {
        Some(base) => base.slots.len().saturating_sub(removed.len()),
        // The base may be in an entry that is not applied yet. The row is assumed to end with a histogram, which overlooks no new one.
        None => row.histograms.last().map_or(0, |(slot, _)| (*slot as usize + 1).saturating_sub(appended.series.len())),
    }
}

/// The series that pushed samples would add to the head if no limit refused them, in their order.
pub(crate) fn new_pushed_series(
    store: Option<&SeriesStore>,
    pushed: &PushedBatch,
    start_use: StartUse,
) -> Vec<NewSeries> {
    let limits = RecordLimits::default();
    // A series without labels is named by its place in the head.
    let labeled = (0..).zip(pushed.iter()).filter(|(_, series)| !series.labels.is_empty());
    let new = labeled
        .filter(|(_, series)| store.is_none_or(|store| store.find_pushed(Fingerprint::of(series.labels)).is_none()));
    let mut growth = IndexGrowth::new(store);
    new.filter_map(|(position, series)| {
        let candidate =
            Candidate { common: None, own: series.labels, origin: Origin::Pushed, position: Some(position) };
        candidate.to_new_series(charge(growth.add(candidate, largest_sample(series, start_use))), &limits)
    })
    .collect()
}

fn largest_sample(series: PushedRef<'_>, start_use: StartUse) -> SampleShape {
    let keeps_starts = start_use != StartUse::Zero;
    let shapes = series.samples_with_starts().map(|(_, value, start)| sample_shape(value, keeps_starts && start != 0));
    shapes.max().unwrap_or_default()
}

/// The names and label pairs that the new series of one record would add to an index.
#[derive(Default)]
struct IndexGrowth<'a> {
    index: Option<&'a Index>,
    names: HashSet<&'a str, RandomState>,
    pairs: HashSet<(&'a str, &'a str), RandomState>,
    /// The pair that was last seen at each position of a series. Neighbours in a record differ in few pairs.
    last_pairs: Vec<(&'a str, &'a str)>,
}

impl<'a> IndexGrowth<'a> {
    fn new(store: Option<&'a SeriesStore>) -> Self {
        Self { index: store.map(|store| &store.index), ..Self::default() }
    }

    /// Adds the next series of the record, and returns its shape.
    fn add(&mut self, series: Candidate<'a>, samples: SampleShape) -> SeriesShape {
        let (mut label_count, mut index_bytes) = (0, 0);
        for (name, value) in series.common.into_iter().flat_map(Labels::iter).chain(series.own.iter()) {
            label_count += 1;
            self.last_pairs.resize(self.last_pairs.len().max(label_count), ("", ""));
            if std::mem::replace(&mut self.last_pairs[label_count - 1], (name, value)) == (name, value)
                || self.index.is_some_and(|index| index.find(name, value).is_some())
                || !self.pairs.insert((name, value))
            {
                continue;
            }
            index_bytes += Index::pair_bytes(value);
            if self.names.insert(name) && !self.index.is_some_and(|index| index.has_name(name)) {
                index_bytes += Index::name_bytes(name);
            }
        }
        SeriesShape { samples, ..shape_of_labels(label_count, index_bytes) }
    }
}
