//! `ringwood tool export`.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use clap::{Args, ValueEnum};
use ctl::{BucketChoice, Cluster, Place, until_interrupted};
use export::{BlockOptions, Export, ExportError, Progress, Summary, days_within};
use model::{Matcher, TenantId, TimeRange, Timestamp};
use parking_lot::Mutex;
use promql::ParseOptions;
use series::{Budget, Consistency};
use stdx::{Clock, CpuPool, RealDisk, Rng};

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
    /// A new or empty folder for blocks. For the other formats a new file, or - for stdout.
    destination: PathBuf,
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
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    bucket: BucketChoice,
}

/// What is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// Blocks for the data directory of Prometheus, one for each UTC day.
    Blocks,
    /// OpenMetrics text, without native histograms.
    Openmetrics,
    /// A Parquet file with one row for each sample.
    Parquet,
}

/// Writes the samples of a tenant.
///
/// # Errors
/// If an argument is invalid, no sample matches, the cluster or its bucket can't be read, or the destination can't be written.
pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    let format = options.format();
    let range = options.range()?;
    let selectors = options.selectors()?;
    check_destination(&options.destination, format)?;
    let cluster = Cluster::with_catalog(&options.place).await?;
    let querier = cluster.querier(cluster.bucket(&options.bucket).await?).await?;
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
    let summary = until_interrupted(write(&export, format, &options.destination)).await?;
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
        self.format.unwrap_or(match self.destination.extension().and_then(|it| it.to_str()) {
            Some("parquet") => Format::Parquet,
            Some("om" | "txt") => Format::Openmetrics,
            _ if self.destination == Path::new(STDOUT) => Format::Openmetrics,
            _ => Format::Blocks,
        })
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
}

/// An export replaces nothing, does not mix its blocks with others, and has no name that promises compression.
fn check_destination(path: &Path, format: Format) -> Result<()> {
    if let Some((_, program)) = COMPRESSORS.iter().find(|(ending, _)| path.extension().is_some_and(|it| it == *ending))
    {
        let path = path.display();
        bail!("{path}: the export does not compress; use `ringwood tool export - | {program} > {path}`");
    }
    let name = || path.display().to_string();
    match format {
        Format::Blocks if path == Path::new(STDOUT) => Err(anyhow!("blocks need a folder, not stdout")),
        _ if path == Path::new(STDOUT) || !path.try_exists().with_context(name)? => Ok(()),
        Format::Blocks if std::fs::read_dir(path).with_context(name)?.next().is_none() => Ok(()),
        Format::Blocks => Err(anyhow!("{} is not empty: name a new folder, and move its blocks later", path.display())),
        _ => Err(anyhow!("{} exists already", path.display())),
    }
}

async fn write(export: &Export, format: Format, path: &Path) -> Result<Summary> {
    let stream = async |output: Box<dyn Write + Send>| match format {
        Format::Parquet => export.to_parquet(output).await,
        _ => export.to_openmetrics(output).await,
    };
    let written = if format == Format::Blocks {
        let options = BlockOptions::new(Arc::new(RealDisk), path.to_owned(), Clock::system(), Rng::from_entropy());
        export.to_blocks(options).await
    } else if path == Path::new(STDOUT) {
        stream(Box::new(std::io::stdout())).await
    } else {
        to_file(path, stream).await
    };
    Ok(written?)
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
    let Summary { samples, blocks, omitted_markers, omitted_histograms, .. } = summary;
    let lacks = "which the format can't express";
    match format {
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
