//! Loads and reloads the configuration, and applies it to the roles.

mod volume;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use access::Access;
use anyhow::{Context, Result, anyhow};
use config::Loaded;
use http_security::WebSecurity;
use kubernetes::Kubernetes;
use model::Timestamp;
use monitor_watch::Monitored;
use parking_lot::Mutex;
use retention::Limits;
use ruler::Offering;
use scraper::Scraper;
use stdx::{ByteSize, Clock, error_chain, event};
use telemetry::FloatGauge;
use tokio::sync::watch;

use self::volume::{Volume, disk_size};
use crate::access_control;
use crate::active_config::ActiveConfig;
use crate::diagnosing::Diagnosing;
use crate::jobs::stored_external_labels;
use crate::monitor_config;
use crate::process::Process;
use crate::queries::QueryLogFile;
use crate::roles::querier::Remote;
use crate::roles::ruler::RulerRole;
use crate::roles::scraper::ScraperRole;
use crate::settings::{self, OwnAddress};

/// The active configuration of a process, and the roles that are updated on reload.
pub(crate) struct Settings {
    file: Option<PathBuf>,
    /// The address at which this process scrapes itself if it has no configuration file.
    own_address: OwnAddress,
    pub(crate) defaults: config::Defaults,
    has_node_exporter: Mutex<bool>,
    /// The users of the HTTP server.
    pub(crate) access: Option<Access>,
    clock: Clock,
    pub(crate) active: ActiveConfig,
    state: Mutex<State>,
    activating: Mutex<()>,
    roles: ReloadedRoles,
    /// The PrometheusRule objects for the rulers of other processes.
    pub(crate) offering: Arc<Offering>,
    diagnosing: Diagnosing,
    exemplars: ExemplarStorage,
    retention: RetentionSettings,
    last_success: FloatGauge,
    last_success_time: FloatGauge,
}

/// What the configuration is applied to. Roles that the process does not have are `None`.
pub(crate) struct ReloadedRoles {
    pub(crate) scraper: Option<Arc<ScraperRole>>,
    pub(crate) ruler: Option<Arc<RulerRole>>,
    /// The remote storage of the querier.
    pub(crate) remote: Option<Arc<Remote>>,
}

/// The settings of the exemplar storage.
struct ExemplarStorage {
    is_on: bool,
    /// The limit for the ingester of this process, if it has one.
    limit: watch::Sender<Option<u64>>,
}

impl ExemplarStorage {
    fn apply(&self, loaded: &Loaded) {
        let limit = if self.is_on { loaded.config.storage.max_exemplars() } else { 0 };
        self.limit.send_if_modified(|known| known.replace(limit) != Some(limit));
    }
}

/// How long blocks are kept.
struct RetentionSettings {
    /// The limits of the command line, which apply where the configuration has none.
    of_flags: Limits,
    /// The folder of the bucket; `None` for an object store.
    bucket_folder: Option<PathBuf>,
    /// The volume for the default size limit, unless the flags rule that limit out.
    volume: Option<Volume>,
    /// The limits for the ingester of this process, if it has one.
    limits: watch::Sender<Option<Limits>>,
}

impl RetentionSettings {
    fn apply(&self, loaded: &Loaded) {
        let written = loaded.config.storage.tsdb.as_ref().and_then(|tsdb| tsdb.retention.as_ref());
        let time = written.and_then(|retention| retention.time).filter(|time| !time.is_zero());
        let size = written.and_then(|retention| u64::try_from(retention.size?.0).ok()).filter(|size| *size > 0);
        // As in Prometheus, a percentage takes precedence over a size.
        let percentage = written.and_then(|retention| retention.percentage).filter(|percentage| *percentage > 0.0);
        let size = percentage.and_then(|percentage| self.share_of_disk(percentage)).or(size.map(ByteSize));
        let is_set = written.is_some_and(|it| it.time.is_some() || it.size.is_some() || it.percentage.is_some());
        let total = self.volume.as_ref().filter(|_| !is_set).and_then(Volume::limit);
        let limits = Limits { time: time.or(self.of_flags.time), size: size.or(self.of_flags.size), total };
        self.limits.send_if_modified(|known| known.replace(limits) != Some(limits));
    }

    /// A percentage of the disk that has the bucket; `None`, with a warning, if the size of that disk is not known.
    fn share_of_disk(&self, percentage: f64) -> Option<ByteSize> {
        let why = match self.bucket_folder.as_deref().map(disk_size) {
            Some(Ok(disk)) if disk.bytes() > 0 => {
                return Some(ByteSize((disk.bytes() as f64 * percentage / 100.0) as u64));
            }
            Some(Ok(_)) => "the file system of the bucket reports no size".to_owned(),
            Some(Err(error)) => format!("can't measure the disk of the bucket: {error}"),
            None => "the bucket of this process is no folder, so it has no capacity".to_owned(),
        };
        tracing::warn!(why, "storage.tsdb.retention.percentage has no effect: set storage.tsdb.retention.size instead");
        None
    }
}

