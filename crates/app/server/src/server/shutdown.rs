//! The main loop of a server, and its shutdown.

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ingester::{FatalError, Ingester};
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::{Process, Running};
use crate::reload::Settings;
use crate::settings::NODE_EXPORTER;

/// How often a process without a configuration file checks for a node_exporter.
const NODE_EXPORTER_INTERVAL: Duration = Duration::from_secs(15);
/// The timeout for the connection to the node_exporter.
const CONNECT_LIMIT: Duration = Duration::from_secs(1);

/// Checks periodically for a node_exporter, if there is no configuration file.
pub(super) fn watch_node_exporter(process: &Process, settings: &Arc<Settings>) {
    if settings.has_file() || settings.scraper().is_none() {
        return;
    }
    let (clock, settings) = (process.clock.clone(), settings.clone());
    process.tasks.spawn_until_stopped("node-exporter", async move {
        let net = transport::TcpNet;
        loop {
            let connected = clock.timeout(CONNECT_LIMIT, transport::Net::connect(&net, NODE_EXPORTER)).await;
            if let Err(why) = settings.note_node_exporter(matches!(connected, Some(Ok(_)))) {
                tracing::error!(why, "can't load the built-in configuration");
            }
            clock.sleep(NODE_EXPORTER_INTERVAL).await;
        }
    });
}

impl Running {
    /// Runs until a signal or a fatal error of the ingester, and then shuts down gracefully.
    pub(super) async fn run_until_stopped(self, mut stop: StopSignals) -> Result<ExitCode, String> {
        let mut hangup = on(SignalKind::hangup())?;
        let outcome = loop {
            tokio::select! {
                _ = hangup.recv() => {
                    // `reload` logs errors, and the previous configuration stays active.
                    drop(self.settings.reload());
                }
                () = stop.next() => {
                    tokio::select! {
                        () = self.drain_if_removed() => {}
                        () = stop.next() => {
                            tracing::warn!("asked to stop again; stopping before all data are moved");
                        }
                    }
                    break Ok(ExitCode::SUCCESS);
                }
                why = ended(self.ingester.as_deref()) => {
                    break Err(why.to_string());
                }
            }
        };
        tracing::info!("stopping");
        self.end().await;
        outcome
    }

    /// Moves the data of an ingester to others if it was removed by scaling down.
    async fn drain_if_removed(&self) {
        if let (Some(scaling), Some(ingester)) = (&self.scaling, &self.ingester) {
            scaling.drain_if_removed(ingester).await;
        }
    }

    /// Shuts down gracefully, within the deadline.
    pub async fn end(self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        let deadline = self.process.flags.shutdown_deadline;
        if self.process.clock.timeout(deadline, self.stop_parts()).await.is_none() {
            tracing::warn!(?deadline, "graceful shutdown timed out; committed data stay committed");
        }
    }

    /// Stops each part before the parts that it depends on: producers and senders of samples, distributor, ingester, connections.
    async fn stop_parts(&self) {
        let limit = self.process.flags.shutdown_deadline / 3;
        let ruler = async {
            if let Some(ruling) = self.settings.ruling() {
                ruling.ruler.drain(limit).await;
            }
        };
        let scraper = async {
            let scraper = self.settings.scraper()?;
            (!scraper.drain_unless_away(limit).await).then_some(scraper)
        };
        let receiver = async {
            if let Some(pushgateway) = &self.pushgateway {
                pushgateway.drain(limit).await;
            }
        };
        let sender = async {
            if let Some(remote) = self.settings.remote() {
                remote.sender.drain(limit).await;
            }
        };
        let ((), still_scraping, (), ()) = tokio::join!(ruler, scraper, receiver, sender);
        if let Some(distributor) = &self.distributor {
            distributor.drain(limit).await;
        }
        if let Some(scraper) = still_scraping {
            scraper.stop().await;
        }
        if let Some(ingester) = &self.ingester {
            ingester.drain(limit).await;
        }
        self.process.tasks.stop();
        self.process.tasks.wait().await;
    }
}

/// The signals that stop a server.
pub(super) struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    pub(super) fn listen() -> Result<Self, String> {
        Ok(Self { terminate: on(SignalKind::terminate())?, interrupt: on(SignalKind::interrupt())? })
    }

    pub(super) async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

fn on(kind: SignalKind) -> Result<Signal, String> {
    signal(kind).map_err(|error| format!("wait for signals: {error}"))
}

async fn ended(ingester: Option<&Ingester>) -> FatalError {
    match ingester {
        Some(ingester) => ingester.ended().await,
        None => std::future::pending().await,
    }
}
