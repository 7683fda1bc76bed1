//! The series of a selection in the past, with few samples that give the same results as all.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use model::{CompensatedSum, Labels, STALE_NAN, TimeRange, Timestamp};
use series::{Budget, Charge, Chunk, QueryError, Queryable, Samples, Select, Series, SeriesStream};
use stdx::CpuPool;

use super::needs::{Need, Needs};

/// A batch ends after this many samples.
const BATCH_SAMPLES: usize = 16_384;
/// The memory of a series in addition to its labels and points.
const SERIES_BYTES: usize = 64;

/// A range within one day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Part {
    pub(super) range: TimeRange,
    pub(super) fingerprint: u128,
    /// Otherwise all samples are kept, so that a query may read some of them.
    pub(super) is_reduced: bool,
}

/// A sample, and the number of those that were left out after it, if the query counts them.
#[derive(Clone, Copy, Debug)]
struct Point {
    time_ms: i64,
    value: f64,
    omitted: u32,
}

#[derive(Debug, Default)]
pub(super) struct Kept {
    parts: Vec<Part>,
    /// Sorted by labels, with ascending times.
    series: Vec<(Labels, Box<[Point]>)>,
    is_of_sums: bool,
}

/// Why series can't be kept.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unfit {
    #[error("it has native histograms")]
    Histograms,
    #[error("it has start timestamps")]
    StartTimes,
    #[error("its past days need more than half of --query.results-cache-bytes, or memory is short")]
    TooLarge,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum UpdateError {
    #[error(transparent)]
    Unfit(#[from] Unfit),
    #[error(transparent)]
    Query(#[from] QueryError),
}

impl Kept {
    pub(super) fn parts(&self) -> &[Part] {
        &self.parts
    }

    pub(super) fn size_bytes(&self) -> usize {
        let series =
            self.series.iter().map(|(labels, points)| labels.size_bytes() + size_of_val(&**points) + SERIES_BYTES);
        series.sum::<usize>() + size_of_val(&*self.parts)
    }

    pub(super) fn series(self: Arc<Self>) -> SeriesStream {
        let mut next = 0;
        let batches = std::iter::from_fn(move || {
            let (mut batch, mut count) = (Vec::new(), 0);
            while let Some((labels, points)) = self.series.get(next).filter(|_| count < BATCH_SAMPLES) {
                let samples = self.samples_of(points);
                count += samples.len();
                batch.push(Series { labels: labels.clone(), chunks: vec![Chunk::Samples(Arc::new(samples))] });
                next += 1;
            }
            (!batch.is_empty()).then_some(Ok(batch))
        });
        stream::iter(batches).fuse().boxed()
    }

    /// Omitted samples are replaced by ones that change nothing but the count. Each had a millisecond of its own before the next point.
    fn samples_of(&self, points: &[Point]) -> Samples {
        let mut samples = Samples::new();
        for &Point { time_ms, value, omitted } in points {
            samples.float_times.extend(time_ms..=time_ms + i64::from(omitted));
            samples.floats.push(value);
            samples.floats.resize(samples.float_times.len(), if self.is_of_sums { 0.0 } else { value });
        }
        samples
    }
}

/// Makes what is kept for some parts.
pub(super) struct Update<'a> {
    pub(super) parts: &'a [Part],
    pub(super) needs: Needs,
    /// Limits the size of the result.
    pub(super) memory: Budget,
    pub(super) pool: &'a CpuPool,
}

impl Update<'_> {
    /// Reads the parts that `known` lacks, consecutive ones together.
    pub(super) async fn run(
        self,
        known: Arc<Kept>,
        storage: &dyn Queryable,
        select: &Select,
        budget: &Budget,
    ) -> Result<Kept, UpdateError> {
        let (valid, missing): (Vec<Part>, Vec<Part>) = self.parts.iter().partition(|part| known.parts.contains(part));
        let mut points = Points { by_series: BTreeMap::new(), needs: self.needs, charge: self.memory.empty_charge() };
        points = self.pool.run(move || points.copy(&known, &valid).map(|()| points)).await?;
        for parts in missing.chunk_by(|earlier, later| earlier.range.end() == later.range.start()) {
            let parts: Arc<[Part]> = parts.into();
            let range = parts[0].range.union(parts[parts.len() - 1].range);
            let mut batches = storage.select(Select { range, ..select.clone() }, budget).await?;
            while let Some(batch) = batches.try_next().await? {
                let parts = parts.clone();
                points = self.pool.run(move || points.read(batch, &parts).map(|()| points)).await?;
            }
        }
        let parts = self.parts.to_vec();
        Ok(self.pool.run(move || points.finish(parts)).await)
    }
}

