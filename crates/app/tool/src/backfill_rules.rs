//! `ringwood tool backfill-rules`.

mod blocks;
mod past_rule;
mod results;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use api::{parse_time, rfc3339};
use block::BlockOrigin;
use clap::Args;
use cluster_state::{CatalogMend, NO_SHARD, PROTECTED_HISTORY, day_of, how_to_raise};
use ctl::{BucketPlace, Cluster, Place, entry_of, open, repair_catalog};
use model::{Labels, NameScheme, TenantId, Timestamp};
use promql::ParseOptions;
use rules::{Defaults, Group};
use runs::RunFile;
use stdx::{Clock, Rng};

use self::blocks::PastShard;
use self::past_rule::{PastRule, recording_rules, stages};
use crate::client::Client;
use crate::time_range::check_order;

/// The time range of a block, in ms.
const BLOCK_MS: i64 = 24 * 60 * 60 * 1000;
/// How long to wait until queries see the new blocks, which later rules may need.
const READABLE_LIMIT: Duration = Duration::from_secs(30);
/// The pause between two checks for that.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The URL of the server, unless there is a flag.
const DEFAULT_URL: &str = "http://localhost:9090";

/// The arguments of `ringwood tool backfill-rules`.
#[derive(Clone, Debug, Args)]
pub(crate) struct Options {
    /// The rule files.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Time of the first evaluation (RFC3339 or Unix timestamp).
    #[arg(long)]
    start: String,
    /// Time of the last evaluation (RFC3339 or Unix timestamp). Default: now.
    #[arg(long)]
    end: Option<String>,
    /// Interval of groups without one of their own.
    #[arg(long, default_value = "60s", value_parser = shared_flags::duration)]
    eval_interval: Duration,
    /// Tenant whose series are read and written.
    #[arg(long, default_value = TenantId::DEFAULT, value_parser = shared_flags::tenant)]
    tenant: TenantId,
    /// Extra header of queries. Can be specified multiple times.
    #[arg(long = "header", value_name = "NAME=VALUE", value_parser = shared_flags::setting)]
    headers: Vec<(String, String)>,
    /// Not supported: blocks are written to --bucket.url.
    #[arg(long, hide = true)]
    output_dir: Option<PathBuf>,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    bucket: BucketPlace,
}

/// What was written.
#[derive(Default)]
struct Written {
    blocks: usize,
    samples: u64,
    /// The samples that hourly aggregates of other results cover.
    conflicting: u64,
}

/// Evaluates the rules, and adds blocks with their results to the cluster.
///
/// # Errors
/// If an argument or a rule file is invalid, a rule can't be evaluated, or the cluster or its bucket can't be reached.
pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    if options.output_dir.is_some() {
        bail!(
            "--output-dir is not supported: the blocks are written to the bucket of the cluster, which \
                    --bucket.url names"
        );
    }
    let clock = Clock::system();
    let (start_ms, end_ms) = range(options, clock.wall_ms())?;
    let groups = options.groups()?;
    let rules = recording_rules(&groups);
    let skipped = groups.iter().map(|group| group.rules.len()).sum::<usize>() - rules.len();
    if rules.is_empty() {
        bail!("the files have no recording rules");
    }
    let url = options.place.url.as_deref().unwrap_or(DEFAULT_URL);
    let mut headers = options.headers.clone();
    headers.push(("X-Scope-OrgID".to_owned(), options.tenant.as_str().to_owned()));
    let bucket = open(&options.bucket.url, &options.bucket.settings)?;
    let cluster = Cluster::with_catalog(&options.place).await?;
    let destination = Destination {
        client: Client::new(url, &headers, options.place.http_config.as_deref())?,
        bucket: cluster.guarded(&bucket),
        bucket_url: options.bucket.url.clone(),
        cluster,
        tenant: options.tenant.clone(),
        clock,
    };
    let mut written = Written::default();
    for stage in stages(rules) {
        destination.backfill(stage, start_ms, end_ms, &mut written).await?;
    }
    let Written { blocks, samples, conflicting } = written;
    println!("{samples} samples in {blocks} blocks; {skipped} alerting rules were skipped");
    if conflicting > 0 {
        bail!(
            "{conflicting} of them are not stored, because the cluster has hourly aggregates of other results at their \
             times: delete these series first to replace them"
        );
    }
    Ok(ExitCode::SUCCESS)
}

fn range(options: &Options, now_ms: i64) -> Result<(i64, i64)> {
    let parse = |name: &str, text: &str| parse_time(text).with_context(|| format!("--{name}"));
    let start = parse("start", &options.start)?;
    let end = options.end.as_deref().map_or(Ok(Timestamp(now_ms)), |text| parse("end", text))?;
    check_order(start, end)?;
    if end.as_ms() > now_ms {
        bail!("--end: {} is in the future", rfc3339(end));
    }
    Ok((start.as_ms(), end.as_ms()))
}

