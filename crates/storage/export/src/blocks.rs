//! Blocks in the format of Prometheus.

mod chunks;
mod destination;
mod file;
mod id;
mod index;
mod resume;

use std::sync::Arc;

use model::{BlockId, Labels, Selector};
use serde_json::json;
use series::Samples;
use stdx::{Clock, Disk};

use self::chunks::ChunkFiles;
pub use self::destination::Destination;
use self::destination::{Built, CHUNKS, INDEX, META, Store};
use self::file::File;
use self::id::{DayKey, Origin};
use self::index::{ChunkMeta, Index};
use self::resume::Step;
use crate::export::Sink;
use crate::{Export, ExportError, Summary, Temporary};

/// The most memory that an index may take. Its file is smaller than that, so it stays far below Prometheus' limit of 64 GiB, and
/// each of its tables below 4 GiB.
const MAX_INDEX_BYTES: usize = 2 << 30;
/// A file without tombstones: the magic number, the version, and the checksum of nothing.
const NO_TOMBSTONES: [u8; 9] = [0x01, 0x30, 0xba, 0x30, 1, 0, 0, 0, 0];

/// Where and how blocks are written.
#[derive(Clone)]
pub struct BlockOptions {
    /// The disk.
    pub disk: Arc<dyn Disk>,
    /// Where the blocks go.
    pub destination: Destination,
    /// Names the storage, such as by its cluster and tenant. An export continues only one of the same source, selectors and
    /// external labels.
    pub source: String,
    /// The labels by which Thanos tells the blocks of different sources apart.
    pub external_labels: Labels,
    /// Gives the time in the ids of blocks.
    pub clock: Clock,
    /// The size of the chunks at which the further series of the day go into another block. It bounds the local space that an export
    /// to a bucket takes.
    pub block_bytes: u64,
    /// The memory for the index of a block. When it is full, the further series of the day go into another block.
    pub index_bytes: usize,
    /// The size at which a file of chunks ends.
    pub chunk_file_bytes: u32,
}

impl BlockOptions {
    /// Options with 4 GiB for the chunks of a block, and 512 MiB for an index and for a file of chunks.
    pub fn new(disk: Arc<dyn Disk>, destination: Destination, source: String, clock: Clock) -> Self {
        Self {
            disk,
            destination,
            source,
            external_labels: Labels::empty(),
            clock,
            block_bytes: 4 << 30,
            index_bytes: 512 << 20,
            chunk_file_bytes: 512 << 20,
        }
    }
}

impl Export {
    /// Writes a block for each day that has samples, or several if the day is too large for one.
    ///
    /// A day that an earlier run has finished is skipped. The blocks of any other day are replaced: that run was interrupted, or
    /// the day had not ended.
    ///
    /// # Errors
    /// If the storage can't be read, the destination has blocks that are in the way, or a block can't be written. The blocks that
    /// were complete by then stay.
    pub async fn to_blocks(&self, options: BlockOptions) -> Result<Summary, ExportError> {
        let origin = self.origin(&options);
        let store =
            Store { destination: options.destination.clone(), disk: options.disk.clone(), cpu: self.cpu.clone() };
        let steps = resume::plan(origin, &self.days, &store.blocks(origin).await?)?;
        let mut summary = Summary::default();
        for (at, (&range, step)) in self.days.iter().zip(steps).enumerate() {
            match step {
                Step::Keep => summary.kept_days += 1,
                Step::Write { outdated } => {
                    for id in outdated {
                        store.remove(id).await?;
                    }
                    let day = Day::new(&options, &store, origin.day(range), summary);
                    let mut fed = self.feed(day, self.matchers(), range).await?;
                    let mut closed = self.cpu.run(move || fed.close(true).map(|()| fed)).await?;
                    closed.flush().await?;
                    summary = closed.summary;
                }
            }
            self.report_day(at, summary);
        }
        Ok(summary)
    }

    fn origin(&self, options: &BlockOptions) -> Origin {
        let mut selectors: Vec<String> = self.matchers().into_iter().map(|it| Selector(it).to_string()).collect();
        selectors.sort();
        Origin::new(&format!("{}\n{}\n{}", options.source, options.external_labels, selectors.join("\n")))
    }
}

/// The blocks of the day that is being written.
struct Day {
    options: BlockOptions,
    store: Store,
    key: DayKey,
    read_at_ms: i64,
    /// The number of the open block.
    number: u16,
    open: Option<Block>,
    unpublished: Vec<Built>,
    summary: Summary,
}

impl Day {
    fn new(options: &BlockOptions, store: &Store, key: DayKey, summary: Summary) -> Self {
        let (options, store) = (options.clone(), store.clone());
        let read_at_ms = options.clock.wall_ms();
        Self { options, store, key, read_at_ms, number: 0, open: None, unpublished: Vec::new(), summary }
    }

