//! Notices about valid settings that are harmless to ignore.

use std::fmt;
use std::path::{Path, PathBuf};

use yaml::Node;

use crate::written::visit_settings;

/// A notice about a valid configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// The file.
    pub file: PathBuf,
    /// The line, from 1; 0 if there is none.
    pub line: usize,
    /// Where in the file: `scrape_configs[2].scrape_failure_log_file`.
    pub path: String,
    /// The message.
    pub message: String,
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}: {}", self.file.display(), self.line, self.path, self.message)
    }
}

/// The settings that Ringwood ignores, each with its section. They concern only Prometheus' own logs, queues, runtime and storage. Other
/// settings that Ringwood lacks belong in [`crate::unsupported`].
const HARMLESS: [(&str, &str); 6] = [
    ("global", "scrape_failure_log_file"),
    ("scrape_configs", "scrape_failure_log_file"),
    ("remote_write.queue_config", "shard_by_labels"),
    ("runtime", "gogc"),
    ("storage.tsdb", "chunk_encoding"),
    ("storage.tsdb", "stale_series_compaction_threshold"),
];

/// A notice for the first place of each ignored setting in the document `root`.
pub(crate) fn ignored_settings(file: &Path, root: &Node) -> Vec<Notice> {
    let mut unseen = HARMLESS.to_vec();
    let mut notices = Vec::new();
    visit_settings(root, &mut |setting| {
        let Some(index) = unseen.iter().position(|harmless| *harmless == (setting.section, setting.key)) else {
            return;
        };
        if !setting.value.is_null() {
            unseen.remove(index);
            let message = "is valid, but has no effect in Ringwood".to_owned();
            let line = setting.position.line;
            notices.push(Notice { file: file.to_owned(), line, path: setting.path.to_owned(), message });
        }
    });
    notices
}
