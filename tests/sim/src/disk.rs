//! A simulated disk for files.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use stdx::{Disk, Entry, NewFile, Rng};

use crate::log::no_power;
use crate::workers::step;

/// Files in memory that survive a power failure as far as they were synced: the content of a file, and independently its name
/// in its folder. Each operation is a separate step, at which other work can run and a process can end. Handles fail once their
/// process has ended.
#[derive(Clone)]
pub struct SimDisk(Arc<Hardware>);

struct Hardware {
    files: Mutex<Files>,
    rng: Rng,
}

#[derive(Default)]
struct Files {
    boot: u64,
    is_full: bool,
    /// The content of each file ever created. Names refer to it by index.
    contents: Vec<Content>,
    /// The names that a process sees.
    names: Names,
    /// The names that are guaranteed to survive a power failure.
    durable: Names,
    /// The unsynced changes of names, in order.
    unsynced: Vec<Change>,
}

#[derive(Clone, Default)]
struct Content {
    bytes: Vec<u8>,
    synced_length: usize,
}

type Names = BTreeMap<PathBuf, Named>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Named {
    Folder,
    /// The index in [`Files::contents`].
    File(usize),
}

/// A change of names in one folder. A renamed file always has one of both names.
#[derive(Clone, Debug)]
enum Change {
    Add(PathBuf, Named),
    Rename { from: PathBuf, to: PathBuf, file: usize },
    Remove(PathBuf),
}

impl Change {
    fn folder(&self) -> Option<&Path> {
        match self {
            Self::Add(path, _) | Self::Remove(path) | Self::Rename { to: path, .. } => path.parent(),
        }
    }

    fn apply(self, names: &mut Names) {
        match self {
            Self::Add(path, named) => drop(names.insert(path, named)),
            Self::Remove(path) => drop(names.remove(&path)),
            Self::Rename { from, to, file } => {
                names.remove(&from);
                names.insert(to, Named::File(file));
            }
        }
    }
}

impl SimDisk {
    /// An empty disk.
    pub fn new(rng: Rng) -> Self {
        Self(Arc::new(Hardware { files: Mutex::default(), rng }))
    }

    /// Sets whether the disk is full.
    pub fn set_full(&self, is_full: bool) {
        self.0.files.lock().is_full = is_full;
    }

    /// Flips a bit in a random file below a folder. Returns the path; `None` if there is no file.
    pub fn flip_bit(&self, folder: &Path, rng: &Rng) -> Option<PathBuf> {
        let mut files = self.0.files.lock();
        let found: Vec<(PathBuf, usize)> = files
            .below(folder)
            .filter(|(_, file)| !files.contents[*file].bytes.is_empty())
            .map(|(path, file)| (path.clone(), file))
            .collect();
        let (path, file) = found.get(rng.below(found.len().max(1) as u64) as usize)?.clone();
        let bytes = &mut files.contents[file].bytes;
        let at = rng.below(8 * bytes.len() as u64);
        bytes[at as usize / 8] ^= 1 << (at % 8);
        Some(path)
    }

    /// Simulates a power failure: each unsynced change of names, and the unsynced end of each file, may be lost.
    pub fn power_off(&self) {
        let mut files = self.0.files.lock();
        let rng = &self.0.rng;
        files.boot += 1;
        files.is_full = false;
        for change in std::mem::take(&mut files.unsynced) {
            if rng.below(2) == 0 {
                change.apply(&mut files.durable);
            }
        }
        // Files in a folder whose own name is lost are lost, too.
        let durable = files.durable.clone();
        let is_found =
            |path: &Path| path.ancestors().skip(1).all(|folder| is_root(folder) || durable.contains_key(folder));
        files.durable.retain(|path, _| is_found(path));
        files.names = files.durable.clone();
        for content in &mut files.contents {
            let unsynced = content.bytes.len() - content.synced_length;
            content.bytes.truncate(content.synced_length + rng.below(unsynced as u64 + 1) as usize);
            content.synced_length = content.bytes.len();
        }
    }

    /// Ends the process that uses the disk. Its writes are kept.
    pub fn process_ends(&self) {
        let mut files = self.0.files.lock();
        files.boot += 1;
        files.is_full = false;
    }

    /// The disk as a new process sees it.
    pub fn open(&self) -> Arc<dyn Disk> {
        Arc::new(Handle { disk: self.clone(), boot: self.0.files.lock().boot })
    }
}

/// The parent folders of the machines' folders always exist.
fn is_root(folder: &Path) -> bool {
    folder.as_os_str().is_empty()
}

