//! Selects the series of a block.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use foldhash::fast::FixedState;
use futures::future::{BoxFuture, FutureExt, Shared};
use futures::stream::{self, StreamExt, TryStreamExt};
use model::{Labels, Selector, TimeRange, Timestamp};
use series::{Budget, Charge, Chunk, QueryError, Select, Series, SeriesStream, Times};

use crate::error::Damage;
use crate::index::Index;
use crate::page::Page;
use crate::stripe::{ChunkEntry, Stripe};
use crate::times::Directory;
use crate::yield_now::yield_now;
use crate::{keys, label_scan};

/// The maximum number of series per batch; [`Reads`] limits its bytes.
const BATCH_SERIES: usize = 1024;
/// The number of series that are built at a time.
const PART_SERIES: usize = 32;
/// The approximate size of a decoded timestamp column: 120 rows and their overhead.
const COLUMN_BYTES: u64 = 1 << 10;

/// The limits of concurrent reads of a block.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reads {
    /// The size in bytes of the data pages at which a batch is full.
    batch_bytes: u64,
    /// The number of batches that are read concurrently.
    batches: usize,
    /// Whether the query reads other blocks, too. It then pays for the index, and its series refer to no page, so that
    /// nothing of the block stays in memory with them.
    is_one_of_many: bool,
}

impl Reads {
    /// The approximate memory limit for all blocks of a query. A single block reads more per batch than necessary, to
    /// hide the latency of the bucket; of many blocks, each has one batch in use and one being read.
    const HELD_BYTES: u64 = 32 << 20;
    /// The minimum per batch, below which requests are inefficient: one page.
    const FEWEST_BYTES: u64 = 32 << 10;
    /// The maximum per batch, above which reads do not get faster.
    const MOST_BYTES: u64 = 4 << 20;

    /// The limits for one of `count` blocks that are read concurrently.
    pub(crate) fn beside(blocks: usize) -> Self {
        let own_bytes = Self::HELD_BYTES / blocks.max(1) as u64;
        let batches = if own_bytes >= 4 * Self::MOST_BYTES { 4 } else { 2 };
        Self {
            batch_bytes: (own_bytes / batches as u64).clamp(Self::FEWEST_BYTES, Self::MOST_BYTES),
            batches,
            is_one_of_many: blocks > 1,
        }
    }

    /// A part of a page, for a series.
    fn part(self, page: &Bytes, range: Range<usize>) -> Bytes {
        if self.is_one_of_many { Bytes::copy_from_slice(&page[range]) } else { page.slice(range) }
    }
}

/// The matching series of a block. See [`series::Queryable::select`].
pub(crate) async fn select(
    index: Arc<Index>,
    select: Select,
    budget: Budget,
    reads: Reads,
) -> Result<SeriesStream, QueryError> {
    let stripes = keys::stripes_of(&index, &select);
    if stripes.is_empty() {
        return Ok(stream::empty().boxed());
    }
    if label_scan::pays(&index, &stripes, &select, reads.batch_bytes) {
        return label_scan::scan(index, stripes, select, &budget, reads.batch_bytes).await;
    }
    index.load_all_of(&stripes).await?;
    let mut plan = Plan::default();
    let what = what(&select);
    let index_bytes = if reads.is_one_of_many { index.size_with(&stripes) as u64 } else { 0 };
    let mut charge = budget.charge(index_bytes, || what.to_string())?;
    for stripe in stripes {
        let before = plan.size_bytes();
        plan.add_stripe(&index, stripe, &select)?;
        charge.grow(plan.size_bytes() - before, || what.to_string())?;
        yield_now().await;
    }
    plan.put_in_order(&index);
    plan.picks.truncate(if select.hints.limit == 0 { usize::MAX } else { select.hints.limit });
    if select.hints.labels_only {
        return Ok(labels_only(index, plan, charge));
    }
    let times = Columns::read(index.clone(), plan.columns(), budget.clone(), what.clone(), reads).boxed().shared();
    let batches = plan.batches(reads.batch_bytes);
    let reading = Arc::new(Reading { index, plan, times, budget, what, reads, _charge: charge });
    let batches = stream::iter(batches).map(move |batch| reading.clone().read(batch)).buffered(reads.batches);
    // The charge for a batch is released when the next one is requested: from then on the caller accounts for it.
    Ok(batches.map_ok(|batch| stream::iter(batch.into_parts())).try_flatten().boxed())
}

/// The subject of the error if the budget is exceeded.
fn what(select: &Select) -> Arc<str> {
    Selector(select.matchers.clone()).to_string().into()
}

/// The selected series, and the positions of their chunks.
#[derive(Default)]
struct Plan {
    picks: Vec<Pick>,
    chunks: Vec<PlannedChunk>,
    pages: Vec<Page>,
}

// A query over many blocks has millions of the following structs, so their fields are as small as possible.

/// A selected series.
struct Pick {
    stripe: u32,
    series: u32,
    // The range of its chunks in the plan.
    chunks: Range<u32>,
}

