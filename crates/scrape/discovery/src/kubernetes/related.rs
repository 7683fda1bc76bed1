//! The objects that targets get labels from.

use std::collections::BTreeSet;
use std::sync::Arc;

use ::kubernetes::{ConnectError, Kind, Kubernetes, Namespace, ObjectKey, Selectors, Status, Watch};
use futures::future::{BoxFuture, FutureExt};

use super::dependents::{Dependency, RelatedKind};
use super::labels::LabelList;
use super::objects::{Job, Node, Pod, ReplicaSet, Service};
use super::{AttachMetadata, KubernetesConfig, KubernetesRole, Role};
use crate::metrics::Metrics;

/// The watches of related objects, as far as the settings need them.
pub(super) struct Watches {
    pods: Option<Watch<Pod>>,
    services: Option<Watch<Service>>,
    nodes: Option<Watch<Node>>,
    namespaces: Option<Watch<Namespace>>,
    replica_sets: Option<Watch<ReplicaSet>>,
    jobs: Option<Watch<Job>>,
    attach: AttachMetadata,
}

impl Watches {
    /// The watches that a role needs for the objects of a namespace, or of all.
    pub(super) fn new<R: Role>(
        config: &KubernetesConfig,
        namespace: Option<&str>,
        kubernetes: &Kubernetes,
    ) -> Result<Self, ConnectError> {
        let attach = config.attach_metadata;
        let open = Opener { kubernetes, config, namespace };
        let has_nodes = attach.node && R::HAS_POD_LABELS;
        Ok(Self {
            pods: open.watch(R::REFERS_TO_PODS, Some(KubernetesRole::Pod))?,
            services: open.watch(R::REFERS_TO_PODS, Some(KubernetesRole::Service))?,
            nodes: open.watch(has_nodes, Some(KubernetesRole::Node))?,
            namespaces: open.watch(attach.namespace && R::Object::IS_NAMESPACED, None)?,
            replica_sets: open.watch(attach.deployment && R::HAS_POD_LABELS, None)?,
            jobs: open.watch(attach.cronjob && R::HAS_POD_LABELS, None)?,
            attach,
        })
    }

    /// Waits until any of the objects has changed.
    pub(super) fn changed(&self) -> impl Iterator<Item = BoxFuture<'_, ()>> {
        [
            self.pods.as_ref().map(|watch| watch.changed().boxed()),
            self.services.as_ref().map(|watch| watch.changed().boxed()),
            self.nodes.as_ref().map(|watch| watch.changed().boxed()),
            self.namespaces.as_ref().map(|watch| watch.changed().boxed()),
            self.replica_sets.as_ref().map(|watch| watch.changed().boxed()),
            self.jobs.as_ref().map(|watch| watch.changed().boxed()),
        ]
        .into_iter()
        .flatten()
    }

    /// The objects that have changed since the last call.
    pub(super) fn take_changes(&self, metrics: &Metrics) -> Vec<Dependency> {
        let mut changed = Vec::new();
        let mut add = |kind, keys: BTreeSet<ObjectKey>| changed.extend(keys.into_iter().map(|key| (kind, key)));
        if let Some(pods) = &self.pods {
            let changes = pods.take_changes();
            metrics.kubernetes_events("pod", "update", changes.changed);
            add(RelatedKind::Pod, changes.keys);
        }
        if let Some(services) = &self.services {
            let changes = services.take_changes();
            metrics.kubernetes_changes("service", &changes);
            add(RelatedKind::Service, changes.keys);
        }
        let others = [
            (RelatedKind::Node, self.nodes.as_ref().map(Watch::take_changes)),
            (RelatedKind::Namespace, self.namespaces.as_ref().map(Watch::take_changes)),
            (RelatedKind::ReplicaSet, self.replica_sets.as_ref().map(Watch::take_changes)),
            (RelatedKind::Job, self.jobs.as_ref().map(Watch::take_changes)),
        ];
        for (kind, changes) in others {
            add(kind, changes.unwrap_or_default().keys);
        }
        changed
    }

    /// The states of the watches without which targets would be wrong.
    pub(super) fn required(&self) -> impl Iterator<Item = Status> {
        let pods = self.pods.as_ref().map(Watch::status);
        let services = self.services.as_ref().map(Watch::status);
        let nodes = self.nodes.as_ref().map(Watch::status);
        let namespaces = self.namespaces.as_ref().map(Watch::status);
        [pods, services, nodes, namespaces].into_iter().flatten()
    }

    /// The states of the watches that only add the name of a deployment or cron job.
    pub(super) fn optional(&self) -> impl Iterator<Item = Status> {
        [self.replica_sets.as_ref().map(Watch::status), self.jobs.as_ref().map(Watch::status)].into_iter().flatten()
    }
}

