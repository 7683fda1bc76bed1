//! Reads a block from its beginning to its end, in bounded memory.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use foldhash::fast::FixedState;
use series::{Chunk, QueryError, Series, Times};

use crate::index::Index;
use crate::select::located;
use crate::stripe::Stripe;
use crate::{BlockReader, MetricRange};

/// How many decoded timestamp columns are kept for later series.
const DECODED_COLUMNS: usize = 64;

/// The series of a block in stored order: by metric name, then by labels.
///
/// It holds one stripe with its timestamps, and adds nothing to the cached index of its reader but the timestamp directory.
pub struct Cursor {
    index: Arc<Index>,
    metrics: MetricRange,
    /// The stripes that are not loaded yet.
    stripes: std::vec::IntoIter<usize>,
    loaded: Option<Loaded>,
    /// The times pages of the last stripe. The next one mostly needs the same.
    times_pages: BTreeMap<usize, Bytes>,
}

struct Loaded {
    stripe: Stripe,
    next_series: usize,
    data_pages: Vec<Bytes>,
    columns: HashMap<u64, Bytes, FixedState>,
    decoded: HashMap<u64, Arc<Times>, FixedState>,
}

impl Cursor {
    /// A cursor over the series of some metrics.
    pub fn new(reader: &BlockReader, metrics: MetricRange) -> Self {
        let index = reader.index().clone();
        let stripes = index.footer.stripes.iter().enumerate();
        let stripes = stripes.filter(|(_, stripe)| metrics.overlaps(&stripe.first_metric, &stripe.last_metric));
        let stripes = stripes.map(|(at, _)| at).collect::<Vec<_>>().into_iter();
        Self { index, metrics, stripes, loaded: None, times_pages: BTreeMap::new() }
    }

    /// Loads the next stripe, in two round trips. Returns false at the end of the block.
    ///
    /// # Errors
    /// If a page can't be read, or is damaged.
    pub async fn load(&mut self) -> Result<bool, QueryError> {
        self.loaded = None;
        let Some(at) = self.stripes.next() else { return Ok(false) };
        let index = &self.index;
        let index_page = [index.index_page(at)];
        let (mut read, ()) = futures::try_join!(index.pages.read(&index_page), index.load_all_of(&[]))?;
        let stripe = index.decode_stripe(at, &read.pop().unwrap_or_default())?;
        let chunks = (0..stripe.len()).flat_map(|series| stripe.chunks(series));
        let columns = chunks.map(|chunk| located(index.directory(), &chunk).map(|(column, _)| column as usize));
        let columns = columns.collect::<Result<BTreeSet<_>, _>>().map_err(|damage| index.corrupt_index(at, &damage))?;
        let columns = index.locate_columns(columns.into_iter())?;

        let mut missing: BTreeSet<usize> = columns.iter().map(|(page, _, _)| *page).collect();
        self.times_pages.retain(|page, _| missing.remove(page));
        let mut pages = index.data_pages(at, &stripe);
        pages.extend(missing.iter().map(|page| index.times_page(*page)));
        let mut data_pages = index.pages.read(&pages).await?;
        let times_pages = data_pages.split_off(stripe.data_pages().len());
        self.times_pages.extend(missing.into_iter().zip(times_pages));

        let columns = columns.into_iter();
        let columns = columns.map(|(page, column, range)| (column as u64, self.times_pages[&page].slice(range)));
        let columns = columns.collect();
        self.loaded = Some(Loaded { stripe, next_series: 0, data_pages, columns, decoded: HashMap::default() });
        Ok(true)
    }

    /// The next series of the loaded stripe; `None` if the next stripe has to be [loaded](Self::load).
    pub fn next_series(&mut self) -> Option<Series> {
        let loaded = self.loaded.as_mut()?;
        while loaded.next_series < loaded.stripe.len() {
            let series = loaded.next_series;
            let labels = loaded.stripe.labels(loaded.next_series);
            loaded.next_series += 1;
            if self.metrics.contains(labels.metric()) {
                return Some(Series { labels, chunks: loaded.chunks(series) });
            }
        }
        None
    }
}

impl Loaded {
    fn chunks(&mut self, series: usize) -> Vec<Chunk> {
        if self.decoded.len() > DECODED_COLUMNS {
            self.decoded.clear();
        }
        let chunks = self.stripe.chunks(series).map(|chunk| {
            let page = self.stripe.page_of(&chunk);
            let start = self.stripe.data_pages()[page].range.start;
            let bytes =
                self.data_pages[page].slice((chunk.range.start - start) as usize..(chunk.range.end - start) as usize);
            let new = || Arc::new(Times::new(self.columns[&chunk.times].clone()));
            Chunk::Encoded { times: self.decoded.entry(chunk.times).or_insert_with(new).clone(), bytes }
        });
        chunks.collect()
    }
}