impl Files {
    fn below<'a>(&'a self, folder: &'a Path) -> impl Iterator<Item = (&'a PathBuf, usize)> {
        self.names.iter().filter(move |(path, _)| path.starts_with(folder)).filter_map(|(path, named)| match named {
            Named::File(file) => Some((path, *file)),
            Named::Folder => None,
        })
    }

    fn file(&self, path: &Path) -> io::Result<usize> {
        match self.names.get(path) {
            Some(Named::File(file)) => Ok(*file),
            _ => Err(io::Error::new(io::ErrorKind::NotFound, format!("{} does not exist", path.display()))),
        }
    }

    fn require_folder(&self, path: &Path) -> io::Result<()> {
        match path.parent() {
            Some(folder) if !is_root(folder) && self.names.get(folder) != Some(&Named::Folder) => {
                Err(io::Error::new(io::ErrorKind::NotFound, format!("{} does not exist", folder.display())))
            }
            _ => Ok(()),
        }
    }

    fn change(&mut self, change: Change) {
        change.clone().apply(&mut self.names);
        self.unsynced.push(change);
    }

    fn check_space(&self) -> io::Result<()> {
        let full = || io::Error::new(io::ErrorKind::StorageFull, "the disk is full");
        if self.is_full { Err(full()) } else { Ok(()) }
    }
}

#[derive(Clone)]
struct Handle {
    disk: SimDisk,
    boot: u64,
}

impl Handle {
    /// Takes a step, at which other work may run.
    fn with<T>(&self, work: impl FnOnce(&mut Files) -> io::Result<T>) -> io::Result<T> {
        step();
        let mut files = self.disk.0.files.lock();
        if files.boot == self.boot { work(&mut files) } else { Err(no_power()) }
    }
}

