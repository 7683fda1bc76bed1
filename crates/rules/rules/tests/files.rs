//! Rule files of the shared folder.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use model::NameScheme;
use promql::ParseOptions;
use rules::{Defaults, FileOptions, Group, read_file};
use serde_json::Value;

/// A file that Prometheus refuses, though the list of results calls it valid.
const REFUSED: &str = "legacy_validation_annotation.bad.yaml";

/// Public files that Prometheus refuses: they use extensions of VictoriaMetrics.
const EXTENDED: [&str; 3] = ["alerts-cluster.yaml", "alerts-single-node.yaml", "alerts-vmanomaly.yaml"];

#[test]
fn files_are_valid_as_in_prometheus() {
    let Some(expected) = testkit::read_shared("conformance/rules_format/expected.json") else { return };
    let expected: Value = serde_json::from_str(&expected).unwrap();
    let cases: Vec<(&String, &Value)> = expected.as_object().unwrap().iter().collect();
    testkit::check_cases("rules_format", &cases, |(file, expected)| {
        let text = testkit::read_shared(&format!("conformance/rules_format/{file}")).unwrap();
        let names = if expected["name_validation"] == "legacy" { NameScheme::Legacy } else { NameScheme::Utf8 };
        let read = read_file(&text, &FileOptions { names, ..FileOptions::default() });
        let found = read.map_or_else(
            |mistakes| mistakes.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"),
            |_| String::new(),
        );
        let texts = expected["contains"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let is_as_expected = (expected["result"] == "ok" && *file != REFUSED) == found.is_empty()
            && texts.clone().all(|text| found.contains(text));
        if is_as_expected { Ok(()) } else { Err(format!("{file}: {found:?}")) }
    });
}

#[test]
fn public_rules_are_valid() {
    let defaults = Defaults {
        interval: Duration::from_secs(60),
        query_offset: Duration::ZERO,
        syntax: ParseOptions::default(),
        names: NameScheme::Utf8,
    };
    let folders = testkit::shared_files("corpus/rules", "");
    let files_of = |folder: &PathBuf| testkit::shared_files(&format!("corpus/rules/{}", name_of(folder)), "yaml");
    let files: Vec<PathBuf> = folders.iter().flat_map(files_of).collect();
    testkit::check_cases("corpus/rules", &files, |path| {
        let text = std::fs::read_to_string(path).map_err(|error| error.to_string())?;
        let text = spec_of(&text).unwrap_or(text);
        let fail = |what: String| format!("{}: {what}", path.display());
        let file = match read_file(&text, &FileOptions::default()) {
            Ok(_) if EXTENDED.contains(&&*name_of(path)) => return Err(fail("the file is valid".to_owned())),
            Err(_) if EXTENDED.contains(&&*name_of(path)) => return Ok(()),
            read => read.map_err(|mistakes| fail(mistakes[0].to_string()))?,
        };
        for group in &file.groups {
            let group = Group::new("x.yml", group, &defaults).map_err(|mistake| fail(mistake.to_string()))?;
            let rules: usize = group.stages().iter().map(ExactSizeIterator::len).sum();
            assert_eq!(rules, group.rules.len());
        }
        Ok(())
    });
}

fn name_of(folder: &Path) -> String {
    folder.file_name().unwrap().to_string_lossy().into_owned()
}

/// The rule file in a PrometheusRule object; `None` if this is no such object.
fn spec_of(text: &str) -> Option<String> {
    let (_, spec) = text.split_once("\nspec:\n")?;
    Some(spec.lines().map(|line| line.strip_prefix("  ").unwrap_or(line)).collect::<Vec<_>>().join("\n"))
}