struct State {
    /// The configuration in the file.
    from_file: Arc<Loaded>,
    monitored: Arc<Monitored>,
    query_log: Option<Arc<QueryLogFile>>,
    is_good: bool,
    since: Timestamp,
}

impl Settings {
    /// Loads the configuration for the first time.
    ///
    /// # Errors
    /// The errors in the configuration.
    pub(crate) fn load(process: &Process, security: Option<&WebSecurity>, roles: ReloadedRoles) -> Result<Self> {
        let flags = &process.flags;
        let clock = process.clock.clone();
        let registry = &process.registry;
        let own_address = OwnAddress {
            host: format!("localhost:{}", flags.web.listen_address().port()),
            has_tls: security.is_some_and(WebSecurity::has_tls),
        };
        if flags.config_file.is_none()
            && (security.is_some_and(WebSecurity::has_users) || flags.web.access_file.is_some())
        {
            tracing::warn!("this process can't scrape itself without a password: set --config.file");
        }
        let help = "Whether the last configuration reload attempt was successful.";
        let last_success = registry.register("config_last_reload_successful", help, FloatGauge::default());
        let help = "Timestamp of the last successful configuration reload.";
        let last_success_time =
            registry.register("config_last_reload_success_timestamp_seconds", help, FloatGauge::default());
        let state = State {
            from_file: Arc::new(empty()),
            monitored: Arc::default(),
            query_log: None,
            is_good: false,
            since: Timestamp(clock.wall_ms()),
        };
        let has_node_exporter = Mutex::new(false);
        let state = Mutex::new(state);
        let volume = Volume::of(process).inspect(|volume| volume.follow(process));
        let settings = Self {
            file: flags.config_file.clone(),
            own_address,
            defaults: config::Defaults { extra_scrape_metrics: flags.enables("extra-scrape-metrics") },
            has_node_exporter,
            access: access_control::load(flags, &clock)?,
            clock,
            active: ActiveConfig::new(empty()),
            state,
            activating: Mutex::default(),
            roles,
            offering: process.offering.clone(),
            diagnosing: Diagnosing::new(process),
            exemplars: ExemplarStorage {
                is_on: flags.enables("exemplar-storage"),
                limit: process.max_exemplars.clone(),
            },
            retention: RetentionSettings {
                of_flags: flags.storage.retention(),
                bucket_folder: bucket::folder_of(process.bucket.url()).map(PathBuf::from),
                volume,
                limits: process.retention.clone(),
            },
            last_success,
            last_success_time,
        };
        // The access file was loaded above, where a missing token does not stop the start.
        settings.report(settings.reload_configuration())?;
        Ok(settings)
    }

    /// The active configuration.
    pub(crate) fn current(&self) -> Arc<Loaded> {
        self.active.current()
    }

    /// Whether the last reload succeeded, and when the active configuration was loaded.
    pub(crate) fn last_load(&self) -> (bool, Timestamp) {
        let state = self.state.lock();
        (state.is_good, state.since)
    }

    /// How long blocks are kept, by the flags and the configuration of this process.
    pub(crate) fn retention(&self) -> Limits {
        self.retention.limits.borrow().unwrap_or_default()
    }

    /// The query log, if it is enabled.
    pub(crate) fn query_log(&self) -> Option<Arc<QueryLogFile>> {
        self.state.lock().query_log.clone()
    }

    pub(crate) fn scraper(&self) -> Option<&Arc<Scraper>> {
        self.roles.scraper.as_ref().map(|role| &role.scraper)
    }

    pub(crate) fn scraper_role(&self) -> Option<&ScraperRole> {
        self.roles.scraper.as_deref()
    }

    pub(crate) fn ruler(&self) -> Option<&RulerRole> {
        self.roles.ruler.as_deref()
    }

    pub(crate) fn remote(&self) -> Option<&Remote> {
        self.roles.remote.as_deref()
    }

    /// The connection to Kubernetes; `None` if this process does not scrape.
    pub(crate) fn kubernetes(&self) -> Option<&Kubernetes> {
        self.roles.scraper.as_ref().map(|role| &role.context.kubernetes)
    }

    /// The objects of prometheus-operator that are invalid or have no targets, with the reason.
    pub(crate) fn rejected_monitors(&self) -> Vec<String> {
        let monitored = self.state.lock().monitored.clone();
        let all = monitored.rejected.iter().chain(&monitored.without_targets);
        all.map(|rejected| format!("{}: {}", rejected.object, rejected.reason)).collect()
    }

    /// Replaces the scrape configurations for monitors. The configuration file is not read again.
    ///
    /// # Errors
    /// If they can't be applied.
    pub(crate) fn set_monitored(&self, monitored: Arc<Monitored>) -> Result<()> {
        let from_file = {
            let mut state = self.state.lock();
            state.monitored = monitored;
            state.from_file.clone()
        };
        if let Some(scraper) = &self.roles.scraper {
            scraper.awaits_monitors.store(false, Ordering::SeqCst);
        }
        self.activate(from_file)?;
        self.offering.confirm_labels();
        Ok(())
    }

