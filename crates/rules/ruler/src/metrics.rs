//! The metrics of a ruler.

use telemetry::{Counter, Family, FloatGauge, Gauge, Histogram, Registry, latency_histogram};

type OfGroup = [(&'static str, String); 1];

#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    pub(crate) evaluations: Family<OfGroup, Counter>,
    pub(crate) failures: Family<OfGroup, Counter>,
    pub(crate) missed: Family<OfGroup, Counter>,
    pub(crate) caught_up: Family<OfGroup, Counter>,
    pub(crate) last_duration: Family<OfGroup, FloatGauge>,
    pub(crate) evaluation_seconds: Histogram,
    pub(crate) groups: Gauge,
}

impl Metrics {
    pub(crate) fn register(registry: &Registry) -> Self {
        let counters = |name, help| registry.register_family(name, help, ["rule_group"], Family::default());
        Self {
            evaluations: counters("rule_evaluations", "The total number of rule evaluations"),
            failures: counters("rule_evaluation_failures", "The total number of rule evaluation failures"),
            missed: counters(
                "rule_group_iterations_missed",
                "The total number of rule group evaluations missed due to slow rule group evaluation",
            ),
            caught_up: counters(
                "rule_group_iterations_caught_up",
                "The total number of missed rule group evaluations that were made up for",
            ),
            last_duration: registry.register_family(
                "rule_group_last_duration_seconds",
                "The duration of the last rule group evaluation",
                ["rule_group"],
                Family::default(),
            ),
            evaluation_seconds: registry.register(
                "rule_evaluation_duration_seconds",
                "The duration for a rule to execute, without storing its result",
                latency_histogram(),
            ),
            groups: registry.register("rule_groups", "Current number of rule groups of this ruler", Gauge::default()),
        }
    }

    /// Removes the metrics of a group.
    pub(crate) fn remove(&self, labels: &OfGroup) {
        for counters in [&self.evaluations, &self.failures, &self.missed, &self.caught_up] {
            counters.remove(labels);
        }
        self.last_duration.remove(labels);
    }
}

/// The labels of a group's metrics.
pub(crate) fn of_group(file: &str, name: &str) -> OfGroup {
    [("rule_group", format!("{file};{name}"))]
}
