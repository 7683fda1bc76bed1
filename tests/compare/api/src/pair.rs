//! Starts both servers.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use tempfile::TempDir;

use crate::exposer::Exposer;
use crate::http::{Answer, ask};
use crate::process::{Process, free_port, pause};
use crate::{Request, compacted, pages, recorded};

/// The timeout for the servers to be ready, and for all versions of the pages to be scraped.
const PATIENCE: Duration = Duration::from_secs(600);
/// The timeout for the last scrape to be stored.
const SETTLING: Duration = Duration::from_secs(3);
/// How often both servers are started until they have stored the same samples.
const ATTEMPTS: usize = 3;
/// How often, once a second, it is checked whether all samples are compacted.
const COMPACTION_CHECKS: usize = 300;

/// Where our server has the samples when it is queried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    /// In the shards of a single process.
    Recent,
    /// Only in runs, which several queriers read in slices.
    Compacted,
}

/// The paths of the programs.
#[derive(Clone, Debug)]
pub struct Programs {
    /// The Prometheus binary.
    pub prometheus: PathBuf,
    /// The binary under test.
    pub ringwood: PathBuf,
}

impl Programs {
    /// The Prometheus binary in `target/tools`; `None` if `make tools` was not run.
    pub fn find_prometheus() -> Option<PathBuf> {
        testkit::tool("prometheus")
    }
}

/// Both servers with the pages that they scrape. The servers are stopped on drop.
pub struct Pair {
    prometheus: Process,
    ringwood: Process,
    other_queriers: Vec<Process>,
    /// The flag with the features of both.
    features: String,
    /// Runs until the process exits.
    exposer: Exposer,
    /// Removed last, after both servers have exited.
    folder: TempDir,
}

/// Why the servers can't be started.
#[derive(Debug, thiserror::Error)]
pub enum PairError {
    /// A file can't be written, or a program can't be started.
    #[error("start {0}")]
    Start(PathBuf, #[source] std::io::Error),
    /// A program has exited, or is not ready in time.
    #[error("{0} is not ready: {1}")]
    NotReady(PathBuf, String),
    /// Not all versions of the pages were scraped in time.
    #[error("not every version of the pages was scraped within {0:?}")]
    Scrapes(Duration),
    /// The stored series can't be read.
    #[error("read the stored series: {0}")]
    Read(String),
    /// A scrape was late, so that the servers have stored different samples.
    #[error("samples stored by Prometheus: {0}\nsamples stored here: {1}")]
    Stored(String, String),
    /// Our server does not answer as [`Storage::Compacted`] says.
    #[error("the queries do not run over compacted data and several queriers: {0}")]
    NotCompacted(anyhow::Error),
}

/// The time of the newest version of the pages, and the interval between versions, in seconds.
#[derive(Clone, Copy)]
struct Versions {
    end: i64,
    count: usize,
    step: i64,
}

/// The configuration of both servers, in their folder.
const CONFIG_FILE: &str = "prometheus.yml";
/// The feature flags of both servers.
const FEATURES: &str = "search-api,exemplar-storage,promql-experimental-functions,promql-per-step-stats";

/// Starts both servers with additional feature flags, and pages with metrics of all types. Also returns the time of the
/// newest samples in seconds.
///
/// # Errors
/// If a server does not start, or does not store the samples.
pub fn start_pair(programs: &Programs, now: i64, more_features: &str) -> Result<(Pair, i64), PairError> {
    until_in_time(|| try_pair(programs, now, more_features))
}

fn try_pair(programs: &Programs, now: i64, more_features: &str) -> Result<(Pair, i64), PairError> {
    let end = now / 5 * 5;
    let start = end - pages::end_of(0);
    let exposer = Exposer::start(pages::pages(start), pages::VERSIONS);
    let exposer = exposer.map_err(|error| PairError::Start(programs.prometheus.clone(), error))?;
    let config = pages::config(exposer.port);
    let versions = Versions { end, count: pages::VERSIONS, step: pages::STEP_SECONDS };
    let comma = if more_features.is_empty() { "" } else { "," };
    let features = format!("{FEATURES}{comma}{more_features}");
    Ok((Pair::start(programs, exposer, versions, &config, &features, Storage::Recent)?, end))
}

/// Starts both servers with recorded pages whose values change. Also returns the time of the newest samples in seconds.
///
/// # Errors
/// If a server does not start, or does not store the samples.
pub fn start_corpus(programs: &Programs, now: i64, storage: Storage) -> Result<(Pair, i64), PairError> {
    until_in_time(|| try_corpus(programs, now, storage))
}

fn try_corpus(programs: &Programs, now: i64, storage: Storage) -> Result<(Pair, i64), PairError> {
    let recorded = recorded::recorded_pages(now);
    let scraped: Vec<_> = recorded.iter().map(|(job, page)| (job.clone(), page.path().to_owned())).collect();
    let pages = recorded.into_iter().map(|(_, page)| page).collect();
    let exposer = Exposer::start(pages, recorded::VERSIONS);
    let exposer = exposer.map_err(|error| PairError::Start(programs.prometheus.clone(), error))?;
    let config = recorded::config(exposer.port, &scraped);
    let end = recorded::end_of(now);
    let versions = Versions { end, count: recorded::VERSIONS, step: recorded::STEP_SECONDS };
    Ok((Pair::start(programs, exposer, versions, &config, FEATURES, storage)?, end))
}

/// Starts again if the servers have stored different samples, which they do if a busy machine lets scrapes time out. A server
/// that always stores other samples still fails.
fn until_in_time<T>(start: impl Fn() -> Result<T, PairError>) -> Result<T, PairError> {
    let in_time = (1..ATTEMPTS).map(|_| start()).find(|started| !matches!(started, Err(PairError::Stored(..))));
    in_time.unwrap_or_else(start)
}

impl Pair {
    /// Starts both servers with a configuration, and waits until they have scraped all versions.
    ///
    /// # Errors
    /// If a server does not start or does not scrape.
    fn start(
        programs: &Programs,
        exposer: Exposer,
        versions: Versions,
        config: &str,
        features: &str,
        storage: Storage,
    ) -> Result<Self, PairError> {
        let folder = tempfile::tempdir().map_err(|error| PairError::Start(std::env::temp_dir(), error))?;
        let file = folder.path().join(CONFIG_FILE);
        fs::write(&file, config).map_err(|error| PairError::Start(file.clone(), error))?;
        let features = format!("--enable-feature={features}");
        let file = format!("--config.file={}", file.display());
        let data = |flag: &str, name: &str| format!("--{flag}={}", folder.path().join(name).display());
        let common = [&file, &features, "--web.enable-lifecycle"].map(|flag| flag.to_owned());
        let prometheus = [&common[..], &[data("storage.tsdb.path", "prometheus")]].concat();
        let (cluster, queriers) = match storage {
            Storage::Recent => (Vec::new(), 0),
            Storage::Compacted => {
                let bucket = folder.path().join("bucket");
                fs::create_dir(&bucket).map_err(|error| PairError::Start(programs.ringwood.clone(), error))?;
                (compacted::flags(free_port(&programs.ringwood)?, &bucket, versions.end), compacted::OTHER_QUERIERS)
            }
        };
        let ringwood = |name: &str, role: &str| {
            let flags = [&common[..], &cluster, &[data("storage.path", name), format!("--role={role}")]].concat();
            Process::start(&programs.ringwood, &flags, &folder.path().join(format!("{name}.log")))
        };
        let pair = Self {
            prometheus: Process::start(&programs.prometheus, &prometheus, &folder.path().join("prometheus.log"))?,
            ringwood: ringwood("ringwood", "all")?,
            other_queriers: (0..queriers)
                .map(|at| ringwood(&format!("querier-{at}"), "querier"))
                .collect::<Result<_, _>>()?,
            features,
            exposer,
            folder,
        };
        if !pair.exposer.wait(PATIENCE) {
            return Err(PairError::Scrapes(PATIENCE));
        }
        pause(SETTLING);
        if storage == Storage::Compacted {
            pair.stop_scraping()?;
            pair.wait_for_compaction(versions.end)?;
        }
        pair.check(versions)?;
        Ok(pair)
    }