struct PlannedChunk {
    /// Its timestamp column, which is known to exist.
    column: u32,
    /// Its page in the plan, and its position there: pages are smaller than 2^32 bytes.
    page: u32,
    bytes: Range<u32>,
}

impl Pick {
    fn labels(&self, index: &Index) -> Labels {
        index.stripe(self.stripe as usize).labels(self.series as usize)
    }

    fn chunks<'a>(&self, plan: &'a Plan) -> &'a [PlannedChunk] {
        &plan.chunks[self.chunks.start as usize..self.chunks.end as usize]
    }
}

impl Plan {
    /// Adds the matching series of a stripe.
    fn add_stripe(&mut self, index: &Index, at: usize, select: &Select) -> Result<(), QueryError> {
        let stripe = index.stripe(at);
        let found = keys::series_of(stripe, select);
        if found.is_empty() {
            return Ok(());
        }
        let first_page = self.pages.len() as u32;
        // Most series have one chunk. With amortized growth the lists could take twice the necessary memory.
        self.picks.reserve(found.len());
        self.chunks.reserve(found.len());
        self.pages.extend(index.data_pages(at, stripe));
        for series in found {
            let start = self.chunks.len() as u32;
            for chunk in stripe.chunks(series) {
                let (column, held) =
                    located(index.directory(), &chunk).map_err(|damage| index.corrupt_index(at, &damage))?;
                if held.overlaps(select.range) {
                    let page = stripe.page_of(&chunk);
                    let page_start = stripe.data_pages()[page].range.start;
                    let bytes = (chunk.range.start - page_start) as u32..(chunk.range.end - page_start) as u32;
                    self.chunks.push(PlannedChunk { column, page: first_page + page as u32, bytes });
                }
            }
            let chunks = start..self.chunks.len() as u32;
            if !chunks.is_empty() {
                self.picks.push(Pick { stripe: at as u32, series: series as u32, chunks });
            }
        }
        Ok(())
    }

    /// Sorts the series by labels. They are stored in this order, except if label names sort before `__name__`.
    fn put_in_order(&mut self, index: &Index) {
        if !index.footer.in_label_order {
            self.picks.sort_by_cached_key(|pick| pick.labels(index));
        }
    }

    fn columns(&self) -> BTreeSet<usize> {
        let chunks = self.picks.iter().flat_map(|pick| pick.chunks(self));
        chunks.map(|chunk| chunk.column as usize).collect()
    }

    /// Ranges of series to read together, with about this many bytes of pages.
    fn batches(&self, full_bytes: u64) -> Vec<Range<usize>> {
        let mut batches = Vec::new();
        let mut start = 0;
        let mut bytes = 0;
        let mut last_page = None;
        for (at, pick) in self.picks.iter().enumerate() {
            let first_page = self.chunks[pick.chunks.start as usize].page;
            // Series that share a page stay together, so that no page is read twice.
            let full = at - start >= BATCH_SERIES || bytes >= full_bytes;
            if full && last_page != Some(first_page) || at - start >= 4 * BATCH_SERIES {
                batches.push(start..at);
                start = at;
                bytes = 0;
                last_page = None;
            }
            for chunk in pick.chunks(self) {
                if last_page != Some(chunk.page) {
                    let range = &self.pages[chunk.page as usize].range;
                    bytes += range.end - range.start;
                    last_page = Some(chunk.page);
                }
            }
        }
        if start < self.picks.len() {
            batches.push(start..self.picks.len());
        }
        batches
    }

    fn size_bytes(&self) -> u64 {
        let picks = self.picks.len() * size_of::<Pick>();
        let chunks = self.chunks.len() * size_of::<PlannedChunk>();
        (picks + chunks + self.pages.len() * size_of::<Page>()) as u64
    }
}

/// The timestamp column of a chunk, and the time range of its samples.
pub(crate) fn located(directory: &Directory, chunk: &ChunkEntry) -> Result<(u32, TimeRange), Damage> {
    let column = u32::try_from(chunk.times).ok().filter(|column| (*column as usize) < directory.len());
    let column = column.ok_or(Damage::Structure("it refers to timestamps that the block does not have"))?;
    let (first, last) = directory.bounds(column as usize);
    let [first, last] = [first.wrapping_add_unsigned(chunk.late), last.wrapping_sub_unsigned(chunk.early)];
    Ok((column, TimeRange::inclusive(Timestamp(first), Timestamp(last))))
}

/// How many chunks of a series of the stripe at `at` overlap a range. The directory must be loaded.
pub(crate) fn chunks_in_range(
    index: &Index,
    at: usize,
    stripe: &Stripe,
    series: usize,
    range: TimeRange,
) -> Result<usize, QueryError> {
    let mut count = 0;
    for chunk in stripe.chunks(series) {
        let (_, held) = located(index.directory(), &chunk).map_err(|damage| index.corrupt_index(at, &damage))?;
        count += usize::from(held.overlaps(range));
    }
    Ok(count)
}

