//! The numbered files in the folder `chunks` of a block.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use go_compat::put_varint;
use promchunk::Chunk;
use stdx::Disk;

use super::file::File;
use crate::error::{ExportError, at};

/// The magic number, the version, and padding.
const HEADER: [u8; 8] = [0x85, 0xbd, 0x40, 0xdd, 1, 0, 0, 0];
/// The most that a chunk takes beside its data: length, encoding and checksum.
const FRAME_BYTES: usize = 10;

pub(super) struct ChunkFiles {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    limit_bytes: u64,
    file: File,
    /// The number of finished files.
    finished: u64,
    /// The size of all chunks.
    pub(super) written_bytes: u64,
    scratch: Vec<u8>,
}

impl ChunkFiles {
    pub(super) fn create(disk: Arc<dyn Disk>, folder: PathBuf, limit_bytes: u32) -> Result<Self, ExportError> {
        disk.create_folder(&folder).map_err(at(&folder))?;
        let file = begin(&*disk, &folder, 1)?;
        Ok(Self {
            disk,
            folder,
            limit_bytes: limit_bytes.into(),
            file,
            finished: 0,
            written_bytes: 0,
            scratch: Vec::new(),
        })
    }

    /// Writes a chunk, and returns its reference for the index.
    pub(super) fn add(&mut self, chunk: &Chunk) -> Result<u64, ExportError> {
        let has_chunks = self.file.position() > HEADER.len() as u64;
        if has_chunks && self.file.position() + (chunk.bytes.len() + FRAME_BYTES) as u64 > self.limit_bytes {
            self.finished += 1;
            std::mem::replace(&mut self.file, begin(&*self.disk, &self.folder, self.finished + 1)?).finish()?;
        }
        let reference = self.finished << 32 | self.file.position();
        self.scratch.clear();
        put_varint(chunk.bytes.len() as u64, &mut self.scratch);
        let checked_from = self.scratch.len();
        self.scratch.push(chunk.encoding as u8);
        self.scratch.extend_from_slice(&chunk.bytes);
        self.file.write(&self.scratch[..checked_from])?;
        self.file.write_checked(&self.scratch[checked_from..])?;
        self.written_bytes += self.scratch.len() as u64;
        Ok(reference)
    }

    pub(super) fn finish(self) -> Result<(), ExportError> {
        self.file.finish()?;
        self.disk.sync_folder(&self.folder).map_err(at(&self.folder))
    }
}

fn begin(disk: &dyn Disk, folder: &Path, number: u64) -> Result<File, ExportError> {
    let mut file = File::create(disk, folder.join(format!("{number:06}")))?;
    file.write(&HEADER)?;
    Ok(file)
}
