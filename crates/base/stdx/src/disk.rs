//! An injectable file system.

use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;

/// Access to the immutable files of a node.
///
/// Everything except RocksDB uses only such files: segments, manifests and identities are written as a whole by
/// [`Disk::write_atomic`]. The other methods for writing are its steps, so that a simulator can crash a process between any two
/// of them. Calls block; slow ones should run on a [`CpuPool`](crate::CpuPool).
pub trait Disk: Send + Sync {
    /// Creates an empty file for writing. Its folder must exist.
    ///
    /// # Errors
    /// `AlreadyExists` if there is a file of this name.
    fn create(&self, path: &Path) -> io::Result<Box<dyn NewFile>>;

    /// Moves a file, replacing an existing one. Durable once the folder is synced.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Creates a folder whose parent exists; returns whether it did not exist.
    fn create_folder(&self, folder: &Path) -> io::Result<bool>;

    /// Makes the entries of a folder durable.
    fn sync_folder(&self, folder: &Path) -> io::Result<()>;

    /// The bytes of an immutable file, mapped into memory if possible.
    fn map(&self, path: &Path) -> io::Result<Bytes>;

    /// The entries of a folder, in byte order of their names; none if it does not exist.
    fn entries(&self, folder: &Path) -> io::Result<Vec<Entry>>;

    /// Removes a file. Succeeds if it does not exist, so that a removal can be repeated after a crash.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Removes a folder recursively. Succeeds if it does not exist. After a crash, parts of it may be left.
    fn remove_folder(&self, folder: &Path) -> io::Result<()>;

    /// Writes the concatenated `parts` to the file `path`, replacing an existing one atomically.
    ///
    /// The file is durable when this returns. After an earlier crash, there is either the complete old or the complete new
    /// file. Missing parent folders are created. Concurrent writers of one path are safe: the last one to finish wins.
    fn write_atomic(&self, path: &Path, parts: &[&[u8]]) -> io::Result<()> {
        let folder = path.parent().ok_or_else(|| io::Error::other("a file needs a folder"))?;
        self.create_folders(folder)?;
        let (temporary, file) = self.create_temporary(path)?;
        let written = write_and_sync(file, parts).and_then(|()| self.rename(&temporary, path));
        if written.is_err() {
            // This frees space on a full disk. If it fails, `remove_temporary` removes the file later.
            drop(self.remove(&temporary));
        }
        written.and_then(|()| self.sync_folder(folder))
    }

    /// Creates the temporary file for `path`, with a name that no other writer uses.
    fn create_temporary(&self, path: &Path) -> io::Result<(PathBuf, Box<dyn NewFile>)> {
        for attempt in 0u32.. {
            let mut name = path.as_os_str().to_owned();
            name.push(format!(".{attempt}{TEMPORARY}"));
            let temporary = PathBuf::from(name);
            match self.create(&temporary) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                created => return created.map(|file| (temporary, file)),
            }
        }
        Err(io::Error::other(format!("{} has too many temporary files", path.display())))
    }

    /// Creates `folder` and its missing parents durably, except for those that another thread is creating at the same time.
    fn create_folders(&self, folder: &Path) -> io::Result<()> {
        if folder.as_os_str().is_empty() {
            return Ok(());
        }
        let created = match self.create_folder(folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                if let Some(parent) = folder.parent() {
                    self.create_folders(parent)?;
                }
                self.create_folder(folder)
            }
            created => created,
        };
        match folder.parent() {
            Some(parent) if created? => self.sync_folder(parent),
            _ => Ok(()),
        }
    }

    /// The names of the files in a folder, in byte order, without temporary ones.
    fn list(&self, folder: &Path) -> io::Result<Vec<String>> {
        let files = self.entries(folder)?.into_iter().filter(|entry| !entry.is_folder && !is_temporary(&entry.name));
        Ok(files.map(|entry| entry.name).collect())
    }

    /// Removes the temporary files that a crash left in a folder. Must not be called while files are written there.
    fn remove_temporary(&self, folder: &Path) -> io::Result<()> {
        let entries = self.entries(folder)?;
        let mut left = entries.iter().filter(|entry| !entry.is_folder && is_temporary(&entry.name));
        left.try_for_each(|entry| self.remove(&folder.join(&entry.name)))
    }
}

/// A file that is being written.
pub trait NewFile: Send {
    /// Appends bytes.
    fn write(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Makes the content durable.
    fn sync(&mut self) -> io::Result<()>;
}

/// An entry of a folder.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    /// Its name.
    pub name: String,
    /// Whether it is a folder.
    pub is_folder: bool,
}

/// The extension of a file that is being written.
const TEMPORARY: &str = ".tmp";

fn is_temporary(name: &str) -> bool {
    name.ends_with(TEMPORARY)
}

fn write_and_sync(mut file: Box<dyn NewFile>, parts: &[&[u8]]) -> io::Result<()> {
    for part in parts {
        file.write(part)?;
    }
    file.sync()
}
