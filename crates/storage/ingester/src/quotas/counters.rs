//! The counters of each tenant in the shards that this node leads.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use telemetry::Registry;

/// The counters of the tenants that were active lately.
pub(super) struct Counters(Arc<Mutex<BTreeMap<String, Counts>>>);

#[derive(Default)]
pub(super) struct Counts {
    pub(super) stored_samples: u64,
    /// By the setting of the limit.
    pub(super) refused_series: BTreeMap<String, u64>,
    pub(super) rate_limited_pushes: u64,
    pub(super) rate_limited_scrapes: u64,
}

impl Counters {
    pub(super) fn register(registry: &Registry) -> Self {
        let all = Arc::<Mutex<BTreeMap<String, Counts>>>::default();
        let register = |name, help, value: fn(&Counts) -> u64| {
            let all = all.clone();
            registry.register_counted(name, help, ["tenant"], move || {
                let values = |(tenant, counts): (&String, &Counts)| ([tenant.clone()], value(counts) as f64);
                all.lock().iter().map(values).filter(|(_, value)| *value > 0.0).collect()
            });
        };
        let help = "Samples of each tenant that the shards which this node leads have stored.";
        register("tenant_stored_samples", help, |counts| counts.stored_samples);
        let help = "Pushes that this node has found above the ingestion_rate of their tenant.";
        register("tenant_rate_limited_pushes", help, |counts| counts.rate_limited_pushes);
        let help = "Scrapes that this node has found above the ingestion_rate of their tenant.";
        register("tenant_rate_limited_scrapes", help, |counts| counts.rate_limited_scrapes);
        let help =
            "How often a limit of a tenant has refused series in the shards that this node leads, by its setting.";
        let measured = all.clone();
        registry.register_counted("tenant_refused_series", help, ["tenant", "limit"], move || {
            let mut counted = Vec::new();
            for (tenant, Counts { refused_series, .. }) in measured.lock().iter() {
                counted.extend(
                    refused_series.iter().map(|(limit, count)| ([tenant.clone(), limit.clone()], *count as f64)),
                );
            }
            counted
        });
        Self(all)
    }

    pub(super) fn change(&self, tenant: &str, change: impl FnOnce(&mut Counts)) {
        let mut all = self.0.lock();
        match all.get_mut(tenant) {
            Some(counts) => change(counts),
            None => change(all.entry(tenant.to_owned()).or_default()),
        }
    }

    /// Forgets the other tenants.
    pub(super) fn retain(&self, keep: impl Fn(&str) -> bool) {
        self.0.lock().retain(|tenant, _| keep(tenant));
    }
}
