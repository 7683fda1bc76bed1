//! Notices about valid settings that have no effect.

use std::fmt;
use std::path::{Path, PathBuf};

use yaml::Node;

/// A notice about a valid configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// The file.
    pub file: PathBuf,
    /// The line, from 1; 0 if there is none.
    pub line: usize,
    /// Where in the file: `scrape_configs[2].dns_sd_configs`.
    pub path: String,
    /// The message.
    pub message: String,
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}: {}", self.file.display(), self.line, self.path, self.message)
    }
}

/// The settings that Ringwood accepts but does not act on, including everything below them. A star stands for any letters, but
/// not for a dot; two stars at the beginning stand for anything.
///
/// A setting that gets implemented must be removed from this table, the only list of them. Supported mechanisms of service
/// discovery are exempt.
const INACTIVE: &[&str] = &[
    "global.scrape_failure_log_file",
    "scrape_configs.scrape_failure_log_file",
    "runtime.gogc",
    "remote_write.mode",
    "alerting.alertmanagers.*_sd_configs",
    "alerting.alertmanagers.sigv4",
    "storage.tsdb.chunk_encoding",
    "storage.tsdb.stale_series_compaction_threshold",
    "scrape_configs.*_sd_configs",
    // References to secrets in a secret manager.
    "**_ref",
    // Settings of the grant for JSON web tokens.
    "**oauth2.client_certificate_key",
    "**oauth2.client_certificate_key_file",
    "**oauth2.client_certificate_key_id",
    "**oauth2.signature_algorithm",
    "**oauth2.iss",
    "**oauth2.audience",
    "**oauth2.claims",
];

/// A notice for each kind of setting in the document `root` that is not acted on: the first place of each.
pub(crate) fn inactive_settings(file: &Path, root: &Node) -> Vec<Notice> {
    let mut found = Finder { file, notices: Vec::new(), patterns: Vec::new() };
    found.walk(root, "", "");
    found.notices
}

struct Finder<'a> {
    file: &'a Path,
    notices: Vec<Notice>,
    /// The settings that have a notice, without the places in lists.
    patterns: Vec<String>,
}

impl Finder<'_> {
    /// Visits a node at `path`, which is `pattern` without the places in lists.
    fn walk(&mut self, node: &Node, path: &str, pattern: &str) {
        for (index, item) in node.items().enumerate() {
            self.walk(item, &format!("{path}[{index}]"), pattern);
        }
        for (key, value) in node.entries() {
            let Some(name) = key.text() else { continue };
            let separator = if path.is_empty() { "" } else { "." };
            let path = format!("{path}{separator}{name}");
            let pattern = format!("{pattern}{separator}{name}");
            if is_inactive(&pattern) && !value.is_null() {
                self.note(key.line, path, pattern);
            } else {
                self.walk(value, &path, &pattern);
            }
        }
    }

    fn note(&mut self, line: usize, path: String, pattern: String) {
        if !self.patterns.contains(&pattern) {
            self.patterns.push(pattern);
            let message = "is valid, but Ringwood does not act on it yet".to_owned();
            self.notices.push(Notice { file: self.file.to_owned(), line, path, message });
        }
    }
}

fn is_inactive(path: &str) -> bool {
    let mechanism = path.rsplit('.').next().and_then(|key| key.strip_suffix("_sd_configs"));
    let is_supported = mechanism.is_some_and(discovery::is_supported);
    INACTIVE.iter().any(|pattern| matches(pattern, path)) && !is_supported
}

fn matches(pattern: &str, path: &str) -> bool {
    if let Some(ending) = pattern.strip_prefix("**") {
        return path.ends_with(ending);
    }
    match pattern.split_once('*') {
        None => pattern == path,
        Some((before, after)) => {
            let middle = path.strip_prefix(before).and_then(|rest| rest.strip_suffix(after));
            middle.is_some_and(|middle| !middle.contains('.'))
        }
    }
}
