//! The mechanism: target groups of all namespaces.

use std::collections::BTreeSet;
use std::time::Duration;

use ::kubernetes::{ApiServer, Kind, Kubernetes};
use futures::FutureExt;
use futures::future::{BoxFuture, select_all};
use stdx::Clock;

use super::place::Place;
use super::{KubernetesConfig, Role};
use crate::discoverer::{Context, Mechanism};
use crate::error::BuildError;
use crate::metrics::Metrics;
use crate::updates::Updates;

/// How long to wait for further changes after the first: a roll-out changes each pod, and with it its endpoints, several times.
const SETTLE_TIME: Duration = Duration::from_millis(250);
/// The minimum time between two updates. Endpoints with many pods are built again for each change of any of these, and the scrape
/// pool receives groups every five seconds at most.
const MIN_INTERVAL: Duration = Duration::from_secs(1);

/// Finds the targets of one role.
pub(super) struct Finder<R: Role> {
    places: Vec<Place<R>>,
    clock: Clock,
    metrics: Metrics,
}

impl<R: Role> Finder<R> {
    /// The watches begin here and not when the mechanism runs: so they go on when a mechanism replaces one that used them.
    pub(super) fn new(config: &KubernetesConfig, context: &Context) -> Result<Self, BuildError> {
        let mut namespaces: BTreeSet<String> = config.namespaces.iter().cloned().collect();
        if config.own_namespace {
            namespaces.insert(own_namespace(&config.api_server, &context.kubernetes)?);
        }
        let place = |namespace: Option<&str>| Place::new(config, namespace, &context.kubernetes);
        let places = if namespaces.is_empty() || !R::Object::IS_NAMESPACED {
            vec![place(None)?]
        } else {
            namespaces.iter().map(|namespace| place(Some(namespace))).collect::<Result<_, _>>()?
        };
        Ok(Self { places, clock: context.clock.clone(), metrics: context.metrics.clone() })
    }

    async fn find(mut self, updates: Updates) {
        let mut has_sent = false;
        loop {
            select_all(self.places.iter().map(Place::changed)).await;
            self.clock.sleep(SETTLE_TIME).await;
            self.places.iter_mut().for_each(|place| place.take_changes(&self.metrics));
            // The first groups are sent together, because they count as complete. A namespace that the server refuses has none.
            if !has_sent && !self.places.iter().all(Place::is_settled) {
                continue;
            }
            let mut groups = Vec::new();
            for place in &mut self.places {
                groups.extend(place.build().await);
            }
            if !groups.is_empty() || !has_sent {
                has_sent = true;
                updates.send(groups);
                self.clock.sleep(MIN_INTERVAL).await;
            }
        }
    }
}

impl<R: Role> Mechanism for Finder<R> {
    fn run(self: Box<Self>, updates: Updates) -> BoxFuture<'static, ()> {
        self.find(updates).boxed()
    }
}

fn own_namespace(server: &ApiServer, kubernetes: &Kubernetes) -> Result<String, BuildError> {
    let account = kubernetes.service_account().filter(|_| *server == ApiServer::InCluster);
    let account = account.ok_or(BuildError::NoOwnNamespace)?;
    account.namespace().map_err(BuildError::OwnNamespace)
}
