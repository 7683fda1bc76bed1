//! `ringwood tool check-rules`.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use engine::Features;
use model::NameScheme;
use rules::{ClassSettings, FileOptions, RuleFile};
use ruletest::{duplicate_rules, has_second_document, rule_warnings, silence_notes};
use shared_flags::duration;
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
    #[command(flatten)]
    rulers: RulerFlags,
}

/// The flags of the rulers that decide which alerts wait for a late site.
#[derive(Clone, Debug, Args)]
struct RulerFlags {
    /// The rulers' flag of this name, for the notes about alerts that wait for a late site.
    #[arg(
        long = "rules.late-site-limit",
        env = "RINGWOOD_RULES_LATE_SITE_LIMIT",
        default_value = "1h",
        value_parser = duration
    )]
    late_site_limit: Duration,
    /// The rulers' flag of this name, for the notes about alerts that wait for a late site.
    #[arg(
        long = "rules.site-label",
        env = "RINGWOOD_RULES_SITE_LABEL",
        default_value = tenant_settings::USUAL_SITE_LABEL
    )]
    site_label: String,
    /// The rulers' flag of this name, for the notes about alerts that wait for a late site.
    #[arg(
        long = "query.lookback-delta",
        env = "RINGWOOD_QUERY_LOOKBACK_DELTA",
        default_value = "5m",
        value_parser = duration
    )]
    lookback_delta: Duration,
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

/// What the check of one file has found.
struct Checked {
    outcome: Outcome,
    has_warnings: bool,
    /// `None` if the file is invalid.
    file: Option<RuleFile>,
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
    let mut files = BTreeMap::new();
    let mut check = |prefix: &str, bytes, out: &mut dyn Write| -> io::Result<()> {
        let checked = check_file(prefix, bytes, lints, &reading, out, errors)?;
        outcome = outcome.max(checked.outcome);
        has_warnings |= checked.has_warnings;
        files.extend(checked.file.map(|file| (prefix.to_owned(), file)));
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
    let RulerFlags { late_site_limit, site_label, lookback_delta } = &options.rulers;
    // Without a label of sites, no rule is divided, and so none waits.
    if lints && !site_label.is_empty() {
        let settings = ClassSettings { lookback: *lookback_delta, late_site_limit: *late_site_limit };
        for note in silence_notes(&files, &reading, site_label, settings) {
            writeln!(errors, "NOTE: {note}")?;
        }
    }
    Ok(match outcome {
        Outcome::Invalid => 1,
        Outcome::HasFinding if options.lint_fatal => LINT_CODE,
        _ if has_warnings && options.warnings_fatal => LINT_CODE,
        Outcome::HasFinding | Outcome::Valid => 0,
    })
}

/// Checks the contents of a rule file. Each mistake is printed after `prefix`.
fn check_file(
    prefix: &str,
    bytes: io::Result<Vec<u8>>,
    lints: bool,
    reading: &FileOptions,
    out: &mut dyn Write,
    errors: &mut dyn Write,
) -> io::Result<Checked> {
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
    let outcome = match &file {
        Err(mistakes) => {
            writeln!(errors, "  FAILED:")?;
            for mistake in mistakes {
                writeln!(errors, "{prefix}{mistake}")?;
            }
            Outcome::Invalid
        }
        Ok(file) => match lints.then(|| duplicate_rules(file)).flatten() {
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
    Ok(Checked { outcome, has_warnings: !warnings.is_empty(), file: file.ok() })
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
    fn an_alert_that_does_not_report_a_silent_site_gets_a_note_that_never_fails() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, rules: &str| {
            let path = folder.path().join(name);
            fs::write(&path, format!("groups: [{{name: g, rules: [{rules}]}}]")).unwrap();
            path.display().to_string()
        };
        let recordings = write("recordings.yml", "{record: speed, expr: 'rate(orders[5m])'}");
        let alerts = write(
            "alerts.yml",
            "{alert: Stuck, expr: time() - heartbeat > 600}, {alert: Slow, expr: speed < 5}, \
             {alert: Old, expr: 'time() - max by (site) (max_over_time(heartbeat[2h])) > 60'}",
        );
        for (flags, expected) in [
            (&[][..], &["Slow"][..]),
            (&["--query.lookback-delta=15m"], &["Stuck", "Slow"]),
            (&["--rules.late-site-limit=2h"], &["Slow"]),
            (&["--rules.late-site-limit=2h", "--rules.site-label=site"], &["Slow", "Old"]),
            (&["--rules.late-site-limit=0"], &[]),
            (&["--rules.site-label="], &[]),
            (&["--lint=none"], &[]),
        ] {
            let arguments = [&["--lint-fatal", "--warnings-fatal", &alerts, &recordings], flags].concat();
            let (code, printed) = check_rules(&arguments, b"");
            let notes = printed.lines().filter_map(|line| line.strip_prefix(&format!("NOTE: {alerts}: group \"g\", ")));
            let names: Vec<&str> = notes.map(|note| note.split('"').nth(1).unwrap()).collect();
            assert_eq!((code, &names[..]), (0, expected), "{flags:?}: {printed}");
            assert_eq!(printed.matches("ringwood_class: on_time").count(), expected.len());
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
