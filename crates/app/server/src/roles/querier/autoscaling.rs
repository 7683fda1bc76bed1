//! The metrics APIs of Kubernetes, over the series of the querier's own cluster.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use kubernetes::ApiServer;
use metrics_api::{ClusterSeries, Config, Environment};
use model::{Matcher, RingName, Selector, TenantId};
use querier::Querier;
use series::{Consistency, Queryable};
use tokio::sync::watch;
use transport::{Net, Role, TcpNet};

use crate::active_config::ActiveConfig;
use crate::jobs::stored_external_labels;
use crate::process::Process;
use crate::services::Services;

/// The range of rates in the default rules is this many scrape intervals, so that it has two samples even if a scrape fails.
const INTERVALS_PER_RATE: u32 = 4;
/// Its minimum: kubelets measure containers only every 10 to 20 seconds.
const MIN_RATE_WINDOW: Duration = Duration::from_secs(60);

/// Serves the APIs if the flags ask for that.
///
/// # Errors
/// If the flags or their files can't work, or the address is in use.
pub(crate) async fn serve(process: &Process, services: &Services, active: &ActiveConfig) -> Result<()> {
    let flags = &process.flags;
    let own = &process.flags.metrics_api;
    let (Some(address), Some(certificate), Some(key)) = (own.address, &own.certificate, &own.key) else {
        return Ok(());
    };
    if !flags.has(Role::Querier) {
        bail!("--metrics-api.listen-address needs the role querier");
    }
    if own.relist_interval < Duration::from_secs(1) {
        bail!("--metrics-api.relist-interval must be at least 1s");
    }
    let config = Config {
        apis: own.apis.clone(),
        certificate: certificate.clone(),
        key: key.clone(),
        rules: own.rules.clone(),
        has_default_rules: own.default_rules,
        rate_window: rate_window(active),
        relist_interval: own.relist_interval,
        query_memory: process.sizes.query,
        server: ApiServer::InCluster,
    };
    let series = OwnSeries {
        querier: services.querier().clone(),
        tenant: flags.scrape.tenant.clone(),
        ring: own.ring.clone().unwrap_or_else(|| flags.scrape.ring.clone()),
        selector: own.selector.clone(),
        active: active.clone(),
    };
    let environment = Environment {
        series: Arc::new(series),
        engine: services.engine.clone(),
        kubernetes: services.discovery.kubernetes.clone(),
        clock: process.clock.clone(),
        tasks: process.tasks.clone(),
    };
    let listener = TcpNet.listen(&address.to_string()).await;
    let listener = listener.with_context(|| format!("--metrics-api.listen-address: listen on {address}"))?;
    metrics_api::start(config, listener, &environment, &process.registry)
        .context("serve the metrics APIs of Kubernetes")
}

fn rate_window(active: &ActiveConfig) -> watch::Receiver<Duration> {
    active.watch(|loaded| (loaded.config.global.scrape_interval * INTERVALS_PER_RATE).max(MIN_RATE_WINDOW))
}

struct OwnSeries {
    querier: Querier,
    tenant: TenantId,
    ring: RingName,
    selector: Option<Selector>,
    active: ActiveConfig,
}

impl ClusterSeries for OwnSeries {
    fn storage(&self) -> Arc<dyn Queryable> {
        self.querier.storage(&self.tenant, Consistency::Bounded)
    }

    fn matchers(&self) -> Vec<Matcher> {
        if let Some(selector) = &self.selector {
            return selector.0.to_vec();
        }
        let labels = stored_external_labels(&self.ring, &self.active.current().config.global.external_labels());
        if labels.is_empty() {
            // The ring without a name stores no labels. Series that have this one are those of other clusters.
            return vec![Matcher::equal("cluster", "")];
        }
        labels.iter().map(|(name, value)| Matcher::equal(name, value)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_window_follows_a_reload() {
        let loaded = |interval: &str| {
            let text = format!("global: {{scrape_interval: {interval}}}");
            config::parse(&text, "prometheus.yml".as_ref(), config::Mode::Server, &config::RealFiles).unwrap()
        };
        let active = ActiveConfig::new(loaded("30s"));
        let window = rate_window(&active);
        assert_eq!(window.borrow().as_secs(), 120);
        for (interval, seconds) in [("1m", 240), ("5s", 60)] {
            active.set(loaded(interval));
            assert_eq!(window.borrow().as_secs(), seconds);
        }
    }
}
