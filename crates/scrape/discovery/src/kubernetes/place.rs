//! The targets of one namespace, or of all.

use std::collections::BTreeSet;

use ::kubernetes::{ConnectError, Kubernetes, ObjectKey, Selectors, Status, Watch};
use futures::future::{BoxFuture, FutureExt, select_all};

use super::dependents::Dependents;
use super::related::{Related, Watches};
use super::{KubernetesConfig, Role};
use crate::group::TargetGroup;
use crate::metrics::Metrics;

/// The number of groups that are built without a pause for other tasks: about a millisecond.
const BATCH: usize = 32;

/// Builds the target groups of the objects of a role, in one namespace or in all.
pub(super) struct Place<R: Role> {
    objects: Watch<R::Object>,
    related: Watches,
    dependents: Dependents,
    /// The objects whose groups are to be built.
    outdated: BTreeSet<ObjectKey>,
}

impl<R: Role> Place<R> {
    pub(super) fn new(
        config: &KubernetesConfig,
        namespace: Option<&str>,
        kubernetes: &Kubernetes,
    ) -> Result<Self, ConnectError> {
        let selectors: Selectors = config.selectors(R::ROLE);
        Ok(Self {
            objects: kubernetes.watch(&config.api_server, namespace, &selectors)?,
            related: Watches::new::<R>(config, namespace, kubernetes)?,
            dependents: Dependents::default(),
            outdated: BTreeSet::new(),
        })
    }

    /// Waits until there are changes.
    pub(super) fn changed(&self) -> BoxFuture<'_, ()> {
        let own = self.objects.changed().boxed();
        select_all(self.related.changed().chain([own])).map(|_| ()).boxed()
    }

    /// Finds out what has changed, without building anything.
    pub(super) fn take_changes(&mut self, metrics: &Metrics) {
        let changes = self.objects.take_changes();
        metrics.kubernetes_changes(R::NAME, &changes);
        self.outdated.extend(changes.keys);
        for dependency in self.related.take_changes(metrics) {
            self.outdated.extend(self.dependents.of(&dependency).cloned());
        }
    }

    /// Whether all objects are known that targets need.
    fn is_ready(&self) -> bool {
        self.objects.status().is_complete
            && self.related.required().all(|status| status.is_complete)
            && self.related.optional().all(|status| status.is_settled())
    }

    /// Whether there is nothing to wait for: all objects are known, or the server refuses some.
    pub(super) fn is_settled(&self) -> bool {
        let is_refused = |status: Status| !status.is_complete && status.is_settled();
        self.is_ready() || is_refused(self.objects.status()) || self.related.required().any(is_refused)
    }

    /// Builds the groups that are outdated; none before everything is known that they need.
    pub(super) async fn build(&mut self) -> Vec<TargetGroup> {
        if !self.is_ready() {
            return Vec::new();
        }
        let mut groups = Vec::new();
        for (count, key) in std::mem::take(&mut self.outdated).into_iter().enumerate() {
            groups.extend(self.build_group(&key));
            if count % BATCH == BATCH - 1 {
                tokio::task::yield_now().await;
            }
        }
        groups
    }

    /// Builds the group of an object; `None` if the last one stays.
    fn build_group(&mut self, key: &ObjectKey) -> Option<TargetGroup> {
        let source = R::source(key);
        let Some(object) = self.objects.get(key) else {
            self.dependents.set(key, Vec::new());
            return Some(TargetGroup::gone(source));
        };
        let mut related = Related::new(&self.related);
        let found = R::targets(&object, &mut related);
        let uses = related.into_uses();
        self.dependents.set(key, uses);
        found.map(|found| TargetGroup { source, targets: found.targets, labels: found.labels })
    }
}
