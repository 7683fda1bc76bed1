//! Test data that is not part of the repository: conformance cases and a corpus of real queries, rules and pages.
//!
//! It is in a folder `shared`, given by the variable `RINGWOOD_SHARED`, or next to the repository or to one of its parent
//! folders. Without it, the tests that need it are skipped. docs/internals/test-data.md has its sources.

use std::env;
use std::fs;
use std::path::PathBuf;

use crate::skip;

/// The text of a file in the shared folder; `None`, with a message, if there is no such folder.
///
/// # Panics
/// If the folder exists and the file cannot be read.
pub fn read_shared(path: &str) -> Option<String> {
    let path = shared_folder(path)?.join(path);
    Some(fs::read_to_string(&path).unwrap_or_else(|error| panic!("read {}: {error}", path.display())))
}

/// The files in a subfolder of the shared folder with this ending, in order of their names; none, with a message, if there is
/// no shared folder.
///
/// # Panics
/// If the shared folder exists and the subfolder cannot be read.
pub fn shared_files(folder: &str, ending: &str) -> Vec<PathBuf> {
    let Some(folder) = shared_folder(folder).map(|shared| shared.join(folder)) else {
        return Vec::new();
    };
    let entries = fs::read_dir(&folder).unwrap_or_else(|error| panic!("read {}: {error}", folder.display()));
    let mut files: Vec<_> = entries
        .map(|entry| entry.unwrap_or_else(|error| panic!("read {}: {error}", folder.display())).path())
        .filter(|path| path.to_string_lossy().ends_with(ending))
        .collect();
    files.sort();
    files
}

fn shared_folder(wanted: &str) -> Option<PathBuf> {
    let found = match env::var_os("RINGWOOD_SHARED") {
        Some(folder) => Some(PathBuf::from(folder)),
        // Determined at run time: a binary may run for another checkout with the same target folder.
        None => env::current_dir()
            .unwrap_or_else(|error| panic!("the working folder: {error}"))
            .ancestors()
            .map(|folder| folder.join("shared"))
            .find(|shared| shared.join("conformance").is_dir()),
    };
    if found.is_none() {
        skip("its cases", &format!("there is no shared folder with {wanted}"));
    }
    found
}
