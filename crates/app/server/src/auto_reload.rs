//! Reloads the configuration when one of its files changes, as Prometheus does with `--config.auto-reload`.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use config::{Files, RealFiles};

use crate::flags::ServerFlags;
use crate::process::Process;
use crate::reload::Settings;

/// Prometheus raises a shorter `--config.auto-reload-interval` to this one.
const SHORTEST_INTERVAL: Duration = Duration::from_secs(1);
/// The keys of the configuration that name further files by patterns.
const PATTERN_KEYS: [&str; 2] = ["rule_files", "scrape_config_files"];

/// Watches the configuration file of a process, with its rule files and its files of scrape configurations.
pub(crate) struct AutoReload {
    file: PathBuf,
    interval: Duration,
    /// The fingerprint of the files just before they were loaded; `None` if they could not be loaded.
    loaded: Option<u64>,
}

impl AutoReload {
    /// Notes the present files; `None` if the flags ask for no automatic reloads. Call this before the first load, so that no
    /// change is missed.
    pub(crate) fn new(flags: &ServerFlags) -> Option<Self> {
        if !flags.reloads_automatically() {
            return None;
        }
        let file = flags.config_file.clone()?;
        Some(Self {
            loaded: Some(fingerprint(&file)),
            file,
            interval: flags.auto_reload_interval.max(SHORTEST_INTERVAL),
        })
    }

    /// Starts the task that compares the files in each interval.
    pub(crate) fn watch(mut self, process: &Process, settings: Arc<Settings>) {
        let clock = process.clock.clone();
        process.tasks.spawn_until_stopped("auto-reload", async move {
            loop {
                clock.sleep(self.interval).await;
                let present = fingerprint(&self.file);
                if self.loaded != Some(present) {
                    // `reload` logs its errors. A failed reload is repeated, because its cause may be in a file that is not watched.
                    self.loaded = settings.reload().is_ok().then_some(present);
                }
            }
        });
    }
}

/// A hash of the names and the contents of a configuration file and of the files that it includes. A file that can't be read counts
/// as a change, and the reload then reports the cause.
fn fingerprint(file: &Path) -> u64 {
    let mut hasher = DefaultHasher::new();
    let bytes = RealFiles.read(file).ok();
    bytes.hash(&mut hasher);
    let folder = file.parent().unwrap_or(file);
    let root = bytes.and_then(|bytes| yaml::parse(&yaml::decode(&bytes).ok()?).ok()?);
    let lists = root.iter().flat_map(|root| PATTERN_KEYS.into_iter().filter_map(|key| root.get(key)));
    for pattern in lists.flat_map(yaml::Node::items).filter_map(yaml::Node::text) {
        for path in RealFiles.matching(&folder.join(pattern)).unwrap_or_default() {
            (RealFiles.read(&path).ok(), path).hash(&mut hasher);
        }
    }
    hasher.finish()
}
