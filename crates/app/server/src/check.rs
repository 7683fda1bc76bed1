//! `ringwood check-config`.

#![expect(clippy::print_stdout, reason = "a command line tool prints its output")]

mod references;

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result, bail};

use crate::flags::refused;
use crate::jobs::{ScrapeFeatures, job_of};
use crate::services::features_of;
use crate::settings;
use references::Findings;

/// Checks a configuration file as a server does at startup, and the files that it refers to. Prints all errors.
pub fn check_config(file: &Path, is_syntax_only: bool, features: &[String]) -> Result<ExitCode> {
    if let Some(refusal) = refused::of_features(features).next() {
        bail!(refusal);
    }
    println!("Checking {}", file.display());
    let loaded = match settings::load(file) {
        Ok(loaded) => loaded,
        Err(errors) => {
            let mut count = 0;
            for (file, mistake) in errors.mistakes() {
                print_finding(&format!("{}: {mistake}", file.display()));
                count += 1;
            }
            if count == 0 {
                print_finding(&errors.to_string());
                count = errors.0.len();
            }
            println!("  FAILED: {count} mistake(s)");
            return Ok(ExitCode::FAILURE);
        }
    };
    for scrape_config in &loaded.scrape_configs {
        job_of(scrape_config, ScrapeFeatures::default()).with_context(|| format!("job {}", scrape_config.job_name))?;
    }
    let findings =
        if is_syntax_only { Findings::default() } else { Findings::of(&loaded, features_of(features).parse) };
    for warning in loaded.notices.iter().map(ToString::to_string).chain(findings.warnings) {
        print_finding(&format!("WARNING: {warning}"));
    }
    if !findings.mistakes.is_empty() {
        findings.mistakes.iter().for_each(|mistake| print_finding(mistake));
        println!("  FAILED: {} mistake(s)", findings.mistakes.len());
        return Ok(ExitCode::FAILURE);
    }
    println!("  SUCCESS: {} is valid, {} scrape configuration(s)", file.display(), loaded.scrape_configs.len());
    Ok(ExitCode::SUCCESS)
}

/// Prints a mistake or a warning, which may quote a URL of the file.
fn print_finding(finding: &str) {
    println!("  {}", stdx::without_url_secrets(finding));
}
