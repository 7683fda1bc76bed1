//! Watches objects, and translates them after each change.

mod server_fields;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use config::scrape::ScrapeConfig;
use futures::FutureExt;
use futures::future::select_all;
use kubernetes::{ApiServer, ConnectError, Kubernetes, Metadata};
use model::Labels;
use monitors::{Invalid, Objects, Options, PodMonitor, Probe, Prometheus, ServiceMonitor, Translation, translate};
use scraper::Scraper;
use serde::Deserialize;
use serde_json::Value;
use stdx::{Clock, CpuPool, Tasks};
use telemetry::Registry;
use tokio::sync::watch;

use crate::error::ReadError;
use crate::events::{self, Event, Subject};
use crate::jobs::{ADDITIONAL_JOBS, Jobs, external_labels};
use crate::metrics::Metrics;
use crate::no_targets::EmptyJobs;
use crate::references::{Asked, WatchedReferences};
use crate::resources::{Resource, selecting_all};
use crate::watches::{Watches, add_namespaces};
use crate::{definitions, manifests};

/// How long to wait for further changes after the first.
const SETTLE_TIME: Duration = Duration::from_secs(1);
/// How long to wait at most until all objects are read for the first time, and likewise new Secrets and ConfigMaps.
const FIRST_READ_LIMIT: Duration = Duration::from_secs(30);
/// How often files are read again.
pub(crate) const FILE_INTERVAL: Duration = Duration::from_secs(30);

/// What to follow.
#[derive(Clone, Debug)]
pub struct Config {
    /// The API server.
    pub server: ApiServer,
    /// The API server with the account that reads Secrets and ConfigMaps.
    pub secrets_server: ApiServer,
    /// The directories whose files the objects in the API may name. Those of `objects` may name any file.
    pub file_directories: Vec<PathBuf>,
    /// The Prometheus resource, which selects objects and has settings for all.
    pub prometheus: PrometheusSource,
    /// A folder with further objects, which are selected always.
    pub objects: Option<PathBuf>,
    /// Whether to create the definitions of the kinds that the cluster lacks.
    pub creates_definitions: bool,
    /// The defaults of jobs that feature flags change.
    pub defaults: config::Defaults,
}

/// Where the Prometheus resource is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PrometheusSource {
    /// In a file.
    File(PathBuf),
    /// In the API.
    Api {
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
}

/// The scrape configurations for the followed objects.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Monitored {
    /// The scrape configurations, each with a different name.
    pub scrape_configs: Vec<ScrapeConfig>,
    /// The external labels of the Prometheus resource.
    pub external_labels: Labels,
    /// The objects that are invalid, and the refused fields of the Prometheus resource.
    pub rejected: Vec<Rejected>,
    /// The valid objects with a job that has no targets.
    pub without_targets: Vec<Rejected>,
}

/// An object that is invalid, can't be read, or has no targets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rejected {
    /// Its kind, namespace and name.
    pub object: String,
    /// What is wrong, with the path of the field.
    pub reason: String,
}

impl Rejected {
    pub(crate) fn new(object: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { object: object.into(), reason: reason.into() }
    }
}

/// Follows objects until `tasks` stop, and translates them in `cpu`. The first result comes when all objects are read.
/// `scraper` is asked which jobs have no targets.
///
/// # Errors
/// If the settings for the API server can never work.
pub fn start(
    config: Config,
    kubernetes: Kubernetes,
    scraper: Arc<Scraper>,
    clock: Clock,
    cpu: CpuPool,
    registry: &Registry,
    tasks: &Tasks,
) -> Result<watch::Receiver<Arc<Monitored>>, ConnectError> {
    let (sender, receiver) = watch::channel(Arc::default());
    let requests = kubernetes.requests(&config.server)?;
    if config.creates_definitions {
        tasks.spawn_until_stopped("definitions", definitions::create_missing(requests.clone(), clock.clone()));
    }
    let events = watch::Sender::default();
    tasks.spawn_until_stopped("monitor-events", events::write(events.subscribe(), requests, clock.clone()));
    let source = Source {
        watches: Watches::new(&config, &kubernetes)?,
        references: WatchedReferences::default(),
        jobs: Jobs::new(config.defaults),
        metrics: Metrics::register(registry),
        empty_jobs: EmptyJobs::default(),
        scraper,
        events,
        resource: None,
        config,
        kubernetes,
        clock,
        sender,
        has_published: false,
    };
    tasks.spawn_until_stopped("monitors", source.run(cpu));
    Ok(receiver)
}

struct Source {
    config: Config,
    kubernetes: Kubernetes,
    clock: Clock,
    watches: Watches,
    references: WatchedReferences,
    jobs: Jobs,
    metrics: Metrics,
    scraper: Arc<Scraper>,
    empty_jobs: EmptyJobs,
    events: watch::Sender<BTreeSet<Event>>,
    /// The Prometheus resource, if it is in the API and so can have events.
    resource: Option<Subject>,
    sender: watch::Sender<Arc<Monitored>>,
    has_published: bool,
}

impl Source {
    async fn run(mut self, cpu: CpuPool) {
        let started = self.clock.now();
        let mut unsettled_since = None;
        loop {
            let now = self.clock.now();
            let is_late = |since| now.duration_since(since) > FIRST_READ_LIMIT;
            if self.watches.are_settled() || is_late(started) {
                let monitored;
                (self, monitored) = cpu.run(move || self.translated()).await;
                // With a new reference, an object is invalid until its Secret was read.
                unsettled_since = (!self.references.were_settled()).then(|| unsettled_since.unwrap_or(now));
                if unsettled_since.is_none_or(is_late) {
                    self.events.send_replace(self.events_about(&monitored));
                    self.publish(monitored);
                }
            }
            let mut changes = self.watches.changes(&self.clock);
            changes.extend(self.references.changes());
            changes.push(self.clock.sleep(FILE_INTERVAL).boxed());
            select_all(changes).await;
            self.clock.sleep(SETTLE_TIME).await;
        }
    }