struct Opener<'a> {
    kubernetes: &'a Kubernetes,
    config: &'a KubernetesConfig,
    namespace: Option<&'a str>,
}

impl Opener<'_> {
    /// A watch if it is needed, with the selectors of a role.
    fn watch<T: Kind>(&self, is_needed: bool, role: Option<KubernetesRole>) -> Result<Option<Watch<T>>, ConnectError> {
        if !is_needed {
            return Ok(None);
        }
        let selectors = role.map_or_else(Selectors::default, |role| self.config.selectors(role));
        self.kubernetes.watch(&self.config.api_server, self.namespace, &selectors).map(Some)
    }
}

/// Related objects for one target group. Remembers which ones were asked for, whether they exist or not.
pub(super) struct Related<'a> {
    watches: &'a Watches,
    uses: Vec<Dependency>,
}

impl<'a> Related<'a> {
    pub(super) fn new(watches: &'a Watches) -> Self {
        Self { watches, uses: Vec::new() }
    }

    /// The objects that were asked for.
    pub(super) fn into_uses(self) -> Vec<Dependency> {
        self.uses
    }

    fn get<T: Kind>(&mut self, kind: RelatedKind, watch: Option<&Watch<T>>, key: ObjectKey) -> Option<Arc<T>> {
        let object = watch?.get(&key);
        let dependency = (kind, key);
        // The endpoints of a slice often have the same node.
        if self.uses.last() != Some(&dependency) {
            self.uses.push(dependency);
        }
        object
    }

    pub(super) fn pod(&mut self, namespace: &str, name: &str) -> Option<Arc<Pod>> {
        self.get(RelatedKind::Pod, self.watches.pods.as_ref(), ObjectKey::new(namespace, name))
    }

    pub(super) fn service(&mut self, namespace: &str, name: &str) -> Option<Arc<Service>> {
        self.get(RelatedKind::Service, self.watches.services.as_ref(), ObjectKey::new(namespace, name))
    }

    /// Whether the node's metadata are wanted, and the node is not selected.
    pub(super) fn is_node_excluded(&mut self, name: &str) -> bool {
        let nodes = self.watches.nodes.as_ref();
        nodes.is_some() && self.get(RelatedKind::Node, nodes, ObjectKey::new("", name)).is_none()
    }

    /// Adds the labels of a node if they are wanted.
    pub(super) fn add_node(&mut self, name: &str, labels: &mut LabelList) {
        if let Some(node) = self.get(RelatedKind::Node, self.watches.nodes.as_ref(), ObjectKey::new("", name)) {
            labels.set_metadata("node", &node.metadata);
        }
    }

    /// Adds the labels of a namespace if they are wanted.
    pub(super) fn add_namespace(&mut self, name: &str, labels: &mut LabelList) {
        let key = ObjectKey::new("", name);
        if let Some(namespace) = self.get(RelatedKind::Namespace, self.watches.namespaces.as_ref(), key) {
            labels.set_maps("namespace", &namespace.metadata);
        }
    }

    /// Adds the names of the deployment, job and cron job of a pod if they are wanted.
    pub(super) fn add_owners(&mut self, pod: &Pod, labels: &mut LabelList) {
        let Some(owner) = pod.metadata.controller() else { return };
        let key = ObjectKey::new(&pod.metadata.namespace, &owner.name);
        match owner.kind.as_str() {
            "ReplicaSet" => {
                let set = self.get(RelatedKind::ReplicaSet, self.watches.replica_sets.as_ref(), key);
                let deployment = set.as_ref().and_then(|set| set.metadata.controller());
                let deployment = deployment.filter(|owner| owner.kind == "Deployment");
                labels.set_some("pod_deployment_name", deployment.map(|owner| &owner.name));
            }
            "Job" => {
                if self.watches.attach.job {
                    labels.set("pod_job_name", &owner.name);
                }
                let job = self.get(RelatedKind::Job, self.watches.jobs.as_ref(), key);
                let cron_job = job.as_ref().and_then(|job| job.metadata.controller());
                let cron_job = cron_job.filter(|owner| owner.kind == "CronJob");
                labels.set_some("pod_cronjob_name", cron_job.map(|owner| &owner.name));
            }
            _ => {}
        }
    }
}
