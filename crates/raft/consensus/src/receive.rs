//! The follower's side of a snapshot transfer.

use std::io;

use proto::raft::{self, snapshot_frame::Frame};

use crate::files::{FolderUse, Pin, SnapshotFolder};
use crate::snapshot::SnapshotData;

/// The largest file that is accepted from a peer. Segments and open heads are far smaller.
const MAX_FILE_BYTES: u64 = 4 << 30;

/// A snapshot that is being received.
pub(crate) struct Receiving {
    folder: SnapshotFolder,
    manifest: raft::Manifest,
    pin: Pin,
    /// The files still to be received, in order. The first one is under way.
    missing: Vec<u32>,
    buffer: Vec<u8>,
}

impl Receiving {
    /// Starts to receive the snapshot that the leader offers. Blocks.
    pub(crate) fn new(folder: SnapshotFolder, folder_use: &FolderUse, manifest: raft::Manifest) -> io::Result<Self> {
        if let Some(file) = manifest.files.iter().find(|file| file.size_bytes > MAX_FILE_BYTES) {
            return Err(invalid(format!(
                "{} has {} bytes in the manifest, above the limit",
                file.name, file.size_bytes
            )));
        }
        let pin = folder.pin(&manifest, folder_use);
        let missing = (0u32..).zip(&manifest.files).filter(|(_, file)| !folder.has(file)).map(|(index, _)| index);
        Ok(Self { missing: missing.collect(), folder, manifest, pin, buffer: Vec::new() })
    }

    /// The files that this replica lacks.
    pub(crate) fn want(&self) -> raft::SnapshotWant {
        raft::SnapshotWant { files: self.missing.clone() }
    }

    /// Whether all files are present.
    pub(crate) fn is_complete(&self) -> bool {
        self.missing.is_empty()
    }

    /// Stores the next chunk. Blocks where it completes a file.
    pub(crate) fn take(&mut self, frame: raft::SnapshotFrame) -> io::Result<()> {
        let Some(Frame::Chunk(chunk)) = frame.frame else { return Err(invalid("a chunk was expected".to_owned())) };
        let Some(index) = self.missing.first().filter(|index| **index == chunk.file) else {
            return Err(invalid(format!("file {} arrived out of order", chunk.file)));
        };
        let file = &self.manifest.files[*index as usize];
        self.buffer.extend_from_slice(&chunk.data);
        let have = self.buffer.len() as u64;
        let want = file.size_bytes;
        if have > want {
            return Err(invalid(format!("{} is longer than the {want} bytes in the manifest", file.name)));
        }
        if have == want {
            self.folder.store(file, &self.buffer)?;
            self.buffer = Vec::new();
            self.missing.remove(0);
        }
        Ok(())
    }

    /// The snapshot. All files must be present.
    pub(crate) fn finish(self) -> SnapshotData {
        debug_assert!(self.is_complete());
        SnapshotData::new(self.manifest, self.pin)
    }
}

fn invalid(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}
