//! Key ranges in a block: the series that are in one, and a sample of series from which their bounds are chosen.

use std::sync::Arc;

use series::{Budget, Charge, KeyRange, KeySample, QueryError, Select};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::BlockReader;
use crate::index::Index;
use crate::select::chunks_in_range;
use crate::stripe::Stripe;
use crate::yield_now::yield_now;

/// A survey examines this many series of a stripe, if it has as many, ...
const LEAST_EXAMINED: usize = 64;
/// ... and at least one of this many.
const MAX_STRIDE: usize = 16;
/// The most series in the sample of a block.
const SAMPLE_SERIES: usize = 64;

/// An estimate of what a selection reads from a block.
pub struct Survey {
    index: Arc<Index>,
    /// The examined series that match, in the order of the block.
    found: Vec<Found>,
    charge: Charge,
}

struct Found {
    stripe: u32,
    series: u32,
    /// The samples of this series and of the neighbours that it stands for.
    sample_count: u64,
}

impl BlockReader {
    /// Estimates a selection from some of its series. It reads the index pages that the selection needs as well, and nothing else.
    ///
    /// # Errors
    /// If a page can't be read, or the budget is exceeded.
    pub async fn survey(&self, select: &Select, budget: &Budget) -> Result<Survey, QueryError> {
        let index = self.index();
        let what = || "the indexes of blocks".to_owned();
        let stripes = index.candidates(&select.matchers, select.range);
        let raw_bytes = stripes.iter().map(|at| index.footer.stripes[*at].index.raw).fold(0, u64::saturating_add);
        let mut survey = Survey { index: index.clone(), found: Vec::new(), charge: budget.charge(raw_bytes, what)? };
        if !stripes.is_empty() {
            index.load_all_of(&stripes).await?;
        }
        for at in stripes {
            let before = survey.found.len();
            survey.add_stripe(at, select)?;
            survey.charge.grow(size_of_val(&survey.found[before..]) as u64, what)?;
            yield_now().await;
        }
        Ok(survey)
    }
}

impl Survey {
    /// The estimated number of samples in the chunks of the selection.
    pub fn sample_count(&self) -> u64 {
        sum(&self.found)
    }

    /// Some of the selected series, among which all samples are distributed.
    pub fn keys(&self) -> impl Iterator<Item = KeySample> {
        self.found.chunks(self.found.len().div_ceil(SAMPLE_SERIES).max(1)).map(|neighbours| {
            let Found { stripe, series, .. } = neighbours[neighbours.len() / 2];
            KeySample {
                labels: self.index.stripe(stripe as usize).labels(series as usize),
                sample_count: sum(neighbours),
            }
        })
    }

    fn add_stripe(&mut self, at: usize, select: &Select) -> Result<(), QueryError> {
        let stripe = self.index.stripe(at);
        let entry = &self.index.footer.stripes[at];
        let stride = (stripe.len() / LEAST_EXAMINED).clamp(1, MAX_STRIDE);
        // Labels such as `le` repeat in cycles, which a fixed distance might always hit or miss.
        let shift = |start: usize| xxh3_64_with_seed(&start.to_le_bytes(), entry.index.checksum) as usize % stride;
        let examined = (0..stripe.len()).step_by(stride).map(|start| start + shift(start));
        let examined = examined.filter(|series| *series < stripe.len()).collect();
        let per_chunk = entry.samples.div_ceil(stripe.chunk_count().max(1) as u64);
        for series in stripe.select_among(examined, &select.matchers) {
            let chunks = chunks_in_range(&self.index, at, stripe, series, select.range)?;
            if chunks > 0 {
                let sample_count = per_chunk.saturating_mul((chunks * stride) as u64);
                self.found.push(Found { stripe: at as u32, series: series as u32, sample_count });
            }
        }
        Ok(())
    }
}

fn sum(found: &[Found]) -> u64 {
    found.iter().map(|found| found.sample_count).fold(0, u64::saturating_add)
}

/// The stripes that a selection may need, judging by the footer.
pub(crate) fn stripes_of(index: &Index, select: &Select) -> Vec<usize> {
    let mut stripes = index.candidates(&select.matchers, select.range);
    stripes.retain(|at| {
        let entry = &index.footer.stripes[*at];
        select.hints.keys.overlaps_metrics(&entry.first_metric, &entry.last_metric)
    });
    stripes
}

/// The series of a stripe that match and are in the key range, ascending.
pub(crate) fn series_of(stripe: &Stripe, select: &Select) -> Vec<usize> {
    let keys: &KeyRange = &select.hints.keys;
    let mut series: Vec<usize> = (0..stripe.len()).collect();
    if !keys.is_all() {
        series.truncate(series.partition_point(|series| keys.ends_after(&stripe.labels(*series))));
        series.drain(..series.partition_point(|series| keys.starts_after(&stripe.labels(*series))));
    }
    stripe.select_among(series, &select.matchers)
}
