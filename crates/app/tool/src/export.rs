//! `ringwood tool export`.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use bucket::Bucket;
use clap::{Args, ValueEnum};
use ctl::{BucketChoice, Cluster, Location, Place, until_interrupted};
use export::{BlockOptions, Destination, Export, ExportError, Progress, Summary, days_within};
use model::{Labels, Matcher, TenantId, TimeRange, Timestamp};
use parking_lot::Mutex;
use promql::ParseOptions;
use series::{Budget, Consistency};
use stdx::{Clock, CpuPool, RealDisk};

use crate::import::{ScratchFolder, label};
use crate::time_range::check_order;

/// The least time between two lines of progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// The destination that stands for the standard output.
const STDOUT: &str = "-";
/// The endings of compressed files, and the programs that write them.
const COMPRESSORS: [(&str, &str); 4] = [("gz", "gzip"), ("zst", "zstd"), ("xz", "xz"), ("bz2", "bzip2")];

/// The arguments of `ringwood tool export`.
#[derive(Clone, Debug, Args)]
pub(crate) struct Options {
    /// For blocks a new or empty folder, s3://bucket/prefix, gs://… or az://…; the same command continues an interrupted export.
    /// For the other formats a new file, or - for stdout.
    destination: String,
    /// The format. Default: parquet for a destination that ends with .parquet; openmetrics for .om, .txt and -; otherwise blocks.
    #[arg(long, value_enum)]
    format: Option<Format>,
    /// Time of the first sample (a date, RFC3339 or Unix timestamp). Default: the oldest one.
    #[arg(long)]
    start: Option<String>,
    /// Time of the last sample (a date, RFC3339 or Unix timestamp). Default: the newest one.
    #[arg(long)]
    end: Option<String>,
    /// Series selector. Can be specified multiple times. Default: all series.
    #[arg(long = "match", value_name = "SELECTOR")]
    selectors: Vec<String>,
    /// Tenant whose series are read.
    #[arg(long, default_value = TenantId::DEFAULT, value_parser = shared_flags::tenant)]
    tenant: TenantId,
    /// External label of the blocks, which the compactor of Thanos needs. Can be specified multiple times.
    #[arg(long = "external-label", value_name = "NAME=VALUE", value_parser = label)]
    external_labels: Vec<(String, String)>,
    /// Setting of the client for a destination that is a bucket, as --bucket.setting is for the bucket of the cluster.
    #[arg(long = "destination.setting", value_name = "NAME=VALUE", env = "RINGWOOD_DESTINATION_SETTING")]
    #[arg(value_delimiter = ',', value_parser = shared_flags::setting, hide_env_values = true)]
    destination_settings: Vec<(String, String)>,
    /// Directory in which blocks for a bucket are built, one at a time. It needs up to 5 GiB. Default: $TMPDIR or /tmp.
    #[arg(long, value_name = "DIRECTORY")]
    scratch_dir: Option<PathBuf>,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    bucket: BucketChoice,
}

/// What is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// Blocks for Prometheus, Thanos or Mimir, one for each UTC day.
    Blocks,
    /// OpenMetrics text, without native histograms.
    Openmetrics,
    /// A Parquet file with one row for each sample.
    Parquet,
}

/// Where the export goes.
enum Output {
    Stdout,
    File(PathBuf),
    Folder(PathBuf),
    Bucket(Bucket),
}

/// Writes the samples of a tenant.
///
/// # Errors
/// If an argument is invalid, no sample matches, the cluster or its bucket can't be read, or the destination can't be written.
pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    let format = options.format();
    let range = options.range()?;
    let selectors = options.selectors()?;
    let location = Location::new(&options.destination, &options.destination_settings).context("the destination")?;
    let output = options.output(&location)?;
    let cluster = Cluster::with_catalog(&options.place).await?;
    let bucket = cluster.bucket(&options.bucket).await?;
    if !matches!(output, Output::Stdout) && location.is_in(&bucket).await? {
        bail!("{} is in the bucket of the cluster: an export needs another bucket, prefix or folder", location.url());
    }
    let source = format!("{:x} {}", cluster.state().await?.cluster_id, options.tenant);
    let querier = cluster.querier(bucket).await?;
    let storage = querier.storage(&options.tenant, Consistency::Strong);
    let mut days = BTreeSet::new();
    for matchers in selectors.iter().map(Vec::as_slice).chain(selectors.is_empty().then_some(&[][..])) {
        days.extend(querier.days(&options.tenant, matchers).await?);
    }
    let days = days_within(&Vec::from_iter(days), range);
    let nothing = format!("tenant {} has no such samples: check --tenant, --match, --start and --end", options.tenant);
    if days.is_empty() {
        bail!(nothing);
    }
    let budget = Budget::unlimited();
    let cpu = CpuPool::new(1);
    let export = Export { storage, selectors, days, budget, cpu, on_progress: Arc::new(progress()) };
    let summary = until_interrupted(options.write(&export, output, source)).await?;
    if summary == Summary::default() {
        bail!(nothing);
    }
    eprintln!("{}", text_of(summary, format));
    if let Some(warning) = summary.warning() {
        eprintln!("warning: {warning}");
    }
    Ok(ExitCode::SUCCESS)
}

impl Options {
    fn format(&self) -> Format {
        self.format.unwrap_or(match self.extension() {
            Some("parquet") => Format::Parquet,
            Some("om" | "txt") => Format::Openmetrics,
            _ if self.destination == STDOUT => Format::Openmetrics,
            _ => Format::Blocks,
        })
    }

