//! Finds out from storage what the former owner of a partition has sent.
//!
//! A checkpoint has only a census. Where storage has no more samples than that, all of them are sent. Elsewhere some were stored after
//! the former owner had read their time, and those of the whole class and period count as not sent.

use std::collections::HashMap;
use std::sync::Arc;

use futures::TryStreamExt;
use model::TimeRange;
use series::{Budget, Hints, QueryError, Samples, Select, Series};

use crate::census::{CLASSES, Census, Counts, class_of};
use crate::progress::{Progress, metric_of, slice_of};
use crate::reader::Reader;

/// What storage has of a period.
struct Stored {
    range: TimeRange,
    counts: Counts,
    /// The hash, the class and the newest time of each series.
    series: Vec<(u64, usize, i64)>,
    /// The numbers of samples by metric and class.
    metrics: HashMap<(u32, usize), u64>,
}

/// The progress of a checkpoint with the state of each series, and whether samples that count as not sent may have been sent.
pub(crate) async fn rebuild(reader: &Reader, checkpoint: &Progress) -> Result<(Progress, bool), QueryError> {
    let Progress { position_ms, floor_ms, ref census, .. } = *checkpoint;
    let counted = Census { recent_from_ms: census.recent_from_ms, ..Census::default() };
    let mut progress =
        Progress { position_ms, floor_ms, inherited_ms: position_ms, census: counted, ..Progress::default() };
    progress.settled = checkpoint.settled.clone();
    let mut is_late = [false; CLASSES];
    let mut has_late = false;
    for (start_ms, range) in census.periods_of(checkpoint.range(floor_ms, position_ms)) {
        let stored = read(reader, range).await?;
        let sent = census.counts(start_ms);
        // What follows a late sample in the recent past is sent again after it, which keeps the order.
        let is_following = start_ms > census.recent_from_ms;
        for (class, is_late) in is_late.iter_mut().enumerate() {
            let has_more = stored.counts[class] > sent[class] && range.start().as_ms() >= census.complete_from_ms;
            *is_late = has_more || *is_late && is_following;
            has_late |= has_more;
        }
        let series = stored.series.into_iter().filter(|(_, class, _)| !is_late[*class]);
        progress.samples.extend(series.map(|(hash, _, newest_ms)| (hash, newest_ms)));
        for ((metric, class), count) in stored.metrics.into_iter().filter(|((_, class), _)| !is_late[*class]) {
            *progress.tally.entry((slice_of(start_ms), metric)).or_default() += count;
            progress.census.counts_mut(start_ms)[class] += count;
        }
    }
    Ok((progress, has_late))
}

async fn read(reader: &Reader, range: TimeRange) -> Result<Stored, QueryError> {
    let select = Select { matchers: Arc::clone(&reader.matchers), range, hints: Hints::default() };
    let mut batches = reader.storage.select(select, &Budget::unlimited()).await?;
    let mut stored = Stored { range, counts: [0; CLASSES], series: Vec::new(), metrics: HashMap::new() };
    while let Some(batch) = batches.try_next().await? {
        stored = reader.endpoint.shared.env.cpu.run(move || stored.add(&batch).map(|()| stored)).await?;
    }
    Ok(stored)
}

impl Stored {
    fn add(&mut self, batch: &[Series]) -> Result<(), QueryError> {
        let mut samples = Samples::new();
        for series in batch {
            series.read(self.range, &mut samples)?;
            let Some(newest_ms) = samples.float_times.last().max(samples.histogram_times.last()) else { continue };
            let class = class_of(&series.labels);
            let count = (samples.float_times.len() + samples.histogram_times.len()) as u64;
            self.series.push((series.labels.series_hash().0, class, *newest_ms));
            self.counts[class] += count;
            *self.metrics.entry((metric_of(&series.labels), class)).or_default() += count;
        }
        Ok(())
    }
}
