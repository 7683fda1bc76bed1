//! Reports the health and the events of this process to the leader of meta.

mod activities;
mod checks;
mod edge;
mod failed_start;
mod failing_jobs;
mod found;
mod identity;
mod limit_events;
mod losses;
mod overrides;
mod panics;
mod probe;
mod readings;
mod sync_times;
mod targets;
mod thresholds;
mod undelivered;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cluster_status::add_events;
use model::{NodeId, Timestamp};
use ownership::Reporter;
use parking_lot::Mutex;
use proto::health::{self as wire, Check, Event};
use telemetry::FloatGauge;
use transport::ErrorKind;

use self::checks::Examiner;
pub(crate) use self::failed_start::report_failed_start;
use self::identity::{identity, shown_error};
pub(crate) use self::panics::record_panics;
use crate::agreement;
use crate::process::Process;
use crate::reload::Settings;
use crate::services::Services;

const EVENT_INTERVAL: Duration = Duration::from_secs(1);
const EVENT_LIMIT: Duration = Duration::from_secs(5);
/// How long a process that stops waits for meta, which may have stopped already.
const STOP_LIMIT: Duration = Duration::from_secs(1);

/// The reports of a process.
pub(crate) struct Health {
    reporter: Reporter,
    end: Arc<OnceLock<End>>,
}

/// Why a process ends.
#[derive(PartialEq)]
enum End {
    Stop,
    Failure(String),
}

impl Health {
    /// `None` for a scraper behind a gateway, which has a configuration of its own and reports with its lease.
    pub(crate) fn start(
        process: &Process,
        services: &Services,
        node: Option<NodeId>,
        settings: Arc<Settings>,
    ) -> Option<Arc<Self>> {
        let flags = &process.flags;
        if flags.cluster.gateway.is_some() {
            edge::examine(process, &settings, services.lease_problems.clone());
            return None;
        }
        let identity = identity(process, node);
        let client = &services.client;
        let reads = services.querier.as_ref().map(|querier| probe::start(process, client, querier)).unwrap_or_default();
        let examiner = Mutex::new(Examiner::new(process, &settings, reads));
        let end = Arc::new(OnceLock::new());
        let ending = end.clone();
        let (pushing_sites, clock) = (services.pushing_sites.clone(), process.clock.clone());
        let dropped_pushes = services.tenants.dropped_pushes().clone();
        let lease_problems = services.lease_problems.clone();
        let standing = process.standing.subscribe();
        let help =
            "Wall clock of this process minus the cluster's time, in seconds. Not for scrapers behind a gateway.";
        let clock_offset = process.registry.register("clock_offset_seconds", help, FloatGauge::default());
        let examine = move || {
            clock_offset.set(standing.borrow().clock_offset_ms as f64 / 1000.0);
            let mut report = examiner.lock().report(&identity, ending.get().is_some());
            // The alert about a ring reads its leases.
            lease_problems.send_replace(report.problems.extract_if(.., |it| it.check() == Check::RingSilent).collect());
            report.activities.extend(pushing_sites.activities(clock.now()));
            let dropped = dropped_pushes.samples(Timestamp(clock.wall_ms())).into_iter();
            report.dropped_pushes = dropped
                .map(|(entry, hashes)| wire::DroppedPushes { entry: entry.0, hashes: Vec::from_iter(hashes) })
                .collect();
            wire::Process {
                memory_bytes: stdx::Machine::default().anonymous_bytes().unwrap_or(0),
                is_stopping: ending.get() == Some(&End::Stop),
                fatal_error: if let Some(End::Failure(why)) = ending.get() { why.clone() } else { String::new() },
                ..report
            }
        };
        let health = Arc::new(Self { reporter: agreement::reporter(process, client, node, Box::new(examine)), end });
        let running = health.clone();
        process.tasks.spawn_until_stopped("health", async move {
            tokio::join!(running.reporter.run(), running.send_events());
        });
        Some(health)
    }

    /// Records the error with which the process is about to end.
    pub(crate) fn note_failure(&self, why: &str) {
        self.end.get_or_init(|| End::Failure(shown_error(why)));
    }

    /// Tells meta why the reports end.
    pub(crate) async fn report_stop(&self) {
        let limit = match self.end.get_or_init(|| End::Stop) {
            End::Stop => STOP_LIMIT,
            // This process may have led meta, so an election may come first.
            End::Failure(_) => EVENT_LIMIT,
        };
        let Reporter { client, clock, .. } = &self.reporter;
        if client.state().version > 0 {
            let events = self.take_events();
            let both = async { tokio::try_join!(self.reporter.report_last(limit), add_events(client, &events, limit)) };
            let outcome = clock.timeout(limit, both).await;
            tracing::debug!(?outcome, "reported the stop to meta");
        }
    }

    async fn send_events(&self) {
        let Reporter { client, clock, .. } = &self.reporter;
        let mut unsent = Vec::new();
        loop {
            clock.sleep_about(EVENT_INTERVAL).await;
            if unsent.is_empty() {
                unsent = self.take_events();
            }
            if unsent.is_empty() || client.state().version == 0 {
                continue;
            }
            match add_events(client, &unsent, EVENT_LIMIT).await {
                Ok(()) => unsent.clear(),
                Err(error) if error.kind == ErrorKind::Rejected => {
                    tracing::warn!(%error, "meta refuses events, so they are only in this log");
                    unsent.clear();
                }
                Err(error) => tracing::debug!(%error, "events wait for meta"),
            }
        }
    }

    fn take_events(&self) -> Vec<Event> {
        let message = |telemetry::Event { time_ms, kind, is_warning, text }| Event {
            time_ms,
            kind: kind.to_owned(),
            is_warning,
            process: self.reporter.process.clone(),
            text,
        };
        telemetry::take_events().into_iter().map(message).collect()
    }
}
