//! The packages and the files of the workspace.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::Findings;

/// What `cargo metadata` reports, without dependencies.
pub(crate) struct Workspace {
    pub(crate) root: PathBuf,
    pub(crate) packages: Vec<Value>,
}

impl Workspace {
    pub(crate) fn read() -> Result<Self, Findings> {
        let text = cargo(&["metadata", "--no-deps", "--format-version=1"])?;
        let metadata: Value =
            serde_json::from_str(&text).map_err(|error| vec![format!("read cargo metadata: {error}")])?;
        let root = PathBuf::from(metadata["workspace_root"].as_str().unwrap_or("."));
        Ok(Self { root, packages: metadata["packages"].as_array().cloned().unwrap_or_default() })
    }
}

/// The output of a command of cargo.
pub(crate) fn cargo(arguments: &[&str]) -> Result<String, Findings> {
    let name = format!("cargo {}", arguments.join(" "));
    let output = Command::new(env!("CARGO")).args(arguments).arg("--locked").output();
    let output = output.map_err(|error| vec![format!("run {name}: {error}")])?;
    if !output.status.success() {
        return Err(vec![format!("{name}: {}", String::from_utf8_lossy(&output.stderr))]);
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The lines of a list of exceptions, without its comments.
pub(crate) fn read_list(root: &Path, list: &str) -> Result<Vec<String>, Findings> {
    let text = fs::read_to_string(root.join(list)).map_err(|error| vec![format!("read {list}: {error}")])?;
    Ok(text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect())
}

/// All files below `folder` with one of these extensions, in order of their paths.
pub(crate) fn files(folder: &Path, endings: &[&str]) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let Ok(entries) = fs::read_dir(folder) else {
        return found;
    };
    for entry in entries.flatten() {
        let path = entry.path();
        let name = entry.file_name();
        let name = name.to_string_lossy();
        if path.is_dir() {
            // Below sources, these two names are those of modules.
            let is_output = matches!(&*name, "target" | "data") && folder.join("Cargo.toml").is_file();
            if !is_output && !matches!(&*name, ".git" | "node_modules") {
                found.extend(files(&path, endings));
            }
        } else if endings.iter().any(|ending| name.ends_with(ending)) {
            found.push(path);
        }
    }
    found.sort();
    found
}
