//! Key ranges in a block: the series that are in one, and a sample of series from which their bounds are chosen.

use series::{Budget, Charge, KeyRange, KeySample, QueryError, Select};
use simd::xxhash::xxh3_64_with_seed;

use crate::BlockReader;
use crate::overlap::Overlap;
use crate::scan::{Detail, Payer, Scan, Scanned, Wanted};
use crate::stripe::Stripe;

/// A survey examines this many series of a stripe, if it has as many, ...
const LEAST_EXAMINED: usize = 64;
/// ... and at least one of this many.
const MAX_STRIDE: usize = 16;
/// The most series in the sample of a block.
const SAMPLE_SERIES: usize = 128;

/// An estimate of what a selection reads from a block.
pub struct Survey {
    /// Some of the examined series that match, in the order of the block, each with the samples up to the next one.
    keys: Vec<KeySample>,
    /// How many examined series each key stands for, and how many of these the last one still lacks.
    series_per_key: usize,
    lacking: usize,
    charge: Charge,
}

impl BlockReader {
    /// Estimates a selection from some of its series. It reads no data pages, and no other page that the selection does not need.
    ///
    /// # Errors
    /// If a page can't be read, or the budget is exceeded.
    pub async fn survey(&self, select: &Select, budget: &Budget) -> Result<Survey, QueryError> {
        let payer = Payer { budget: budget.clone(), what: "the indexes of blocks".into() };
        let Select { matchers, range, .. } = select;
        let keys = &KeyRange::default();
        let wanted = Wanted { matchers, range: *range, keys, detail: Detail::Chunks, blocks: self.block_count() };
        let mut scan = Scan::new(self.index().clone(), wanted, payer).await?;
        let mut survey = Survey { keys: Vec::new(), series_per_key: 1, lacking: 0, charge: budget.empty_charge() };
        while let Some(scanned) = scan.next().await? {
            survey.add_stripe(&mut scan, &scanned, select).await?;
            let bytes = survey.keys.iter().map(|key| size_of::<KeySample>() + key.labels.size_bytes()).sum::<usize>();
            scan.payer.resize(&mut survey.charge, bytes as u64)?;
        }
        Ok(survey)
    }
}

impl Survey {
    /// The estimated number of samples in the chunks of the selection.
    pub fn sample_count(&self) -> u64 {
        sum(&self.keys)
    }

    /// Some of the selected series, among which all samples are distributed.
    pub fn keys(&self) -> impl Iterator<Item = KeySample> {
        self.keys.iter().cloned()
    }

    async fn add_stripe(&mut self, scan: &mut Scan, scanned: &Scanned, select: &Select) -> Result<(), QueryError> {
        let stripe = &scanned.stripe;
        let entry = &scan.index.footer.stripes[scanned.at];
        let stride = (stripe.len() / LEAST_EXAMINED).clamp(1, MAX_STRIDE);
        // Labels such as `le` repeat in cycles, which a fixed distance might always hit or miss.
        let shift = |start: usize| xxh3_64_with_seed(&start.to_le_bytes(), entry.index.checksum) as usize % stride;
        let examined = (0..stripe.len()).step_by(stride).map(|start| start + shift(start));
        let examined = examined.filter(|series| *series < stripe.len()).collect();
        let per_chunk = entry.samples.div_ceil(stripe.chunk_count().max(1) as u64);
        let found = stripe.select_among(examined, &select.matchers);
        let overlap = Overlap::read(scan, scanned, &found, select.range).await?;
        for series in found {
            let mut chunks = 0;
            for chunk in stripe.chunks(series) {
                chunks += usize::from(overlap.column_of(&scan.index, &chunk)?.is_some());
            }
            if chunks > 0 {
                self.add(stripe, series, per_chunk.saturating_mul((chunks * stride) as u64));
            }
        }
        Ok(())
    }

    fn add(&mut self, stripe: &Stripe, series: usize, sample_count: u64) {
        if let Some(last) = self.keys.last_mut().filter(|_| self.lacking > 0) {
            last.sample_count = last.sample_count.saturating_add(sample_count);
            self.lacking -= 1;
            return;
        }
        if self.keys.len() == SAMPLE_SERIES {
            let joined = |pair: &[KeySample]| KeySample { labels: pair[0].labels.clone(), sample_count: sum(pair) };
            self.keys = self.keys.chunks(2).map(joined).collect();
            self.series_per_key *= 2;
        }
        self.keys.push(KeySample { labels: stripe.labels(series), sample_count });
        self.lacking = self.series_per_key - 1;
    }
}

fn sum(keys: &[KeySample]) -> u64 {
    keys.iter().map(|key| key.sample_count).fold(0, u64::saturating_add)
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
