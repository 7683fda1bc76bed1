//! Keeps a block that is being built out of the heap once it is large.

use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use stdx::{Disk, NewFile};

use crate::BucketConfig;

/// The most of a block that is kept in memory.
const MEMORY_BYTES: usize = if cfg!(test) { 10 } else { 16 << 20 };

/// The bytes of a block: in memory, and in a file once they exceed 16 MiB.
pub struct Scratch {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    buffer: Vec<u8>,
    file: Option<Box<dyn NewFile>>,
}

impl Scratch {
    /// No other block may use the path meanwhile.
    pub fn new(disk: Arc<dyn Disk>, path: PathBuf) -> Self {
        Self { disk, path, buffer: Vec::new(), file: None }
    }

    /// All bytes, in parts for an upload. Those of a file are mapped, so the kernel can drop them; its room is free again when they are dropped.
    ///
    /// # Errors
    /// If the file can't be written or mapped.
    pub fn finish(self) -> io::Result<Vec<Bytes>> {
        let bytes = self.into_bytes()?;
        Ok(bytes.chunks(BucketConfig::PART_BYTES).map(|part| bytes.slice_ref(part)).collect())
    }

    fn into_bytes(mut self) -> io::Result<Bytes> {
        if self.file.is_none() {
            return Ok(std::mem::take(&mut self.buffer).into());
        }
        self.spill()?;
        self.disk.map(&self.path)
    }

    fn spill(&mut self) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            None => {
                // A crash may have left the file.
                self.disk.remove(&self.path)?;
                self.file.insert(self.disk.create(&self.path)?)
            }
        };
        file.write(&self.buffer)?;
        self.buffer.clear();
        Ok(())
    }
}

impl Write for Scratch {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() > MEMORY_BYTES {
            self.spill()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if self.file.take().is_some()
            && let Err(error) = self.disk.remove(&self.path)
        {
            tracing::warn!(path = %self.path.display(), %error, "can't remove the scratch file of a block");
        }
    }
}

#[cfg(test)]
mod tests {
    use stdx::RealDisk;

    use super::*;

    #[test]
    fn large_blocks_pass_through_a_file_that_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("block.tmp");
        std::fs::write(&path, "left by a crash").unwrap();
        for (pieces, has_file) in [(9, true), (2, false)] {
            let mut scratch = Scratch::new(Arc::new(RealDisk), path.clone());
            (0..pieces).for_each(|_| scratch.write_all(b"abcd").unwrap());
            assert!(scratch.buffer.len() <= MEMORY_BYTES && path.try_exists().unwrap() == has_file);
            assert_eq!(scratch.finish().unwrap(), ["abcd".repeat(pieces)]);
            assert!(!path.try_exists().unwrap());
        }
    }
}
