//! Measures files and folders.

use std::path::Path;
use std::{fs, io};

/// The size of a file, or of all files below a folder. What is deleted meanwhile counts as empty.
pub(crate) fn bytes_at(path: &Path) -> io::Result<u64> {
    let size = fs::metadata(path).and_then(|found| match found.is_dir() {
        true => fs::read_dir(path)?.map(|entry| bytes_at(&entry?.path())).sum(),
        false => Ok(found.len()),
    });
    size.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(0) } else { Err(error) })
}
