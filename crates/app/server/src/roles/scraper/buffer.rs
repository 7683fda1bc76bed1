//! Chooses the folder of a scraper's disk buffer: docs/formats/scrape-buffer.md.

use std::fs::{self, File, TryLockError};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use membership::LastMembership;
use row_writer::{DiskBufferConfig, SpareBytes};
use serde::{Deserialize, Serialize};
use stdx::{Disk, RealDisk};

use crate::process::Process;
use crate::reserve_size::reserve_bytes;

/// The folder in `--storage.path`. It has a numbered folder for each [`Owner`].
const FOLDER: &str = "scrape-buffer";
const LOCK_FILE: &str = "lock";
const OWNER_FILE: &str = "owner.json";
/// The default buffer leaves this fraction of its disk free, besides the reserve of an ingester.
const FREE_FRACTION: u64 = 10;
/// Shards accept no older scrapes.
const LONGEST_BACKLOG: Duration = Duration::from_millis(record::BACKLOG_MS.unsigned_abs());

/// Where a scraper keeps the scrapes that the cluster does not accept.
pub(super) enum Buffer {
    OnDisk(DiskBufferConfig),
    /// The default folder can't be used, for this reason.
    InMemory(anyhow::Error),
}

impl Buffer {
    /// Takes `--scrape.buffer-path` as it is, or else tries a folder in `--storage.path`.
    pub(super) fn choose(process: &Process) -> Self {
        let flags = &process.flags;
        let on_disk = |folder, spare_bytes| {
            let (limit, memory) = (flags.scrape.buffer_path_size, process.sizes.scrape_buffer);
            Self::OnDisk(DiskBufferConfig { folder, limit, spare_bytes, memory, disk: Arc::new(RealDisk) })
        };
        if let Some(folder) = &flags.scrape.buffer_path {
            return on_disk(folder.clone(), None);
        }
        let owner =
            Owner { ring: flags.scrape.ring.as_str().to_owned(), tenant: flags.scrape.tenant.as_str().to_owned() };
        let root = flags.storage.path.join(FOLDER);
        let opened = open(&root, &owner).and_then(|(folder, lock)| {
            // A scraper does not start with a buffer whose membership it can't read.
            LastMembership { ring: flags.scrape.ring.clone(), disk: Arc::new(RealDisk), folder: folder.clone() }
                .load()?;
            Ok(on_disk(folder, Some(spare_bytes(lock))))
        });
        opened.with_context(|| format!("can't use {}", root.display())).unwrap_or_else(|error| {
            tracing::warn!(
                error = format!("{error:#}"),
                "the buffer is only in memory, so a restart during an outage loses it"
            );
            Self::InMemory(error)
        })
    }

    pub(super) fn on_disk(&self) -> Option<&DiskBufferConfig> {
        if let Self::OnDisk(config) = self { Some(config) } else { None }
    }

    /// Why scrapes can't be kept on disk at present.
    pub(super) fn why_in_memory(&self) -> Option<String> {
        match self {
            Self::InMemory(error) => Some(format!("{error:#}")),
            Self::OnDisk(config) if config.has_room() => None,
            Self::OnDisk(config) => Some(format!("the disk of {} is nearly full", config.folder.display())),
        }
    }
}

/// Whose scrapes a folder has. The cluster's address is no part of it, because an outage often ends with a restart that gives the
/// scraper another gateway or the peers of a recovered cluster. Nor is the scraper's name, which changes with a container's host name.
#[derive(Debug, PartialEq, Deserialize, Serialize)]
struct Owner {
    ring: String,
    tenant: String,
}

