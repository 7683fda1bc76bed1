//! The notifier.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use http_client::{HttpClient, HttpClientConfig, HttpError, Transport};
use model::{Labels, LabelsBuilder, TenantId};
use parking_lot::Mutex;
use stdx::{Clock, Tasks};
use telemetry::Registry;

use crate::alert::{Alert, relabelled};
use crate::alertmanagers::Alertmanagers;
use crate::metrics::Metrics;
use crate::request::Endpoint;
use crate::sender::{Connection, Sender};
use crate::settings::{AlertmanagerSet, Settings};

/// The label that tells the alerts of tenants apart in Alertmanagers that they share.
pub const TENANT_LABEL: &str = "__tenant_id__";

/// The client settings of a set of Alertmanagers are invalid.
#[derive(Debug, thiserror::Error)]
#[error("alertmanagers of {set}: {source}")]
pub struct InvalidClient {
    set: String,
    source: HttpError,
}

/// Sends alerts to Alertmanagers. Cheap to clone; clones share the queues.
///
/// Each Alertmanager has a queue and a task of its own, so that a slow one delays no other.
#[derive(Clone)]
pub struct Notifier(Arc<Shared>);

struct Shared {
    clock: Clock,
    metrics: Metrics,
    tasks: Tasks,
    /// `None` for the network.
    transport: Option<Arc<dyn Transport>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    settings: Settings,
    sets: Vec<Discovered>,
    /// The senders of removed Alertmanagers, which end once their queues are empty.
    leaving: Vec<Arc<Sender>>,
    is_stopping: bool,
    /// Rises with each change of the settings or of the Alertmanagers.
    version: u64,
    /// The value of [`TENANT_LABEL`] in all alerts; `None`: they don't get it.
    tenant: Option<TenantId>,
}

/// A set with its Alertmanagers.
struct Discovered {
    set: AlertmanagerSet,
    client: HttpClient,
    targets: Vec<Labels>,
    alertmanagers: Alertmanagers,
    /// One for each active Alertmanager.
    senders: Vec<Arc<Sender>>,
}

impl Notifier {
    /// A notifier without Alertmanagers. Its tasks stop with those of `tasks`.
    pub fn new(clock: Clock, registry: &Registry, tasks: &Tasks) -> Self {
        Self::create(clock, registry, tasks, None)
    }

    /// A notifier that sends its requests through `transport` instead of the network.
    pub fn with_transport(clock: Clock, registry: &Registry, tasks: &Tasks, transport: Arc<dyn Transport>) -> Self {
        Self::create(clock, registry, tasks, Some(transport))
    }

    fn create(clock: Clock, registry: &Registry, tasks: &Tasks, transport: Option<Arc<dyn Transport>>) -> Self {
        let metrics = Metrics::register(registry);
        let tasks = tasks.child();
        Self(Arc::new(Shared { clock, metrics, tasks, transport, state: Mutex::default() }))
    }

    /// A notifier without Alertmanagers for the queues of a tenant. It stops with this one.
    pub(crate) fn for_tenant(&self, tenant: &TenantId) -> Self {
        let Shared { clock, metrics, tasks, transport, .. } = &*self.0;
        let metrics = metrics.of_tenant(tenant);
        let tasks = tasks.child();
        Self(Arc::new(Shared {
            clock: clock.clone(),
            metrics,
            tasks,
            transport: transport.clone(),
            state: Mutex::default(),
        }))
    }

    pub(crate) fn clock(&self) -> &Clock {
        &self.0.clock
    }

    pub(crate) fn version(&self) -> u64 {
        self.0.state.lock().version
    }

    pub(crate) fn settings(&self) -> Settings {
        self.0.state.lock().settings.clone()
    }

    /// Takes the settings, the clients and the Alertmanagers of another notifier. Alerts get the label of a tenant.
    pub(crate) fn copy(&self, other: &Self, tenant: &TenantId) {
        let copy = |from: &Discovered| Discovered {
            set: from.set.clone(),
            client: from.client.clone(),
            targets: Vec::new(),
            alertmanagers: from.alertmanagers.clone(),
            senders: Vec::new(),
        };
        let (settings, sets) = {
            let other = other.0.state.lock();
            (other.settings.clone(), other.sets.iter().map(copy).collect())
        };
        let mut state = self.0.state.lock();
        let before = std::mem::replace(&mut state.sets, sets);
        state.leaving.extend(before.into_iter().flat_map(|removed| removed.senders));
        state.settings = settings;
        state.tenant = Some(tenant.clone());
        self.update_senders(&mut state);
    }

