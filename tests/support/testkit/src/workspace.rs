//! Paths in the workspace.

use std::env;
use std::path::{Path, PathBuf};

/// The root of the workspace, as an absolute path.
///
/// # Panics
/// If the working folder is outside the workspace. Cargo runs tests in the folder of their package.
pub fn workspace_root() -> PathBuf {
    find_root().expect("the working folder is in the workspace")
}

/// The program with this name in `target/tools`; `None` if it has not been built.
///
/// `make test` hides these programs with `RINGWOOD_HIDE_TOOLS`, so that it has the same result on a machine without them.
pub fn tool(name: &str) -> Option<PathBuf> {
    let is_hidden = env::var_os("RINGWOOD_HIDE_TOOLS").is_some();
    Some(find_root()?.join("target/tools").join(name)).filter(|program| !is_hidden && program.is_file())
}

/// Determined at run time: a binary may run for another checkout with the same target folder.
fn find_root() -> Option<PathBuf> {
    let here = env::current_dir().ok()?;
    here.ancestors().find(|folder| folder.join("Cargo.lock").is_file()).map(Path::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_root_is_found_from_a_package() {
        assert!(workspace_root().join("tests/support/testkit/Cargo.toml").is_file());
        assert_eq!(tool("no-such-tool"), None);
    }
}
