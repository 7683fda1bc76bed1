//! Finds a node_exporter on this machine, for a process without a configuration file.

use std::sync::Arc;
use std::time::Duration;

use stdx::error_chain;

use crate::process::Process;
use crate::reload::Settings;
use crate::settings::NODE_EXPORTER;

/// How often a process without a configuration file checks for a node_exporter.
const NODE_EXPORTER_INTERVAL: Duration = Duration::from_secs(15);
/// The timeout for the connection to the node_exporter.
const CONNECT_LIMIT: Duration = Duration::from_secs(1);

/// Checks periodically for a node_exporter, if there is no configuration file.
pub(crate) fn watch(process: &Process, settings: &Arc<Settings>) {
    if settings.has_file() || settings.scraper().is_none() {
        return;
    }
    let clock = process.clock.clone();
    let settings = settings.clone();
    process.tasks.spawn_until_stopped("node-exporter", async move {
        let net = transport::TcpNet;
        loop {
            let connected = clock.timeout(CONNECT_LIMIT, transport::Net::connect(&net, NODE_EXPORTER)).await;
            if let Err(why) = settings.note_node_exporter(matches!(connected, Some(Ok(_)))) {
                tracing::error!(why = error_chain(why.as_ref()), "can't load the built-in configuration");
            }
            clock.sleep(NODE_EXPORTER_INTERVAL).await;
        }
    });
}
