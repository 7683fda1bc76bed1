//! Checks that the package `ringwood-features` gives each dependency the features that it has in the whole workspace.

use std::collections::BTreeSet;

use super::Findings;
use crate::workspace::cargo;

const MANIFEST: &str = "tests/support/features/Cargo.toml";

pub(super) fn check() -> Result<Findings, Findings> {
    let all = dependencies("--workspace")?;
    let selected = dependencies("--package=ringwood-features")?;
    let finding =
        |lacking| format!("{MANIFEST}: lacks {lacking}; add the dependency that brings it into the workspace");
    Ok(all.difference(&selected).map(finding).collect())
}

/// The crates from a registry that the tests of some packages are built with, each with its features.
fn dependencies(packages: &str) -> Result<BTreeSet<String>, Findings> {
    let tree = cargo(&["tree", packages, "--edges=normal,build,dev", "--prefix=none", "--format={p} [{f}]"])?;
    // Packages of the workspace are shown with their path.
    let lines = tree.lines().filter(|line| !line.is_empty() && !line.contains(" (/"));
    Ok(lines.map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}
