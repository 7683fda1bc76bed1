//! Tests that need something that is not part of the repository.

use std::env;
use std::io::Write;

/// Reports that a test is skipped because something is missing. In CI, where `CI` is set, nothing may be missing.
///
/// # Panics
/// If `CI` is set.
pub fn skip(what: &str, missing: &str) {
    assert!(env::var_os("CI").is_none(), "{what} can't run in CI: {missing}");
    skip_on_this_machine(what, missing);
}

/// Reports that a test is skipped because the machine lacks something that no `make` target provides, such as a privilege.
///
/// # Panics
/// If the report can't be written.
pub fn skip_on_this_machine(what: &str, missing: &str) {
    let line = format!("\nSKIPPED {}: {what}: {missing}\n", std::thread::current().name().unwrap_or("a test"));
    // The test harness hides what `eprintln!` prints in a test that passes.
    std::io::stderr().write_all(line.as_bytes()).expect("a test can write to stderr");
}