    /// Removes all Alertmanagers. What is queued for them is still sent.
    pub(crate) fn clear(&self) {
        let mut state = self.0.state.lock();
        let before = std::mem::take(&mut state.sets);
        state.leaving.extend(before.into_iter().flat_map(|removed| removed.senders));
        self.update_senders(&mut state);
    }

    /// Replaces the settings. The targets of a set are kept by its name, and the queues of Alertmanagers by their URL. Must be
    /// called before [`Self::set_targets`] for new sets, and within a runtime.
    ///
    /// # Errors
    /// If the client settings of a set are invalid. Nothing is changed then.
    pub fn apply(&self, settings: Settings, sets: Vec<AlertmanagerSet>) -> Result<(), InvalidClient> {
        let mut state = self.0.state.lock();
        let mut clients = Vec::new();
        for set in &sets {
            // A client with the same settings has open connections and tokens.
            let known = state.sets.iter().find(|known| known.set.client == set.client);
            let client = known.map_or_else(|| self.0.client(&set.client), |known| Ok(known.client.clone()));
            clients.push(client.map_err(|source| InvalidClient { set: set.name.clone(), source })?);
        }
        let mut before = std::mem::take(&mut state.sets);
        for (set, client) in sets.into_iter().zip(clients) {
            let known = before.iter_mut().find(|known| known.set.name == set.name);
            let (targets, senders) = known.map_or_else(Default::default, |known| {
                (std::mem::take(&mut known.targets), std::mem::take(&mut known.senders))
            });
            let alertmanagers = Alertmanagers::of_targets(&set, &targets);
            state.sets.push(Discovered { set, client, targets, alertmanagers, senders });
        }
        state.leaving.extend(before.into_iter().flat_map(|removed| removed.senders));
        self.0.metrics.queue_capacity.set(settings.queue_capacity as i64);
        state.settings = settings;
        self.update_senders(&mut state);
        Ok(())
    }

    /// Replaces the discovered targets of a set: label sets with `__address__` and `__meta_*`. Must be called within a runtime.
    pub fn set_targets(&self, set: &str, targets: Vec<Labels>) {
        let mut state = self.0.state.lock();
        let Some(known) = state.sets.iter_mut().find(|known| known.set.name == set) else {
            tracing::warn!(group = set, "ignored discovered Alertmanagers of an unknown group");
            return;
        };
        known.alertmanagers = Alertmanagers::of_targets(&known.set, &targets);
        known.targets = targets;
        self.update_senders(&mut state);
    }

    /// Queues alerts for each Alertmanager. Never blocks.
    pub fn send(&self, alerts: Vec<Alert>) {
        let state = self.0.state.lock();
        if state.is_stopping {
            return;
        }
        let settings = &state.settings;
        let mut alerts = alerts.into_iter().map(Arc::new).collect::<Vec<_>>();
        label_with_tenant(&mut alerts, state.tenant.as_ref());
        let alerts = relabelled(alerts, &settings.external_labels, &settings.alert_relabel);
        for discovered in state.sets.iter().filter(|discovered| !discovered.senders.is_empty()) {
            let mut alerts = relabelled(alerts.clone(), &Labels::empty(), &discovered.set.alert_relabel);
            // Access control relies on the label, and a rule such as `labeldrop` of `__.*` removes it.
            label_with_tenant(&mut alerts, state.tenant.as_ref());
            discovered.senders.iter().for_each(|sender| sender.push(&alerts, settings.queue_capacity));
        }
    }

    /// The URLs to which alerts are posted, and those that relabelling dropped.
    pub fn alertmanagers(&self) -> Alertmanagers {
        let state = self.0.state.lock();
        let mut all = Alertmanagers::default();
        for Discovered { alertmanagers, .. } in &state.sets {
            all.active.extend_from_slice(&alertmanagers.active);
            all.dropped.extend_from_slice(&alertmanagers.dropped);
        }
        all
    }

    /// Why Alertmanagers did not accept the last alerts that were sent to them.
    pub fn problems(&self) -> Vec<String> {
        self.0.state.lock().sets.iter().flat_map(|set| &set.senders).filter_map(|sender| sender.problem()).collect()
    }

