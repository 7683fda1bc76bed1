//! `ringwood tool check-rules`.

use std::fs;
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Args;
use engine::Features;
use model::NameScheme;
use rules::FileOptions;
use ruletest::{duplicate_rules, has_second_document, rule_warnings};
use stdx::error_chain;

/// The exit code if a linting check finds something.
const LINT_CODE: u8 = 3;

/// The arguments of `ringwood tool check-rules`.
#[derive(Clone, Debug, Args)]
pub(crate) struct Options {
    /// The rule files. Default: standard input.
    files: Vec<PathBuf>,
    /// Comma separated linting checks: duplicate-rules, all or none.
    #[arg(long, value_delimiter = ',', default_value = "duplicate-rules")]
    lint: Vec<String>,
    /// Exit with code 3 if a linting check finds something.
    #[arg(long)]
    lint_fatal: bool,
    /// Exit with code 3 if there is a warning about labels, or about an expression that can't have a result.
    #[arg(long)]
    warnings_fatal: bool,
    #[command(flatten)]
    reading: RuleReading,
}

/// How rule files are read.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct RuleReading {
    /// Ignore unknown fields in the rule files. Servers refuse such files.
    #[arg(long)]
    ignore_unknown_fields: bool,
    /// Comma separated feature names to enable, as in Prometheus: those for PromQL. Can be specified multiple times.
    #[arg(long, value_delimiter = ',')]
    enable_feature: Vec<String>,
}

/// The result for a rule file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Valid,
    HasFinding,
    Invalid,
}

/// Checks rule files, and prints what is wrong with them.
///
/// # Errors
/// If the output can't be written.
pub(crate) fn run(options: &Options) -> Result<ExitCode> {
    let code = check(options, &mut io::stdin(), &mut io::stdout(), &mut io::stderr());
    code.map(ExitCode::from).context("write the results")
}

/// Returns the exit code.
fn check(options: &Options, input: &mut dyn Read, out: &mut dyn Write, errors: &mut dyn Write) -> io::Result<u8> {
    let features = options.reading.features(out)?;
    let reading = options.reading.file_options(features);
    let mut lints = false;
    for name in &options.lint {
        match name.as_str() {
            "all" | "duplicate-rules" => lints = true,
            "none" | "" => {}
            unknown => writeln!(out, "WARNING: unknown lint option: {unknown:?}")?,
        }
    }
    let mut outcome = Outcome::Valid;
    let mut has_warnings = false;
    let mut check = |prefix: &str, bytes, out: &mut dyn Write| -> io::Result<()> {
        let (of_file, warnings) = check_file(prefix, bytes, lints, &reading, out, errors)?;
        outcome = outcome.max(of_file);
        has_warnings = has_warnings || warnings > 0;
        Ok(())
    };
    if options.files.is_empty() {
        writeln!(out, "Checking standard input")?;
        let mut bytes = Vec::new();
        let bytes = input.read_to_end(&mut bytes).map(|_| bytes);
        check("", bytes, out)?;
    }
    for path in &options.files {
        writeln!(out, "Checking {}", path.display())?;
        check(&format!("{}: ", path.display()), fs::read(path), out)?;
    }
    Ok(match outcome {
        Outcome::Invalid => 1,
        Outcome::HasFinding if options.lint_fatal => LINT_CODE,
        _ if has_warnings && options.warnings_fatal => LINT_CODE,
        Outcome::HasFinding | Outcome::Valid => 0,
    })
}

/// Checks the contents of a rule file. Each mistake is printed after `prefix`. Also returns the number of warnings.
fn check_file(
    prefix: &str,
    bytes: io::Result<Vec<u8>>,
    lints: bool,
    reading: &FileOptions,
    out: &mut dyn Write,
    errors: &mut dyn Write,
) -> io::Result<(Outcome, usize)> {
    let text = decode(bytes);
    if text.as_ref().is_ok_and(|text| has_second_document(text)) {
        writeln!(errors, "  WARNING: only the first YAML document of the file is used")?;
    }
    let file = text.map_err(|error| vec![error_chain(error.as_ref())]).and_then(|text| {
        rules::read_file(&text, reading).map_err(|mistakes| mistakes.iter().map(ToString::to_string).collect())
    });
    let warnings = file.as_ref().ok().filter(|_| lints).map(|file| rule_warnings(file, reading)).unwrap_or_default();
    for warning in &warnings {
        writeln!(errors, "  WARNING: {prefix}{warning}")?;
    }
    let outcome = match file {
        Err(mistakes) => {
            writeln!(errors, "  FAILED:")?;
            for mistake in mistakes {
                writeln!(errors, "{prefix}{mistake}")?;
            }
            Outcome::Invalid
        }
        Ok(file) => match duplicate_rules(&file).filter(|_| lints) {
            Some(finding) => {
                writeln!(errors, "  FAILED:\nlint error {finding}")?;
                Outcome::HasFinding
            }
            None => {
                let count: usize = file.groups.iter().map(|group| group.rules.len()).sum();
                writeln!(out, "  SUCCESS: {count} rules found")?;
                Outcome::Valid
            }
        },
    };
    writeln!(out)?;
    Ok((outcome, warnings.len()))
}

