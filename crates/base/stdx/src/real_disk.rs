//! The machine's own file system.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;

use bytes::Bytes;

use crate::disk::{Disk, Entry, NewFile};

/// The machine's own file system.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

impl Disk for RealDisk {
    fn create(&self, path: &Path) -> io::Result<Box<dyn NewFile>> {
        Ok(Box::new(OpenOptions::new().write(true).create_new(true).open(path)?))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn create_folder(&self, folder: &Path) -> io::Result<bool> {
        match fs::create_dir(folder) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && folder.is_dir() => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
        File::open(folder)?.sync_all()
    }

    #[expect(unsafe_code, reason = "mapping is what keeps hundreds of segments out of the heap; proof below")]
    fn map(&self, path: &Path) -> io::Result<Bytes> {
        let file = File::open(path)?;
        if file.metadata()?.len() == 0 {
            return Ok(Bytes::new());
        }
        // SAFETY: the slice stays valid and unchanged as long as the file is neither written to nor truncated. Files of a
        // `Disk` are only ever replaced by rename and removed by unlink, both of which keep the mapped inode as it is.
        let map = unsafe { memmap2::Mmap::map(&file)? };
        Ok(Bytes::from_owner(map))
    }

    fn entries(&self, folder: &Path) -> io::Result<Vec<Entry>> {
        let found = match fs::read_dir(folder) {
            Ok(found) => found,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };
        let mut entries = Vec::new();
        for entry in found {
            let entry = entry?;
            // Files of this project have only UTF-8 names.
            if let Ok(name) = entry.file_name().into_string() {
                entries.push(Entry { name, is_folder: entry.file_type()?.is_dir() });
            }
        }
        entries.sort_unstable();
        Ok(entries)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        absent_is_fine(fs::remove_file(path))
    }

    fn remove_folder(&self, folder: &Path) -> io::Result<()> {
        absent_is_fine(fs::remove_dir_all(folder))
    }
}

impl NewFile for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_all(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.sync_all()
    }
}

fn absent_is_fine(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_written_listed_mapped_and_removed() {
        let folder = tempfile::tempdir().unwrap();
        let disk = RealDisk;
        let path = folder.path().join("a/b/one.seg");
        assert_eq!(disk.list(path.parent().unwrap()).unwrap(), Vec::<String>::new());
        disk.write_atomic(&path, &[b"hello ", b"world"]).unwrap();
        let mapped = disk.map(&path).unwrap();
        disk.write_atomic(&path, &[b"other"]).unwrap();
        assert_eq!(&mapped[..], b"hello world", "a map keeps the file it mapped");
        assert_eq!(&disk.map(&path).unwrap()[..], b"other");
        let is_folder = true;
        assert_eq!(disk.entries(folder.path()).unwrap(), [Entry { name: "a".to_owned(), is_folder }]);
        disk.remove(&path).unwrap();
        disk.remove(&path).unwrap();
        assert_eq!(disk.map(&path).unwrap_err().kind(), io::ErrorKind::NotFound);
        disk.remove_folder(&folder.path().join("a")).unwrap();
        disk.remove_folder(&folder.path().join("a")).unwrap();
    }

    #[test]
    fn an_empty_file_maps_to_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("empty");
        RealDisk.write_atomic(&path, &[]).unwrap();
        assert!(RealDisk.map(&path).unwrap().is_empty());
    }

    #[test]
    fn temporary_files_are_not_listed_and_can_be_removed() {
        let folder = tempfile::tempdir().unwrap();
        let names = || -> Vec<String> {
            RealDisk.entries(folder.path()).unwrap().into_iter().map(|entry| entry.name).collect()
        };
        fs::write(folder.path().join("one.seg.tmp"), b"of an earlier version").unwrap();
        fs::write(folder.path().join("one.seg.0.tmp"), b"torn").unwrap();
        RealDisk.write_atomic(&folder.path().join("one.seg"), &[b"whole"]).unwrap();
        assert_eq!(RealDisk.list(folder.path()).unwrap(), ["one.seg"]);
        assert_eq!(names().len(), 3);
        RealDisk.remove_temporary(folder.path()).unwrap();
        assert_eq!(names(), ["one.seg"]);
        // A failed write leaves no temporary file.
        RealDisk.create_folder(&folder.path().join("taken")).unwrap();
        RealDisk.write_atomic(&folder.path().join("taken"), &[b"x"]).unwrap_err();
        assert_eq!(names(), ["one.seg", "taken"]);
    }

    #[test]
    fn concurrent_writers_of_one_file_are_safe() {
        let folder = tempfile::tempdir().unwrap();
        let bytes = vec![7; 1 << 20];
        for round in 0..20 {
            let path = folder.path().join(format!("{round}.seg"));
            let write = || {
                RealDisk.write_atomic(&path, &[&bytes[..1 << 19], &bytes[1 << 19..]]).unwrap();
                assert_eq!(RealDisk.map(&path).unwrap().len(), bytes.len());
            };
            std::thread::scope(|scope| {
                scope.spawn(write);
                write();
            });
        }
    }
}
