//! `ringwood tool import`.

mod printer;
mod scratch;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow};
use clap::Args;
use compactor::Destination;
use ctl::{BucketChoice, Cluster, Place, note_change};
use http_client::{HttpClient, parse_headers};
use import::{Context, Endpoint, Importer, Plan, Source, Target};
use model::{Selector, TenantId, TimeRange, Timestamp};
use promql::ParseOptions;
use stdx::{Clock, CpuPool, RealDisk, Rng, error_chain};
use telemetry::Registry;

use self::printer::Printer;
pub(crate) use self::scratch::ScratchFolder;
use crate::time_range::check_order;

/// The arguments of `ringwood tool import`.
#[derive(Clone, Debug, Args)]
pub(crate) struct Options {
    /// A data directory, snapshot or block of Prometheus; a bucket of Thanos, Mimir or Cortex (s3://…, gs://…, az://…, or a
    /// directory); the URL of remote read or of VictoriaMetrics; or a file in OpenMetrics or from VictoriaMetrics' export.
    #[arg(required = true, value_name = "SOURCE")]
    sources: Vec<String>,
    /// Time of the first sample (a date, RFC3339 or Unix timestamp). Remote read needs it. Default: the beginning of the source.
    #[arg(long, value_parser = shared_flags::time)]
    start: Option<Timestamp>,
    /// Time of the last sample (a date, RFC3339 or Unix timestamp). Default: the end of the source.
    #[arg(long, value_parser = shared_flags::time)]
    end: Option<Timestamp>,
    /// Selector of the series to import, such as '{job="node"}'. Can be specified multiple times. Default: all series.
    #[arg(long = "match", value_name = "SELECTOR", value_parser = selector)]
    selectors: Vec<Selector>,
    /// Label to set on every series. Can be specified multiple times.
    #[arg(long = "label", value_name = "NAME=VALUE", value_parser = label)]
    labels: Vec<(String, String)>,
    /// Label to remove from every series. Can be specified multiple times.
    #[arg(long = "drop-label", value_name = "NAME")]
    dropped_labels: Vec<String>,
    /// Tenant that gets the samples. Default: the tenants of a bucket of Mimir or Cortex, and otherwise `anonymous`.
    #[arg(long, value_parser = shared_flags::tenant)]
    tenant: Option<TenantId>,
    /// Print what would be imported and how much room it needs, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Directory for temporary files, which needs room for a day of samples, or for the largest block. Default: $TMPDIR or /tmp.
    #[arg(long, value_name = "DIRECTORY")]
    scratch_dir: Option<PathBuf>,
    /// External label that tells the replicas of an HA pair apart. Can be specified multiple times.
    #[arg(long = "replica-label", value_name = "NAME", default_values = import::Options::REPLICA_LABELS)]
    replica_labels: Vec<String>,
    /// Tenant to read from a bucket of Mimir or Cortex. Can be specified multiple times. Default: all.
    #[arg(long = "source.tenant", value_name = "TENANT", value_parser = shared_flags::tenant)]
    source_tenants: Vec<TenantId>,
    /// Setting of the client for a source that is a bucket, as --bucket.setting.
    #[arg(long = "source.setting", env = "RINGWOOD_SOURCE_SETTING", hide_env_values = true, value_name = "NAME=VALUE", value_delimiter = ',', value_parser = shared_flags::setting)]
    source_settings: Vec<(String, String)>,
    /// Extra header of requests to a source that is a URL. Can be specified multiple times.
    #[arg(long = "source.header", value_name = "NAME=VALUE", value_parser = shared_flags::setting)]
    source_headers: Vec<(String, String)>,
    /// HTTP client configuration file for a source that is a URL, as `promtool` takes it: credentials and TLS settings.
    #[arg(long = "source.http.config.file", value_name = "FILE")]
    source_http_config: Option<PathBuf>,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    bucket: BucketChoice,
}

fn selector(text: &str) -> Result<Selector, promql::ParseError> {
    promql::parse_selector(text, &ParseOptions::ALL).map(Selector::from)
}

pub(crate) fn label(text: &str) -> Result<(String, String)> {
    match shared_flags::setting(text)? {
        (name, value) if name.is_empty() || value.is_empty() => Err(anyhow!("a label needs a name and a value")),
        label => Ok(label),
    }
}

/// Imports the sources in turn. The exit code is 1 if samples of one are left out.
///
/// # Errors
/// If an argument or a source is invalid, or the cluster or its bucket fails.
pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    tokio::select! {
        outcome = import_all(options) => outcome,
        Ok(()) = tokio::signal::ctrl_c() => Err(anyhow!("interrupted. The same command continues the import")),
    }
}

