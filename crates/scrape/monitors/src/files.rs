//! Which files of a scraper an object may name.
//!
//! The author of an object chooses its targets, and so gets the content of a `bearerTokenFile`, or the use of a `keyFile`.

use std::path::{Component, Path};

use crate::context::Context;
use crate::invalid::Invalid;

impl Context<'_> {
    /// Checks that an object may name this file. An empty name stands for no file.
    pub(crate) fn check_file(&self, file: &str) -> Result<(), Invalid> {
        let Some(directories) = &self.options.file_directories else { return Ok(()) };
        if file.is_empty() || directories.iter().any(|directory| is_inside(Path::new(file), directory)) {
            return Ok(());
        }
        Err(Invalid::new(format!(
            "monitors may not name the file {file}. Refer to a Secret instead, or allow its directory with \
             --kubernetes.monitor-files (in the Helm chart: scraper.monitorFiles)"
        )))
    }
}

/// Whether a file is in a directory, both by its name and after links are followed. The file need not exist yet.
fn is_inside(file: &Path, directory: &Path) -> bool {
    if !file.starts_with(directory) || file.components().any(|component| component == Component::ParentDir) {
        return false;
    }
    let mut existing = file.ancestors().take_while(|path| path.starts_with(directory));
    let Some(resolved) = existing.find_map(|path| path.canonicalize().ok()) else { return true };
    directory.canonicalize().is_ok_and(|directory| resolved.starts_with(directory))
}
