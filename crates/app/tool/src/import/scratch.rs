//! The folder for the temporary files of an import or an export.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use anyhow::{Context, Result};
use tempfile::TempDir;

const PREFIX: &str = "ringwood-import-";
/// A file that is locked as long as the folder is in use.
const LOCK: &str = "lock";

/// A folder that is removed when it is dropped, or else by the next import or export.
pub(crate) struct ScratchFolder {
    folder: TempDir,
    _lock: File,
}

impl ScratchFolder {
    /// Creates a folder in that of `--scratch-dir`, and removes those of commands that were killed.
    pub(crate) fn create(scratch_dir: Option<&Path>) -> Result<Self> {
        let parent = scratch_dir.map_or_else(std::env::temp_dir, Path::to_owned);
        Self::create_in(&parent).with_context(|| format!("--scratch-dir: create a folder in {}", parent.display()))
    }

    fn create_in(parent: &Path) -> io::Result<Self> {
        fs::create_dir_all(parent)?;
        for entry in fs::read_dir(parent)? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with(PREFIX)
                && entry.file_type().is_ok_and(|kind| kind.is_dir())
                && File::open(entry.path().join(LOCK)).is_ok_and(|lock| lock.try_lock().is_ok())
                && let Err(error) = fs::remove_dir_all(entry.path())
            {
                eprintln!("Note: can't remove {}, which an earlier command has left: {error}", entry.path().display());
            }
        }
        let folder = tempfile::Builder::new().prefix(PREFIX).tempdir_in(parent)?;
        // The file gets its name once it is locked, so that no other command finds it unlocked.
        let unnamed = folder.path().join("new");
        let lock = File::create_new(&unnamed)?;
        lock.lock()?;
        fs::rename(unnamed, folder.path().join(LOCK))?;
        Ok(Self { folder, _lock: lock })
    }

    pub(crate) fn path(&self) -> &Path {
        self.folder.path()
    }
}
