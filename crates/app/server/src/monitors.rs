//! Follows the objects of prometheus-operator from which scrape configurations are made.

use std::sync::Arc;

use anyhow::{Context, Result};
use stdx::error_chain;

use crate::process::Process;
use crate::reload::Settings;

/// Follows the objects that the flags select, and applies each change.
///
/// # Errors
/// If the flags can't work.
pub(crate) fn follow(process: &Process, settings: &Arc<Settings>) -> Result<()> {
    let config = process.flags.kubernetes.monitors()?;
    let (Some(config), Some(kubernetes), Some(scraper)) =
        (config, settings.kubernetes().cloned(), settings.scraper().cloned())
    else {
        return Ok(());
    };
    let config = monitor_watch::Config { defaults: settings.defaults, ..config };
    let clock = process.clock.clone();
    let cpu = process.pools.scraping.clone();
    let started =
        monitor_watch::start(config, kubernetes, scraper, clock, cpu.clone(), &process.registry, &process.tasks);
    let mut monitored = started.context("--kubernetes.prometheus")?;
    let settings = settings.clone();
    process.tasks.spawn_until_stopped("apply-monitors", async move {
        while monitored.changed().await.is_ok() {
            let current = monitored.borrow_and_update().clone();
            let jobs = current.scrape_configs.len();
            let settings = settings.clone();
            match cpu.run(move || settings.set_monitored(current)).await {
                Ok(()) => tracing::info!(jobs, "applied the monitors of the Kubernetes cluster"),
                Err(why) => tracing::error!(
                    why = error_chain(why.as_ref()),
                    "can't apply the monitors of the Kubernetes cluster"
                ),
            }
        }
    });
    Ok(())
}
