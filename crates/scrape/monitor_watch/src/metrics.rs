//! Metrics about the followed objects.

use telemetry::{Family, Gauge, Registry};

type Label = [(&'static str, &'static str); 1];

/// The metrics.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    objects: Family<Label, Gauge>,
}

impl Metrics {
    pub(crate) fn register(registry: &Registry) -> Self {
        let help =
            "Current number of scrape configurations for monitors (selected), and of invalid monitors (rejected)";
        Self { objects: registry.register_family("kubernetes_monitors", help, ["state"], Family::default()) }
    }

    pub(crate) fn set(&self, jobs: usize, rejected: usize) {
        self.objects.get_or_create(&[("state", "selected")]).set(jobs as i64);
        self.objects.get_or_create(&[("state", "rejected")]).set(rejected as i64);
    }
}