impl Options {
    fn groups(&self) -> Result<Vec<Group>> {
        if self.eval_interval.is_zero() {
            bail!("--eval-interval must be longer than zero");
        }
        // The server decides which syntax it evaluates.
        let defaults = Defaults {
            interval: self.eval_interval,
            query_offset: Duration::ZERO,
            syntax: ParseOptions::ALL,
            names: NameScheme::Utf8,
        };
        for file in &self.files {
            std::fs::metadata(file).with_context(|| file.display().to_string())?;
        }
        let files: Vec<String> = self.files.iter().map(|file| file.to_string_lossy().into_owned()).collect();
        server::load_rule_files(files.iter().map(String::as_str), &defaults)
    }
}

/// The cluster that has the series, and gets the results.
struct Destination {
    client: Client,
    bucket: bucket::Bucket,
    bucket_url: String,
    cluster: Cluster,
    tenant: TenantId,
    clock: Clock,
}

impl Destination {
    /// Evaluates rules that do not need each other's results, and waits until theirs can be read.
    async fn backfill(
        &self,
        mut rules: Vec<PastRule<'_>>,
        start_ms: i64,
        end_ms: i64,
        written: &mut Written,
    ) -> Result<()> {
        let mut newest = None;
        let mut from_ms = start_ms;
        while from_ms <= end_ms {
            let until_ms = ((from_ms.div_euclid(BLOCK_MS) + 1) * BLOCK_MS).min(end_ms + 1);
            let shard = PastShard::new(self.tenant.clone());
            for rule in &mut rules {
                newest = rule.evaluate(&self.client, from_ms, until_ms, &shard).await?.or(newest);
            }
            if let Some(contents) = shard.finish(until_ms)? {
                self.add_block(&contents, written).await?;
            }
            from_ms = until_ms;
        }
        match newest {
            Some((series, time_ms)) => self.wait_until_readable(&series, time_ms).await,
            None => Ok(()),
        }
    }

    async fn add_block(&self, contents: &head::CutContents, written: &mut Written) -> Result<()> {
        let built = ingester::build_block(contents.series()?);
        let (parts, summary) = built.context("build a block")?;
        let state = self.cluster.state().await?;
        let cluster_id = state.cluster_id;
        let mut gone = state.runs.overlapping(&self.tenant, summary.range).filter_map(|period| period.raw_gone);
        let lacks_raw = gone.any(|days| days.overlaps(summary.range));
        if lacks_raw && state.feature_level < PROTECTED_HISTORY {
            bail!("add results to a day that has only aggregates: {}", how_to_raise(&state, PROTECTED_HISTORY));
        }
        // A number of its own for each block. The id of a block derives from it.
        let cut = self.clock.wall_ms().unsigned_abs() * 1000 + written.blocks as u64 % 1000;
        let origin = BlockOrigin { cluster_id, tenant: self.tenant.clone(), shard: NO_SHARD, cut };
        let id = origin.block_id(contents.end_ms);
        let uploaded = bucket::upload_block(&self.bucket, id, &origin, summary, &parts).await;
        let uploaded = uploaded.context("write a block")?;
        if lacks_raw {
            let file = RunFile::describe(&self.bucket, &uploaded.key, summary.size_bytes, summary.hash).await?;
            written.conflicting += self.conflicting(file).await.context("compare results with aggregates")?;
        }
        let entry = entry_of(&uploaded);
        repair_catalog(&self.cluster, CatalogMend { blocks: vec![entry], ..CatalogMend::default() }).await?;
        let from = rfc3339(summary.range.start());
        let samples = summary.sample_count;
        println!("{from}: {samples} samples of {} series in {}", summary.series_count, uploaded.key);
        written.blocks += 1;
        written.samples += samples;
        Ok(())
    }

    /// How many samples of a block are covered by aggregates of other samples.
    async fn conflicting(&self, block: RunFile) -> Result<u64> {
        let client = self.cluster.client().clone();
        let cluster =
            compactor::Destination::open(client, self.bucket.clone(), self.clock.clone(), Rng::from_entropy());
        let day = day_of(block.range.start());
        Ok(cluster.await?.compare_run(&self.tenant, day, &self.bucket, &[Arc::new(block)]).await?.conflicting)
    }

    async fn wait_until_readable(&self, series: &Labels, time_ms: i64) -> Result<()> {
        let until = self.clock.now() + READABLE_LIMIT;
        loop {
            if !results::instant(&self.client, &series.to_string(), time_ms).await?.is_empty() {
                return Ok(());
            }
            if self.clock.now() >= until {
                bail!(
                    "the server does not return {series} at {}, which was written: does it belong to the cluster and \
                     read {}?",
                    rfc3339(Timestamp(time_ms)),
                    self.bucket_url
                );
            }
            self.clock.sleep(POLL_INTERVAL).await;
        }
    }
}
