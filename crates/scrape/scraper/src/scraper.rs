//! The scraper: the entry point of the crate.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use discovery::Discovered;
use http::HeaderValue;
use http_client::{HttpClient, HttpClientConfig, HttpError};
use membership::{Cluster, Identity, LastMembership, LeaseKeeper, Ownership};
use model::{RingName, TenantId};
use parking_lot::Mutex;
use row_writer::{DiskBufferConfig, OnDelivery, Outbox, Pacing, Shipped, Sink};
use stdx::{ByteSize, Clock, CpuPool, Rng, Tasks};
use telemetry::Registry;
use tokio::sync::watch;

use crate::filters::{FilterFile, FilteringCluster, Filters};
use crate::job::Job;
use crate::journal::Journal;
use crate::memory::ScrapeMemory;
use crate::metrics::Metrics;
use crate::pool::{Pool, PoolContext, Pools};
use crate::progress::{Progress, ScrapeWorker};
use crate::scrape_loop::Shared;
use crate::shared_sums::{SharedSums, SumContext};
use crate::status::PoolTargets;

/// The identity and settings of a scraper.
#[derive(Clone, Debug)]
pub struct Config {
    /// Its ring: the scrapers with the same configuration and network.
    pub ring: RingName,
    /// Its name, the same after a restart. Decides which targets it owns.
    pub name: String,
    /// A number that is unique among all processes with that name.
    pub incarnation: u64,
    /// The address of its HTTP server, shown to operators.
    pub address: String,
    /// The tenant that the samples belong to, unless their target names another one.
    pub tenant: TenantId,
    /// Whether it reaches the cluster through a gateway.
    pub is_behind_gateway: bool,
    /// The version in the `User-Agent` header.
    pub version: String,
    /// The file for the log of acknowledged scrapes, for cluster tests.
    pub journal: Option<PathBuf>,
    /// Where scrapes are kept while the cluster does not accept them; `None`: in memory.
    pub disk_buffer: Option<DiskBufferConfig>,
    /// The memory for scrapes that wait for the rate limits of their tenants.
    pub delay_buffer: ByteSize,
}

/// Creates the HTTP client of a job.
pub type MakeClient = Arc<dyn Fn(HttpClientConfig, Clock) -> Result<HttpClient, HttpError> + Send + Sync>;

/// Services that the pools of a scraper share.
#[derive(Clone)]
pub struct Environment {
    /// The connection to meta, which has the scraper membership.
    pub cluster: Arc<dyn Cluster>,
    /// The destination of records.
    pub sink: Arc<dyn Sink>,
    /// Creates HTTP clients: [`HttpClient::new`], except in tests.
    pub make_client: MakeClient,
    /// The clock.
    pub clock: Clock,
    /// The random number generator.
    pub rng: Rng,
    /// The CPU pool in which pages are parsed.
    pub cpu: CpuPool,
    /// The memory for pages and their series.
    pub memory: ScrapeMemory,
    /// The metrics registry.
    pub registry: Registry,
    /// The tasks of this process.
    pub tasks: Tasks,
}

/// Scrapes the targets that it owns. Targets keep their state when the configuration is reloaded.
pub struct Scraper {
    shared: Arc<Shared>,
    make_client: MakeClient,
    ownership: watch::Receiver<Ownership>,
    progress: Arc<Progress>,
    pools: Mutex<BTreeMap<String, Arc<Pool>>>,
    /// The tasks of the pools.
    tasks: Tasks,
    loops: Tasks,
    membership: Tasks,
    /// The task of the disk buffer.
    buffering: Tasks,
}

