//! Tells a restart from the start of a copy of the data directory: docs/formats/owners.md.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use cluster_state::Client;
use ownership::{Directory, Guard};
use serde::{Deserialize, Serialize};
use stdx::{Disk, RealDisk};
use tokio::sync::watch;

use crate::process::Process;

const FILE: &str = "node/location.json";
/// Changes with each start of the kernel.
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
/// The pause between two checks whether the cluster owns its data.
const INTERVAL: Duration = Duration::from_secs(2);

/// Where an ingester runs.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(super) struct Location {
    path: String,
    device: u64,
    inode: u64,
    /// Empty if the system has none.
    boot_id: String,
    bucket_url: String,
}

impl Location {
    /// Compares the data directory with the one in which its state last belonged to the owner.
    pub(super) fn compare(process: &Process) -> Result<Directory> {
        let file = file_of(process);
        let json = match std::fs::read(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                // The directory is new, or of an earlier release. A single process has no other node that could confirm it.
                let has_run = file.with_file_name("identity.json").try_exists()?;
                let may_be_clone =
                    has_run && process.flags.is_single_process() && process.flags.storage.bucket_url.is_some();
                return Ok(if may_be_clone { Directory::Unknown } else { Directory::Original });
            }
            read => read.with_context(|| format!("read {}", file.display()))?,
        };
        let Ok(former) = serde_json::from_slice::<Self>(&json) else {
            tracing::warn!(file = %file.display(), "the file is damaged, and is written again");
            return Ok(Directory::Unknown);
        };
        Ok(Self::of(process)?.compared_with(&former, process.flags.is_single_process()))
    }

    /// Records the location as soon as the node is known to belong to the owner, so that a copy stays one until then.
    pub(super) fn record_when_owner(
        process: &Process,
        client: &Client,
        directory: watch::Sender<Directory>,
    ) -> Result<()> {
        let json = serde_json::to_vec(&Self::of(process)?)?;
        let file = file_of(process);
        let guard = Guard::new(client, &process.bucket, &process.clock);
        let clock = process.clock.clone();
        let pool = process.pools.applying.clone();
        process.tasks.spawn_until_stopped("location", async move {
            let confirmed = async {
                while guard.confirm().await.is_err() {
                    clock.sleep(INTERVAL).await;
                }
            };
            let mut known = directory.subscribe();
            tokio::select! {
                biased;
                () = async { drop(known.wait_for(|it| *it == Directory::Original).await) } => {}
                () = confirmed => drop(directory.send_replace(Directory::Original)),
            }
            if let Err(error) = pool.run(move || RealDisk.write_atomic(&file, &[&json])).await {
                tracing::warn!(%error, "can't record the location of the data directory; the next start may take it for a copy");
            }
        });
        Ok(())
    }

    fn of(process: &Process) -> Result<Self> {
        let folder = &process.flags.storage.path;
        let what = || format!("look at {}", folder.display());
        let path = folder.canonicalize().with_context(what)?;
        let metadata = path.join("node").metadata().with_context(what)?;
        Ok(Self {
            path: path.display().to_string(),
            device: metadata.dev(),
            inode: metadata.ino(),
            boot_id: std::fs::read_to_string(BOOT_ID).unwrap_or_default().trim().to_owned(),
            bucket_url: process.bucket.url().to_owned(),
        })
    }

    /// Paths, devices and inodes each change without a copy on some systems, so no single one of them makes a directory a copy.
    fn compared_with(&self, former: &Self, is_single_process: bool) -> Directory {
        let is_same_boot = !self.boot_id.is_empty() && self.boot_id == former.boot_id;
        let is_same_folder = is_same_boot && self.device == former.device && self.inode == former.inode;
        let has_bucket =
            bucket::folder_of(&self.bucket_url).is_some_and(|bucket| bucket.starts_with(Path::new(&self.path)));
        if is_same_folder || has_bucket {
            return Directory::Original;
        }
        let is_elsewhere =
            self.path != former.path && self.inode != former.inode && self.bucket_url == former.bucket_url;
        // One ingester of several may have been moved, and the others confirm it.
        if is_elsewhere && is_single_process { Directory::Copy } else { Directory::Unknown }
    }
}

fn file_of(process: &Process) -> PathBuf {
    process.flags.storage.path.join(FILE)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORMER: &str = r#"{"path":"/data","device":1,"inode":2,"boot_id":"b","bucket_url":"s3://metrics"}"#;

    #[track_caller]
    fn check(change: impl FnOnce(&mut Location), expected: Directory) {
        let former: Location = serde_json::from_str(FORMER).unwrap();
        let mut location = former.clone();
        change(&mut location);
        assert_eq!(location.compared_with(&former, true), expected);
    }

    fn copy(location: &mut Location) {
        location.path = "/drill".to_owned();
        location.inode = 3;
    }

    #[test]
    fn only_another_folder_at_another_path_with_the_same_bucket_is_a_copy() {
        check(|_| {}, Directory::Original);
        check(|it| it.path = "/renamed".to_owned(), Directory::Original);
        check(|it| it.boot_id = "c".to_owned(), Directory::Unknown);
        check(|it| it.inode = 3, Directory::Unknown);
        check(copy, Directory::Copy);
        for (url, expected) in [("s3://drill", Directory::Unknown), ("file:///drill/bucket", Directory::Original)] {
            let with_bucket = |it: &mut Location| {
                copy(it);
                it.bucket_url = url.to_owned();
            };
            check(with_bucket, expected);
        }
    }
}