/// The text of a file, whatever its encoding.
///
/// # Errors
/// Why it can't be read.
pub(crate) fn decode(bytes: io::Result<Vec<u8>>) -> Result<String> {
    Ok(yaml::decode(&bytes?)?.into_owned())
}

impl RuleReading {
    /// The enabled features. Prints a warning for each unknown one.
    ///
    /// # Errors
    /// If it can't be printed.
    pub(crate) fn features(&self, out: &mut dyn Write) -> io::Result<Features> {
        let mut features = Features::default();
        for name in &self.enable_feature {
            match name.as_str() {
                "promql-experimental-functions" => features.parse.experimental_functions = true,
                "promql-binop-fill-modifiers" => features.parse.binop_fill_modifiers = true,
                "promql-unquoted-utf8-names" => features.parse.unquoted_utf8_names = true,
                "promql-delayed-name-removal" => features.delayed_name_removal = true,
                // These are always enabled.
                "promql-duration-expr" | "promql-extended-range-selectors" | "" => {}
                unknown => writeln!(out, "  WARNING: Unknown feature passed to --enable-feature: {unknown}")?,
            }
        }
        Ok(features)
    }

    /// How files are read with these features.
    pub(crate) fn file_options(&self, features: Features) -> FileOptions {
        FileOptions {
            names: NameScheme::Utf8,
            syntax: features.parse,
            ignores_unknown_fields: self.ignore_unknown_fields,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::Command;
    use crate::test_rules::promtool;

    /// The exit code, and everything that is printed.
    fn check_rules(arguments: &[&str], input: &[u8]) -> (u8, String) {
        let Command::CheckRules(options) = promtool::command(&[&["check-rules"], arguments].concat()) else {
            panic!("{arguments:?} are for another command");
        };
        let mut out = Vec::new();
        let mut errors = Vec::new();
        let code = check(&options, &mut &*input, &mut out, &mut errors).unwrap();
        (code, String::from_utf8([out, errors].concat()).unwrap())
    }

    #[test]
    fn exit_codes_and_texts_are_those_of_promtool() {
        promtool::check("check rules", check_rules);
    }

    #[test]
    fn warnings_change_the_exit_code_only_on_request() {
        let text = b"groups: [{name: a, rules: [{alert: B, expr: count(c) == 0}]}]";
        for (arguments, expected) in [
            (&["--lint-fatal"][..], (0, true)),
            (&["--warnings-fatal"], (LINT_CODE, true)),
            (&["--warnings-fatal", "--lint=none"], (0, false)),
        ] {
            let (code, printed) = check_rules(arguments, text);
            assert_eq!((code, printed.contains("WARNING: group \"a\", rule 1, \"B\": the alert can't")), expected);
        }
    }

    #[test]
    fn files_may_have_other_encodings() {
        let text = "groups:\n- name: a\n  rules: [{record: b, expr: 1}]\n";
        let utf16: Vec<u8> = std::iter::once(0xfeff).chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect();
        for input in [text.into(), text.replace('\n', "\r\n").into(), format!("\u{feff}{text}").into(), utf16] {
            let expected = "Checking standard input\n  SUCCESS: 1 rules found\n\n";
            assert_eq!(check_rules(&[], &input), (0, expected.to_owned()));
        }
        for (text, code, expected) in [
            (text.replace("  rules", "\trules"), 1, "tab"),
            (format!("{text}---\n{text}"), 0, "only the first YAML document"),
        ] {
            let (found, printed) = check_rules(&[], text.as_bytes());
            assert!(found == code && printed.contains(expected), "{found}, {printed}");
        }
    }
}