impl Scraper {
    /// A scraper without jobs, which joins the cluster at once.
    ///
    /// # Errors
    /// If the journal or the disk buffer cannot be opened.
    pub fn new(config: Config, environment: Environment) -> io::Result<Self> {
        let Environment { cluster, sink, make_client, clock, rng, cpu, memory, registry, tasks } = environment;
        let metrics = Metrics::register(&registry, &clock);
        let Config {
            ring,
            name,
            incarnation,
            address,
            tenant,
            is_behind_gateway,
            version,
            journal,
            disk_buffer,
            delay_buffer,
        } = config;
        let last_membership = disk_buffer.as_ref().map(|config| LastMembership {
            ring: ring.clone(),
            disk: config.disk.clone(),
            folder: config.folder.clone(),
        });
        let last = last_membership.as_ref().map(LastMembership::load).transpose()?.flatten();
        let filters = Arc::new(Filters::default());
        if let Some(config) = &disk_buffer {
            let file = FilterFile { disk: config.disk.clone(), folder: config.folder.clone() };
            file.load_into(&filters)?;
            tasks.spawn_until_stopped("scraper-filters", file.keep(&filters, cpu.clone()));
        }
        let cluster = Arc::new(FilteringCluster { cluster, filters: filters.clone() });
        let journal = journal.as_deref().map(Journal::open).transpose()?.map(Arc::new);
        let mut outbox = Outbox::new(sink, clock.clone());
        let buffering = tasks.child();
        if let Some(config) = disk_buffer {
            let note = journal
                .clone()
                .map(|journal| Arc::new(move |shipped: &[Shipped]| journal.note_by_id(shipped)) as OnDelivery);
            outbox = outbox.with_disk_buffer(config, cpu.clone(), metrics.delivery.clone(), note, &buffering)?;
        }
        let progress = Arc::new(Progress::default());
        let worker = ScrapeWorker {
            progress: progress.clone(),
            tenant: tenant.clone(),
            is_behind_gateway,
            outbox: outbox.clone(),
            metrics: metrics.clone(),
            clock: clock.clone(),
        };
        let identity = Identity { ring: ring.clone(), name: name.clone(), incarnation, address };
        let (mut keeper, ownership) = LeaseKeeper::new(identity, Arc::new(worker), cluster, clock.clone());
        if let Some(last) = last {
            keeper.resume_with(last);
        }
        if outbox.is_on_disk() {
            // The process before this one has ended during an outage, which probably goes on.
            keeper.resume_at_once();
        }
        if let Some(file) = last_membership {
            tasks.spawn_until_stopped("scraper-remembered", file.keep(ownership.clone(), cpu.clone()));
        }
        let user_agent = HeaderValue::try_from(format!("Ringwood/{version}"));
        let pacing = Pacing::new(outbox.clone(), delay_buffer, clock.clone(), &registry, &buffering);
        let loops = tasks.child();
        let sums = SharedSums::new(SumContext {
            ring: ring.clone(),
            scraper: name,
            ownership: ownership.clone(),
            pacing: pacing.clone(),
            progress: progress.clone(),
            metrics: metrics.clone(),
            clock: clock.clone(),
            cpu: cpu.clone(),
            tasks: loops.clone(),
        });
        let shared = Shared {
            sums,
            ring,
            tenant,
            user_agent: user_agent.unwrap_or(HeaderValue::from_static("Ringwood")),
            pacing,
            outbox,
            pools: Pools::default(),
            progress: progress.clone(),
            filters,
            clock,
            cpu,
            memory,
            metrics,
            journal,
            tools: Mutex::default(),
            seed: rng.u64(),
        };
        let scraper = Self {
            shared: Arc::new(shared),
            make_client,
            ownership,
            progress,
            pools: Mutex::default(),
            tasks: tasks.child(),
            loops,
            membership: tasks.child(),
            buffering,
        };
        let stop = scraper.membership.clone();
        let loops = scraper.loops.clone();
        scraper.membership.spawn("scraper-membership", keeper.run(async move { stop.stopped().await }, loops));
        Ok(scraper)
    }