    fn extension(&self) -> Option<&str> {
        // The name of a bucket may have dots, as in s3://metrics.example.om.
        let path = self
            .destination
            .split_once("://")
            .map_or(&*self.destination, |(_, rest)| rest.trim_start_matches(|it| it != '/'));
        Path::new(path).extension()?.to_str()
    }

    fn range(&self) -> Result<TimeRange> {
        let parse = |name: &str, text: &Option<String>, default| {
            text.as_deref().map_or(Ok(default), shared_flags::time).with_context(|| format!("--{name}"))
        };
        let start = parse("start", &self.start, Timestamp::MIN)?;
        let end = parse("end", &self.end, Timestamp::MAX)?;
        check_order(start, end)?;
        Ok(TimeRange::inclusive(start, end))
    }

    fn selectors(&self) -> Result<Vec<Vec<Matcher>>> {
        let parse = |text: &String| {
            promql::parse_selector(text, &ParseOptions::default()).with_context(|| format!("--match {text}"))
        };
        self.selectors.iter().map(parse).collect()
    }

    /// An export replaces no file, and has no name that promises compression.
    fn output(&self, location: &Location) -> Result<Output> {
        let name = &self.destination;
        if let Some((_, program)) = COMPRESSORS.iter().find(|(ending, _)| self.extension() == Some(*ending)) {
            bail!("{name}: the export does not compress; use `ringwood tool export - | {program} > {name}`");
        }
        let has_blocks = self.format() == Format::Blocks;
        ensure!(has_blocks || self.external_labels.is_empty(), "--external-label is only for blocks");
        match bucket::folder_of(location.url()) {
            _ if name == STDOUT && has_blocks => Err(anyhow!("blocks need a folder or a bucket, not stdout")),
            _ if name == STDOUT => Ok(Output::Stdout),
            Some(path) if has_blocks => Ok(Output::Folder(path.to_owned())),
            Some(path) if path.try_exists().with_context(|| name.clone())? => Err(anyhow!("{name} exists already")),
            Some(path) => Ok(Output::File(path.to_owned())),
            None if name.starts_with("memory://") => {
                Err(anyhow!("an export in memory would be gone when this command ends"))
            }
            None if name.contains('?') => {
                Err(anyhow!("the URL of the destination takes no parameters: use --destination.setting"))
            }
            None if has_blocks => Ok(Output::Bucket(location.open()?)),
            None => {
                Err(anyhow!("{name}: only blocks go to a bucket; name a local file, or - for a pipe to an uploader"))
            }
        }
    }

    /// `source` names the cluster and the tenant.
    async fn write(&self, export: &Export, output: Output, source: String) -> Result<Summary> {
        let stream = async |output: Box<dyn Write + Send>| match self.format() {
            Format::Parquet => export.to_parquet(output).await,
            _ => export.to_openmetrics(output).await,
        };
        let blocks = |destination| {
            let external_labels: Labels =
                self.external_labels.iter().map(|(name, value)| (&**name, &**value)).collect();
            let options = BlockOptions::new(Arc::new(RealDisk), destination, source, Clock::system());
            export.to_blocks(BlockOptions { external_labels, ..options })
        };
        let written = match output {
            Output::Stdout => stream(Box::new(std::io::stdout())).await,
            Output::File(path) => to_file(&path, stream).await,
            Output::Folder(path) => blocks(Destination::Folder(path)).await,
            Output::Bucket(bucket) => {
                let scratch = ScratchFolder::create(self.scratch_dir.as_deref())?;
                blocks(Destination::Bucket { bucket, scratch: scratch.path().to_owned() }).await
            }
        };
        Ok(written?)
    }
}

/// The file gets its name only if the export succeeds, and has found something.
async fn to_file(
    path: &Path,
    write: impl AsyncFnOnce(Box<dyn Write + Send>) -> Result<Summary, ExportError>,
) -> Result<Summary, ExportError> {
    let failed = |source| ExportError::File { path: path.to_owned(), source };
    let folder = path.parent().unwrap_or(Path::new(""));
    let temporary = tempfile::Builder::new().suffix(".tmp").make_in(folder, |path| File::create_new(path));
    let temporary = temporary.map_err(failed)?;
    let summary = write(Box::new(temporary.as_file().try_clone().map_err(failed)?)).await?;
    if summary != Summary::default() {
        temporary.as_file().sync_all().map_err(failed)?;
        temporary.persist(path).map_err(|error| failed(error.error))?;
    }
    Ok(summary)
}

fn progress() -> impl Fn(Progress) + Send + Sync {
    let clock = Clock::system();
    let shown = Mutex::new(clock.now());
    move |Progress { done, total, unit, samples }| {
        let mut shown = shown.lock();
        if clock.now() >= *shown + PROGRESS_INTERVAL {
            *shown = clock.now();
            eprintln!("{done} of {total} {unit}, {samples} samples");
        }
    }
}

fn text_of(summary: Summary, format: Format) -> String {
    let Summary { samples, blocks, kept_days, omitted_markers, omitted_histograms, .. } = summary;
    let lacks = "which the format can't express";
    match format {
        Format::Blocks if kept_days > 0 => {
            format!("Exported {samples} samples in {blocks} blocks. The destination had {kept_days} more days already.")
        }
        Format::Blocks => format!("Exported {samples} samples in {blocks} blocks."),
        _ if omitted_markers + omitted_histograms == 0 => format!("Exported {samples} samples."),
        Format::Parquet => {
            format!("Exported {samples} samples. Left out {omitted_markers} staleness markers, {lacks}.")
        }
        Format::Openmetrics => format!(
            "Exported {samples} samples. Left out {omitted_markers} staleness markers and {omitted_histograms} native \
             histograms, {lacks}."
        ),
    }
}
