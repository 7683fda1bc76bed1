//! Starts a server, and runs it until it is stopped.

mod shutdown;

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use distributor::Distributor;
use ingester::Ingester;
use stdx::Clock;
use telemetry::init_logging;
use transport::{Listener, Net, Role, TcpNet};

use crate::flags::ServerFlags;
use crate::process::Process;
use crate::roles::{RoleFlag, Roles};
use crate::{http_server, node_exporter, settings};

/// Runs the server until it is stopped.
///
/// # Errors
/// If the server can't start, or has failed.
pub fn run(flags: ServerFlags) -> Result<ExitCode, String> {
    let format = flags.log_format.parse().map_err(|error| format!("--log.format: {error}"))?;
    init_logging(&flags.log_level, format).map_err(|error| format!("--log.level: {error}"))?;
    flags.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    check_flags(&flags)?;
    if let Some(file) = &flags.config_file {
        // Checked first, so that a process with an invalid configuration creates no files.
        settings::load(file).map_err(|errors| errors.to_string())?;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().thread_stack_size(stdx::STACK_BYTES).enable_all().build();
    let runtime = runtime.map_err(|error| format!("start the runtime: {error}"))?;
    let outcome = runtime.block_on(serve(flags));
    // The results of the remaining tasks are not needed.
    runtime.shutdown_background();
    outcome
}

/// Refuses combinations of flags that can't work.
fn check_flags(flags: &ServerFlags) -> Result<(), String> {
    if flags.has(Role::Gateway) && flags.has(Role::Ingester) {
        return Err(
            "--role: a gateway and an ingester need a process each, because both serve --grpc.listen-address".into()
        );
    }
    if flags.cluster.gateway.is_some() && flags.role != [RoleFlag::One(Role::Scraper)] {
        return Err("--cluster.gateway: only a process with --role=scraper can connect through a gateway".into());
    }
    if flags.tenants_file.is_some() && !flags.has(Role::Ingester) {
        return Err("--tenants.file: set it on the ingesters, from which all other processes get the settings".into());
    }
    if flags.enables("otlp-deltatocumulative") && flags.enables("otlp-native-delta-ingestion") {
        return Err(
            "--enable-feature: otlp-deltatocumulative and otlp-native-delta-ingestion exclude each other".into()
        );
    }
    Ok(())
}

async fn serve(flags: ServerFlags) -> Result<ExitCode, String> {
    let http = TcpNet.listen(&flags.web.listen_address().to_string()).await;
    let http = http.map_err(|error| format!("listen on {}: {error}", flags.web.listen_address()))?;
    // An ingester can wait long for its cluster, and process 1 of a container gets no signal without a handler.
    let mut stop = shutdown::StopSignals::listen()?;
    let running = tokio::select! {
        running = Running::start(flags, Clock::system(), http) => running?,
        () = stop.next() => return Ok(ExitCode::SUCCESS),
    };
    node_exporter::watch(&running.process, &running.roles.settings);
    let flags = &running.process.flags;
    tracing::info!(address = %flags.web.listen_address(), roles = flags.shown.get("role"), "serving");
    running.run_until_stopped(stop).await
}

/// A running server.
pub struct Running {
    process: Process,
    roles: Roles,
    is_stopping: Arc<AtomicBool>,
}

impl Running {
    /// Starts the roles, and serves the HTTP API on `http`.
    ///
    /// # Errors
    /// If the server can't start.
    pub async fn start(flags: ServerFlags, clock: Clock, http: Box<dyn Listener>) -> Result<Self, String> {
        let process = Process::new(flags, clock).await?;
        let roles = Roles::start(&process).await?;
        let is_stopping = Arc::new(AtomicBool::new(false));
        http_server::start(&process, &roles, http, is_stopping.clone()).await?;
        Ok(Self { process, roles, is_stopping })
    }

    /// The ingester, if the process has that role.
    pub fn ingester(&self) -> Option<&Ingester> {
        self.roles.ingester.as_ref().map(|role| &*role.ingester)
    }

    /// The distributor, if a role of the process writes samples.
    pub fn distributor(&self) -> Option<&Distributor> {
        self.roles.services.distributor.as_deref()
    }
}
