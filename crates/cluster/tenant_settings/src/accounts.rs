//! The CPU time that each tenant has used in this process.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::TenantId;
use parking_lot::Mutex;
use stdx::{Account, Competition};
use telemetry::Registry;

/// The most tenants with accounts of their own, since clients can name any. Further ones share those of [`OVERFLOW`].
const MAX_TENANTS: usize = 20_000;
const OVERFLOW: &str = "__overflow__";

/// What a tenant uses CPU time for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// Queries and other reads. In ingesters, those of rules too.
    Queries,
    /// Receiving pushed samples.
    Pushes,
    /// Evaluating rules.
    Rules,
}

/// The accounts of the tenants that were active lately. They compete while there are several tenants.
#[derive(Debug, Default)]
pub struct Accounts {
    tenants: Mutex<BTreeMap<Box<str>, Entry>>,
    competition: Arc<Competition>,
}

#[derive(Debug)]
struct Entry {
    queries: Account,
    pushes: Account,
    rules: Account,
    idle: Duration,
}

impl Entry {
    fn accounts(&self) -> [(&'static str, &Account); 3] {
        [("queries", &self.queries), ("pushes", &self.pushes), ("rules", &self.rules)]
    }
}

impl Accounts {
    /// An account of a tenant.
    pub fn of(&self, tenant: &TenantId, activity: Activity) -> Account {
        self.with(tenant.as_str(), |entry| match activity {
            Activity::Queries => entry.queries.clone(),
            Activity::Pushes => entry.pushes.clone(),
            Activity::Rules => entry.rules.clone(),
        })
    }

    /// Notes work for a tenant that no account measures.
    pub fn note_active(&self, tenant: &str) {
        self.with(tenant, |_| ());
    }

    /// Whether a tenant was active within its `active_series_idle_timeout`.
    pub fn is_active(&self, tenant: &str) -> bool {
        self.tenants.lock().contains_key(tenant)
    }

    fn with<T>(&self, tenant: &str, read: impl FnOnce(&Entry) -> T) -> T {
        let mut tenants = self.tenants.lock();
        let name = if tenants.len() < MAX_TENANTS || tenants.contains_key(tenant) { tenant } else { OVERFLOW };
        if let Some(entry) = tenants.get_mut(name) {
            entry.idle = Duration::ZERO;
            return read(entry);
        }
        self.competition.set(!tenants.is_empty());
        let [queries, pushes] = [(); 2].map(|()| Account::competing(self.competition.clone()));
        // A ruler has threads for each tenant, and alerts must not wait for idle processors.
        let rules = Account::default();
        read(tenants.entry(name.into()).or_insert(Entry { queries, pushes, rules, idle: Duration::ZERO }))
    }

    /// Notes that time has passed, and removes the tenants that have been idle for longer than their timeout.
    pub(crate) fn age(&self, passed: Duration, timeout: impl Fn(&str) -> Duration) {
        let mut tenants = self.tenants.lock();
        tenants.retain(|tenant, entry| {
            let is_in_use = entry.accounts().iter().any(|(_, account)| account.is_in_use());
            entry.idle = if is_in_use { Duration::ZERO } else { entry.idle + passed };
            entry.idle <= timeout(tenant).max(passed)
        });
        self.competition.set(tenants.len() > 1);
    }

    /// Registers the metric of the CPU time.
    pub fn register(self: &Arc<Self>, registry: &Registry) {
        let accounts = self.clone();
        let help = "CPU time of this process for the queries, pushes and rules of each tenant.";
        registry.register_counted("tenant_cpu_seconds", help, ["tenant", "activity"], move || {
            let mut counted = Vec::new();
            for (tenant, entry) in accounts.tenants.lock().iter() {
                let used = entry.accounts().map(|(activity, account)| (activity, account.cpu_time().as_secs_f64()));
                let used = used.into_iter().filter(|(_, seconds)| *seconds > 0.0);
                counted.extend(used.map(|(activity, seconds)| ([tenant.to_string(), activity.to_owned()], seconds)));
            }
            counted
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tenants_compete_until_all_but_one_are_idle() {
        let accounts = Accounts::default();
        let minute = Duration::from_secs(60);
        let running = accounts.of(&TenantId::default(), Activity::Queries);
        assert!(!running.has_competitors());
        accounts.note_active("other");
        (0..2).for_each(|_| accounts.age(minute, |_| minute * 2));
        assert!(running.has_competitors() && accounts.is_active("other"));
        accounts.age(minute, |_| minute * 2);
        assert!(!running.has_competitors() && !accounts.is_active("other") && accounts.is_active(TenantId::DEFAULT));
    }
}
