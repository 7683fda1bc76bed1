//! Runs the usual linters on Python, Go and shell files, except on those that are older than this check.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Findings;
use crate::workspace::{Workspace, files, read_list};

const OLD: &str = "xtask/old-scripts.txt";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Language {
    Python,
    Go,
    Shell,
}

/// The linters must be in the `PATH`.
pub(crate) fn check() -> Result<String, Findings> {
    let root = Workspace::read()?.root;
    let mut old: BTreeSet<PathBuf> = read_list(&root, OLD)?.into_iter().map(PathBuf::from).collect();
    let mut new: BTreeMap<Language, Vec<PathBuf>> = BTreeMap::new();
    for path in files(&root, &[""]) {
        let start = start_of(&path).map_err(|error| vec![format!("read {}: {error}", path.display())])?;
        let path = path.strip_prefix(&root).unwrap_or(&path);
        if let Some(language) = language_of(path, &start).filter(|_| !old.remove(path)) {
            new.entry(language).or_default().push(path.to_owned());
        }
    }
    let gone = old.iter().map(|path| format!("{OLD}: {} does not exist any more; remove its line", path.display()));
    let findings: Findings =
        gone.chain(new.iter().flat_map(|(language, paths)| lint(&root, *language, paths))).collect();
    let count: usize = new.values().map(Vec::len).sum();
    if findings.is_empty() { Ok(format!("scripts: {count} files pass their linters")) } else { Err(findings) }
}

fn start_of(path: &Path) -> std::io::Result<String> {
    let mut start = Vec::new();
    File::open(path)?.take(100).read_to_end(&mut start)?;
    Ok(String::from_utf8_lossy(&start).into_owned())
}

/// By the ending of a file, or else by the interpreter in its first line.
fn language_of(path: &Path, start: &str) -> Option<Language> {
    let command = start.lines().next().and_then(|line| line.strip_prefix("#!")).unwrap_or_default();
    let names = path.extension().and_then(|ending| ending.to_str()).into_iter().chain(command.split([' ', '/']));
    names.into_iter().find_map(|name| match name {
        "py" | "python" | "python3" => Some(Language::Python),
        "go" => Some(Language::Go),
        "sh" | "bash" | "dash" => Some(Language::Shell),
        _ => None,
    })
}

fn lint(root: &Path, language: Language, paths: &[PathBuf]) -> Findings {
    match language {
        Language::Python => {
            let mut findings =
                run(root, &["ruff", "check", "--isolated", "--no-cache", "--target-version=py315"], paths);
            // One by one, because two scripts may have the same name as modules.
            let mypy =
                ["mypy", "--strict", "--python-version=3.15", "--follow-imports=silent", "--cache-dir=target/mypy"];
            for path in paths.iter().filter(|path| !is_test(path)) {
                findings.extend(run(root, &mypy, std::slice::from_ref(path)));
            }
            findings
        }
        Language::Go => {
            let folders: BTreeSet<&Path> = paths.iter().filter_map(|path| path.parent()).collect();
            folders.into_iter().flat_map(|folder| vet(root, folder, paths)).collect()
        }
        Language::Shell => run(root, &["shellcheck", "--format=gcc"], paths),
    }
}

fn is_test(path: &Path) -> bool {
    path.components().any(|folder| folder.as_os_str() == "tests")
}

/// `go vet` checks whole packages, so what it finds in the old files of one is left out.
fn vet(root: &Path, folder: &Path, new: &[PathBuf]) -> Findings {
    let is_about_old_file = |line: &String| {
        let path = line.split(':').next().and_then(|path| Path::new(path).file_name()).map(|name| folder.join(name));
        line.starts_with('#') || path.is_some_and(|path| root.join(&path).is_file() && !new.contains(&path))
    };
    let lines = run(&root.join(folder), &["go", "vet", "."], &[]);
    lines
        .into_iter()
        .filter(|line| !is_about_old_file(line))
        .map(|line| format!("{}: {line}", folder.display()))
        .collect()
}

/// The output of a linter, if it fails.
fn run(folder: &Path, command: &[&str], paths: &[PathBuf]) -> Findings {
    let output = match Command::new(command[0]).args(&command[1..]).args(paths).current_dir(folder).output() {
        Ok(output) if output.status.success() => return Findings::new(),
        Ok(output) => output,
        Err(error) => return vec![format!("run {}: {error}", command[0])],
    };
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if text.trim().is_empty() {
        return vec![format!("{} has ended with {}", command[0], output.status)];
    }
    text.lines().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn languages_are_found_by_endings_and_interpreters() {
        let language = |name: &str, start| language_of(Path::new(name), start);
        assert_eq!(language("a/main.go", "package main"), Some(Language::Go));
        assert_eq!(language("a/book.py", ""), Some(Language::Python));
        assert_eq!(language("a/run", "#!/usr/bin/env python3\r\n"), Some(Language::Python));
        assert_eq!(language("a/run", "#!/bin/sh -e\n"), Some(Language::Shell));
        assert_eq!(language("a/lib.rs", "#![expect(unused)]"), None);
        assert_eq!(language("a/README.md", "# go sh\n#!/bin/sh"), None);
    }
}
