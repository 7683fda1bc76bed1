//! The sums of one interval.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use model::{Labels, LabelsBuilder, Value};
use row_writer::{Numbers, PartRow, ResultSeries, Scratch, Stamp, TargetRows};
use series_filter::{INSTANCE, Operation};

use crate::page::{MAX_HISTOGRAM_CELLS, Summed, cells, combine};

/// The results of the scrapes of one interval, by their labels.
#[derive(Debug, Default)]
pub(super) struct Row(HashMap<Labels, (Operation, Value), RandomState>);

/// A row as it is sent.
pub(super) struct EncodedRow {
    pub(super) parts: Vec<PartRow>,
    /// Why a result is left out.
    pub(super) problem: Option<String>,
}

impl Row {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Combines a term into its result. The term of a target that declares another type than the first target is left out.
    pub(super) fn add(&mut self, labels: &Labels, operation: Operation, term: Value) {
        match self.0.get_mut(labels) {
            Some((known, result)) if *known == operation => combine(operation, result, term),
            Some(_) => {}
            None => drop(self.0.insert(labels.clone(), (operation, term))),
        }
    }

    /// Encodes the results with a value of `instance`. Their increases have accrued since a tick in ms.
    pub(super) fn encode(self, instance: &str, layouts: &mut TargetRows, stamp: Stamp, since_ms: i64) -> EncodedRow {
        let mut results = Vec::from_iter(self.0);
        results.sort_unstable_by(|(one, (of_one, _)), (other, (of_other, _))| (of_one, one).cmp(&(of_other, other)));
        let (mut all_cells, mut problem) = (0, None);
        // Each page has passed these limits, but their sum may have more buckets.
        results.retain(|(labels, (_, value))| {
            let Value::Histogram(histogram) = value else { return true };
            let fits = cells(histogram) <= MAX_HISTOGRAM_CELLS.min(chunk::histograms::MAX_CELLS - all_cells)
                && chunk::histograms::encode(&[&**histogram], &mut Vec::new()).is_ok();
            if fits {
                all_cells += cells(histogram);
            } else {
                problem = Some(format!("the sums of {} have too many buckets, or invalid ones", labels.metric()));
            }
            fits
        });
        let named = results.iter().map(|(labels, _)| LabelsBuilder::from(labels).set(INSTANCE, instance).build());
        layouts.set_series(ResultSeries { series: &Vec::from_iter(named.zip(0..)), ..ResultSeries::default() });
        let first_increase = results.partition_point(|(_, (operation, _))| *operation != Operation::Counter);
        let values = results.into_iter().map(|(_, (_, value))| value);
        let summed = Summed::new(&Numbers::default(), values, first_increase, since_ms);
        // No sample has a timestamp of its own, so none is dropped.
        let (parts, _) = layouts.rows(&summed.extend(Numbers::default()), stamp, &mut Scratch::default());
        EncodedRow { parts, problem }
    }
}