    /// Replaces the jobs. Existing targets keep their state.
    ///
    /// # Errors
    /// The jobs for which no HTTP client can be created. They keep their previous settings, if any; all others are applied.
    pub fn apply(&self, jobs: Vec<(Job, watch::Receiver<Discovered>)>) -> Result<(), Vec<(String, HttpError)>> {
        let mut pools = self.pools.lock();
        let mut before = std::mem::take(&mut *pools);
        let mut failed = Vec::new();
        let external_labels = jobs.first().map(|(job, _)| job.external_labels.to_string()).unwrap_or_default();
        self.progress.set_jobs(jobs.iter().map(|(job, _)| (&job.name, job.interval)), external_labels);
        for (job, discovered) in jobs {
            let name = job.name.clone();
            let pool = before.remove(&name);
            if let Some(pool) = &pool
                && pool.has_job(&job)
            {
                pool.set_discovered(discovered);
                pools.insert(name, pool.clone());
                continue;
            }
            let client = match (self.make_client)(job.http.clone(), self.shared.clock.clone()) {
                Ok(client) => client,
                Err(error) => {
                    match pool {
                        Some(pool) => drop(pools.insert(name.clone(), pool)),
                        None => self.progress.forget_job(&name),
                    }
                    failed.push((name, error));
                    continue;
                }
            };
            let pool = match pool {
                Some(pool) => {
                    pool.set_discovered(discovered);
                    pool.set_job(job, client);
                    pool
                }
                None => self.start_pool(job, client, discovered),
            };
            pools.insert(name, pool);
        }
        before.into_values().for_each(|pool| pool.remove());
        self.shared.metrics.pools.set(pools.len() as i64);
        if failed.is_empty() { Ok(()) } else { Err(failed) }
    }

    fn start_pool(&self, job: Job, client: HttpClient, discovered: watch::Receiver<Discovered>) -> Arc<Pool> {
        let context = PoolContext {
            shared: self.shared.clone(),
            ownership: self.ownership.clone(),
            progress: self.progress.clone(),
            loops: self.loops.clone(),
        };
        Pool::start(context, job, client, discovered, &self.tasks)
    }

    /// The targets of all jobs, by job.
    pub fn targets(&self) -> Vec<PoolTargets> {
        self.pools.lock().values().map(|pool| pool.targets()).collect()
    }

    /// The number of current and former targets in all pools.
    #[cfg(test)]
    pub(crate) fn remembered_targets(&self) -> usize {
        self.shared.pools.entry_count()
    }

    /// The settings of a job.
    pub fn job(&self, name: &str) -> Option<Arc<Job>> {
        self.pools.lock().get(name).map(|pool| pool.job())
    }

    /// Hands over all targets to the other scrapers: continues until these scrape them and all sent samples are acknowledged,
    /// but for at most `limit`. Running scrapes whose targets other scrapers have taken over get [more time](Self::time_to_finish).
    ///
    /// No staleness markers are written. The distributor is drained afterwards.
    pub async fn drain(&self, limit: Duration) {
        if !self.drain_unless_away(limit, self.time_to_finish()).await {
            self.stop().await;
        }
    }

    /// How long this scraper may need for its last scrapes and sums, after others have taken its targets over.
    pub fn time_to_finish(&self) -> Duration {
        self.progress.longest_timeout() + self.progress.time_for_sums()
    }

    /// Like [`Self::drain`], with `for_running_scrapes` as the additional time. But if the cluster is away and there is a disk buffer,
    /// this returns false, and the scraper goes on until [`Self::stop`]: no other one takes its targets while the rest of the process
    /// shuts down.
    pub async fn drain_unless_away(&self, limit: Duration, for_running_scrapes: Duration) -> bool {
        self.shared.pacing.stop_delaying();
        self.membership.stop();
        let clock = &self.shared.clock;
        let mut has_left = clock.timeout(limit, self.membership.wait()).await.is_some();
        // A successor begins with the next planned time, so it does not repeat a running scrape. Without successors, no other
        // target would be scraped during the wait.
        let is_scraping = self.progress.first_planned_ms().is_some_and(|tick_ms| tick_ms <= clock.wall_ms());
        let is_summing = !self.progress.time_for_sums().is_zero();
        if !has_left && (is_scraping || is_summing) && self.ownership.borrow().has_successors() {
            has_left = clock.timeout(for_running_scrapes, self.membership.wait()).await.is_some();
        }
        if has_left {
            self.shared.outbox.drain(limit).await;
        } else if self.shared.outbox.is_on_disk() {
            return false;
        } else {
            tracing::warn!(?limit, "scraper stops before all targets were taken over and all scrapes acknowledged");
        }
        self.stop().await;
        true
    }

    /// Stops at once. The next process delivers what is kept on disk.
    pub async fn stop(&self) {
        self.shared.outbox.drain(Duration::ZERO).await;
        for tasks in [&self.loops, &self.membership, &self.tasks, &self.buffering] {
            tasks.stop();
            tasks.wait().await;
        }
    }
}
