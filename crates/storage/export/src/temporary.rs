//! Folders that get their name only when they are complete.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use stdx::Disk;

use crate::error::{ExportError, at};

/// Ends the name of a folder that is being written. Prometheus removes such blocks when it starts.
pub(crate) const SUFFIX: &str = ".tmp-for-creation";

/// A folder under a temporary name. It is removed when this is dropped, unless it was [kept](Self::keep).
pub struct Temporary {
    disk: Arc<dyn Disk>,
    parent: PathBuf,
    name: String,
    path: PathBuf,
}

impl Temporary {
    /// Creates the folder that will be `name` in `parent`.
    ///
    /// # Errors
    /// If it can't be created.
    pub fn create(disk: Arc<dyn Disk>, parent: &Path, name: String) -> Result<Self, ExportError> {
        let parent = std::path::absolute(parent).map_err(at(parent))?;
        let path = parent.join(format!("{name}{SUFFIX}"));
        disk.create_folders(&path).map_err(at(&path))?;
        Ok(Self { disk, parent, name, path })
    }

    /// Removes the temporary folders that a killed process has left in `parent`. Nothing may be written there meanwhile.
    ///
    /// # Errors
    /// If one can't be removed.
    pub fn remove_all(disk: &dyn Disk, parent: &Path) -> Result<(), ExportError> {
        for entry in disk.entries(parent).map_err(at(parent))? {
            if entry.is_folder && entry.name.ends_with(SUFFIX) {
                let path = parent.join(entry.name);
                disk.remove_folder(&path).map_err(at(&path))?;
            }
        }
        Ok(())
    }

    /// The temporary path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Gives the folder its name, durably.
    ///
    /// # Errors
    /// If it can't be synced or renamed.
    pub fn keep(self) -> Result<(), ExportError> {
        let name = self.name.clone();
        self.keep_as(&name)
    }

    /// Like [`Self::keep`], for a folder whose name was not known at its creation.
    pub(crate) fn keep_as(self, name: &str) -> Result<(), ExportError> {
        let path = self.parent.join(name);
        self.disk.sync_folder(&self.path).map_err(at(&self.path))?;
        self.disk.rename(&self.path, &path).map_err(at(&path))?;
        self.disk.sync_folder(&self.parent).map_err(at(&self.parent))
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        if let Err(error) = self.disk.remove_folder(&self.path) {
            tracing::warn!(path = %self.path.display(), %error, "can't remove an incomplete folder");
        }
    }
}
