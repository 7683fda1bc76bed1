//! Blocks in the format of Prometheus.

mod chunks;
mod file;
mod index;

use std::path::PathBuf;
use std::sync::Arc;

use model::Labels;
use serde_json::json;
use series::Samples;
use stdx::{Clock, Disk, Rng};

use self::chunks::ChunkFiles;
use self::file::File;
use self::index::{ChunkMeta, Index};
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
    /// The folder that gets the blocks.
    pub folder: PathBuf,
    /// Gives the time in the ids of blocks.
    pub clock: Clock,
    /// Gives the rest of these ids.
    pub rng: Rng,
    /// The memory for the index of a block. When it is full, the further series of the day go into another block.
    pub index_bytes: usize,
    /// The size at which a file of chunks ends.
    pub chunk_file_bytes: u32,
}

impl BlockOptions {
    /// Options with 512 MiB for an index, and for a file of chunks.
    pub fn new(disk: Arc<dyn Disk>, folder: PathBuf, clock: Clock, rng: Rng) -> Self {
        Self { disk, folder, clock, rng, index_bytes: 512 << 20, chunk_file_bytes: 512 << 20 }
    }
}

impl Export {
    /// Writes a block for each day that has samples, or several if the day has too many series for one.
    ///
    /// # Errors
    /// If the storage can't be read, or a block can't be written. The blocks that were complete by then stay.
    pub async fn to_blocks(&self, options: BlockOptions) -> Result<Summary, ExportError> {
        let mut blocks = Blocks { options, open: None, summary: Summary::default() };
        for (at, day) in self.days.iter().enumerate() {
            let mut fed = self.feed(blocks, self.matchers(), *day).await?;
            blocks = self.cpu.run(move || fed.close().map(|()| fed)).await?;
            self.report_day(at, blocks.summary);
        }
        Ok(blocks.summary)
    }
}

struct Blocks {
    options: BlockOptions,
    open: Option<Block>,
    summary: Summary,
}

impl Blocks {
    fn close(&mut self) -> Result<(), ExportError> {
        let Some(block) = self.open.take() else { return Ok(()) };
        self.summary.blocks += 1;
        self.summary.samples += block.floats + block.histograms;
        block.finish(&*self.options.disk)
    }
}

impl Sink for Blocks {
    fn summary(&mut self) -> &mut Summary {
        &mut self.summary
    }

    fn add(&mut self, labels: &Labels, samples: &Samples) -> Result<(), ExportError> {
        let block = match &mut self.open {
            Some(block) => block,
            None => self.open.insert(Block::create(&self.options)?),
        };
        block.add(labels, samples)?;
        if block.index.memory_bytes() >= self.options.index_bytes.min(MAX_INDEX_BYTES) {
            self.close()?;
        }
        Ok(())
    }
}

/// A block that is being written.
struct Block {
    id: String,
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
    fn create(options: &BlockOptions) -> Result<Self, ExportError> {
        let id = ulid(options.clock.wall_ms(), options.rng.u128());
        let folder = Temporary::create(options.disk.clone(), &options.folder, id.clone())?;
        Ok(Self {
            id,
            chunks: ChunkFiles::create(options.disk.clone(), folder.path().join("chunks"), options.chunk_file_bytes)?,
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

    fn finish(self, disk: &dyn Disk) -> Result<(), ExportError> {
        let meta = json!({
            "ulid": self.id,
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
            "compaction": {"level": 1, "sources": [self.id]},
            "version": 1,
        });
        self.chunks.finish()?;
        self.index.write(File::create(disk, self.folder.path().join("index"))?)?;
        for (name, bytes) in [("tombstones", &NO_TOMBSTONES[..]), ("meta.json", format!("{meta:#}\n").as_bytes())] {
            let mut file = File::create(disk, self.folder.path().join(name))?;
            file.write(bytes)?;
            file.finish()?;
        }
        self.folder.keep()
    }
}

/// 48 bits of time and 80 random ones, in Crockford's base 32.
fn ulid(time_ms: i64, random: u128) -> String {
    const DIGITS: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
    let id = u128::from(time_ms.unsigned_abs()) << 80 | random >> 48;
    (0..26).rev().map(|digit| char::from(DIGITS[(id >> (5 * digit)) as usize & 31])).collect()
}
