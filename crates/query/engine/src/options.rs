//! Engine options.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use promql::ParseOptions;
use series::MemoryPool;

/// Engine options. The defaults are those of a Prometheus server.
#[derive(Clone, Debug)]
pub struct EngineOptions {
    /// The memory for all queries of the process.
    pub memory: MemoryPool,
    /// The lookback delta: the maximum age of a sample that a step uses.
    pub lookback: Duration,
    /// The maximum number of samples that a query may hold at once, as Prometheus counts them.
    pub max_samples: u64,
    /// The maximum duration of a query.
    pub timeout: Duration,
    /// The default step of subqueries: the server's evaluation interval.
    pub subquery_step: SubqueryStep,
    /// Enabled features beyond the stable language.
    pub features: Features,
    /// Whether storage may run aggregations itself, for queries that [allow it](crate::PushDown).
    pub push_down: bool,
    /// Storage may also run whole queries that preserve this label.
    pub site_label: String,
}

/// The default step of subqueries, which a reload may change. Clones share it.
#[derive(Clone, Debug)]
pub struct SubqueryStep(Arc<SharedStep>);

#[derive(Debug)]
struct SharedStep {
    ms: AtomicU64,
    changes: AtomicU64,
}

impl From<Duration> for SubqueryStep {
    fn from(step: Duration) -> Self {
        Self(Arc::new(SharedStep { ms: whole_ms(step).into(), changes: 0.into() }))
    }
}

impl SubqueryStep {
    /// The present step.
    pub fn get(&self) -> Duration {
        Duration::from_millis(self.0.ms.load(Ordering::SeqCst))
    }

    /// Changes the step for all engines that share it.
    pub fn set(&self, step: Duration) {
        if self.0.ms.swap(whole_ms(step), Ordering::SeqCst) != whole_ms(step) {
            self.0.changes.fetch_add(1, Ordering::SeqCst);
        }
    }

    /// How often it has changed. Caches use this instead of the step, because a query that runs during a change may use both steps.
    pub(crate) fn changes(&self) -> u64 {
        self.0.changes.load(Ordering::SeqCst)
    }
}

fn whole_ms(step: Duration) -> u64 {
    u64::try_from(step.as_millis()).unwrap_or(u64::MAX)
}

/// Features beyond the stable language: Prometheus' feature flags. All are off by default.
#[derive(Clone, Copy, Debug, Default)]
pub struct Features {
    /// The syntax that expressions may use.
    pub parse: ParseOptions,
    /// Metric names are dropped at the end of a query instead of at once: `promql-delayed-name-removal`.
    pub delayed_name_removal: bool,
    /// Rates take start timestamps into account: `use-start-timestamps`.
    pub start_timestamps: bool,
    /// The label `__type__` decides what is a counter, instead of the metric name: `type-and-unit-labels`.
    pub type_and_unit_labels: bool,
}

impl Default for EngineOptions {
    fn default() -> Self {
        Self {
            lookback: Duration::from_secs(5 * 60),
            max_samples: 50_000_000,
            timeout: Duration::from_secs(2 * 60),
            subquery_step: Duration::from_secs(60).into(),
            features: Features::default(),
            push_down: true,
            site_label: "cluster".to_owned(),
            memory: MemoryPool::default(),
        }
    }
}

impl Features {
    /// The names of the enabled feature flags.
    pub fn names(self) -> Vec<String> {
        let mut all = self;
        all.switches().into_iter().filter(|(_, is_on)| **is_on).map(|(name, _)| name.to_owned()).collect()
    }

    /// The features with these names; `None` if a name is unknown.
    pub(crate) fn named(names: &[String]) -> Option<Self> {
        let mut features = Self::default();
        for name in names {
            let (_, is_on) = features.switches().into_iter().find(|(known, _)| known == name)?;
            *is_on = true;
        }
        Some(features)
    }

    fn switches(&mut self) -> [(&'static str, &mut bool); 6] {
        [
            ("promql-experimental-functions", &mut self.parse.experimental_functions),
            ("promql-binop-fill-modifiers", &mut self.parse.binop_fill_modifiers),
            ("promql-unquoted-utf8-names", &mut self.parse.unquoted_utf8_names),
            ("promql-delayed-name-removal", &mut self.delayed_name_removal),
            ("use-start-timestamps", &mut self.start_timestamps),
            ("type-and-unit-labels", &mut self.type_and_unit_labels),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn features_are_found_by_their_names() {
        let features = Features { delayed_name_removal: true, parse: ParseOptions::ALL, ..Features::default() };
        let named = Features::named(&features.names()).unwrap();
        assert_eq!(format!("{named:?}"), format!("{features:?}"));
        assert!(Features::named(&["exemplar-storage".to_owned()]).is_none());
    }
}