/// The points of an update, in any order.
struct Points {
    by_series: BTreeMap<Labels, Vec<Point>>,
    needs: Needs,
    charge: Charge,
}

impl Points {
    fn copy(&mut self, known: &Kept, parts: &[Part]) -> Result<(), Unfit> {
        let is_valid = |point: &&Point| {
            let at = parts.partition_point(|part| part.range.end().as_ms() <= point.time_ms);
            parts.get(at).is_some_and(|part| part.range.contains(Timestamp(point.time_ms)))
        };
        known
            .series
            .iter()
            .try_for_each(|(labels, points)| self.add(labels, points.iter().filter(is_valid).copied().collect()))
    }

    fn read(&mut self, batch: Vec<Series>, parts: &[Part]) -> Result<(), UpdateError> {
        let mut samples = Samples::new();
        for series in batch {
            let mut points = Vec::new();
            for part in parts {
                series.read(part.range, &mut samples)?;
                if !samples.histograms.is_empty() {
                    return Err(Unfit::Histograms.into());
                }
                if !samples.float_starts.is_empty() && self.needs.contains(&Need::Resets) {
                    return Err(Unfit::StartTimes.into());
                }
                // No function of a range sees staleness markers.
                samples.retain_floats(|value| value.to_bits() != STALE_NAN.to_bits());
                points.extend(reduce(&samples, part.is_reduced.then_some(&self.needs)));
            }
            self.add(&series.labels, points)?;
        }
        Ok(())
    }

    fn add(&mut self, labels: &Labels, points: Vec<Point>) -> Result<(), Unfit> {
        if points.is_empty() {
            return Ok(());
        }
        let known = self.by_series.entry(labels.clone()).or_default();
        let own_bytes = if known.is_empty() { labels.size_bytes() + SERIES_BYTES } else { 0 };
        self.charge.grow((own_bytes + size_of_val(&*points)) as u64, String::new).map_err(|_| Unfit::TooLarge)?;
        known.extend(points);
        Ok(())
    }

    fn finish(self, parts: Vec<Part>) -> Kept {
        let sorted = |(labels, mut points): (Labels, Vec<Point>)| {
            points.sort_by_key(|point| point.time_ms);
            (labels, points.into())
        };
        Kept {
            parts,
            series: self.by_series.into_iter().map(sorted).collect(),
            is_of_sums: self.needs.contains(&Need::Sum),
        }
    }
}

/// The points for the floats of a part. Without `needs`, or with values that are not finite, these are all of them.
fn reduce(Samples { float_times: times, floats, .. }: &Samples, needs: Option<&Needs>) -> Vec<Point> {
    let point = |at: usize| Point { time_ms: times[at], value: floats[at], omitted: 0 };
    let mut sum = CompensatedSum::default();
    floats.iter().for_each(|value| sum.add(*value));
    let Some(needs) = needs.filter(|_| floats.len() > 2 && sum.total().is_finite()) else {
        return (0..floats.len()).map(point).collect();
    };
    let last = floats.len() - 1;
    let mut chosen = vec![0, last];
    if needs.contains(&Need::Extremes) {
        // Of 0 and -0, the engine returns the earlier one.
        let first_of = |beats: fn(&f64, &f64) -> bool| {
            (1..=last).fold(0, |best, at| if beats(&floats[at], &floats[best]) { at } else { best })
        };
        chosen.extend([first_of(f64::gt), first_of(f64::lt)]);
    }
    if needs.contains(&Need::Resets) {
        chosen.extend((1..=last).filter(|at| floats[*at] < floats[at - 1]).flat_map(|at| [at - 1, at]));
    }
    chosen.sort_unstable();
    chosen.dedup();
    let mut points: Vec<Point> = chosen.iter().copied().map(point).collect();
    if needs.contains(&Need::Count) {
        // A part has at most one sample for each millisecond of a day.
        points.iter_mut().zip(chosen.windows(2)).for_each(|(point, two)| point.omitted = (two[1] - two[0] - 1) as u32);
    }
    if needs.contains(&Need::Sum) {
        (points[0].value, points[1].value) = (sum.sum, sum.compensation);
    }
    points
}
