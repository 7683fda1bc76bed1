//! `ringwood check-config`.

#![expect(clippy::print_stdout, reason = "a command line tool prints its output")]

mod references;

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result};

use crate::jobs::{ScrapeFeatures, job_of};
use crate::services::features_of;
use crate::settings;
use references::Findings;

/// Checks a configuration file as a server does at startup, and the files that it refers to. Prints all errors.
pub fn check_config(file: &Path, is_syntax_only: bool, features: &[String]) -> Result<ExitCode> {
    println!("Checking {}", file.display());
    let loaded = match settings::load(file) {
        Ok(loaded) => loaded,
        Err(errors) => {
            let mut count = 0;
            for (file, mistake) in errors.mistakes() {
                println!("  {}: {mistake}", file.display());
                count += 1;
            }
            if count == 0 {
                println!("  {errors}");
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
        println!("  WARNING: {warning}");
    }
    if !findings.mistakes.is_empty() {
        findings.mistakes.iter().for_each(|mistake| println!("  {mistake}"));
        println!("  FAILED: {} mistake(s)", findings.mistakes.len());
        return Ok(ExitCode::FAILURE);
    }
    println!("  SUCCESS: {} is valid, {} scrape configuration(s)", file.display(), loaded.scrape_configs.len());
    Ok(ExitCode::SUCCESS)
}
