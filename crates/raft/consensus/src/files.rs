//! The files of a group's snapshots.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use proto::raft;
use simd::xxhash::{Xxh3_128, xxh3_64};
use stdx::{CpuPool, Disk};
use tokio::sync::{OwnedRwLockReadGuard, RwLock};

/// Names the current snapshot: an encoded manifest and the xxh3 of its bytes, 8 bytes little endian.
const MANIFEST: &str = "MANIFEST";

/// The folder that holds the snapshot files of one group.
///
/// Files are never changed. Their names hold a hash of their content, so a file that two snapshots share is stored once,
/// and two replicas that have the same data have the same files.
///
/// Snapshots are built, received and sent at the same time. A file is removed only if the current manifest does not name it, it
/// is not pinned, and the folder is not in use at that moment: see `begin_use`.
#[derive(Clone)]
pub struct SnapshotFolder {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    /// How many users each file has beside the current manifest. See [`Pin`].
    pins: Arc<Mutex<BTreeMap<String, usize>>>,
    /// Locked for reading while the folder is in use, for writing while files are removed.
    uses: Arc<RwLock<()>>,
    /// Held while the manifest is compared and replaced.
    publishing: Arc<tokio::sync::Mutex<()>>,
    /// Whether the replica has stopped.
    is_closed: Arc<AtomicBool>,
}

/// Held while files are added to a folder or looked up to be pinned. No file is removed meanwhile.
pub(crate) type FolderUse = OwnedRwLockReadGuard<()>;

impl SnapshotFolder {
    /// The folder at `path`, which need not exist.
    pub fn new(disk: Arc<dyn Disk>, path: PathBuf) -> Self {
        let (pins, uses, publishing, is_closed) = Default::default();
        Self { disk, path, pins, uses, publishing, is_closed }
    }

    /// Prevents the removal of files until the returned value is dropped.
    pub(crate) async fn begin_use(&self) -> FolderUse {
        self.uses.clone().read_owned().await
    }

