//! Finds and reads the files of a test.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};

use anyhow::Result;
use config::{Files, RealFiles};
use rules::{Defaults, FileOptions, Group, Mistake, read_file};
use ruletest::TestFile;
use stdx::error_chain;

use crate::check_rules::decode;

/// Reads a test file.
///
/// # Errors
/// Why it can't be read, or everything that is wrong with it.
pub(super) fn read_test(path: &Path) -> Result<TestFile> {
    let text = decode(fs::read(path))?;
    Ok(TestFile::parse(&text)?)
}

/// The rule files of a test file, each once, and the patterns that match none.
///
/// # Errors
/// If a folder can't be listed.
pub(super) fn rule_files(path: &Path, test: &TestFile) -> io::Result<(Vec<PathBuf>, Vec<PathBuf>)> {
    let folder = path.parent().unwrap_or(Path::new(""));
    let mut files = Vec::new();
    let mut seen = BTreeSet::new();
    let mut without_match = Vec::new();
    for pattern in &test.rule_files {
        let path = clean(&folder.join(pattern));
        let matching = if pattern.is_empty() { Vec::new() } else { matching(&path)? };
        if matching.is_empty() {
            without_match.push(path);
        }
        files.extend(matching.into_iter().filter(|file| seen.insert(file.clone())));
    }
    Ok((files, without_match))
}

/// Reads the groups of rule files.
///
/// # Errors
/// All mistakes in them.
pub(super) fn groups(files: &[PathBuf], options: &FileOptions, defaults: &Defaults) -> Result<Vec<Group>, Vec<String>> {
    let mut groups = Vec::new();
    let mut mistakes = Vec::new();
    for path in files {
        let name = path.to_string_lossy();
        let with_name = |mistake: Mistake| format!("{name}: {mistake}");
        let read = decode(fs::read(path))
            .map_err(|error| vec![format!("{name}: {}", error_chain(error.as_ref()))])
            .and_then(|text| {
                let file = read_file(&text, options);
                let file = file.map_err(|mistakes| mistakes.into_iter().map(with_name).collect::<Vec<_>>())?;
                file.prepare(&name, defaults, None).map_err(|mistake| vec![with_name(mistake)])
            });
        match read {
            Ok(read) => groups.extend(read),
            Err(why) => mistakes.extend(why),
        }
    }
    if mistakes.is_empty() { Ok(groups) } else { Err(mistakes) }
}

/// The files that match a pattern, whose folders may be patterns too.
fn matching(pattern: &Path) -> io::Result<Vec<PathBuf>> {
    let (Some(folder), Some(name)) = (pattern.parent(), pattern.file_name()) else { return Ok(vec![pattern.into()]) };
    if !folder.to_string_lossy().contains(['*', '?', '[', '\\']) {
        return RealFiles.matching(pattern);
    }
    let mut files = Vec::new();
    for folder in matching(folder)? {
        files.extend(RealFiles.matching(&folder.join(name))?);
    }
    Ok(files)
}

/// The path without `.`, and without `..` after a folder, so that each file has one path.
fn clean(path: &Path) -> PathBuf {
    let mut clean = PathBuf::new();
    for component in path.components() {
        match (component, clean.components().next_back()) {
            (Component::CurDir, _) | (Component::ParentDir, Some(Component::RootDir)) => {}
            (Component::ParentDir, Some(Component::Normal(_))) => drop(clean.pop()),
            _ => clean.push(component),
        }
    }
    clean
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_cleaned() {
        for (path, expected) in [
            ("./a/../b.yml", "b.yml"),
            ("../a//./b.yml", "../a/b.yml"),
            ("/../a.yml", "/a.yml"),
            ("../../a.yml", "../../a.yml"),
        ] {
            assert_eq!(clean(Path::new(path)).to_string_lossy(), expected);
        }
    }

    #[test]
    fn folders_may_be_patterns() {
        let root = tempfile::tempdir().unwrap();
        for name in ["a/x.yml", "b/x.yml", "b/y.yml", "c/z.txt"] {
            std::fs::create_dir_all(root.path().join(name).parent().unwrap()).unwrap();
            std::fs::write(root.path().join(name), "").unwrap();
        }
        let test = |patterns: &[&str]| TestFile {
            rule_files: patterns.iter().map(|pattern| (*pattern).to_owned()).collect(),
            ..TestFile::default()
        };
        let find = |patterns: &[&str]| {
            let (files, missing) = rule_files(&root.path().join("c/test.yml"), &test(patterns)).unwrap();
            let names = files.iter().map(|file| file.strip_prefix(root.path()).unwrap().to_string_lossy().into_owned());
            (names.collect::<Vec<_>>(), missing.len())
        };
        assert_eq!(find(&["../*/x.yml", "../b/*"]), (vec!["a/x.yml".into(), "b/x.yml".into(), "b/y.yml".into()], 0));
        assert_eq!(find(&["../d/*.yml", "", "z.txt"]), (vec!["c/z.txt".into()], 2));
    }
}
