//! `ringwood tool test-rules`.

mod files;
#[cfg(test)]
pub(crate) mod promtool;

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use engine::Features;
use model::Timestamp;
use re2::Regex;
use rules::Defaults;
use ruletest::{Coverage, JunitSuite, Report, Suite, Test, junit_xml};
use stdx::{Clock, error_chain};

use crate::check_rules::RuleReading;

/// The arguments of `ringwood tool test-rules`.
#[derive(Clone, Debug, Args)]
pub(crate) struct Options {
    /// The test files.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Run only tests whose names match this regular expression. Can be specified multiple times.
    #[arg(long, value_name = "REGEX")]
    run: Vec<String>,
    /// Print only what differs, not everything that was expected and received.
    #[arg(long)]
    diff: bool,
    /// Print all samples at the end of each test, and how long it took.
    #[arg(long)]
    debug: bool,
    /// List the alerts of the rule files that no test covers.
    #[arg(long)]
    coverage: bool,
    /// File to write the results to, in the format of JUnit.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    #[command(flatten)]
    reading: RuleReading,
}

/// Runs tests, and prints what is not as expected.
///
/// # Errors
/// If an option is invalid, or the results can't be written.
pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    let passed = test(options, &mut io::stdout(), &mut io::stderr()).await?;
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Whether all tests have passed.
async fn test(options: &Options, out: &mut dyn Write, errors: &mut dyn Write) -> Result<bool> {
    let writing = "write the results";
    let filter = if options.run.is_empty() { None } else { Some(Regex::new(&options.run.join("|"))) };
    let filter = filter.transpose().context("--run")?;
    let features = options.reading.features(out).context(writing)?;
    let mut run = Run { options, features, filter, clock: Clock::system(), coverage: Coverage::default(), out, errors };
    let mut results = Vec::new();
    for path in &options.files {
        results.push(run.file(path).await.context(writing)?);
    }
    if options.coverage {
        writeln!(run.out, "{}", run.coverage).context(writing)?;
    }
    if let Some(path) = &options.junit {
        fs::write(path, junit_xml(&results)).with_context(|| format!("write {}", path.display()))?;
    }
    Ok(results.iter().all(JunitSuite::has_passed))
}

/// A run of some test files.
struct Run<'a> {
    options: &'a Options,
    features: Features,
    filter: Option<Regex>,
    clock: Clock,
    coverage: Coverage,
    out: &'a mut dyn Write,
    errors: &'a mut dyn Write,
}