    fn id(&self, is_last: bool) -> BlockId {
        self.key.block(self.read_at_ms, self.number, is_last)
    }

    fn close(&mut self, is_last: bool) -> Result<(), ExportError> {
        let Some(block) = self.open.take() else { return Ok(()) };
        self.summary.blocks += 1;
        self.summary.samples += block.floats + block.histograms;
        self.unpublished.push(block.finish(self.id(is_last), &self.options)?);
        self.number = self.number.checked_add(1).ok_or(ExportError::TooManyBlocks)?;
        Ok(())
    }
}

impl Sink for Day {
    fn summary(&mut self) -> &mut Summary {
        &mut self.summary
    }

    fn add(&mut self, labels: &Labels, samples: &Samples) -> Result<(), ExportError> {
        // A full block stays open until a further series shows that it is not the last one.
        if self.open.as_ref().is_some_and(|block| block.is_full(&self.options)) {
            self.close(false)?;
        }
        let id = self.id(false);
        let block = match &mut self.open {
            Some(block) => block,
            None => self.open.insert(Block::create(id, &self.options)?),
        };
        block.add(labels, samples)
    }

    async fn flush(&mut self) -> Result<(), ExportError> {
        for block in std::mem::take(&mut self.unpublished) {
            self.store.publish(block).await?;
        }
        Ok(())
    }
}

/// A block that is being written.
struct Block {
    chunks: ChunkFiles,
    index: Index,
    folder: Temporary,
    first_ms: i64,
    last_ms: i64,
    floats: u64,
    histograms: u64,
    chunk_count: u64,
}

impl Block {
    fn create(id: BlockId, options: &BlockOptions) -> Result<Self, ExportError> {
        let folder = Temporary::create(options.disk.clone(), options.destination.building_folder(), id.to_string())?;
        Ok(Self {
            chunks: ChunkFiles::create(options.disk.clone(), folder.path().join(CHUNKS), options.chunk_file_bytes)?,
            index: Index::default(),
            folder,
            first_ms: i64::MAX,
            last_ms: i64::MIN,
            floats: 0,
            histograms: 0,
            chunk_count: 0,
        })
    }

    fn add(&mut self, labels: &Labels, samples: &Samples) -> Result<(), ExportError> {
        let mut metas = Vec::new();
        for chunk in promchunk::encode(samples.iter()) {
            let first_ms = chunk.min_time_ms;
            let last_ms = chunk.max_time_ms;
            metas.push(ChunkMeta { first_ms, last_ms, reference: self.chunks.add(&chunk)? });
            self.first_ms = self.first_ms.min(first_ms);
            self.last_ms = self.last_ms.max(last_ms);
        }
        self.floats += samples.floats.len() as u64;
        self.histograms += samples.histograms.len() as u64;
        self.chunk_count += metas.len() as u64;
        self.index.add(labels, &metas)
    }

    fn is_full(&self, options: &BlockOptions) -> bool {
        self.index.memory_bytes() >= options.index_bytes.min(MAX_INDEX_BYTES)
            || self.chunks.written_bytes >= options.block_bytes
    }

    fn finish(self, id: BlockId, options: &BlockOptions) -> Result<Built, ExportError> {
        let disk = &*options.disk;
        let mut meta = json!({
            "ulid": id.to_string(),
            "minTime": self.first_ms,
            // Not the end of the day: Prometheus refuses new samples that are older than the end of its newest block.
            "maxTime": self.last_ms + 1,
            "stats": {
                "numSamples": self.floats + self.histograms,
                "numFloatSamples": self.floats,
                "numHistogramSamples": self.histograms,
                "numSeries": self.index.series_count(),
                "numChunks": self.chunk_count,
            },
            "compaction": {"level": 1, "sources": [id.to_string()]},
            "version": 1,
        });
        if matches!(options.destination, Destination::Bucket { .. }) || !options.external_labels.is_empty() {
            let labels: serde_json::Value = options.external_labels.iter().collect();
            meta["thanos"] =
                json!({"version": 1, "labels": labels, "downsample": {"resolution": 0}, "source": "ringwood"});
        }
        self.chunks.finish()?;
        self.index.write(File::create(disk, self.folder.path().join(INDEX))?)?;
        for (name, bytes) in [("tombstones", &NO_TOMBSTONES[..]), (META, format!("{meta:#}\n").as_bytes())] {
            let mut file = File::create(disk, self.folder.path().join(name))?;
            file.write(bytes)?;
            file.finish()?;
        }
        Ok(Built { id, folder: self.folder })
    }
}
