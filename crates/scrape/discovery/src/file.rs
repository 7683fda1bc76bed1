//! Targets in files.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use futures::FutureExt;
use futures::future::BoxFuture;
use stdx::Clock;

use crate::config::FileConfig;
use crate::discoverer::{Context, Mechanism};
use crate::glob::matching_files;
use crate::group::{GroupError, TargetGroup, groups_from_json, groups_from_yaml};
use crate::metrics::Metrics;
use crate::updates::Updates;

pub(crate) const NAME: &str = "file";

/// How often files are checked for changes, at one system call per file. File system notifications would be faster, but miss
/// changes on network file systems and behind the symbolic links that Kubernetes mounts.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// The label with the path of a target's file.
const PATH_LABEL: &str = "__meta_filepath";

/// Finds targets in files.
pub(crate) struct Files {
    config: FileConfig,
    clock: Clock,
    metrics: Metrics,
    known: BTreeMap<PathBuf, KnownFile>,
}

/// The state of a file at the last poll.
struct KnownFile {
    stamp: Stamp,
    /// The number of its groups when it was last read successfully.
    group_count: usize,
    /// Whether the last attempt to read it has failed.
    is_invalid: bool,
}

/// Metadata that differ between a changed and an unchanged file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stamp {
    modified: Option<SystemTime>,
    size_bytes: u64,
}

/// The result of polling all files.
struct Poll {
    /// All existing files.
    files: BTreeMap<PathBuf, SeenFile>,
    /// Errors of listing: files missing from `files` may still exist.
    failures: Vec<(PathBuf, io::Error)>,
}

/// An existing file.
struct SeenFile {
    stamp: Stamp,
    /// Its groups, if it was read.
    groups: Option<Result<Vec<TargetGroup>, FileError>>,
}

/// Why a file has no groups.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// It can't be read.
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    /// Its contents are invalid.
    #[error(transparent)]
    Wrong(#[from] GroupError),
}

impl Files {
    pub(crate) fn new(config: FileConfig, context: &Context) -> Self {
        Self { config, clock: context.clock.clone(), metrics: context.metrics.clone(), known: BTreeMap::new() }
    }

    async fn find(mut self, updates: Updates) {
        let mut next_refresh = self.clock.now();
        let mut has_looked = false;
        loop {
            let now = self.clock.now();
            let is_refresh = now >= next_refresh;
            if is_refresh {
                next_refresh = now + self.config.refresh_interval;
            }
            let stamps = if is_refresh {
                BTreeMap::new()
            } else {
                self.known.iter().map(|(path, file)| (path.clone(), file.stamp)).collect()
            };
            let patterns = self.config.patterns.clone();
            let Ok(poll) = tokio::task::spawn_blocking(move || poll(&patterns, &stamps)).await else {
                // The runtime is shutting down.
                return;
            };
            let is_listed = poll.failures.is_empty();
            let groups = self.take(poll);
            updates.set_failing(!is_listed || self.known.values().any(|file| file.is_invalid));
            if is_refresh {
                self.metrics.refreshed(NAME, self.clock.now() - now);
            }
            // An empty result is sent only once.
            if !groups.is_empty() || !std::mem::replace(&mut has_looked, true) {
                updates.send(groups);
            }
            self.clock.sleep(POLL_INTERVAL.min(self.config.refresh_interval)).await;
        }
    }

    /// Stores the result of a poll and returns the new and the removed groups.
    fn take(&mut self, poll: Poll) -> Vec<TargetGroup> {
        let mut changed = Vec::new();
        for (path, error) in &poll.failures {
            self.metrics.refresh_failed(NAME);
            tracing::warn!(path = %path.display(), %error, "cannot list target files");
        }
        if poll.failures.is_empty() {
            self.known.retain(|path, file| {
                let is_there = poll.files.contains_key(path);
                if !is_there {
                    changed.extend((0..file.group_count).map(|index| TargetGroup::gone(source(path, index))));
                }
                is_there
            });
        }
        for (path, SeenFile { stamp, groups }) in poll.files {
            let group_count = self.known.get(&path).map_or(0, |file| file.group_count);
            let was_invalid = self.known.get(&path).is_some_and(|file| file.is_invalid);
            let is_invalid = groups.as_ref().map_or(was_invalid, Result::is_err);
            let group_count = match groups {
                None => group_count,
                Some(Ok(groups)) => {
                    let new_count = groups.len();
                    changed.extend(groups);
                    changed.extend((new_count..group_count).map(|index| TargetGroup::gone(source(&path, index))));
                    new_count
                }
                Some(Err(error)) => {
                    self.metrics.refresh_failed(NAME);
                    tracing::warn!(path = %path.display(), %error, "cannot read target file, keeping its last targets");
                    group_count
                }
            };
            self.known.insert(path, KnownFile { stamp, group_count, is_invalid });
        }
        changed
    }
}

impl Mechanism for Files {
    fn run(self: Box<Self>, updates: Updates) -> BoxFuture<'static, ()> {
        self.find(updates).boxed()
    }
}

/// Polls all files, and reads those whose stamp is not in `stamps`. Blocks.
fn poll(patterns: &[PathBuf], stamps: &BTreeMap<PathBuf, Stamp>) -> Poll {
    let mut poll = Poll { files: BTreeMap::new(), failures: Vec::new() };
    for pattern in patterns {
        let paths = match matching_files(pattern) {
            Ok(paths) => paths,
            Err(error) => {
                poll.failures.push((pattern.clone(), error));
                continue;
            }
        };
        for path in paths {
            match stamp(&path) {
                Ok(stamp) => {
                    let groups = (stamps.get(&path) != Some(&stamp)).then(|| groups_in_file(&path));
                    poll.files.insert(path, SeenFile { stamp, groups });
                }
                // Removed since it was listed, or a broken link.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => poll.failures.push((path, error)),
            }
        }
    }
    poll
}

fn stamp(path: &Path) -> io::Result<Stamp> {
    let metadata = fs::metadata(path)?;
    Ok(Stamp { modified: metadata.modified().ok(), size_bytes: metadata.len() })
}

/// Reads the groups in a file: JSON or YAML, by its extension.
///
/// # Errors
/// If it can't be read, or is invalid.
pub fn groups_in_file(path: &Path) -> Result<Vec<TargetGroup>, FileError> {
    let bytes = fs::read(path)?;
    let name = path.to_string_lossy();
    let is_json = path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("json"));
    let mut groups = if is_json { groups_from_json(&name, &bytes) } else { groups_from_yaml(&name, &bytes) }?;
    for group in &mut groups {
        group.set_label(PATH_LABEL, &name);
    }
    Ok(groups)
}

/// The source of a group, as reading a file names it.
fn source(path: &Path, index: usize) -> String {
    format!("{}:{index}", path.display())
}