    /// Whether the process has a configuration file.
    pub(crate) fn has_file(&self) -> bool {
        self.file.is_some()
    }

    /// Sets whether a node_exporter is running. Without a configuration file, a change starts or stops its scrapes.
    pub(crate) fn note_node_exporter(&self, is_there: bool) -> Result<()> {
        let before = std::mem::replace(&mut *self.has_node_exporter.lock(), is_there);
        if before == is_there || self.has_file() { Ok(()) } else { self.reload() }
    }

    /// Reloads the configuration. If it is invalid, the active one stays.
    ///
    /// # Errors
    /// The errors in the configuration.
    pub(crate) fn reload(&self) -> Result<()> {
        self.report(self.try_reload())
    }

    /// Logs the outcome of a load, and sets the metrics.
    fn report(&self, outcome: Result<()>) -> Result<()> {
        self.state.lock().is_good = outcome.is_ok();
        self.last_success.set(if outcome.is_ok() { 1.0 } else { 0.0 });
        let file = self.file.as_ref().map(|file| tracing::field::display(file.display()));
        match &outcome {
            Ok(()) => {
                let now = Timestamp(self.clock.wall_ms());
                self.state.lock().since = now;
                self.last_success_time.set(now.as_ms() as f64 / 1000.0);
                tracing::info!(name: event::RELOAD, file, "configuration loaded");
            }
            Err(error) => {
                let why = error_chain(error.as_ref());
                tracing::error!(name: event::RELOAD, file, why, "can't load a file of the configuration; its previous content stays active")
            }
        }
        outcome
    }

    fn try_reload(&self) -> Result<()> {
        // A mistake in another file must not keep a removed user in, and a missing token must not hold up the other files.
        match (access_control::reload(self.access.as_ref()), self.reload_configuration()) {
            (Err(access), Err(configuration)) => {
                Err(anyhow!("{}\n{}", error_chain(access.as_ref()), error_chain(configuration.as_ref())))
            }
            (access, configuration) => access.and(configuration),
        }
    }

    fn reload_configuration(&self) -> Result<()> {
        let mut loaded = match &self.file {
            Some(file) => settings::load_with(file, self.defaults)?,
            None => settings::without_file(&self.own_address, *self.has_node_exporter.lock(), self.defaults)?,
        };
        if self.exemplars.is_on {
            loaded.config.storage.complete_exemplars();
        }
        for notice in &loaded.notices {
            tracing::warn!("{notice}");
        }
        if let Some(file) = &self.file
            && self.scraper_role().is_some_and(|scraper| scraper.is_behind_gateway)
        {
            settings::check_for_edge(file, &loaded.config)?;
        }
        let query_log = self.open_query_log(loaded.config.global.query_log_file.as_str())?;
        // A mistake in a rule file keeps the active configuration as a whole.
        let rule_files = self.roles.ruler.as_ref().map(|ruler| ruler.load(&loaded)).transpose()?;
        let endpoints = self.remote().map(|remote| remote.prepare(&loaded.config)).transpose()?;
        let loaded = Arc::new(loaded);
        self.activate(loaded.clone())?;
        if let Some((ruler, files)) = self.ruler().zip(rule_files) {
            ruler.apply(files, &loaded)?;
            ruler.query_log.send_replace(query_log.clone().map(|log| log.of_rules(self.clock.clone())));
        }
        if let Some((remote, endpoints)) = self.remote().zip(endpoints) {
            remote.apply(endpoints);
        }
        self.state.lock().query_log = query_log;
        self.diagnosing.apply(&loaded.config)
    }

    /// Applies a configuration together with the scrape configurations for monitors.
    fn activate(&self, from_file: Arc<Loaded>) -> Result<()> {
        let _one_at_a_time = self.activating.lock();
        let monitored = self.state.lock().monitored.clone();
        let mut loaded = Loaded::clone(&from_file);
        monitor_config::add(&monitored, &mut loaded);
        if let Some(scraper) = &self.roles.scraper {
            let configured = loaded.config.global.external_labels();
            let labels = monitor_config::external_labels(&monitored, configured, &scraper.ring);
            scraper.apply(&loaded, &labels)?;
            self.offering.set_labels(stored_external_labels(&scraper.ring, &labels));
        }
        self.exemplars.apply(&loaded);
        self.retention.apply(&loaded);
        let mut state = self.state.lock();
        state.from_file = from_file;
        self.active.set(loaded);
        Ok(())
    }

    /// Opens the query log, also if its path is unchanged: log rotation renames the file before a reload.
    fn open_query_log(&self, path: &str) -> Result<Option<Arc<QueryLogFile>>> {
        if path.is_empty() {
            return Ok(None);
        }
        let log = QueryLogFile::open(path.as_ref());
        log.map(|log| Some(Arc::new(log))).with_context(|| format!("global.query_log_file: open {path}"))
    }
}

/// The configuration before the first one is loaded.
fn empty() -> Loaded {
    config::parse("", std::path::Path::new("empty.yml"), config::Mode::Server, &config::RealFiles)
        .expect("an empty configuration is valid")
}
