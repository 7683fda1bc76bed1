//! Lists the series of a large index, stripe by stripe.
//!
//! The stripes are not kept, so the memory does not depend on the number of series, and open blocks stay in their cache.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, stream};
use series::{Budget, Charge, QueryError, Select, Series, SeriesStream};

use crate::index::Index;
use crate::keys;
use crate::select::chunks_in_range;
use crate::stripe::Stripe;
use crate::yield_now::yield_now;

/// The number of series per batch.
const BATCH_SERIES: usize = 256;

/// Whether a selection of these stripes should be scanned: it needs only labels, and they are several whose index pages exceed `most_bytes`.
///
/// Series that are not stored in the order of their labels must be sorted, for which all stripes are needed at once.
pub(crate) fn pays(index: &Index, stripes: &[usize], select: &Select, most_bytes: u64) -> bool {
    let raw_bytes = || stripes.iter().map(|at| index.footer.stripes[*at].index.raw).fold(0, u64::saturating_add);
    select.hints.labels_only && index.footer.in_label_order && stripes.len() > 1 && raw_bytes() > most_bytes
}

/// The selected series of some stripes, without chunks. About `read_bytes` of index pages are read at a time.
pub(crate) async fn scan(
    index: Arc<Index>,
    stripes: Vec<usize>,
    select: Select,
    budget: &Budget,
    read_bytes: u64,
) -> Result<SeriesStream, QueryError> {
    index.load_all_of(&[]).await?;
    let charge = budget.charge(index.size_with(&[]) as u64, what)?;
    let left = if select.hints.limit == 0 { usize::MAX } else { select.hints.limit };
    let scan =
        Scan { index, select, read_bytes, unread: stripes.into(), pages: VecDeque::new(), open: None, left, charge };
    Ok(stream::try_unfold(scan, Scan::next_batch).boxed())
}

fn what() -> String {
    "the indexes of blocks".to_owned()
}

struct Scan {
    index: Arc<Index>,
    select: Select,
    read_bytes: u64,
    /// The stripes whose pages are not read yet.
    unread: VecDeque<usize>,
    /// The stripes whose pages are not decoded yet.
    pages: VecDeque<(usize, Bytes)>,
    open: Option<OpenStripe>,
    /// The number of series that may still be returned.
    left: usize,
    charge: Charge,
}

/// A decoded stripe, and its selected series that are not returned yet.
struct OpenStripe {
    stripe: Stripe,
    series: std::vec::IntoIter<usize>,
}

impl Scan {
    async fn next_batch(mut self) -> Result<Option<(Vec<Series>, Self)>, QueryError> {
        while self.left > 0 {
            if let Some(OpenStripe { stripe, series }) = self.open.as_mut().filter(|open| open.series.len() > 0) {
                let labels = series.take(BATCH_SERIES.min(self.left)).map(|series| stripe.labels(series));
                let batch: Vec<Series> = labels.map(|labels| Series { labels, chunks: Vec::new() }).collect();
                self.left -= batch.len();
                return Ok(Some((batch, self)));
            }
            self.open = None;
            if self.pages.is_empty() {
                self.read_pages().await?;
            }
            let Some((at, page)) = self.pages.pop_front() else { break };
            self.open = Some(self.decode(at, &page)?);
            yield_now().await;
        }
        Ok(None)
    }

    async fn read_pages(&mut self) -> Result<(), QueryError> {
        let mut stripes = Vec::new();
        let mut bytes = 0;
        let mut largest = 0;
        while let Some(at) = self.unread.pop_front_if(|_| bytes < self.read_bytes) {
            let page = self.index.footer.stripes[at].index;
            bytes += page.bytes;
            largest = page.raw.max(largest);
            stripes.push(at);
        }
        // A decoded stripe keeps its decompressed page, and takes about as much again.
        let held_bytes = (self.index.size_with(&[]) as u64 + bytes).saturating_add(largest.saturating_mul(2));
        self.charge.resize(held_bytes, what)?;
        let pages: Vec<_> = stripes.iter().map(|at| self.index.index_page(*at)).collect();
        self.pages = stripes.into_iter().zip(self.index.pages.read(&pages).await?).collect();
        Ok(())
    }

    fn decode(&self, at: usize, page: &[u8]) -> Result<OpenStripe, QueryError> {
        let stripe = self.index.decode_stripe(at, page)?;
        let mut selected = Vec::new();
        for series in keys::series_of(&stripe, &self.select) {
            if chunks_in_range(&self.index, at, &stripe, series, self.select.range)? > 0 {
                selected.push(series);
            }
        }
        Ok(OpenStripe { stripe, series: selected.into_iter() })
    }
}