    /// Delivers what is queued, for at most `limit`, and stops. Remaining alerts are dropped and counted.
    ///
    /// All that send alerts must have stopped before.
    pub async fn drain(&self, limit: Duration) {
        let senders: Vec<_> = {
            let mut state = self.0.state.lock();
            state.is_stopping = true;
            let active = state.sets.iter().flat_map(|discovered| &discovered.senders);
            active.chain(&state.leaving).cloned().collect()
        };
        senders.iter().for_each(|sender| sender.close());
        self.0.clock.timeout(limit, self.0.tasks.wait()).await;
        self.0.tasks.stop();
        self.0.tasks.wait().await;
        let alerts: usize = senders.iter().map(|sender| sender.abandon()).sum();
        if alerts > 0 {
            tracing::warn!(alerts, "timed out delivering alerts");
        }
    }

    /// Starts and ends senders, so that there is one for each active Alertmanager.
    fn update_senders(&self, state: &mut State) {
        if state.is_stopping {
            return;
        }
        state.version += 1;
        let mut known = Vec::new();
        state.sets.iter_mut().for_each(|discovered| known.append(&mut discovered.senders));
        known.append(&mut state.leaving);
        let mut active_count = 0;
        for Discovered { set, client, alertmanagers, senders, .. } in &mut state.sets {
            let batch_size = state.settings.batch_size.max(1);
            let connection = Connection { client: client.clone(), timeout: set.timeout, batch_size };
            for url in &alertmanagers.active {
                let kept = known.iter().position(|sender| sender.url == *url).map(|at| known.remove(at));
                if let Some(sender) = &kept {
                    sender.open(connection.clone());
                }
                senders.push(kept.unwrap_or_else(|| self.start(url, connection.clone())));
            }
            active_count += senders.len();
        }
        known.iter().for_each(|sender| sender.close());
        state.leaving = known;
        self.0.metrics.alertmanagers.set(active_count as i64);
    }

    /// The active Alertmanagers.
    pub fn endpoints(&self) -> Vec<Endpoint> {
        let state = self.0.state.lock();
        let endpoint = |found: &Discovered, url: &String| Endpoint {
            url: url.clone(),
            client: found.client.clone(),
            timeout: found.set.timeout,
            external_labels: state.settings.external_labels.clone(),
            relabel: [&state.settings.alert_relabel[..], &found.set.alert_relabel].concat(),
        };
        state
            .sets
            .iter()
            .flat_map(|found| found.alertmanagers.active.iter().map(move |url| endpoint(found, url)))
            .collect()
    }

    fn start(&self, url: &str, connection: Connection) -> Arc<Sender> {
        let shared = self.0.clone();
        let sender = Sender::new(url.to_owned(), connection, shared.clock.clone(), shared.metrics.of(url));
        let sender = Arc::new(sender);
        let running = sender.clone();
        self.0.tasks.spawn_until_stopped("alertmanager", async move {
            loop {
                running.run().await;
                if shared.remove(&running) {
                    return;
                }
            }
        });
        sender
    }
}

impl Shared {
    fn client(&self, config: &HttpClientConfig) -> Result<HttpClient, HttpError> {
        match &self.transport {
            Some(transport) => Ok(HttpClient::with_transport(config.clone(), self.clock.clone(), transport.clone())),
            None => HttpClient::new(config.clone(), self.clock.clone()),
        }
    }

    /// Forgets a sender that has ended. False if its Alertmanager was discovered again in the meantime.
    fn remove(&self, ended: &Arc<Sender>) -> bool {
        let mut state = self.state.lock();
        if !ended.has_ended() {
            return false;
        }
        state.leaving.retain(|sender| !Arc::ptr_eq(sender, ended));
        let active = state.sets.iter().flat_map(|discovered| &discovered.senders);
        // Another set may have an Alertmanager with the same URL. During shutdown, this one is still in its set, so that the
        // last scrape sees its metrics.
        if !active.chain(&state.leaving).any(|sender| sender.url == ended.url) {
            self.metrics.remove(&ended.url);
        }
        true
    }
}

impl fmt::Debug for Notifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Notifier").field("alertmanagers", &self.alertmanagers()).finish_non_exhaustive()
    }
}

fn label_with_tenant(alerts: &mut [Arc<Alert>], tenant: Option<&TenantId>) {
    let Some(tenant) = tenant.map(TenantId::as_str) else { return };
    for alert in alerts.iter_mut().filter(|alert| alert.labels.value(TENANT_LABEL) != tenant) {
        Arc::make_mut(alert).labels = LabelsBuilder::from(&alert.labels).set(TENANT_LABEL, tenant).build();
    }
}
