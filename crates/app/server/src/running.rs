//! Starts a server, and runs it until it is stopped.

mod shutdown;
mod signals;

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use anyhow::{Context, Result, bail};
use distributor::Distributor;
use ingester::Ingester;
use stdx::{Clock, event};
use telemetry::init_logging;
use transport::{Listener, Net, Role, TcpNet};

use crate::auto_reload::AutoReload;
use crate::build::Build;
use crate::flags::{RoleFlag, ServerFlags};
use crate::process::Process;
use crate::roles::Roles;
use crate::{cluster_port, http_server, node_exporter, pressure, settings};

/// Runs the server until it is stopped.
///
/// # Errors
/// If the server can't start, or has failed.
pub fn run(flags: ServerFlags, build: Build) -> Result<ExitCode> {
    let flags = ServerFlags { build, ..flags };
    let format = flags.log_format.parse().context("--log.format")?;
    init_logging(&flags.log_level, format).context("--log.level")?;
    crate::health::record_panics();
    tracing::info!(version = env!("CARGO_PKG_VERSION"), revision = build.revision, "starting Ringwood");
    if cfg!(debug_assertions) {
        tracing::info!("this build is slower; `make release` builds the one for production and for measuring");
    }
    flags.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    check_flags(&flags)?;
    if let Some(file) = &flags.config_file {
        // Checked first, so that a process with an invalid configuration creates no files.
        settings::load(file)?;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().thread_stack_size(stdx::STACK_BYTES).enable_all().build();
    let runtime = runtime.context("start the runtime")?;
    let outcome = runtime.block_on(serve(flags));
    // The results of the remaining tasks are not needed.
    runtime.shutdown_background();
    outcome
}

/// Refuses combinations of flags that can't work.
fn check_flags(flags: &ServerFlags) -> Result<()> {
    if flags.has(Role::Gateway) && flags.has(Role::Ingester) {
        bail!("--role: a gateway and an ingester need a process each, because both serve --grpc.listen-address");
    }
    if flags.cluster.gateway.is_some() && flags.role != [RoleFlag::One(Role::Scraper)] {
        bail!("--cluster.gateway: only a process with --role=scraper can connect through a gateway");
    }
    if flags.join.authority_key.is_some() && (!flags.has(Role::Ingester) || flags.is_single_process()) {
        bail!("--join.authority-key: only an ingester with --cluster.peers may have the key of the authority");
    }
    if flags.join.authority_key.is_some() && !flags.tls.is_required() {
        tracing::warn!(
            "--join.authority-key is not used with --cluster.tls=optional, because anybody could make join tokens"
        );
    }
    if flags.tenants_file.is_some() && !flags.has(Role::Ingester) {
        bail!("--tenants.file: set it on the ingesters, from which all other processes get the settings");
    }
    if flags.enables("otlp-deltatocumulative") && flags.enables("otlp-native-delta-ingestion") {
        bail!("--enable-feature: otlp-deltatocumulative and otlp-native-delta-ingestion exclude each other");
    }
    cluster_port::check(flags)
}

async fn serve(flags: ServerFlags) -> Result<ExitCode> {
    let http = TcpNet.listen(&flags.web.listen_address().to_string()).await;
    let http = http.with_context(|| format!("listen on {}", flags.web.listen_address()))?;
    // An ingester can wait long for its cluster, and process 1 of a container gets no signal without a handler.
    let mut stop = signals::StopSignals::listen()?;
    let auto_reload = AutoReload::new(&flags);
    let running = tokio::select! {
        running = Running::start(flags, Clock::system().aligned(), http) => running?,
        () = stop.next() => return Ok(ExitCode::SUCCESS),
    };
    node_exporter::watch(&running.process, &running.roles.settings);
    if let Some(auto_reload) = auto_reload {
        auto_reload.watch(&running.process, running.roles.settings.clone());
    }
    let flags = &running.process.flags;
    tracing::info!(name: event::NODE, address = %flags.web.listen_address(), roles = flags.shown.get("role"), version = flags.build.version(), "serving");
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
    pub async fn start(flags: ServerFlags, clock: Clock, http: Box<dyn Listener>) -> Result<Self> {
        let process = Process::new(flags, clock).await?;
        let roles = match Roles::start(&process).await {
            Ok(roles) => roles,
            Err(error) => {
                crate::health::report_failed_start(&process, &error).await;
                return Err(error);
            }
        };
        pressure::watch(&process, roles.ingester.as_ref().map(|role| role.ingester.clone()));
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
