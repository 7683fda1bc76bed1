//! The watches on monitors and their namespaces.

use std::collections::HashMap;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use kubernetes::{ConnectError, Failure, Kind, Kubernetes, Namespace, Selectors, Watch};
use monitors::{Objects, PodMonitor, Probe, ServiceMonitor};
use stdx::Clock;

use crate::events::Subject;
use crate::prometheus::PrometheusWatch;
use crate::resources::{Found, Resource};
use crate::source::{Config, Rejected};

/// The watches on all objects of each kind.
pub(crate) struct Watches {
    pub(crate) prometheus: PrometheusWatch,
    namespaces: Watch<Namespace>,
    service_monitors: Watch<Found<ServiceMonitor>>,
    pod_monitors: Watch<Found<PodMonitor>>,
    probes: Watch<Found<Probe>>,
    scrape_configs: Watch<Found<monitors::ScrapeConfig>>,
}

impl Watches {
    pub(crate) fn new(config: &Config, kubernetes: &Kubernetes) -> Result<Self, ConnectError> {
        let server = &config.server;
        let all = &Selectors::default();
        Ok(Self {
            prometheus: PrometheusWatch::new(config, kubernetes)?,
            namespaces: kubernetes.watch(server, None, all)?,
            service_monitors: kubernetes.watch(server, None, all)?,
            pod_monitors: kubernetes.watch(server, None, all)?,
            probes: kubernetes.watch(server, None, all)?,
            scrape_configs: kubernetes.watch(server, None, all)?,
        })
    }

    pub(crate) fn are_settled(&self) -> bool {
        self.prometheus.is_settled()
            && self.namespaces.status().is_settled()
            && self.service_monitors.status().is_settled()
            && self.pod_monitors.status().is_settled()
            && self.probes.status().is_settled()
            && self.scrape_configs.status().is_settled()
    }

    /// Futures that complete when one of the objects changes.
    pub(crate) fn changes<'a>(&'a self, clock: &'a Clock) -> Vec<BoxFuture<'a, ()>> {
        vec![
            self.prometheus.changed(clock).boxed(),
            self.namespaces.changed().boxed(),
            self.service_monitors.changed().boxed(),
            self.pod_monitors.changed().boxed(),
            self.probes.changed().boxed(),
            self.scrape_configs.changed().boxed(),
        ]
    }

    /// The current objects. Unreadable ones are added to `rejected`.
    pub(crate) fn objects(&self, rejected: &mut Vec<Rejected>) -> Objects {
        self.namespaces.take_changes();
        let labels = |namespace: Arc<Namespace>| (namespace.metadata.name.clone(), namespace.metadata.labels.clone());
        let mut objects = Objects {
            namespaces: self.namespaces.objects().into_iter().map(labels).collect(),
            service_monitors: readable(&self.service_monitors, rejected),
            pod_monitors: readable(&self.pod_monitors, rejected),
            probes: readable(&self.probes, rejected),
            scrape_configs: readable(&self.scrape_configs, rejected),
        };
        if !self.namespaces.status().is_complete {
            // Without the permission to list namespaces, their labels are unknown.
            add_namespaces(&mut objects);
        }
        objects
    }

    /// The identity of each object, by its name in [`Rejected::object`].
    pub(crate) fn subjects(&self) -> HashMap<String, Subject> {
        let monitors = subjects(&self.service_monitors).chain(subjects(&self.pod_monitors));
        monitors.chain(subjects(&self.probes)).chain(subjects(&self.scrape_configs)).collect()
    }
}

fn subjects<R: Resource>(watch: &Watch<Found<R>>) -> impl Iterator<Item = (String, Subject)> {
    watch.objects().into_iter().map(|found| (name_of(&found), Subject::new::<R>(found.metadata())))
}

fn name_of<R: Resource>(found: &Found<R>) -> String {
    format!("{} {}", R::KIND, found.metadata().key())
}

/// The objects of a watch that have the right types.
fn readable<R: Resource>(watch: &Watch<Found<R>>, rejected: &mut Vec<Rejected>) -> Vec<Arc<R>> {
    watch.take_changes();
    if let Some(failure) = watch.status().failure.filter(Failure::is_forbidden) {
        rejected.push(Rejected::new(R::KIND, failure.to_string()));
    }
    let mut all = Vec::new();
    for found in watch.objects() {
        match &found.resource {
            Ok(resource) => all.push(resource.clone()),
            Err(invalid) => rejected.push(Rejected::new(name_of(&found), invalid.to_string())),
        }
    }
    all
}

/// Adds the missing namespaces of objects, without labels.
pub(crate) fn add_namespaces(objects: &mut Objects) {
    let namespaces = [
        objects.service_monitors.iter().map(|object| object.metadata.namespace.clone()).collect::<Vec<_>>(),
        objects.pod_monitors.iter().map(|object| object.metadata.namespace.clone()).collect(),
        objects.probes.iter().map(|object| object.metadata.namespace.clone()).collect(),
        objects.scrape_configs.iter().map(|object| object.metadata.namespace.clone()).collect(),
    ];
    for namespace in namespaces.into_iter().flatten() {
        objects.namespaces.entry(namespace).or_default();
    }
}