fn labels_only(index: Arc<Index>, plan: Plan, charge: Charge) -> SeriesStream {
    let count = plan.picks.len();
    let batches = (0..count).step_by(BATCH_SERIES).map(move |start| {
        let _held = &charge;
        let picks = &plan.picks[start..count.min(start + BATCH_SERIES)];
        let series = |pick: &Pick| Series { labels: pick.labels(&index), chunks: Vec::new() };
        Ok(picks.iter().map(series).collect())
    });
    stream::iter(batches).boxed()
}

/// A select in progress.
struct Reading {
    index: Arc<Index>,
    plan: Plan,
    /// The timestamp columns, which are read and decoded once for all batches.
    times: Shared<BoxFuture<'static, Result<Arc<Columns>, QueryError>>>,
    budget: Budget,
    what: Arc<str>,
    reads: Reads,
    _charge: Charge,
}

impl Reading {
    async fn read(self: Arc<Self>, picks: Range<usize>) -> Result<Batch, QueryError> {
        let chunks = self.plan.picks[picks.clone()].iter().flat_map(|pick| pick.chunks(&self.plan));
        let mut wanted: Vec<u32> = chunks.map(|chunk| chunk.page).collect();
        wanted.sort_unstable();
        wanted.dedup();
        let pages: Vec<Page> = wanted.iter().map(|page| self.plan.pages[*page as usize].clone()).collect();
        let bytes = pages.iter().map(|page| page.range.end - page.range.start).sum();
        let charge = self.budget.charge(bytes, || self.what.to_string())?;
        let (read, times) = futures::try_join!(self.index.pages.read(&pages), self.times.clone())?;
        let pages = wanted.into_iter().zip(read).collect();
        Ok(Batch { reading: self, picks, pages, times, charge })
    }

    fn series(&self, pick: &Pick, pages: &HashMap<u32, Bytes, FixedState>, times: &Columns) -> Series {
        let planned = pick.chunks(&self.plan);
        let mut chunks = Vec::with_capacity(planned.len());
        // Adjacent chunks share one copy.
        for adjacent in planned.chunk_by(|one, next| one.page == next.page && one.bytes.end == next.bytes.start) {
            let first = &adjacent[0];
            let last = &adjacent[adjacent.len() - 1];
            let mut rest = self.reads.part(&pages[&first.page], first.bytes.start as usize..last.bytes.end as usize);
            chunks.extend(adjacent.iter().map(|chunk| Chunk::Encoded {
                times: times.0[&(chunk.column as usize)].clone(),
                bytes: rest.split_to(chunk.bytes.len()),
            }));
        }
        Series { labels: pick.labels(&self.index), chunks }
    }
}

/// A batch whose bytes have been read.
struct Batch {
    reading: Arc<Reading>,
    /// The range of its series in the plan.
    picks: Range<usize>,
    pages: HashMap<u32, Bytes, FixedState>,
    times: Arc<Columns>,
    charge: Charge,
}

impl Batch {
    /// Its series, built a few at a time: a query over many blocks merges as many batches, so each should take little
    /// memory.
    fn into_parts(self) -> impl Iterator<Item = Result<Vec<Series>, QueryError>> {
        let Self { reading, picks, pages, times, mut charge } = self;
        let page_bytes = charge.bytes();
        let end = picks.end;
        picks.step_by(PART_SERIES).map(move |start| {
            let picks = &reading.plan.picks[start..end.min(start + PART_SERIES)];
            let series: Vec<_> = picks.iter().map(|pick| reading.series(pick, &pages, &times)).collect();
            // The chunks are parts of the pages.
            let size = |series: &Series| series.labels.size_bytes() + series.chunks.len() * size_of::<Chunk>();
            let bytes = page_bytes + series.iter().map(size).sum::<usize>() as u64;
            charge.resize(bytes, || reading.what.to_string())?;
            Ok(series)
        })
    }
}

/// Timestamp columns by number.
struct Columns(
    HashMap<usize, Arc<Times>, FixedState>,
    #[expect(dead_code, reason = "held as long as they are")] Charge,
);

impl Columns {
    async fn read(
        index: Arc<Index>,
        columns: BTreeSet<usize>,
        budget: Budget,
        what: Arc<str>,
        reads: Reads,
    ) -> Result<Arc<Self>, QueryError> {
        let located = index.locate_columns(columns.into_iter())?;
        let mut pages: Vec<_> = located.iter().map(|(page, _, _)| *page).collect();
        pages.dedup();
        let wanted: Vec<Page> = pages.iter().map(|page| index.times_page(*page)).collect();
        let bytes: u64 = wanted.iter().map(|page| page.range.end - page.range.start).sum();
        let charge = budget.charge(bytes + COLUMN_BYTES * located.len() as u64, || what.to_string())?;
        let read = index.pages.read(&wanted).await?;
        let read: HashMap<usize, Bytes, FixedState> = pages.into_iter().zip(read).collect();
        let column = |(page, column, range)| (column, Arc::new(Times::new(reads.part(&read[&page], range))));
        let found = located.into_iter().map(column).collect();
        Ok(Arc::new(Self(found, charge)))
    }
}