async fn import_all(options: &Options) -> Result<ExitCode> {
    let clock = Clock::system();
    let rng = Rng::from_entropy();
    let wanted = options.wanted()?;
    let sources: Vec<_> =
        options.sources.iter().map(|text| options.source(text, &clock, &rng)).collect::<Result<_, _>>()?;
    let mut connection = None;
    let mut is_complete = true;
    for (number, (name, source)) in sources.into_iter().enumerate() {
        let scratch = ScratchFolder::create(options.scratch_dir.as_deref())?;
        let context = Context {
            clock: clock.clone(),
            rng: rng.fork(),
            cpu: CpuPool::new(2),
            disk: Arc::new(RealDisk),
            scratch_folder: scratch.path().to_owned(),
        };
        let plan = Plan::of(source, wanted.clone(), &context).await?;
        println!("{name} is {}.", plan.description);
        if number == 0 {
            match options.connect(&clock, &rng).await {
                Ok(connected) => connection = Some(connected),
                Err(error) if options.dry_run => {
                    println!(
                        "Note: the cluster is not asked which days it has or keeps: {}",
                        error_chain(error.as_ref())
                    )
                }
                Err(error) => return Err(error),
            }
        }
        let target = connection.as_ref().map(|(_, target)| target);
        let estimate = plan.estimate();
        let mut printer = Printer::new(clock.clone());
        let mut observe = |event| printer.print(event);
        let importer = Importer::new(&context, &mut observe);
        let outcome = match target {
            Some(target) if !options.dry_run => importer.run(plan, target).await,
            _ => importer.dry_run(plan, target).await,
        };
        drop(printer);
        let summary = outcome?;
        if options.dry_run {
            printer::print_cost(&summary, estimate, !options.selectors.is_empty());
        } else {
            printer::print_result(&summary);
            if let Some((cluster, _)) = connection.as_ref().filter(|_| summary.stored > 0) {
                let tenant = options.tenant.as_ref().map(|it| format!(" for tenant {it}")).unwrap_or_default();
                note_change(cluster, &format!("imported {} samples{tenant} from {name}", summary.stored)).await;
            }
        }
        is_complete &= summary.failures.is_empty();
    }
    Ok(if is_complete { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

impl Options {
    fn wanted(&self) -> Result<import::Options> {
        let start = self.start.unwrap_or(Timestamp::MIN);
        let end = self.end.unwrap_or(Timestamp::MAX);
        check_order(start, end)?;
        Ok(import::Options {
            range: TimeRange::inclusive(start, end),
            selectors: self.selectors.iter().map(|selector| selector.0.to_vec()).collect(),
            added_labels: self.labels.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect(),
            dropped_labels: self.dropped_labels.clone(),
            tenant: self.tenant.clone(),
            source_tenants: self.source_tenants.clone(),
            replica_labels: self.replica_labels.clone(),
        })
    }

    /// A source, and its name without credentials.
    fn source(&self, text: &str, clock: &Clock, rng: &Rng) -> Result<(String, Source)> {
        let source = match text.split_once("://") {
            None => Source::Path(text.into()),
            Some(("file", path)) => Source::Path(path.into()),
            Some(("http" | "https", _)) => {
                let settings = peers::http_settings(self.source_http_config.as_deref())?;
                let client = HttpClient::new(settings, clock.clone())?;
                let headers = parse_headers(self.source_headers.iter().map(|(name, value)| (name, value)));
                let endpoint = Endpoint::new(text, client, headers.context("--source.header")?)?;
                return Ok((endpoint.name(), Source::Endpoint(endpoint)));
            }
            Some(_) => {
                let settings = self.source_settings.iter().cloned().collect();
                let config = bucket::BucketConfig::beside(text, settings);
                Source::Bucket(bucket::Bucket::open(config, clock.clone(), rng, &Registry::new())?)
            }
        };
        Ok((text.to_owned(), source))
    }

    /// The target works as long as the cluster is not dropped.
    async fn connect(&self, clock: &Clock, rng: &Rng) -> Result<(Cluster, Target)> {
        let cluster = Cluster::with_catalog(&self.place).await?;
        let target = target(&cluster, &self.bucket, clock, rng).await?;
        Ok((cluster, target))
    }
}

/// A cluster as the target of new samples.
///
/// # Errors
/// If it can't be reached, or does not use this bucket.
pub(crate) async fn target(cluster: &Cluster, choice: &BucketChoice, clock: &Clock, rng: &Rng) -> Result<Target> {
    let bucket = cluster.bucket(choice).await?;
    let destination = Destination::open(cluster.client().clone(), bucket.clone(), clock.clone(), rng.fork()).await?;
    Ok(Target { destination, querier: cluster.querier(bucket).await?, clock: clock.clone() })
}