    /// Refuses all later writes. The replica has stopped, and the folder may be removed or used by its successor.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
    }

    /// Waits until the folder is not in use.
    pub(crate) async fn unused(&self) {
        drop(self.uses.write().await);
        drop(self.publishing.lock().await);
    }

    fn write(&self, path: &Path, parts: &[&[u8]]) -> io::Result<()> {
        if self.is_closed.load(Ordering::Acquire) {
            return Err(io::Error::other("the replica has stopped"));
        }
        self.disk.write_atomic(path, parts)
    }

    /// Removes temporary files that a crash left, and files that belong to no snapshot. Only for a folder that is not in use
    /// yet.
    pub(crate) fn clean(&self) -> io::Result<()> {
        self.disk.remove_temporary(&self.path)?;
        let Some(manifest) = self.manifest()? else { return Ok(()) };
        // The former process may have ended before the manifest was durable. A power loss would then bring back the one before it.
        self.disk.sync_folder(&self.path)?;
        self.sync_parents()?;
        self.sweep(&manifest)
    }

    /// Removes the folder with everything in it. A power loss may bring back some files, but never the manifest.
    ///
    /// The replica may be added again soon afterwards. A manifest that came back then would name files that are gone, and the new
    /// replica could never be opened.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn remove(&self) -> io::Result<()> {
        self.disk.remove(&self.path.join(MANIFEST))?;
        match self.disk.sync_folder(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            synced => synced.and_then(|()| self.disk.remove_folder(&self.path)),
        }
    }

    /// The manifest of the current snapshot, if there is one.
    ///
    /// # Errors
    /// If the disk fails, or (`InvalidData`) the manifest is damaged.
    pub(crate) fn manifest(&self) -> io::Result<Option<raft::Manifest>> {
        let bytes = match self.disk.map(&self.path.join(MANIFEST)) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let damaged = |what: &str| io::Error::new(io::ErrorKind::InvalidData, format!("{MANIFEST}: {what}"));
        let (body, check) = bytes.split_last_chunk::<8>().ok_or_else(|| damaged("it is too short"))?;
        if xxh3_64(body).to_le_bytes() != *check {
            return Err(damaged("its checksum is wrong"));
        }
        raft::Manifest::decode(body).map(Some).map_err(|error| damaged(&error.to_string()))
    }

    /// Makes `manifest` the current snapshot if it holds at least as many entries as the present one, and removes the files
    /// that are not needed any more.
    ///
    /// A snapshot may have been installed while this one was built. The log is purged up to the newer one, so the older one
    /// must not replace it.
    pub(crate) async fn publish(&self, manifest: raft::Manifest, pool: &CpuPool) -> io::Result<()> {
        let turn = self.publishing.clone().lock_owned().await;
        let folder = self.clone();
        let publish = move || {
            let result = folder.publish_in_turn(&manifest);
            drop(turn);
            result
        };
        pool.run(publish).await
    }

    fn publish_in_turn(&self, manifest: &raft::Manifest) -> io::Result<()> {
        let current = match self.manifest() {
            // A damaged manifest can only be replaced.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => None,
            current => current?,
        };
        if let Some(newer) = current.filter(|current| entry_count(current) > entry_count(manifest)) {
            return self.sweep(&newer);
        }
        let body = manifest.encode_to_vec();
        let check = xxh3_64(&body).to_le_bytes();
        self.write(&self.path.join(MANIFEST), &[&body, &check])?;
        self.sync_parents()?;
        self.sweep(manifest)
    }

    /// Another replica may have created the folders above and not have synced them yet. The log is purged up to the snapshot, so a
    /// power loss must not take the whole folder away.
    fn sync_parents(&self) -> io::Result<()> {
        let mut parents = self.path.ancestors().skip(1).take(2).filter(|folder| !folder.as_os_str().is_empty());
        parents.try_for_each(|folder| self.disk.sync_folder(folder))
    }

    /// Removes all files that are neither in `manifest` nor pinned. While the folder is in use, that is left to the next sweep.
    fn sweep(&self, manifest: &raft::Manifest) -> io::Result<()> {
        let Ok(_exclusive) = self.uses.try_write() else { return Ok(()) };
        let needed: BTreeSet<&str> = manifest.files.iter().map(|file| &*file.name).collect();
        for name in self.names()? {
            if !needed.contains(&*name) && !self.pins.lock().contains_key(&name) {
                self.disk.remove(&self.path.join(&name))?;
            }
        }
        Ok(())
    }

    /// The content of the current snapshot according to its manifest; `None` if there is no snapshot.
    ///
    /// # Errors
    /// If the disk fails, or (`InvalidData`) the manifest is damaged.
    pub fn summary(&self) -> io::Result<Option<SnapshotSummary>> {
        let summary = |manifest: raft::Manifest| SnapshotSummary {
            entry_count: entry_count(&manifest),
            missing: manifest.files.iter().filter(|file| !self.has(file)).map(|file| file.name.clone()).collect(),
        };
        Ok(self.manifest()?.map(summary))
    }

    /// All files but the manifest.
    pub(crate) fn names(&self) -> io::Result<Vec<String>> {
        let names = self.disk.list(&self.path)?;
        Ok(names.into_iter().filter(|name| name != MANIFEST).collect())
    }

    /// Keeps the files of a manifest until the pin is dropped. The [`FolderUse`] prevents their removal before.
    pub(crate) fn pin(&self, manifest: &raft::Manifest, _: &FolderUse) -> Pin {
        let names: Vec<_> = manifest.files.iter().map(|file| file.name.clone()).collect();
        let mut pins = self.pins.lock();
        for name in &names {
            *pins.entry(name.clone()).or_default() += 1;
        }
        Pin { names, pins: self.pins.clone() }
    }

    /// Whether the folder has this file, judged by name and size.
    pub(crate) fn has(&self, file: &raft::SnapshotFile) -> bool {
        self.path_of(&file.name)
            .and_then(|path| self.disk.map(&path))
            .is_ok_and(|bytes| bytes.len() as u64 == file.size_bytes)
    }

    /// The bytes of a file, mapped. A file that is missing or has another size is damaged (`InvalidData`).
    pub(crate) fn map(&self, file: &raft::SnapshotFile) -> io::Result<Bytes> {
        let bytes = self.disk.map(&self.path_of(&file.name)?).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => io::Error::new(io::ErrorKind::InvalidData, format!("{} is missing", file.name)),
            _ => error,
        })?;
        if bytes.len() as u64 != file.size_bytes {
            let text = format!("{} has {} bytes instead of {}", file.name, bytes.len(), file.size_bytes);
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        Ok(bytes)
    }

    /// Stores a file that another replica sent.
    ///
    /// # Errors
    /// If the disk fails, or (`InvalidData`) the bytes do not match the manifest's hash and size.
    pub(crate) fn store(&self, file: &raft::SnapshotFile, bytes: &[u8]) -> io::Result<()> {
        if hash_of(&[bytes]).to_be_bytes()[..] != file.hash[..] || bytes.len() as u64 != file.size_bytes {
            let text = format!("{} was damaged in transfer", file.name);
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        self.write(&self.path_of(&file.name)?, &[bytes])
    }

    /// The path of a file. Refuses names from other nodes that would lead out of the folder.
    fn path_of(&self, name: &str) -> io::Result<PathBuf> {
        let fine = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'.';
        if name.is_empty() || name.starts_with('.') || name == MANIFEST || !name.bytes().all(fine) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("{name:?} is not a valid name of a snapshot file"),
            ));
        }
        Ok(self.path.join(name))
    }

    /// Where the folder is.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

