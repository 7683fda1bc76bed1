//! The tasks that renew and schedule silences, for each tenant that has Alertmanagers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alertmanager::{Schedules, renew_silences};
use model::TenantId;
use notifier::{Notifier, Notifiers};
use parking_lot::Mutex;
use shared_state::SharedState;
use stdx::{Clock, Rng, Tasks};

use crate::process::Process;

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Silences {
    notifiers: Notifiers,
    state: SharedState,
    /// How often silences are renewed; `None`: never.
    renewal_interval: Option<Duration>,
    clock: Clock,
    rng: Rng,
    tasks: Tasks,
    /// The tasks of each tenant, and whether they use Alertmanagers of its settings.
    running: Arc<Mutex<BTreeMap<TenantId, (Tasks, bool)>>>,
}

impl Silences {
    pub(super) fn new(process: &Process, notifiers: Notifiers, state: SharedState) -> Self {
        let rules = &process.flags.rules;
        Self {
            notifiers,
            state,
            renewal_interval: rules.renews_silences.then_some(rules.resend_delay),
            clock: process.clock.clone(),
            rng: process.rng.fork(),
            tasks: process.tasks.clone(),
            running: Arc::default(),
        }
    }

    /// The schedules of a tenant, for its Alertmanagers.
    pub(crate) fn schedules(&self, tenant: &TenantId, notifier: Notifier) -> Schedules {
        Schedules::new(self.state.clone(), tenant.clone(), notifier, self.clock.clone())
    }

    /// Makes the tasks of a tenant use the Alertmanagers that it has.
    pub(super) fn start(&self, tenant: &TenantId) {
        let has_urls = self.notifiers.has_urls(tenant);
        if self.running.lock().get(tenant).is_some_and(|(_, known)| *known == has_urls) {
            return;
        }
        self.stop(tenant);
        let Some(notifier) = self.notifiers.own(tenant) else { return };
        let tasks = self.tasks.child();
        if let Some(interval) = self.renewal_interval {
            tasks.spawn_until_stopped("silences", renew_silences(notifier.clone(), self.clock.clone(), interval));
        }
        tasks.spawn_until_stopped("silence-schedules", self.schedules(tenant, notifier).run(self.rng.fork()));
        self.running.lock().insert(tenant.clone(), (tasks, has_urls));
    }

    pub(super) fn stop(&self, tenant: &TenantId) {
        if let Some((tasks, _)) = self.running.lock().remove(tenant) {
            tasks.stop();
        }
    }
}
