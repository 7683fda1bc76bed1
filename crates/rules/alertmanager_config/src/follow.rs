//! Follows the objects of a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use kubernetes::{ApiServer, ConnectError, Failure, Kubernetes, Namespace, ObjectKey, Requests, Selectors, Watch};
use monitor_watch::{AlertmanagerConfig, Event, write_events};
use serde_json::json;
use stdx::{Clock, Tasks, error_chain};
use tokio::sync::watch;

use crate::base::Base;
use crate::loader::{LoadError, Loader, Parts, Refusals};
use crate::part::Part;
use crate::references::References;
use crate::settings::Settings;

/// How often Secrets and the base are read. A watch of Secrets would need the right to list them all.
const INTERVAL: Duration = Duration::from_secs(30);
/// The shortest time between two rounds.
const PAUSE: Duration = Duration::from_secs(2);
/// The length of a message that fits into an event.
const MESSAGE_CHARS: usize = 1000;

/// Why a round has failed. Alertmanager keeps its configuration.
#[derive(Debug, thiserror::Error)]
enum RoundError {
    #[error("read a Secret or ConfigMap")]
    Reference(#[from] Failure),
    #[error(transparent)]
    Load(#[from] LoadError),
}

/// Keeps an Alertmanager's configuration current, and an event for each invalid object.
///
/// # Errors
/// If the process does not run in a pod. Other failures are logged, and tried again.
pub async fn follow(
    settings: &Settings,
    base_folder: &Path,
    loader: Loader,
    kubernetes: &Kubernetes,
    tasks: &Tasks,
    clock: &Clock,
) -> Result<Infallible, ConnectError> {
    let server = &ApiServer::InCluster;
    let labelled = |label: &str| Selectors { label: label.to_owned(), ..Selectors::default() };
    let mut follower = Follower {
        settings,
        base_folder,
        loader,
        requests: kubernetes.requests(server)?,
        selected: kubernetes.watch(server, None, &labelled(&settings.selector))?,
        local: kubernetes.watch(server, Some(&settings.namespace), &Selectors::default())?,
        namespaces: kubernetes.watch(server, None, &labelled(&settings.namespace_selector))?,
        offered: None,
        refusals: Refusals::default(),
    };
    let (events, receiver) = watch::channel(BTreeSet::new());
    tasks.spawn_until_stopped("events", write_events(receiver, follower.requests.clone(), clock.clone()));
    loop {
        if follower.is_settled() {
            match follower.round().await {
                Ok(current) => {
                    for Event { subject, message, .. } in current.difference(&events.borrow()) {
                        tracing::warn!(?subject, reason = message, "an AlertmanagerConfig is left out");
                    }
                    events.send_replace(current);
                    clock.timeout(INTERVAL, follower.changed()).await;
                }
                Err(error) => tracing::warn!(error = error_chain(&error), "cannot update Alertmanager, trying again"),
            }
        }
        clock.sleep(PAUSE).await;
    }
}

struct Follower<'a> {
    settings: &'a Settings,
    base_folder: &'a Path,
    loader: Loader,
    requests: Requests,
    selected: Watch<AlertmanagerConfig>,
    /// The objects in Alertmanager's namespace. That of `alertmanagerConfiguration` need not match the selectors.
    local: Watch<AlertmanagerConfig>,
    namespaces: Watch<Namespace>,
    /// The configuration that `refusals` are about.
    offered: Option<(Base, Parts)>,
    refusals: Refusals,
}

/// Why objects are left out.
type Reasons = BTreeMap<ObjectKey, String>;

impl Follower<'_> {
    fn is_settled(&self) -> bool {
        self.selected.status().is_settled() && self.local.status().is_settled() && self.namespaces.status().is_settled()
    }

    async fn changed(&self) {
        tokio::select! {
            () = self.selected.changed() => {}
            () = self.local.changed() => {}
            () = self.namespaces.changed() => {}
        }
    }

    async fn round(&mut self) -> Result<BTreeSet<Event>, RoundError> {
        self.selected.take_changes();
        self.local.take_changes();
        self.namespaces.take_changes();
        let mut references = References::default();
        let mut reasons = Reasons::new();
        let base = self.base(&mut references, &mut reasons).await?;
        let base = base.unwrap_or_else(|| self.loader.base().clone());
        let parts = self.parts(&mut references, &mut reasons).await?;
        let wanted = (base, parts);
        if self.offered.as_ref() != Some(&wanted) {
            self.offered = None;
            self.refusals = self.loader.load(&wanted.0, &wanted.1).await?;
            tracing::info!(objects = wanted.1.len() - self.refusals.parts.len(), "reloaded Alertmanager");
            self.offered = Some(wanted);
        }
        if self.refusals.base.is_some() {
            tracing::error!("Alertmanager refuses the base configuration and keeps the previous one: see its log");
        }
        let of_root = self.root_key().zip(self.refusals.base.clone());
        for (key, message) in self.refusals.parts.clone().into_iter().chain(of_root) {
            let message = references.redact(key.namespace(), &message);
            reasons.insert(key, format!("Alertmanager refuses it: {message}"));
        }
        Ok(reasons.iter().filter_map(|(key, reason)| self.event(key, reason)).collect())
    }

    /// `None` if it is missing or invalid.
    async fn base(&self, references: &mut References, reasons: &mut Reasons) -> Result<Option<Base>, Failure> {
        let Some((root, key)) = self.settings.root.as_ref().zip(self.root_key()) else {
            let read = Base::read(self.base_folder);
            if let Err(error) = &read {
                tracing::error!(error = error_chain(error), "the previous base configuration stays");
            }
            return Ok(read.ok());
        };
        let Some(object) = self.local.get(&key) else {
            tracing::error!(%key, "the object of alertmanagerConfiguration does not exist");
            return Ok(None);
        };
        references.fetch(&self.requests, key.namespace(), &json!([object.spec, root.global, root.templates])).await?;
        let base = Base::of_object(root, &object.spec, self.settings, references);
        if let Err(invalid) = &base {
            reasons.insert(key, invalid.to_string());
        }
        Ok(base.ok())
    }

    async fn parts(&self, references: &mut References, reasons: &mut Reasons) -> Result<Parts, Failure> {
        let mut parts = Parts::new();
        for object in self.selected.objects() {
            let key = object.metadata.key();
            if self.namespaces.get(key.namespace()).is_none() || self.root_key().as_ref() == Some(&key) {
                continue;
            }
            references.fetch(&self.requests, key.namespace(), &object.spec).await?;
            match Part::new(&key, &object.spec, self.settings, references) {
                Ok(part) => {
                    parts.insert(key, part);
                }
                Err(invalid) => {
                    reasons.insert(key, invalid.to_string());
                }
            }
        }
        Ok(parts)
    }

    fn root_key(&self) -> Option<ObjectKey> {
        self.settings.root.as_ref().map(|root| ObjectKey::new(&self.settings.namespace, &root.name))
    }

    /// `None` if the object was deleted meanwhile.
    fn event(&self, key: &ObjectKey, reason: &str) -> Option<Event> {
        let object: Arc<AlertmanagerConfig> = self.selected.get(key).or_else(|| self.local.get(key))?;
        Some(Event {
            subject: object.subject(),
            reason: "InvalidConfiguration",
            message: reason.chars().take(MESSAGE_CHARS).collect(),
        })
    }
}