/// The content of a snapshot according to its manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotSummary {
    /// How many entries it holds.
    pub entry_count: u64,
    /// The files that are not in the folder, or have another size.
    pub missing: Vec<String>,
}

/// Protects files from removal until it is dropped.
#[derive(Debug)]
pub(crate) struct Pin {
    names: Vec<String>,
    pins: Arc<Mutex<BTreeMap<String, usize>>>,
}

impl Drop for Pin {
    fn drop(&mut self) {
        let mut pins = self.pins.lock();
        for name in &self.names {
            if let Some(count) = pins.get_mut(name) {
                *count -= 1;
                if *count == 0 {
                    pins.remove(name);
                }
            }
        }
    }
}

/// Collects the files of a snapshot that is being saved. The folder must be in use until the files are pinned.
pub struct SnapshotWriter<'a> {
    folder: &'a SnapshotFolder,
    files: Vec<raft::SnapshotFile>,
}

impl<'a> SnapshotWriter<'a> {
    pub(crate) fn new(folder: &'a SnapshotFolder) -> Self {
        Self { folder, files: Vec::new() }
    }

    /// Adds the file made of `parts`; its name is `stem`, a hash of its content and `ending`. Returns it, mapped.
    ///
    /// A file that is there already is not written again.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn put(&mut self, stem: &str, ending: &str, parts: &[&[u8]]) -> io::Result<(raft::SnapshotFile, Bytes)> {
        let hash = hash_of(parts);
        let file = raft::SnapshotFile {
            name: format!("{stem}-{hash:032x}.{ending}"),
            size_bytes: parts.iter().map(|part| part.len() as u64).sum(),
            hash: Bytes::copy_from_slice(&hash.to_be_bytes()),
        };
        if !self.folder.has(&file) {
            self.folder.write(&self.folder.path_of(&file.name)?, parts)?;
        }
        let bytes = self.folder.map(&file)?;
        self.files.push(file.clone());
        Ok((file, bytes))
    }

    /// Adds a file that an earlier snapshot of this group put.
    pub fn keep(&mut self, file: &raft::SnapshotFile) {
        self.files.push(file.clone());
    }

    pub(crate) fn finish(self) -> Vec<raft::SnapshotFile> {
        self.files
    }
}

/// Reads the files of a snapshot, in the order in which they were put.
pub struct SnapshotReader<'a> {
    folder: &'a SnapshotFolder,
    files: &'a [raft::SnapshotFile],
}

impl<'a> SnapshotReader<'a> {
    pub(crate) fn new(folder: &'a SnapshotFolder, files: &'a [raft::SnapshotFile]) -> Self {
        Self { folder, files }
    }

    /// The files.
    pub fn files(&self) -> &'a [raft::SnapshotFile] {
        self.files
    }

    /// The bytes of a file, mapped and not verified: files of many megabytes carry checksums of their parts, which are verified
    /// when a part is read.
    ///
    /// # Errors
    /// If the disk fails, or (`InvalidData`) the file is missing or has another size.
    pub fn map(&self, file: &raft::SnapshotFile) -> io::Result<Bytes> {
        self.folder.map(file)
    }

    /// The bytes of a file, verified against their hash.
    ///
    /// # Errors
    /// If the disk fails, or (`InvalidData`) the file is missing or damaged.
    pub fn read(&self, file: &raft::SnapshotFile) -> io::Result<Bytes> {
        let bytes = self.folder.map(file)?;
        if hash_of(&[&bytes]).to_be_bytes()[..] != file.hash[..] {
            return Err(io::Error::new(io::ErrorKind::InvalidData, format!("{} is damaged", file.name)));
        }
        Ok(bytes)
    }
}

/// How many entries a snapshot holds.
fn entry_count(manifest: &raft::Manifest) -> u64 {
    manifest.last.as_ref().map_or(0, |last| last.log_index + 1)
}

fn hash_of(parts: &[&[u8]]) -> u128 {
    let mut hash = Xxh3_128::new();
    for part in parts {
        hash.update(part);
    }
    hash.digest128()
}

#[cfg(test)]
mod tests {
    use stdx::RealDisk;

    use super::*;

    fn folder() -> (tempfile::TempDir, SnapshotFolder) {
        let temporary = tempfile::tempdir().unwrap();
        let folder = SnapshotFolder::new(Arc::new(RealDisk), temporary.path().join("group"));
        (temporary, folder)
    }