impl Run<'_> {
    /// Runs the tests of a file.
    async fn file(&mut self, path: &Path) -> io::Result<JunitSuite> {
        writeln!(self.out, "Processing test file: {}", path.display())?;
        let timestamp =
            api::rfc3339(Timestamp(self.clock.wall_ms())).chars().take("2026-08-21T16:53:52".len()).collect();
        let mut results = JunitSuite { name: path.display().to_string(), timestamp, ..JunitSuite::default() };
        let mut messages = Vec::new();
        match self.suite(path)? {
            Ok((suite, tests)) => {
                self.coverage.add(&suite, tests.iter().map(|index| &suite.tests()[*index]));
                for index in tests {
                    let test = &suite.tests()[index];
                    let name = if test.name.is_empty() { format!("unnamed#{index}") } else { test.name.clone() };
                    let report = self.run(&suite, test, &name).await?;
                    let brief = self.options.diff;
                    messages.extend(
                        report.failures.iter().map(|failure| if brief { failure.brief() } else { failure.to_string() }),
                    );
                    results.cases.push((name, report.failures.iter().map(ToString::to_string).collect()));
                }
            }
            Err(error) => {
                results.error = error_chain(error.as_ref());
                messages.push(results.error.clone());
            }
        }
        if messages.is_empty() {
            writeln!(self.out, "  SUCCESS")?;
        } else {
            writeln!(self.errors, "  FAILED:")?;
        }
        for message in messages {
            writeln!(self.errors, "{message}\n")?;
        }
        writeln!(self.out)?;
        Ok(results)
    }

    /// Reads a test file with its rule files. Also returns the indexes of the tests to run.
    fn suite(&mut self, path: &Path) -> io::Result<Result<(Suite, Vec<usize>)>> {
        let read = files::read_test(path).and_then(|test| {
            let rule_files = files::rule_files(path, &test).context("find the rule files")?;
            Ok((test, rule_files))
        });
        let (test, (rule_files, without_match)) = match read {
            Ok(read) => read,
            Err(error) => return Ok(Err(error)),
        };
        for pattern in without_match {
            writeln!(self.errors, "  WARNING: no file match pattern {}", pattern.display())?;
        }
        let is_wanted = |name: &str| self.filter.as_ref().is_none_or(|filter| filter.is_match(name));
        let tests: Vec<usize> = (0..test.tests.len()).filter(|index| is_wanted(&test.tests[*index].name)).collect();
        // As in promtool, mistakes in rule files only matter to tests that run.
        let rule_files = if tests.is_empty() && !self.options.coverage { Vec::new() } else { rule_files };
        let options = self.options.reading.file_options(self.features);
        let defaults = Defaults {
            interval: test.evaluation_interval,
            query_offset: Duration::ZERO,
            syntax: options.syntax,
            names: options.names,
        };
        let groups = files::groups(&rule_files, &options, &defaults).map_err(|mistakes| anyhow!(mistakes.join("\n")));
        Ok(groups.map(|groups| (Suite::new(test, groups, self.features), tests)))
    }

    async fn run(&mut self, suite: &Suite, test: &Test, name: &str) -> io::Result<Report> {
        let start = self.clock.now();
        if self.options.debug {
            writeln!(self.errors, "DEBUG: Starting test {name}")?;
        }
        let report = suite.run(test).await;
        for warning in &report.warnings {
            writeln!(self.errors, "  WARNING: {name}: {warning}")?;
        }
        if self.options.debug {
            writeln!(self.errors, "DEBUG: Dump of all data (input_series and rules):\n{}", report.samples())?;
            let took = self.clock.now().saturating_duration_since(start);
            writeln!(self.errors, "DEBUG: Test {name} finished, took {took:?}")?;
        }
        Ok(report)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::Command;

    /// The exit code, and everything that is printed.
    fn test_rules(arguments: &[&str]) -> (u8, String) {
        let Command::TestRules(options) = promtool::command(&[&["test-rules"], arguments].concat()) else {
            panic!("{arguments:?} are for another command");
        };
        let mut out = Vec::new();
        let mut errors = Vec::new();
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
        let has_passed = runtime.block_on(test(&options, &mut out, &mut errors)).unwrap();
        (u8::from(!has_passed), String::from_utf8([out, errors].concat()).unwrap())
    }

    #[test]
    fn verdicts_are_those_of_promtool() {
        promtool::check("test rules", |arguments, _| test_rules(arguments));
    }

    #[test]
    fn results_are_written() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name).display().to_string();
        let rules = "groups: [{name: g, rules: [{alert: Down, expr: up == 0}, {alert: Slow, expr: up > 1}]}]";
        let tests = "{rule_files: [x.rules], tests: [{name: t, input_series: [{series: up, values: 0}],
                      alert_rule_test: [{alertname: Down, eval_time: 0}]}]}";
        fs::write(path("x.rules"), rules).unwrap();
        fs::write(path("x.yml"), tests).unwrap();
        let (code, text) = test_rules(&["--diff", "--coverage", "--debug", "--junit", &path("x.xml"), &path("x.yml")]);
        assert_eq!(code, 1, "{text}");
        for expected in [
            "    name: t,\n    alertname: Down, time: 0s, \n        unexpected: {alertname=\"Down\"}\n",
            "1 of 2 alerts are covered by tests\n  not covered: Slow (",
            "ALERTS{alertname=\"Down\", alertstate=\"firing\"} =>\n1 @[0]\n",
        ] {
            assert!(text.contains(expected), "{text}");
        }
        let xml = fs::read_to_string(path("x.xml")).unwrap();
        assert!(xml.contains("<testcase name=\"t\"><failure>"), "{xml}");
        let (code, text) = test_rules(&["--run", "other", &path("x.yml")]);
        assert!(code == 0 && text.contains("  SUCCESS\n"), "{text}");
    }
}
