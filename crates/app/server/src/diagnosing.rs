//! Applies `runtime.log_level` and `tracing` of the configuration.

use anyhow::Result;
use config::Config;
use diagnostics::{Exporter, Service, Traces};
use parking_lot::Mutex;
use stdx::{Clock, error_chain};

use crate::addresses::http_address;
use crate::process::Process;

/// The log level and the tracer of the process.
pub(crate) struct Diagnosing {
    level_of_flag: String,
    /// The level that was applied last. A reload with the same one keeps that of `/-/log-level`.
    level: Mutex<String>,
    traces: Traces,
    clock: Clock,
}

impl Diagnosing {
    pub(crate) fn new(process: &Process) -> Self {
        let Process { flags, registry, clock, tasks, .. } = process;
        let service =
            Service { roles: flags.role_names(), instance: http_address(flags), version: flags.build.version() };
        Self {
            level_of_flag: flags.log_level.clone(),
            level: Mutex::new(flags.log_level.clone()),
            traces: Traces::new(service, registry, clock.clone(), tasks.clone()),
            clock: clock.clone(),
        }
    }

    pub(crate) fn apply(&self, config: &Config) -> Result<()> {
        // Earlier releases have started with any endpoint.
        let exporter = Exporter::new(&config.tracing, &self.clock).unwrap_or_else(|error| {
            tracing::error!(error = error_chain(&error), "tracing is off, because its settings can't be used");
            None
        });
        self.traces.export_to(exporter);
        let level = config.runtime.log_level.written().unwrap_or(&self.level_of_flag);
        if std::mem::replace(&mut *self.level.lock(), level.to_owned()) != level {
            telemetry::set_log_level(level)?;
        }
        Ok(())
    }
}
