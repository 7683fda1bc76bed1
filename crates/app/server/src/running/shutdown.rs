//! The main loop of a server, and its shutdown.

use std::process::ExitCode;
use std::sync::atomic::Ordering;

use anyhow::Result;
use ingester::{FatalError, Ingester};
use stdx::event;
use tokio::signal::unix::SignalKind;

use super::Running;
use super::signals::{StopSignals, on};
use crate::flags::SHUTDOWN_DEADLINE;

impl Running {
    /// Runs until a signal or a fatal error of the ingester, and then shuts down gracefully.
    pub(super) async fn run_until_stopped(self, mut stop: StopSignals) -> Result<ExitCode> {
        let mut hangup = on(SignalKind::hangup())?;
        let outcome = loop {
            tokio::select! {
                _ = hangup.recv() => {
                    // `reload` logs errors, and the previous configuration stays active.
                    drop(self.roles.settings.reload());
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
                why = ended(self.ingester()) => {
                    let error = stdx::error_chain(&why);
                    tracing::error!(name: event::NODE, error, "the ingester has failed");
                    if let Some(health) = &self.roles.health {
                        health.note_failure(&error);
                    }
                    break Err(why.into());
                }
            }
        };
        tracing::info!(name: event::NODE, "stopping");
        self.end().await;
        outcome
    }

    /// Moves the data of an ingester to others if it was removed by scaling down.
    async fn drain_if_removed(&self) {
        if let Some(ingester) = &self.roles.ingester {
            ingester.drain_if_removed().await;
        }
    }

    /// Shuts down gracefully, within the deadline.
    pub async fn end(self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        let for_scraper = self.roles.scraper.as_ref().map(|role| role.scraper.time_to_finish()).unwrap_or_default();
        let (deadline, step, for_running_scrapes) = match self.process.flags.shutdown_deadline {
            Some(deadline) => (deadline, deadline / 3, deadline / 3),
            None => (SHUTDOWN_DEADLINE + for_scraper, SHUTDOWN_DEADLINE / 3, for_scraper),
        };
        let stopping = async {
            self.roles.stop(step, for_running_scrapes).await;
            self.process.tasks.stop();
            self.process.tasks.wait().await;
        };
        if self.process.clock.timeout(deadline, stopping).await.is_none() {
            tracing::warn!(?deadline, "graceful shutdown timed out; committed data stay committed");
        }
    }
}

async fn ended(ingester: Option<&Ingester>) -> FatalError {
    match ingester {
        Some(ingester) => ingester.ended().await,
        None => std::future::pending().await,
    }
}
