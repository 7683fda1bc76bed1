//! `ringwood tool kubernetes-alertmanager`.

use std::path::PathBuf;
use std::process::ExitCode;

use alertmanager_config::{Base, Loader, Settings, follow};
use anyhow::{Context, Result};
use clap::Args;
use http::Uri;
use kubernetes::{Environment, Kubernetes, ServiceAccount};
use stdx::{Clock, Rng, Tasks};
use telemetry::{LogFormat, Registry, init_logging};

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Directory with the alertmanager.yaml to which the objects are added.
    #[arg(long)]
    base: PathBuf,
    /// Directory from which Alertmanager reads the result. Other files in it are deleted.
    #[arg(long)]
    output: PathBuf,
    /// Which objects are read and which alerts they get, as the Helm chart writes it.
    #[arg(long, value_name = "JSON")]
    settings: String,
    /// URL of Alertmanager's /-/reload. Without it, the command only writes the base, so that Alertmanager can start.
    #[arg(long)]
    reload_url: Option<Uri>,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let settings: Settings = serde_json::from_str(&options.settings).context("--settings")?;
    let base = Base::read(&options.base)?;
    let Some(reload_url) = options.reload_url else {
        base.write(&[], &options.output)?;
        return Ok(ExitCode::SUCCESS);
    };
    init_logging("info", LogFormat::default())?;
    let clock = Clock::system();
    let tasks = Tasks::new();
    let service_account = ServiceAccount::from_environment();
    let environment =
        Environment { clock: clock.clone(), rng: Rng::from_entropy(), tasks: tasks.clone(), service_account };
    let kubernetes = Kubernetes::new(environment, &Registry::new());
    let loader = Loader::new(reload_url, options.output, base, clock.clone())?;
    match follow(&settings, &options.base, loader, &kubernetes, &tasks, &clock).await? {}
}