impl Disk for Handle {
    fn create(&self, path: &Path) -> io::Result<Box<dyn NewFile>> {
        let file = self.with(|files| {
            files.check_space()?;
            files.require_folder(path)?;
            if files.names.contains_key(path) {
                return Err(io::Error::new(io::ErrorKind::AlreadyExists, format!("{} exists already", path.display())));
            }
            let file = files.contents.len();
            files.contents.push(Content::default());
            files.change(Change::Add(path.to_owned(), Named::File(file)));
            Ok(file)
        })?;
        Ok(Box::new(Writing { handle: self.clone(), file }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.with(|files| {
            let file = files.file(from)?;
            files.require_folder(to)?;
            files.change(Change::Rename { from: from.to_owned(), to: to.to_owned(), file });
            Ok(())
        })
    }

    fn create_folder(&self, folder: &Path) -> io::Result<bool> {
        self.with(|files| {
            if files.names.get(folder) == Some(&Named::Folder) {
                return Ok(false);
            }
            files.check_space()?;
            files.require_folder(folder)?;
            files.change(Change::Add(folder.to_owned(), Named::Folder));
            Ok(true)
        })
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        self.with(|files| {
            for change in std::mem::take(&mut files.unsynced) {
                if change.folder() == Some(folder) {
                    change.apply(&mut files.durable);
                } else {
                    files.unsynced.push(change);
                }
            }
            Ok(())
        })
    }

    fn map(&self, path: &Path) -> io::Result<Bytes> {
        self.with(|files| Ok(Bytes::copy_from_slice(&files.contents[files.file(path)?].bytes)))
    }

    fn entries(&self, folder: &Path) -> io::Result<Vec<Entry>> {
        self.with(|files| {
            let inside = files.names.iter().filter(|(path, _)| path.parent() == Some(folder));
            let entry = |(path, named): (&PathBuf, &Named)| {
                let name = path.file_name()?.to_str()?.to_owned();
                Some(Entry { name, is_folder: *named == Named::Folder })
            };
            Ok(inside.filter_map(entry).collect())
        })
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.with(|files| {
            if files.file(path).is_ok() {
                files.change(Change::Remove(path.to_owned()));
            }
            Ok(())
        })
    }

    fn remove_folder(&self, folder: &Path) -> io::Result<()> {
        // As in an operating system: one name after the other, children first.
        let names = self.with(|files| {
            let below = files.names.keys().filter(|path| path.starts_with(folder));
            Ok(below.rev().cloned().collect::<Vec<_>>())
        })?;
        names.into_iter().try_for_each(|path| {
            self.with(|files| {
                files.change(Change::Remove(path));
                Ok(())
            })
        })
    }
}

struct Writing {
    handle: Handle,
    file: usize,
}

impl NewFile for Writing {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.handle.with(|files| {
            files.check_space()?;
            files.contents[self.file].bytes.extend_from_slice(bytes);
            Ok(())
        })
    }

    fn sync(&mut self) -> io::Result<()> {
        self.handle.with(|files| {
            let content = &mut files.contents[self.file];
            content.synced_length = content.bytes.len();
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_synced_data_are_guaranteed_to_survive_a_power_failure() {
        let mut kept = 0;
        let mut torn = 0;
        for seed in 0..100 {
            let machine = SimDisk::new(Rng::from_seed(seed));
            let disk = machine.open();
            disk.write_atomic(Path::new("a/b/synced"), &[b"x", b"y"]).unwrap();
            let mut file = disk.create(Path::new("a/b/unsynced")).unwrap();
            file.write(b"0123456789").unwrap();
            machine.power_off();
            assert!(disk.map(Path::new("a/b/synced")).is_err() && file.write(b"z").is_err());
            let disk = machine.open();
            assert_eq!(&disk.map(Path::new("a/b/synced")).unwrap()[..], b"xy");
            if let Ok(left) = disk.map(Path::new("a/b/unsynced")) {
                kept += 1;
                torn += usize::from(left.len() < 10);
            }
        }
        assert!((30..70).contains(&kept) && torn > 20, "{kept} of 100 are there, {torn} torn");
    }

    #[test]
    fn the_writes_of_an_ended_process_are_kept() {
        let machine = SimDisk::new(Rng::from_seed(1));
        let disk = machine.open();
        disk.create_folders(Path::new("a")).unwrap();
        disk.create(Path::new("a/b")).unwrap().write(b"x").unwrap();
        machine.process_ends();
        assert!(disk.map(Path::new("a/b")).is_err());
        assert_eq!(&machine.open().map(Path::new("a/b")).unwrap()[..], b"x");
    }

    #[test]
    fn the_simulated_disk_behaves_like_a_real_one() {
        let temporary = tempfile::tempdir().unwrap();
        let simulated = SimDisk::new(Rng::from_seed(1)).open();
        let real: Arc<dyn Disk> = Arc::new(stdx::RealDisk);
        for (disk, root) in [(simulated, Path::new("n0")), (real, temporary.path())] {
            let kind = |result: io::Result<()>| result.unwrap_err().kind();
            let at = |path: &str| root.join(path);
            disk.write_atomic(&at("a/one"), &[b"1"]).unwrap();
            assert_eq!(kind(disk.create(&at("absent/x")).map(drop)), io::ErrorKind::NotFound);
            assert_eq!(kind(disk.create(&at("a/one")).map(drop)), io::ErrorKind::AlreadyExists);
            assert_eq!(kind(disk.create_folder(&at("absent/x")).map(drop)), io::ErrorKind::NotFound);
            assert!(!disk.create_folder(&at("a")).unwrap());
            disk.create_folders(&at("a/b/c")).unwrap();
            assert_eq!(disk.list(&at("a")).unwrap(), ["one"]);
            let names: Vec<_> = disk.entries(&at("a")).unwrap().into_iter().map(|entry| entry.name).collect();
            assert_eq!(names, ["b", "one"]);
            disk.rename(&at("a/one"), &at("a/b/two")).unwrap();
            assert_eq!(disk.map(&at("a/one")).unwrap_err().kind(), io::ErrorKind::NotFound);
            assert_eq!(&disk.map(&at("a/b/two")).unwrap()[..], b"1");
            disk.remove_folder(&at("a")).unwrap();
            assert_eq!(disk.entries(&at("a")).unwrap(), []);
            disk.remove(&at("a/one")).unwrap();
        }
    }

    #[test]
    fn one_bit_is_flipped() {
        let machine = SimDisk::new(Rng::from_seed(1));
        machine.open().write_atomic(Path::new("a/b"), &[b"xy"]).unwrap();
        let rng = Rng::from_seed(1);
        assert_eq!(machine.flip_bit(Path::new("b"), &rng), None);
        assert_eq!(machine.flip_bit(Path::new("a"), &rng).as_deref(), Some(Path::new("a/b")));
        let found = machine.open().map(Path::new("a/b")).unwrap();
        let flipped: u32 = found.iter().zip(b"xy").map(|(a, b)| (a ^ b).count_ones()).sum();
        assert_eq!(flipped, 1);
        machine.set_full(true);
        let full = machine.open().write_atomic(Path::new("a/c"), &[]).unwrap_err();
        assert_eq!(full.kind(), io::ErrorKind::StorageFull);
    }
}