    fn manifest(log_index: u64, files: &[&raft::SnapshotFile]) -> raft::Manifest {
        let last = Some(raft::LogId { term: 1, log_index });
        raft::Manifest { last, files: files.iter().map(|file| (*file).clone()).collect(), ..Default::default() }
    }

    #[tokio::test]
    async fn equal_files_are_stored_once_and_unneeded_ones_are_removed() {
        let (_temporary, folder) = folder();
        let pool = CpuPool::inline();
        assert_eq!(folder.manifest().unwrap(), None);
        let mut writer = SnapshotWriter::new(&folder);
        let (first, bytes) = writer.put("seg", "x", &[b"hello ", b"world"]).unwrap();
        assert_eq!(&bytes[..], b"hello world");
        assert_eq!(writer.put("seg", "x", &[b"hello world"]).unwrap().0, first);
        let (second, _) = writer.put("seg", "x", &[b"other"]).unwrap();
        folder.publish(manifest(1, &[&first, &second]), &pool).await.unwrap();
        let folder_use = folder.begin_use().await;
        let pin = folder.pin(&manifest(1, &[&first]), &folder_use);
        folder.publish(manifest(2, &[&first]), &pool).await.unwrap();
        assert!(folder.has(&first) && folder.has(&second), "the folder is in use");
        drop(folder_use);
        folder.publish(manifest(3, &[]), &pool).await.unwrap();
        assert_eq!(folder.manifest().unwrap(), Some(manifest(3, &[])));
        assert!(folder.has(&first) && !folder.has(&second));
        drop(pin);
        folder.clean().unwrap();
        assert!(!folder.has(&first));
    }

    #[tokio::test]
    async fn an_older_snapshot_does_not_replace_a_newer_one() {
        let (_temporary, folder) = folder();
        let pool = CpuPool::inline();
        let mut writer = SnapshotWriter::new(&folder);
        let (old, _) = writer.put("seg", "x", &[b"old"]).unwrap();
        let (new, _) = writer.put("seg", "x", &[b"new"]).unwrap();
        folder.publish(manifest(9, &[&new]), &pool).await.unwrap();
        folder.publish(manifest(8, &[&old]), &pool).await.unwrap();
        assert_eq!(folder.manifest().unwrap(), Some(manifest(9, &[&new])));
        assert!(folder.has(&new) && !folder.has(&old));
    }

    #[tokio::test]
    async fn nothing_is_written_once_the_replica_has_stopped() {
        let (_temporary, folder) = folder();
        let folder_use = folder.begin_use().await;
        folder.close();
        assert!(SnapshotWriter::new(&folder).put("seg", "x", &[b"late"]).is_err());
        assert!(folder.publish(manifest(1, &[]), &CpuPool::inline()).await.is_err());
        let mut unused = Box::pin(folder.unused());
        assert!(futures::poll!(&mut unused).is_pending());
        drop(folder_use);
        unused.await;
        assert!(!folder.path().try_exists().unwrap());
    }

    #[tokio::test]
    async fn damaged_files_and_manifests_are_detected() {
        let (_temporary, folder) = folder();
        let pool = CpuPool::inline();
        let mut writer = SnapshotWriter::new(&folder);
        let (file, _) = writer.put("seg", "x", &[b"hello"]).unwrap();
        assert!(folder.store(&file, b"jello").is_err());
        folder.store(&file, b"hello").unwrap();
        std::fs::write(folder.path().join(&file.name), b"jello").unwrap();
        let files = [file.clone()];
        let reader = SnapshotReader::new(&folder, &files);
        assert_eq!(reader.read(&file).unwrap_err().kind(), io::ErrorKind::InvalidData);
        folder.publish(manifest(1, &[]), &pool).await.unwrap();
        let path = folder.path().join(MANIFEST);
        let mut bytes = std::fs::read(&path).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        std::fs::write(&path, bytes).unwrap();
        assert_eq!(folder.manifest().unwrap_err().kind(), io::ErrorKind::InvalidData);
        folder.publish(manifest(1, &[]), &pool).await.unwrap();
        assert_eq!(folder.manifest().unwrap(), Some(manifest(1, &[])));
    }

    #[test]
    fn names_with_paths_are_refused() {
        let (_temporary, folder) = folder();
        for name in ["", "../x", "a/b", ".x", "MANIFEST", "a b"] {
            let file = raft::SnapshotFile { name: name.to_owned(), ..Default::default() };
            assert!(folder.map(&file).is_err(), "{name}");
        }
    }
}
