//! Finds the stored series whose histograms in a record would raise their charges. For example, a float becomes a histogram, or a
//! histogram goes from 40 buckets to 160. For a delta or an increase, the total counts, because the head stores that.

use capacity::SeriesKind;
use model::{LayoutHash, Value};
use record::{LayoutChange, LayoutDefinition, PushedBatch, PushedRef, References, ScrapeRow};

use super::candidate::NewSeries;
use super::new_series::target_of;
use crate::deltas::total::total_after;
use crate::encoding::histogram::histogram_shape;
use crate::encoding::sample::{Timed, sample_shape};
use crate::push::lookup::find_series;
use crate::store::members::NONE;
use crate::store::series_store::SeriesStore;
use crate::store::target::Target;

/// The growing series of a scrape, in the order of their slots.
pub(crate) fn growing_scraped_series(store: &SeriesStore, row: &ScrapeRow<'_>) -> Vec<NewSeries> {
    let Some(target) = target_of(store, row).filter(|_| !row.histograms.is_empty()) else { return Vec::new() };
    let members = members_by_slot(store, target, row).unwrap_or_default();
    let growing = row.histograms.iter().filter_map(|(slot, histogram)| {
        let member = members.get(*slot as usize).copied().filter(|member| *member != NONE)?;
        let series = Some(target.members.series[member as usize]).filter(|series| *series != NONE)?;
        let totals = target.totals.as_ref().filter(|_| row.increases.slots.binary_search(slot).is_ok());
        let stored = totals.map_or_else(|| histogram.clone(), |it| it.histogram_after(series, histogram.clone()));
        let charge = store.charges.rise(series, histogram_shape(&stored))?;
        let labels = target.members.labels(member, &store.index);
        Some(NewSeries { position: *slot, labels, kind: SeriesKind::Growing, charge })
    });
    growing.collect()
}

/// The member of each slot of a row, which is `NONE` for a series that the head lacks; `None` if the head lacks the layout.
fn members_by_slot(store: &SeriesStore, target: &Target, row: &ScrapeRow<'_>) -> Option<Vec<u32>> {
    let of_layout = |hash: LayoutHash| Some(target.layouts.iter().find(|layout| layout.hash == hash)?.slots.to_vec());
    let of_definition = |definition: &LayoutDefinition| -> Vec<u32> {
        let found = target.members.find_defined(definition, &store.index);
        found.into_iter().map(|member| member.unwrap_or(NONE)).collect()
    };
    match &row.change {
        LayoutChange::Known => of_layout(row.layout),
        LayoutChange::Defined(definition) => Some(of_definition(definition)),
        LayoutChange::Delta { base, removed, appended } => {
            Some([record::without_slots(of_layout(*base)?, removed), of_definition(appended)].concat())
        }
    }
}

/// The growing series among pushed ones, in their order.
pub(crate) fn growing_pushed_series(
    store: &SeriesStore,
    pushed: &PushedBatch,
    references: Option<&References>,
) -> Vec<NewSeries> {
    let pushed: Vec<PushedRef<'_>> = pushed.iter().collect();
    let found = find_series(store, &pushed, references).unwrap_or_default();
    let growing = (0..).zip(pushed.iter().zip(found)).filter_map(|(position, (series, found))| {
        let histograms = series.samples.iter().filter(|(_, value)| matches!(value, Value::Histogram(_)));
        let (time, value) = histograms.max_by_key(|(_, value)| sample_shape(value, false))?;
        let place = found.place.or_else(|| store.find_pushed(found.fingerprint))?;
        let stored = store.standalone.get(place)?;
        let sample = Timed { time: *time, value: value.clone(), start: 0 };
        let sample = if series.delta.is_some() { total_after(stored.last().as_ref(), &sample)? } else { sample };
        let charge = store.charges.rise(stored.id(), sample.shape())?;
        Some(NewSeries { position, labels: store.labels_of_pushed(place), kind: SeriesKind::Growing, charge })
    });
    growing.collect()
}
