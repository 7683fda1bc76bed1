//! Conformance cases for commands of promtool.

use std::fs;

use clap::Parser;
use serde_json::Value;

use crate::commands::Command;
use crate::flags::Tool;

/// Runs the cases of a command such as `check rules`. `run` gets the arguments and the standard input, and returns the exit code with
/// everything that was printed.
#[track_caller]
pub(crate) fn check(command: &str, run: impl Fn(&[&str], &[u8]) -> (u8, String)) {
    let Some(cases) = testkit::read_shared("conformance/promtool/expected.json") else { return };
    let folder = testkit::shared_files("conformance/promtool", "expected.json")[0].with_file_name("");
    let cases: Vec<Value> = serde_json::from_str(&cases).unwrap();
    let cases: Vec<(Vec<&str>, &Value)> = cases
        .iter()
        .filter_map(|case| {
            // Flags may also stand before the command.
            let (flags, arguments) = case["cmd"].as_str()?.split_once(&format!("{command} "))?;
            Some((flags.split(' ').chain(arguments.split(' ')).filter(|word| !word.is_empty()).collect(), case))
        })
        .collect();
    assert!(!cases.is_empty());
    testkit::check_cases(command, &cases, |(words, case)| {
        let in_folder = |word: &&str| match *word {
            file if file.ends_with(".yml") => folder.join(file).display().to_string(),
            other => other.to_owned(),
        };
        let (words, input) = match words.iter().position(|word| *word == "<") {
            Some(at) => (&words[..at], fs::read(folder.join(words[at + 1])).unwrap()),
            None => (&words[..], Vec::new()),
        };
        let arguments: Vec<String> = words.iter().map(in_folder).collect();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let (code, text) = run(&arguments, &input);
        let mut texts = case["contains"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let is_as_expected = case["exit"] == code && texts.all(|expected| text.contains(expected));
        if is_as_expected { Ok(()) } else { Err(format!("{words:?}: {code}, {text}")) }
    });
}

/// The command of `ringwood tool` with these arguments.
pub(crate) fn command(arguments: &[&str]) -> Command {
    Tool::parse_from(["tool"].iter().chain(arguments)).command
}
