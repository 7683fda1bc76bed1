//! Estimates the charges of loaded series, which a snapshot does not have.

use std::collections::HashSet;

use index::{Index, PairId};

use crate::encoding::bits::Bits;
use crate::encoding::histogram::histogram_shape;
use crate::store::charges::{Charges, shape_of_labels};
use crate::store::members::NONE;
use crate::store::series_store::SeriesStore;

/// Charges all series of a tenant that was just loaded.
///
/// A scraped histogram without an open sample is charged as an ordinary series until its next scrape.
pub(super) fn restore_charges(store: &mut SeriesStore) {
    let mut charges = label_charges(store);
    for series in store.standalone.iter() {
        let samples = series.unpacked_samples().filter(|sample| !sample.value.is_stale());
        samples.for_each(|sample| charges.note_sample(series.id(), sample.shape()));
    }
    for target in store.targets.iter().flatten() {
        for (member, histogram) in target.rows.iter().flat_map(|row| &row.histograms) {
            let series = target.members.series[*member as usize];
            if series != NONE && !histogram.is_stale() {
                charges.note_sample(series, histogram_shape(histogram));
            }
        }
    }
    store.charges = charges;
}

/// Charges each name and each label pair to the series with the lowest id that has it.
fn label_charges(store: &SeriesStore) -> Charges {
    let mut charges = Charges::default();
    let (mut charged_names, mut charged_pairs) = (HashSet::<&str>::new(), Bits::default());
    let mut pairs: Vec<PairId> = Vec::new();
    for series in 0..store.places.len() {
        pairs.clear();
        store.add_pairs(series, &mut pairs);
        let mut index_bytes = 0;
        for id in &pairs {
            if charged_pairs.contains(id.0 as usize) {
                continue;
            }
            charged_pairs.insert(id.0 as usize);
            let pair = store.index.pair(*id);
            index_bytes += Index::pair_bytes(&pair.value);
            if charged_names.insert(&pair.name) {
                index_bytes += Index::name_bytes(&pair.name);
            }
        }
        charges.add(series, shape_of_labels(pairs.len(), index_bytes));
    }
    charges
}
