//! The Prometheus resource, whose `enforcedNamespaceLabel` restricts PrometheusRule objects.

use std::sync::Arc;

use monitor_watch::{Prometheus, PrometheusWatch};
use stdx::Clock;

/// What is known of the Prometheus resource, which decides whether objects are restricted to their namespaces.
#[derive(Clone, PartialEq)]
pub(super) enum Resource {
    Loading,
    /// The resource has never been read. This is the message for users.
    Unreadable(String),
    Known(Arc<Prometheus>),
}

/// Follows the Prometheus resource. A process without one restricts nothing.
pub(super) struct Enforcing {
    watch: Option<PrometheusWatch>,
    pub(super) resource: Resource,
}

impl Enforcing {
    pub(super) fn new(watch: Option<PrometheusWatch>) -> Self {
        let resource = if watch.is_some() { Resource::Loading } else { Resource::Known(Arc::default()) };
        Self { watch, resource }
    }

    /// Reads the resource, and tells whether it has changed. The last valid one stays in force.
    pub(super) fn updated(self) -> (Self, bool) {
        let resource = match self.watch.as_ref().map_or(Ok(None), PrometheusWatch::current) {
            Ok(Some(prometheus)) => Resource::Known(Arc::new(prometheus)),
            Ok(None) => return (self, false),
            Err(error) if matches!(self.resource, Resource::Known(_)) => {
                tracing::warn!(%error, "PrometheusRule objects keep the last known enforcedNamespaceLabel");
                return (self, false);
            }
            Err(error) => Resource::Unreadable(format!(
                "PrometheusRule objects are left out, because enforcedNamespaceLabel may restrict them, and {error}"
            )),
        };
        let is_changed = resource != self.resource;
        (Self { resource, ..self }, is_changed)
    }

    pub(super) async fn changed(&self, clock: &Clock) {
        match &self.watch {
            Some(watch) => watch.changed(clock).await,
            None => std::future::pending().await,
        }
    }
}
