//! `ringwood tool promqltest`.

mod cluster;

use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::{Context, Result, bail};
use futures::{StreamExt, stream};
use promqltest::{Backend, Compared, MemoryBackend, Report, Script, settings};

use crate::flags::Promqltest;
use cluster::{Counts, Options, ScriptCluster};

/// How many scripts run concurrently. Clusters mostly wait for elections and for blocks to be shipped.
const SCRIPTS_AT_ONCE: usize = 8;

/// Runs scripts, and prints their failures.
///
/// # Errors
/// If a script can't be read, or clusters were to merge blocks or share slices, and none did.
pub(crate) async fn run(options: &Promqltest) -> Result<ExitCode> {
    let mut total = Report::default();
    let counts = &Counts::default();
    let mut reports = stream::iter(&options.files)
        .map(|file| async move { (file.display(), run_file(file, options, counts).await) })
        .buffered(if options.cluster { SCRIPTS_AT_ONCE } else { 1 });
    while let Some((name, report)) = reports.next().await {
        let report = report.with_context(|| name.to_string())?;
        for failure in &report.failures {
            println!("{name}:{failure}");
        }
        total.passed += report.passed;
        total.failures.extend(report.failures);
    }
    let [runs, slices, shared] = [&counts.runs, &counts.slices, &counts.shared_slices].map(|it| it.load(Relaxed));
    if options.compact || options.queriers > 1 {
        println!("{runs} runs, {slices} slices, {shared} of them from other queriers");
    }
    println!("{total}");
    if options.compact && runs == 0 {
        bail!("--compact: no block was merged");
    }
    if options.queriers > 1 && shared == 0 {
        bail!("--queriers: no slice was shared; range queries must be longer than --slice");
    }
    Ok(if total.failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn run_file(file: &Path, options: &Promqltest, counts: &Counts) -> Result<Report> {
    let text = std::fs::read_to_string(file)?;
    let script = Script::parse(&text)?;
    if !options.cluster {
        return Ok(script.run(&mut MemoryBackend::new(settings())).await);
    }
    let Promqltest { shards, ship, compact, slice, queriers, .. } = *options;
    let options = Options { shards, ship, compact, slice, queriers };
    let mut backend = Compared::new(settings(), ScriptCluster::new(options, counts));
    let report = script.run(&mut backend).await;
    // Stops the cluster, and removes its directory.
    backend.clear().await?;
    Ok(report)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Scripts for which a whole cluster must return the same results as the engine alone.
    const SCRIPTS: [&str; 4] = ["staleness.test", "range_queries.test", "fill-modifier.test", "at_modifier.test"];
    const IN_SLICES: Options =
        Options { shards: 4, ship: true, compact: false, slice: Duration::from_secs(60), queriers: 1 };

    fn check(scripts: &[&str], options: Options) -> Result<()> {
        let files = testkit::shared_files("conformance/promqltest", ".test");
        let is_wanted = |file: &std::path::PathBuf| scripts.iter().any(|name| file.ends_with(name));
        let files = files.into_iter().filter(is_wanted).collect();
        let Options { shards, ship, compact, slice, queriers } = options;
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
        let code =
            runtime.block_on(run(&Promqltest { files, cluster: true, shards, ship, compact, slice, queriers }))?;
        assert_eq!(format!("{code:?}"), format!("{:?}", ExitCode::SUCCESS));
        Ok(())
    }

    #[test]
    fn scripts_pass_with_one_shard() {
        check(&SCRIPTS, Options { shards: 1, ship: false, slice: Duration::ZERO, ..IN_SLICES }).unwrap();
    }

    #[test]
    fn scripts_pass_in_slices_with_four_shards_and_a_bucket() {
        check(&SCRIPTS, IN_SLICES).unwrap();
    }

    #[test]
    fn a_run_fails_if_it_merges_or_shares_nothing() {
        assert!(check(&[], Options { compact: true, ..IN_SLICES }).unwrap_err().to_string().starts_with("--compact"));
        assert!(check(&[], Options { queriers: 3, ..IN_SLICES }).unwrap_err().to_string().starts_with("--queriers"));
    }
}
