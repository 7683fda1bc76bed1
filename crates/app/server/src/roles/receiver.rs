//! The role `receiver`: stores the samples that clients push.
//!
//! Needs the distributor, to which the HTTP API passes the samples. Starts the Pushgateway, if that is enabled; the other protocols
//! have no state.

use std::sync::Arc;
use std::time::Duration;

use pushgateway::{Config, Environment, Pushgateway};
use tokio::sync::watch;

use crate::active_config::ActiveConfig;
use crate::addresses::{http_address, member_name};
use crate::process::Process;
use crate::services::Services;

/// A running receiver.
pub(crate) struct ReceiverRole {
    /// Keeps the metrics of batch jobs.
    pub(crate) pushgateway: Option<Arc<Pushgateway>>,
}

impl ReceiverRole {
    pub(super) fn start(process: &Process, services: &Services, active: &ActiveConfig) -> Self {
        let interval = active.watch(|loaded| loaded.config.global.scrape_interval);
        Self {
            pushgateway: process.flags.receiver.enable_pushgateway.then(|| pushgateway(process, services, interval)),
        }
    }

    /// Hands the groups of batch jobs over to other receivers.
    pub(super) async fn drain(&self, limit: Duration) {
        if let Some(pushgateway) = &self.pushgateway {
            pushgateway.drain(limit).await;
        }
    }
}

fn pushgateway(process: &Process, services: &Services, interval: watch::Receiver<Duration>) -> Arc<Pushgateway> {
    let client = &services.client;
    let distributor = services.distributor();
    let config = Config {
        name: member_name(&process.flags),
        incarnation: process.rng.u64(),
        address: http_address(&process.flags),
        interval,
    };
    let environment = Environment {
        cluster: Arc::new(client.clone()),
        client: client.clone(),
        tenants: services.tenants.clone(),
        sink: distributor.clone(),
        state: process.shared_state(client),
        cpu: process.pools.scraping.clone(),
        rng: process.rng.fork(),
        clock: process.clock.clone(),
        registry: process.registry.clone(),
        tasks: process.tasks.clone(),
    };
    Arc::new(Pushgateway::start(config, environment))
}
