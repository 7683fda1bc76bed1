//! Runs a command.

use std::process::ExitCode;

use anyhow::{Context, Result, anyhow};
use clap::Subcommand;
use tokio::signal::unix::{SignalKind, signal};

use crate::flags::{Tool, ToolCommand};
use crate::{
    backfill_rules, certificate, check_cluster, check_files, check_rules, export, import, kubernetes_alertmanager,
    kubernetes_certificates, kubernetes_metrics_api, kubernetes_upgrade, promqltest, query, test_rules, web_config,
};

/// All commands of `ringwood tool`. Those listed here have their flags beside their code.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Check if rule files are valid, as `promtool check rules`.
    CheckRules(check_rules::Options),
    /// Evaluate recording rules over the past, and store the results in the cluster, as blocks in its bucket.
    ///
    /// Takes the flags of `promtool tsdb create-blocks-from rules`, except that blocks go to --bucket.url. Alerting rules are skipped.
    /// Queries are sent to --url, which must be a process with the role querier. With --cluster.tls-cert, the certificate needs the
    /// role operator.
    BackfillRules(backfill_rules::Options),
    /// Write the samples of a tenant as blocks of Prometheus, OpenMetrics text or Parquet.
    ///
    /// Reads the ingesters and the bucket directly. With --cluster.tls-cert, the certificate needs the role operator.
    Export(export::Options),
    /// Import the history of Prometheus, Thanos, Mimir, Cortex or VictoriaMetrics, of remote read, or of OpenMetrics files.
    ///
    /// Recognizes the source, never changes it, and writes its days to the bucket of the cluster. The same command continues an
    /// interrupted import, and adds nothing twice. The exit code is 1 if a part of the source is damaged. With --cluster.tls-cert,
    /// the certificate needs the role operator.
    Import(import::Options),
    /// Run unit tests for rules, as `promtool test rules`.
    TestRules(test_rules::Options),
    /// Check that jobs have targets, that queries find samples, and that the bucket works. `helm test` runs this.
    CheckCluster(check_cluster::Options),
    /// Prepare a release of the Helm chart for new values: check them, enlarge its volumes, and copy its blocks to a new bucket. Runs in a pod.
    KubernetesUpgrade(kubernetes_upgrade::Options),
    /// Add the AlertmanagerConfig objects of a cluster to the configuration of an Alertmanager. Runs in its pod.
    KubernetesAlertmanager(kubernetes_alertmanager::Options),
    /// Join a central cluster with a join token, and keep renewing the certificate of the ring's scrapers. Runs until it is stopped.
    Join(crate::joining::Options),
    #[command(flatten)]
    Other(ToolCommand),
}

/// Runs a tool.
pub fn run(tool: Tool) -> Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let runtime = runtime.context("start the runtime")?;
    let command = match tool.command {
        Command::CheckRules(options) => return check_rules::run(&options),
        Command::BackfillRules(options) => return runtime.block_on(backfill_rules::run(&options)),
        Command::Export(options) => return runtime.block_on(export::run(&options)),
        Command::Import(options) => {
            let outcome = runtime.block_on(until_terminated(import::run(&options)));
            // After a signal, a thread may still wait for the source.
            runtime.shutdown_background();
            return outcome;
        }
        Command::TestRules(options) => return runtime.block_on(test_rules::run(&options)),
        Command::CheckCluster(options) => return runtime.block_on(until_terminated(check_cluster::run(&options))),
        Command::KubernetesUpgrade(options) => {
            return runtime.block_on(until_terminated(kubernetes_upgrade::run(&options)));
        }
        Command::KubernetesAlertmanager(options) => {
            return runtime.block_on(until_terminated(kubernetes_alertmanager::run(options)));
        }
        Command::Join(options) => return runtime.block_on(until_terminated(crate::joining::run(&options))),
        Command::Other(command) => command,
    };
    match command {
        ToolCommand::Promqltest(options) => runtime.block_on(promqltest::run(&options)),
        ToolCommand::Certificate(options) => certificate::run(&options),
        ToolCommand::KubernetesCertificates(options) => {
            runtime.block_on(until_terminated(kubernetes_certificates::run(&options)))
        }
        ToolCommand::KubernetesMetricsApi(options) => {
            runtime.block_on(until_terminated(kubernetes_metrics_api::run(&options)))
        }
        ToolCommand::CheckTenants { file, site_label } => check_files::tenants(&file, &site_label),
        ToolCommand::CheckAccess { file } => runtime.block_on(check_files::access(&file)),
        ToolCommand::WebConfig { file } => web_config::run(file.as_deref()),
        ToolCommand::FormatQuery { expression } => {
            let parsed = promql::parse(&expression, &promql::ParseOptions::ALL)?;
            println!("{}", promql::prettify(&parsed));
            Ok(ExitCode::SUCCESS)
        }
        question => runtime.block_on(query::run(question)),
    }
}

/// Runs a tool that is process 1 of a container. Linux discards the signals for which that process has no handler.
async fn until_terminated(tool: impl Future<Output = Result<ExitCode>>) -> Result<ExitCode> {
    let mut terminate = signal(SignalKind::terminate()).context("wait for signals")?;
    tokio::select! {
        outcome = tool => outcome,
        _ = terminate.recv() => Err(anyhow!("stopped by SIGTERM")),
    }
}