impl Owner {
    /// The owner of a folder. `None` if the file is missing or damaged.
    fn read(folder: &Path) -> Result<Option<Self>> {
        match fs::read(folder.join(OWNER_FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => Ok(serde_json::from_slice(&read?).ok()),
        }
    }
}

/// Locks `root`, and returns the owner's folder in it with the lock. The folders of other owners stay as long as they have scrapes that
/// a shard would accept, so that a start with a wrong flag loses nothing.
fn open(root: &Path, owner: &Owner) -> Result<(PathBuf, File)> {
    RealDisk.create_folders(root)?;
    let lock = File::create(root.join(LOCK_FILE))?;
    match lock.try_lock() {
        Err(TryLockError::WouldBlock) => bail!("another scraper has locked it, and each needs its own --storage.path"),
        locked => locked.context("lock it")?,
    }
    let mut own = None;
    let mut last_number = 0;
    for entry in RealDisk.entries(root)?.into_iter().filter(|entry| entry.is_folder) {
        let Ok(number) = entry.name.parse::<u32>() else { continue };
        last_number = last_number.max(u64::from(number));
        let folder = root.join(&entry.name);
        match Owner::read(&folder)? {
            Some(former) if former == *owner => own = Some(folder),
            former if has_recent_scrapes(&folder)? => tracing::warn!(
                folder = %folder.display(),
                owner = ?former,
                "buffered scrapes of another ring or tenant are not delivered: start with the former flags to deliver them"
            ),
            _ => RealDisk.remove_folder(&folder)?,
        }
    }
    let folder = own.unwrap_or_else(|| root.join((last_number + 1).to_string()));
    // Writing the file at each start also shows that the folder is writable.
    RealDisk.write_atomic(&folder.join(OWNER_FILE), &[&serde_json::to_vec(owner)?])?;
    Ok((folder, lock))
}

fn has_recent_scrapes(folder: &Path) -> Result<bool> {
    let Some(newest) = RealDisk.list(folder)?.into_iter().rfind(|name| name.ends_with(".records")) else {
        return Ok(false);
    };
    // A file from the future is recent: the clock may be wrong after a power cut.
    Ok(fs::metadata(folder.join(newest))?.modified()?.elapsed().unwrap_or_default() < LONGEST_BACKLOG)
}

/// Measures the disk of the lock file. The function owns that file, so the lock lasts as long as the buffer.
fn spare_bytes(lock: File) -> SpareBytes {
    Arc::new(move || match rustix::fs::fstatvfs(&lock) {
        Ok(disk) => {
            // As for `df`, blocks that only root may use are no part of the disk.
            let usable_blocks = disk.f_blocks.saturating_sub(disk.f_bfree).saturating_add(disk.f_bavail);
            let [disk_bytes, free_bytes] = [usable_blocks, disk.f_bavail].map(|it| it.saturating_mul(disk.f_frsize));
            free_bytes.saturating_sub(disk_bytes / FREE_FRACTION + reserve_bytes(disk_bytes))
        }
        Err(error) => {
            tracing::warn!(%error, "can't measure the free space for the disk buffer");
            0
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owner(ring: &str, tenant: &str) -> Owner {
        Owner { ring: ring.to_owned(), tenant: tenant.to_owned() }
    }

    #[test]
    fn only_one_scraper_at_a_time_has_the_folder() {
        let root = tempfile::tempdir().unwrap();
        let _first = open(root.path(), &owner("eu", "a")).unwrap();
        let error = open(root.path(), &owner("us", "a")).unwrap_err();
        assert!(error.to_string().starts_with("another scraper has locked it"), "{error}");
    }

    #[test]
    fn scrapes_wait_for_their_own_ring_and_tenant_until_they_are_too_old() {
        let root = tempfile::tempdir().unwrap();
        let folder_of = |owner: Owner| {
            let (folder, lock) = open(root.path(), &owner).unwrap();
            // A child process of another test may hold a copy of the descriptor for a moment.
            lock.unlock().unwrap();
            folder
        };
        let first = folder_of(owner("eu", "a"));
        let records = File::create(first.join("0000000000000001.records")).unwrap();
        for other in [owner("us", "a"), owner("eu", "b")] {
            assert_ne!(folder_of(other), first);
        }
        assert_eq!(folder_of(owner("eu", "a")), first);
        assert_eq!(RealDisk.entries(root.path()).unwrap().len(), 2, "folders without scrapes are removed");
        records.set_modified(std::time::UNIX_EPOCH).unwrap();
        folder_of(owner("us", "a"));
        assert!(!first.try_exists().unwrap());
    }
}
