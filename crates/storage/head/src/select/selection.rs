//! Selects series with their samples, sorted by labels.

use std::sync::Arc;

use model::{Labels, Matcher, TimeRange};
use series::{KeyRange, Series};

use super::cancel::IsWanted;
use super::chunks::{ChunkForm, Selected};
use super::ranked::{Ranked, sort_by_labels};
use super::reading::Reading;
use crate::encoding::error::SegmentError;
use crate::encoding::granules::Granules;
use crate::tenant::TenantHead;

/// The selected series, sorted by labels. Their chunks are read lazily, so that a query that stops early costs no more than the
/// series that it has read.
#[derive(Debug)]
pub struct Selection {
    series: Ranked,
    /// `None`: the tenant has no data.
    reading: Option<Reading>,
    keys: KeyRange,
}

impl Selection {
    /// The selection for a tenant without data.
    pub(crate) fn empty() -> Self {
        Self { series: Ranked::none(), reading: None, keys: KeyRange::default() }
    }

    /// The memory of the list of the series.
    pub fn size_bytes(&self) -> usize {
        self.series.size_bytes()
    }

    /// Reads at least the newest sample in the range of each series, and others only if that is not more expensive.
    pub fn newest_only(mut self) -> Self {
        self.reading = self.reading.map(Reading::newest_only);
        self
    }

    /// Skips the series of targets, which scrapers and rulers write as rows.
    pub fn pushed_only(mut self) -> Self {
        self.reading = self.reading.map(Reading::pushed_only);
        self
    }

    /// Skips the series outside of a key range, without reading their samples.
    pub fn within(self, keys: KeyRange) -> Self {
        Self { keys, ..self }
    }

    /// Up to `count` more series, for use in this process: samples that are not encoded yet are returned as they are. Otherwise like
    /// [`Self::next`].
    ///
    /// # Errors
    /// If data are damaged.
    pub fn next_batch(&mut self, count: usize) -> Result<Vec<Series>, SegmentError> {
        let mut batch = Vec::with_capacity(count.min(self.series.len()));
        while batch.len() < count
            && let Some((labels, chunks)) = self.next_as().transpose()?
        {
            batch.push(Series { labels, chunks });
        }
        Ok(batch)
    }

    /// Whether no series are left.
    pub fn is_over(&self) -> bool {
        self.series.len() == 0
    }

    /// The next series that has samples in the range, with its chunks.
    fn next_as<C: ChunkForm>(&mut self) -> Option<Result<(Labels, Vec<C>), SegmentError>> {
        let reading = self.reading.as_mut()?;
        let mut chunks = Vec::new();
        while let Some((series, labels)) = self.series.next() {
            if !self.keys.is_all() && !self.keys.contains(&self.series.labels(&labels)) {
                continue;
            }
            if let Err(error) = reading.read(series, &mut chunks) {
                return Some(Err(error));
            }
            // Two targets may have series with the same labels: these are returned as one series, with the chunks of both.
            while let Some(other) = self.series.next_if_same(&labels) {
                if let Err(error) = reading.read(other, &mut chunks) {
                    return Some(Err(error));
                }
            }
            if !chunks.is_empty() {
                return Some(Ok((self.series.labels(&labels), chunks)));
            }
        }
        None
    }
}

impl Iterator for Selection {
    type Item = Result<Selected, SegmentError>;

    /// The next series that has samples in the range; each label set occurs once. Fails if data are damaged.
    fn next(&mut self) -> Option<Self::Item> {
        let next = self.next_as()?;
        Some(next.map(|(labels, chunks)| Selected { labels, chunks }))
    }
}

/// Finds and sorts the series of a tenant that pass all matchers. Returns `None` if the query is cancelled.
pub(crate) fn select_while(
    head: &Arc<TenantHead>,
    granules: &Granules,
    matchers: &[Matcher],
    range: TimeRange,
    is_wanted: IsWanted<'_>,
) -> Option<Selection> {
    let series = sort_by_labels(&head.store, &head.store.matching(matchers), is_wanted)?;
    Some(Selection {
        series,
        reading: Some(Reading::new(head.clone(), granules.clone(), range)),
        keys: KeyRange::default(),
    })
}
