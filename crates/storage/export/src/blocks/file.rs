//! A buffered file that knows its length.

use std::path::PathBuf;

use stdx::{Disk, NewFile};

use crate::error::{ExportError, at};

const BUFFER_BYTES: usize = 256 << 10;

pub(super) struct File {
    path: PathBuf,
    file: Box<dyn NewFile>,
    buffer: Vec<u8>,
    length: u64,
}

impl File {
    pub(super) fn create(disk: &dyn Disk, path: PathBuf) -> Result<Self, ExportError> {
        let file = disk.create(&path).map_err(at(&path))?;
        Ok(Self { path, file, buffer: Vec::new(), length: 0 })
    }

    /// The offset of the next byte.
    pub(super) fn position(&self) -> u64 {
        self.length
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<(), ExportError> {
        self.length += bytes.len() as u64;
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= BUFFER_BYTES {
            self.file.write(&self.buffer).map_err(at(&self.path))?;
            self.buffer.clear();
        }
        Ok(())
    }

    /// Writes bytes, and then their CRC-32C.
    pub(super) fn write_checked(&mut self, bytes: &[u8]) -> Result<(), ExportError> {
        self.write(bytes)?;
        self.write(&crc32c::crc32c(bytes).to_be_bytes())
    }

    /// Writes zeros up to a multiple of `bytes`, which is at most 16.
    pub(super) fn align(&mut self, bytes: u64) -> Result<(), ExportError> {
        self.write(&[0; 16][..(self.length.next_multiple_of(bytes) - self.length) as usize])
    }

    /// Makes the content durable.
    pub(super) fn finish(mut self) -> Result<(), ExportError> {
        self.file.write(&self.buffer).and_then(|()| self.file.sync()).map_err(at(&self.path))
    }
}
