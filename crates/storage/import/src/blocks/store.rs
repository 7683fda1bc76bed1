//! The files of a local folder, or the objects of a bucket.

use std::fs;
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use bucket::{Bucket, BucketConfig, BucketError, ErrorKind};
use bytes::Bytes;
use futures::StreamExt;
use model::BlockId;
use stdx::{Disk, RealDisk};
use tsdb::{File, ReadAt};

use crate::Context;
use crate::context::wait_for;

/// The largest `meta.json`. It lists about 30 bytes for each source.
const META_BYTES: u64 = 64 << 20;
/// The number of `meta.json` that are requested at once.
const CONCURRENT_READS: usize = 32;
/// The depth of `TENANT/ULID/chunks/000001`.
const DEPTH: usize = 4;

/// Where blocks are. Its methods block the thread.
#[derive(Clone)]
pub(crate) enum Store {
    Folder(PathBuf),
    Bucket(Bucket, Context),
}

impl Store {
    pub(super) fn name(&self) -> String {
        match self {
            Self::Folder(folder) => folder.display().to_string(),
            Self::Bucket(bucket, _) => bucket.url().to_owned(),
        }
    }

    /// The keys and sizes of the files. With `only_blocks`, those in the blocks at the top.
    pub(super) fn list(&self, only_blocks: bool) -> io::Result<Vec<(String, u64)>> {
        match self {
            Self::Folder(folder) => {
                let mut listed = Vec::new();
                for name in names(folder)?.iter().filter(|name| !only_blocks || BlockId::parse(name).is_some()) {
                    walk(folder, name, DEPTH, &mut listed)?;
                }
                Ok(listed)
            }
            Self::Bucket(bucket, _) => {
                let bucket = bucket.clone();
                let listed = wait_for(async move { bucket.list("").await })?.map_err(io_error)?;
                Ok(listed.into_iter().map(|object| (object.key, object.size_bytes)).collect())
            }
        }
    }

    /// The contents of small files, in the order of their keys.
    pub(super) fn read_all(&self, keys: Vec<String>) -> io::Result<Vec<io::Result<Bytes>>> {
        match self {
            Self::Folder(folder) => Ok(keys.iter().map(|key| fs::read(folder.join(key)).map(Bytes::from)).collect()),
            Self::Bucket(bucket, _) => {
                let bucket = bucket.clone();
                let reads = futures::stream::iter(keys).map(move |key| {
                    let bucket = bucket.clone();
                    async move { bucket.read(&key, META_BYTES).await.map_err(io_error) }
                });
                wait_for(reads.buffered(CONCURRENT_READS).collect())
            }
        }
    }

    /// Opens a file that was listed with `size` bytes. Errors call it `name`.
    pub(super) fn open(&self, key: &str, name: &str, size: u64) -> io::Result<File> {
        match self {
            Self::Folder(folder) => {
                let path = folder.join(key);
                let file = fs::File::open(&path)?;
                Ok(File::new(name, LocalFile { size: file.metadata()?.len(), file, path }))
            }
            Self::Bucket(bucket, context) => Ok(File::new(
                name,
                Object { bucket: bucket.clone(), key: key.to_owned(), size, context: context.clone() },
            )),
        }
    }
}

/// The sorted names in a folder; none if there is no such folder.
pub(super) fn names(folder: &Path) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(folder) {
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            return Ok(Vec::new());
        }
        entries => entries?,
    };
    let mut names =
        entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect::<io::Result<Vec<_>>>()?;
    names.sort();
    Ok(names)
}

fn walk(root: &Path, key: &str, depth: usize, listed: &mut Vec<(String, u64)>) -> io::Result<()> {
    let failed = |error: io::Error| io::Error::new(error.kind(), format!("{key}: {error}"));
    let path = root.join(key);
    match fs::metadata(&path) {
        Ok(metadata) if !metadata.is_dir() => listed.push((key.to_owned(), metadata.len())),
        // Only root can list the `lost+found` of a volume.
        Ok(_) if depth > 1 && key != "lost+found" => {
            for name in names(&path).map_err(failed)? {
                walk(root, &format!("{key}/{name}"), depth - 1, listed)?;
            }
        }
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed(error)),
        _ => {}
    }
    Ok(())
}

fn io_error(error: BucketError) -> io::Error {
    let kind = if error.kind() == ErrorKind::NotFound { io::ErrorKind::NotFound } else { io::ErrorKind::NetworkDown };
    io::Error::new(kind, error)
}

/// Whether an error is one of the bucket and not of a block, so that a later import may get all samples.
pub(super) fn is_outage(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NetworkDown | io::ErrorKind::StorageFull)
}

/// An open file, which stays readable when it is deleted.
struct LocalFile {
    file: fs::File,
    path: PathBuf,
    size: u64,
}

impl ReadAt for LocalFile {
    fn size(&self) -> u64 {
        self.size
    }

    fn read(&self, range: Range<u64>) -> io::Result<Bytes> {
        let mut bytes = vec![0; (range.end - range.start) as usize];
        self.file.read_exact_at(&mut bytes, range.start)?;
        Ok(bytes.into())
    }

    fn map(&self, range: Range<u64>) -> io::Result<Bytes> {
        if range.end - range.start <= BucketConfig::PART_BYTES as u64 {
            return self.read(range);
        }
        // Prometheus never changes the files of a block in place, but it may have deleted or replaced this one.
        match RealDisk.map(&self.path) {
            Ok(bytes) if bytes.len() as u64 == self.size => Ok(bytes.slice(range.start as usize..range.end as usize)),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => self.read(range),
        }
    }
}

/// An object of a bucket.
struct Object {
    bucket: Bucket,
    key: String,
    size: u64,
    context: Context,
}

impl ReadAt for Object {
    fn size(&self) -> u64 {
        self.size
    }

    fn read(&self, range: Range<u64>) -> io::Result<Bytes> {
        let bucket = self.bucket.clone();
        let key = self.key.clone();
        wait_for(async move { bucket.read_range(&key, range).await })?.map_err(io_error)
    }

    fn map(&self, range: Range<u64>) -> io::Result<Bytes> {
        if range.end - range.start <= BucketConfig::PART_BYTES as u64 {
            return self.read(range);
        }
        let path = self.context.scratch_folder.join(format!("mapped-{:x}", self.context.rng.u64()));
        let mut file = fs::File::create_new(&path)?;
        for start in range.clone().step_by(BucketConfig::PART_BYTES) {
            file.write_all(&self.read(start..range.end.min(start + BucketConfig::PART_BYTES as u64))?)?;
        }
        let bytes = RealDisk.map(&path)?;
        fs::remove_file(&path)?;
        Ok(bytes)
    }
}
