//! The scraper: the entry point of the crate.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

use discovery::Discovered;
use http::HeaderValue;
use http_client::{HttpClient, HttpClientConfig, HttpError};
use model::{RingName, TenantId};
use parking_lot::Mutex;
use stdx::{Clock, CpuPool, Rng, Tasks};
use telemetry::Registry;
use tokio::sync::watch;

use crate::acting::Acting;
use crate::disk_buffer::{DiskBuffer, DiskBufferConfig};
use crate::job::Job;
use crate::journal::Journal;
use crate::membership::{Cluster, Member, Membership, Ownership};
use crate::metrics::Metrics;
use crate::outbox::Outbox;
use crate::pool::{Pool, PoolContext, Pools};
use crate::remembered;
use crate::scrape_loop::Shared;
use crate::shipment::Sink;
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
    /// The metrics registry.
    pub registry: Registry,
    /// The task group of this process.
    pub tasks: Tasks,
}

/// Scrapes the targets that it owns. Targets keep their state when the configuration is reloaded.
pub struct Scraper {
    shared: Arc<Shared>,
    make_client: MakeClient,
    ownership: watch::Receiver<Ownership>,
    owned: Arc<AtomicU32>,
    acting: Arc<Acting>,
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
        let Environment { cluster, sink, make_client, clock, rng, cpu, registry, tasks } = environment;
        let metrics = Metrics::register(&registry);
        let (owned, acting) = (Arc::new(AtomicU32::new(0)), Arc::new(Acting::default()));
        let Config { ring, name, incarnation, address, tenant, is_behind_gateway, version, journal, disk_buffer } =
            config;
        let member = Member {
            ring: ring.clone(),
            name,
            incarnation,
            address,
            tenant: tenant.clone(),
            is_behind_gateway,
            outbox: Arc::default(),
            backlog: watch::Sender::default(),
        };
        let reported = member.outbox.clone();
        let last = disk_buffer.as_ref().map(|config| remembered::load(&*config.disk, &config.folder, &ring));
        let last = last.transpose()?.flatten();
        let (mut membership, ownership) =
            Membership::new(cluster, member, clock.clone(), metrics.clone(), owned.clone(), acting.clone(), last);
        let disk = disk_buffer.map(|config| {
            let keeping = remembered::keep(
                ownership.clone(),
                ring.clone(),
                config.disk.clone(),
                config.folder.clone(),
                cpu.clone(),
            );
            tasks.spawn_until_stopped("scraper-remembered", keeping);
            DiskBuffer::open(config, sink.clone(), clock.clone(), cpu.clone(), metrics.clone())
        });
        let (disk, buffering) = (disk.transpose()?, tasks.child());
        if disk.as_ref().is_some_and(|disk| disk.is_in_use()) {
            // The process before this one has ended during an outage, which probably goes on.
            membership.resume_at_once();
        }
        if let Some(disk) = &disk {
            buffering.spawn("scraper-disk-buffer", disk.clone().run(buffering.clone()));
        }
        let user_agent = HeaderValue::try_from(format!("Ringwood/{version}"));
        let shared = Shared {
            ring,
            tenant,
            user_agent: user_agent.unwrap_or(HeaderValue::from_static("Ringwood")),
            outbox: reported.get_or_init(|| Outbox::new(sink, clock.clone(), disk)).clone(),
            pools: Pools::default(),
            clock,
            cpu,
            metrics,
            journal: journal.as_deref().map(Journal::open).transpose()?,
            tools: Mutex::default(),
            seed: rng.u64(),
        };
        let scraper = Self {
            shared: Arc::new(shared),
            make_client,
            ownership,
            owned,
            acting,
            pools: Mutex::default(),
            tasks: tasks.child(),
            loops: tasks.child(),
            membership: tasks.child(),
            buffering,
        };
        let (stop, loops) = (scraper.membership.clone(), scraper.loops.clone());
        scraper.membership.spawn("scraper-membership", membership.run(async move { stop.stopped().await }, loops));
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
        self.acting.set_jobs(jobs.iter().map(|(job, _)| &job.name), external_labels);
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
                        None => self.acting.forget_job(&name),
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
            owned: self.owned.clone(),
            acting: self.acting.clone(),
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
    /// but for at most `limit`.
    ///
    /// No staleness markers are written. The distributor is drained afterwards.
    pub async fn drain(&self, limit: Duration) {
        if !self.drain_unless_away(limit).await {
            self.stop().await;
        }
    }

    /// Like [`Self::drain`]. But if the cluster is away and there is a disk buffer, this returns false, and the scraper goes on until
    /// [`Self::stop`]: no other one takes its targets while the rest of the process shuts down.
    pub async fn drain_unless_away(&self, limit: Duration) -> bool {
        self.membership.stop();
        if self.shared.clock.timeout(limit, self.membership.wait()).await.is_some() {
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
