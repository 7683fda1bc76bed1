//! The role `scraper`: scrapes its share of the targets.
//!
//! Needs the distributor and service discovery. Starts the scraper, and a discovery for each job of the configuration.

mod buffer;
mod polls;
mod reporting;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context as _, Result, anyhow};
use config::Loaded;
use discovery::{Context, Discoverer};
use http_client::HttpClient;
use model::{Labels, RingName};
use parking_lot::Mutex;
use scraper::{Enforcement, Environment, Job, Scraper};

use self::buffer::Buffer;
use crate::addresses::{http_address, member_name};
use crate::jobs::{ScrapeFeatures, job_of, stored_external_labels};
use crate::process::Process;
use crate::services::Services;

/// A running scraper, with the discovery of its targets.
pub(crate) struct ScraperRole {
    features: ScrapeFeatures,
    pub(crate) ring: RingName,
    pub(crate) is_behind_gateway: bool,
    enforcement: Enforcement,
    buffer: Buffer,
    pub(crate) scraper: Arc<Scraper>,
    pub(crate) context: Context,
    discoverers: Mutex<BTreeMap<String, Discoverer>>,
    /// Whether the monitors are not read yet. Until then no job is applied: a scraper with jobs reports that it has taken over its
    /// targets, and their former owners stop.
    pub(crate) awaits_monitors: AtomicBool,
}

impl ScraperRole {
    pub(super) fn start(process: &Process, services: &Services) -> Result<Arc<Self>> {
        let distributor = services.distributor();
        let flags = &process.flags;
        let clock = &process.clock;
        let registry = &process.registry;
        if let Some(address) = flags.cluster.gateway.clone() {
            let choice = gateway::Choice {
                address,
                nodes: process.nodes.clone(),
                client: services.client.clone(),
                distributor: distributor.as_ref().clone(),
                clock: clock.clone(),
                rng: process.rng.fork(),
            };
            process.tasks.spawn_until_stopped("gateway-choice", choice.run());
        }
        let tasks = &process.tasks;
        let buffer = Buffer::choose(process);
        let buffer_folder = buffer.on_disk().map(|config| config.folder.clone());
        let config = scraper::Config {
            ring: flags.scrape.ring.clone(),
            name: member_name(flags),
            incarnation: process.rng.u64(),
            address: http_address(flags),
            tenant: flags.scrape.tenant.clone(),
            is_behind_gateway: flags.cluster.gateway.is_some(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            journal: flags.scrape.journal.clone(),
            disk_buffer: buffer.on_disk().cloned(),
            delay_buffer: stdx::ByteSize(process.sizes.scrape_buffer.bytes() / 2),
        };
        let environment = Environment {
            cluster: reporting::ReportingCluster::start(process, services, buffer_folder),
            sink: distributor.clone(),
            make_client: Arc::new(HttpClient::new),
            clock: clock.clone(),
            rng: process.rng.fork(),
            cpu: process.pools.scraping.clone(),
            memory: process.scrape_memory.clone(),
            registry: registry.clone(),
            tasks: tasks.clone(),
        };
        let scraper = Scraper::new(config, environment).context("start the scraper")?;
        Ok(Arc::new(Self {
            features: ScrapeFeatures {
                start_use: flags.start_use(),
                synthesizes_starts: flags.enables("st-synthesis"),
                type_and_unit_labels: flags.enables("type-and-unit-labels"),
                openmetrics2: flags.enables("openmetrics2"),
                zstd: flags.enables("zstd-scrape"),
            },
            ring: flags.scrape.ring.clone(),
            is_behind_gateway: flags.cluster.gateway.is_some(),
            enforcement: match flags.scrape.enforces_external_labels {
                Some(true) => Enforcement::All,
                Some(false) => Enforcement::Nothing,
                None => Enforcement::SiteLabel,
            },
            buffer,
            scraper: Arc::new(scraper),
            context: polls::shared_in_ring(process, services),
            discoverers: Mutex::default(),
            awaits_monitors: flags.kubernetes.monitors()?.is_some().into(),
        }))
    }

    /// Why the buffer is only in memory, if it is.
    pub(crate) fn why_buffer_is_in_memory(&self) -> Option<String> {
        self.buffer.why_in_memory()
    }

    /// The jobs whose discovery fails, or has no result yet.
    pub(crate) fn undiscovered_jobs(&self) -> BTreeSet<String> {
        self.discoverers.lock().iter().filter(|(_, it)| !it.succeeds()).map(|(job, _)| job.clone()).collect()
    }

    /// Applies the scrape configurations.
    ///
    /// # Errors
    /// If a job can't be used.
    pub(crate) fn apply(&self, loaded: &Loaded, external_labels: &Labels) -> Result<()> {
        let mut jobs = Vec::new();
        let external_labels = stored_external_labels(&self.ring, external_labels);
        let window = loaded.config.storage.out_of_order_window().unwrap_or_default();
        let out_of_order_ms = i64::try_from(window.as_millis()).unwrap_or(i64::MAX);
        for scrape_config in &loaded.scrape_configs {
            let job =
                job_of(scrape_config, self.features).with_context(|| format!("job {}", scrape_config.job_name))?;
            let job =
                Job { external_labels: external_labels.clone(), enforcement: self.enforcement, out_of_order_ms, ..job };
            jobs.push((job, scrape_config.discovery.mechanisms()));
        }
        let mut discoverers = self.discoverers.lock();
        let mut before = std::mem::take(&mut *discoverers);
        let mut discovered = Vec::new();
        for (job, mechanisms) in jobs {
            let discoverer = match before.remove(&job.name) {
                Some(mut discoverer) => {
                    discoverer.reload(mechanisms);
                    discoverer
                }
                None => Discoverer::start(&job.name, mechanisms, self.context.clone()),
            };
            let found = discoverer.discovered();
            discoverers.insert(job.name.clone(), discoverer);
            discovered.push((job, found));
        }
        if self.awaits_monitors.load(Ordering::SeqCst) {
            return Ok(());
        }
        self.scraper.apply(discovered).map_err(|failed| {
            let each = failed.iter().map(|(job, error)| format!("job {job}: {error}"));
            anyhow!(each.collect::<Vec<_>>().join("; "))
        })
    }
}
