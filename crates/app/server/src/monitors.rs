//! Scrape configurations for the objects of prometheus-operator.

use std::sync::Arc;

use anyhow::{Context, Result};
use config::Loaded;
use model::{Labels, RingName};
use monitor_watch::Monitored;
use stdx::error_chain;

use crate::process::Process;
use crate::reload::Settings;

/// The label by which series of different clusters are told apart.
const CLUSTER: &str = "cluster";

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

/// Adds the scrape configurations for monitors to those of the configuration file, whose jobs take precedence.
pub(crate) fn add(monitored: &Monitored, loaded: &mut Loaded) {
    for config in &monitored.scrape_configs {
        if loaded.scrape_configs.iter().any(|known| known.job_name == config.job_name) {
            tracing::warn!(job = config.job_name, "the configuration file has a job of this name, too, and is used");
            continue;
        }
        loaded.scrape_configs.push(config.clone());
        loaded.config.scrape_configs.push(config.clone());
    }
}

/// The external labels: those of the configuration file, or else of the Prometheus resource. The latter often has the same name in
/// all clusters, so these labels always name the cluster.
pub(crate) fn external_labels(monitored: &Monitored, configured: Labels, ring: &RingName) -> Labels {
    let labels = &monitored.external_labels;
    if !configured.is_empty() || labels.is_empty() {
        return configured;
    }
    if !ring.is_named() || labels.get(CLUSTER).is_some() {
        return labels.clone();
    }
    Labels::from_pairs(labels.iter().chain([(CLUSTER, ring.as_str())]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_of_the_resource_name_the_cluster() {
        let labels = |pairs: &[(&str, &str)]| Labels::from_pairs(pairs.iter().copied());
        let own = labels(&[("prometheus", "monitoring/k8s")]);
        let monitored = Monitored { external_labels: own.clone(), ..Monitored::default() };
        let ring = RingName::new("east").unwrap();
        let unnamed = RingName::default();
        let of = |configured: &Labels, ring| external_labels(&monitored, configured.clone(), ring);
        assert_eq!(of(&Labels::empty(), &ring), labels(&[("cluster", "east"), ("prometheus", "monitoring/k8s")]));
        assert_eq!(of(&Labels::empty(), &unnamed), own);
        assert_eq!(of(&labels(&[("a", "b")]), &ring), labels(&[("a", "b")]));
        assert_eq!(external_labels(&Monitored::default(), Labels::empty(), &ring), Labels::empty());
    }
}