    /// Removes all targets, because each further scrape would store the newest samples in a shard again.
    fn stop_scraping(&self) -> Result<(), PairError> {
        let file = self.folder.path().join(CONFIG_FILE);
        fs::write(&file, "").map_err(|error| PairError::Start(file, error))?;
        let (there, here) = self.ask(&Request::new("POST", "/-/reload").with_body(""));
        let failed = [there, here].into_iter().find(|answer| answer.status != 200);
        failed.map_or(Ok(()), |answer| Err(PairError::NotCompacted(anyhow::anyhow!("reload: {}", answer.text()))))
    }

    fn wait_for_compaction(&self, end: i64) -> Result<(), PairError> {
        for _ in 1..COMPACTION_CHECKS {
            if compacted::readiness(self.ringwood.port, end).is_ok() {
                return Ok(());
            }
            pause(Duration::from_secs(1));
        }
        compacted::readiness(self.ringwood.port, end).map_err(PairError::NotCompacted)
    }

    /// The number of slices that our server has received from other queriers.
    pub(crate) fn shared_slices(&self) -> u64 {
        if self.other_queriers.is_empty() { 0 } else { compacted::shared_slices(self.ringwood.port) }
    }

    /// Checks that both servers have stored the same number of samples per job for every version of the pages.
    fn check(&self, versions: Versions) -> Result<(), PairError> {
        let Versions { end, count, step } = versions;
        let [start, end, step] = [end - (count as i64 - 1) * step, end, step].map(|number| number.to_string());
        let params = [
            ("query", r#"count by (job) ({__name__=~".+",__name__!~"up|scrape_.*"})"#),
            ("start", &start),
            ("end", &end),
            ("step", &step),
            ("lookback_delta", "1"),
        ];
        let (there, here) = self.ask(&Request::get("/api/v1/query_range", &params));
        let has_all = there.text().matches(',').count() >= count;
        let is_same = there.status == 200 && has_all && there.body == here.body;
        if is_same { Ok(()) } else { Err(PairError::Stored(there.text(), here.text())) }
    }

    /// Replaces our server by one that starts in the data directory of Prometheus, and waits until it has imported that.
    ///
    /// # Errors
    /// If it does not start, or does not finish the import.
    pub fn import_prometheus(&mut self, programs: &Programs) -> Result<(), PairError> {
        let log = self.folder.path().join("import.log");
        let flags =
            [format!("--storage.path={}", self.folder.path().join("prometheus").display()), self.features.clone()];
        self.other_queriers.clear();
        self.ringwood = Process::start(&programs.ringwood, &flags, &log)?;
        let read_log = || fs::read_to_string(&log).unwrap_or_default();
        for _ in 0..PATIENCE.as_secs() {
            if read_log().contains("the history of Prometheus is imported") {
                return Ok(());
            }
            pause(Duration::from_secs(1));
        }
        Err(PairError::NotReady(programs.ringwood.clone(), read_log()))
    }

    /// The responses of Prometheus and of our server.
    pub fn ask(&self, request: &Request) -> (Answer, Answer) {
        (ask(self.prometheus.port, request), ask(self.ringwood.port, request))
    }
}
