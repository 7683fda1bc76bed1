//! Checks that cargo builds a test binary, and searches for examples, exactly where a target has some.
//!
//! Without `test = false` and `doctest = false` it would do both for each library. With them, it would ignore new tests.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::{Findings, files};

pub(super) fn check(packages: &[Value]) -> Findings {
    let mut findings = Findings::new();
    for package in packages {
        let targets = package["targets"].as_array().map(Vec::as_slice).unwrap_or_default();
        for target in targets.iter().filter(|target| target["kind"][0] == "lib" || target["kind"][0] == "bin") {
            let sources: Vec<String> = sources_of(target, targets).iter().flat_map(fs::read_to_string).collect();
            let place =
                format!("{}: the {} {}", text(&package["name"]), text(&target["kind"][0]), text(&target["name"]));
            findings.extend(mismatches(target, &sources).into_iter().map(|what| format!("{place} {what}")));
        }
    }
    findings
}

/// The files of a target. A binary beside a library, or outside `src`, has only one.
fn sources_of(target: &Value, all: &[Value]) -> Vec<PathBuf> {
    let root = Path::new(text(&target["src_path"]));
    let folder = root.parent().unwrap_or(root);
    let is_beside_library = target["kind"][0] == "bin" && all.iter().any(|other| other["kind"][0] == "lib");
    if is_beside_library || !folder.ends_with("src") {
        return vec![root.to_owned()];
    }
    let is_other_root =
        |file: &PathBuf| file != root && all.iter().any(|other| Path::new(text(&other["src_path"])) == file);
    files(folder, &[".rs"]).into_iter().filter(|file| !is_other_root(file)).collect()
}

fn mismatches(target: &Value, sources: &[String]) -> Findings {
    let mut settings = vec![("test", "tests", sources.iter().any(|source| has_tests(source)))];
    if target["kind"][0] == "lib" {
        settings.push(("doctest", "examples", sources.iter().any(|source| has_examples(source))));
    }
    let wrong = settings.into_iter().filter(|(setting, _, has_some)| target[*setting] != *has_some);
    let advice = |(setting, what, has_some): (&str, &str, bool)| match has_some {
        true => format!("has {what} that are not run: remove `{setting} = false` from its manifest"),
        false => format!("has no {what}: add `{setting} = false` to its manifest"),
    };
    wrong.map(advice).collect()
}

fn has_tests(source: &str) -> bool {
    source.lines().map(str::trim_start).any(|line| line.starts_with("#[test]") || line.starts_with("#[tokio::test"))
}

/// Whether a doc comment has a block of code that is not marked as text.
fn has_examples(source: &str) -> bool {
    let comments =
        source.lines().map(str::trim_start).filter_map(|line| line.strip_prefix("///").or(line.strip_prefix("//!")));
    let fences = comments.filter_map(|comment| comment.trim_start().strip_prefix("```"));
    fences.step_by(2).any(|language| language != "text")
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn settings_must_match_the_sources() {
        let library = |is_on: bool| json!({"kind": ["lib"], "test": is_on, "doctest": is_on});
        let with = ["/// ```text\n/// ```\n/// ```\n/// run();\n/// ```\n    #[tokio::test]\n".to_owned()];
        let without = ["//! ```text\n//! #[test]\n//! ```\n".to_owned()];
        assert_eq!(mismatches(&library(true), &with), Findings::new());
        assert_eq!(mismatches(&library(false), &without), Findings::new());
        let expected = [
            "has tests that are not run: remove `test = false` from its manifest",
            "has examples that are not run: remove `doctest = false` from its manifest",
        ];
        assert_eq!(mismatches(&library(false), &with), expected);
        assert_eq!(mismatches(&library(true), &without)[0], "has no tests: add `test = false` to its manifest");
    }
}
