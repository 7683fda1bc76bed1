//! Tests that need something that is not part of the repository.

use std::fs::File;
use std::io::Write;

/// Reports that a test is skipped because a program, a privilege or the shared folder is missing.
///
/// Test runners count such a test as passed. So it is added to the file that `RINGWOOD_SKIPPED` names, which `make test` prints
/// at its end. Without that variable, the report goes to standard error.
///
/// # Panics
/// If the report can't be written.
pub fn skip(what: &str, missing: &str) {
    let package = std::env::var("CARGO_PKG_NAME").unwrap_or_default();
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("a test");
    let line = format!("SKIPPED {package} {test}: {what}: {}\n", missing.replace('\n', " "));
    let written = match std::env::var_os("RINGWOOD_SKIPPED") {
        Some(list) => {
            File::options().create(true).append(true).open(list).and_then(|mut list| list.write_all(line.as_bytes()))
        }
        // The test harness hides what `eprintln!` prints in a test that passes.
        None => std::io::stderr().write_all(line.as_bytes()),
    };
    written.expect("a skipped test can be reported");
}