    fn publish(&mut self, monitored: Monitored) {
        let before = self.sender.borrow().clone();
        if std::mem::replace(&mut self.has_published, true) && *before == monitored {
            return;
        }
        for rejected in monitored.rejected.iter().filter(|rejected| !before.rejected.contains(rejected)) {
            let Rejected { object, reason } = rejected;
            tracing::warn!(object, reason, "an object or one of its settings is invalid, and left out");
        }
        self.metrics.set(monitored.scrape_configs.len(), monitored.rejected.len());
        self.sender.send_replace(Arc::new(monitored));
    }

    fn events_about(&self, monitored: &Monitored) -> BTreeSet<Event> {
        let mut subjects = self.watches.subjects();
        if let Some(resource) = &self.resource {
            subjects.extend(["Prometheus", ADDITIONAL_JOBS].map(|name| (name.to_owned(), resource.clone())));
        }
        // The first reason is that of prometheus-operator.
        let invalid = monitored.rejected.iter().map(|problem| ("InvalidConfiguration", problem));
        let all = invalid.chain(monitored.without_targets.iter().map(|problem| ("NoTargets", problem)));
        all.filter_map(|(reason, problem)| {
            Some(Event { subject: subjects.get(&problem.object)?.clone(), reason, message: problem.reason.clone() })
        })
        .collect()
    }

    fn without_targets(&mut self) -> Vec<Rejected> {
        self.empty_jobs.check(&self.scraper, self.clock.now());
        let of_objects = self.empty_jobs.reasons.iter().filter_map(|(job, reason)| {
            Some(Rejected::new(self.jobs.objects.get(job)?, format!("job {job} has no targets: {reason}")))
        });
        of_objects.collect()
    }

    fn translated(mut self) -> (Self, Monitored) {
        let monitored = self.translate();
        (self, monitored)
    }

    fn translate(&mut self) -> Monitored {
        let mut rejected = Vec::new();
        let objects = self.watches.objects(&mut rejected);
        let known = self.references.known();
        let asked = Asked::new(&known);
        let trusted = Options::default();
        let restricted = Options { file_directories: Some(self.config.file_directories.clone()), ..Options::default() };
        self.jobs.begin();
        self.resource = None;
        let mut labels = Labels::empty();
        match self.watches.prometheus.json() {
            Ok(prometheus) => {
                if matches!(self.config.prometheus, PrometheusSource::Api { .. }) {
                    let metadata = Metadata::deserialize(&prometheus["metadata"]).ok();
                    self.resource = metadata.map(|metadata| Subject::of_kind("Prometheus", "v1", &metadata));
                }
                rejected.extend(server_fields::refused_fields(&prometheus));
                let run = |prometheus: Result<Prometheus, Invalid>, objects: &Objects, options: &Options| {
                    translate(&prometheus?, objects, &asked, options)
                };
                let mut add = |translation: Result<Translation, Invalid>, jobs: &mut Jobs| match translation {
                    Ok(translation) => {
                        labels = external_labels(&translation);
                        jobs.add(translation);
                    }
                    Err(invalid) => rejected.push(Rejected::new("Prometheus", invalid.to_string())),
                };
                if let Some(folder) = &self.config.objects {
                    match in_files(folder, &prometheus) {
                        Ok(objects) => add(run(selecting_all(&prometheus), &objects, &trusted), &mut self.jobs),
                        Err(error) => self.jobs.rejected.push(Rejected::new("files", error.to_string())),
                    }
                }
                add(run(Prometheus::from_json(&prometheus), &objects, &restricted), &mut self.jobs);
            }
            Err(error) => rejected.push(Rejected::new("Prometheus", error.to_string())),
        }
        let asked = asked.asked.into_inner();
        if let Err(error) = self.references.set(asked, &self.kubernetes, &self.config.secrets_server) {
            tracing::error!(%error, "cannot watch Secrets and ConfigMaps");
        }
        rejected.append(&mut self.jobs.rejected);
        rejected.sort();
        rejected.dedup();
        let without_targets = self.without_targets();
        Monitored { scrape_configs: self.jobs.configs.clone(), external_labels: labels, rejected, without_targets }
    }
}

/// The objects in a folder. Without a namespace, they are in that of the Prometheus resource.
fn in_files(folder: &std::path::Path, prometheus: &Value) -> Result<Objects, ReadError> {
    let mut objects = Objects::default();
    for mut object in manifests::read_folder(folder)? {
        if object["metadata"]["namespace"].is_null() {
            object["metadata"]["namespace"] = prometheus["metadata"]["namespace"].clone();
        }
        let kind = object["kind"].as_str().unwrap_or_default();
        let name = &object["metadata"]["name"];
        let fail = |source| ReadError::Invalid { object: format!("{kind} {name}"), folder: folder.to_owned(), source };
        match kind {
            ServiceMonitor::KIND => objects.service_monitors.push(Arc::new(Resource::read(&object).map_err(fail)?)),
            PodMonitor::KIND => objects.pod_monitors.push(Arc::new(Resource::read(&object).map_err(fail)?)),
            Probe::KIND => objects.probes.push(Arc::new(Resource::read(&object).map_err(fail)?)),
            monitors::ScrapeConfig::KIND => {
                objects.scrape_configs.push(Arc::new(Resource::read(&object).map_err(fail)?));
            }
            _ => return Err(ReadError::UnknownKind { folder: folder.to_owned(), kind: kind.to_owned() }),
        }
    }
    add_namespaces(&mut objects);
    Ok(objects)
}
