//! What a node has last found out about its heads, for its heartbeats, its metrics and its shards.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use proto::pressure::{Culprit, RefusedSeries};
use stdx::Instant;
use telemetry::Registry;

use super::survey::Survey;

/// An explosion goes on for this time after a scope was refused for its share.
const EXPLOSION_MEMORY: Duration = Duration::from_secs(45);

/// The last findings, which can be read while a record has its turn. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Reports(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    refused: Vec<RefusedSeries>,
    survey: Option<Arc<Survey>>,
    last_explosion: Option<Instant>,
}

impl Reports {
    /// Registers the metrics of refused series.
    pub(crate) fn register(registry: &Registry) -> Self {
        let reports = Self::default();
        let help = "Series that this node is refusing although they belong to no culprit, because its heads are full.";
        let shown = reports.clone();
        registry.register_measured("ingester_refused_series", help, ["tenant", "site"], move || {
            shown.sum_refused(|it| it.culprit.is_none().then(|| [it.tenant.clone(), it.site.clone()]))
        });
        let help = "Series of a culprit that this node is refusing, with what most of them have in common and the label that has the most new values.";
        let labels = ["tenant", "site", "culprit_job", "metric", "label"];
        let shown = reports.clone();
        registry.register_measured("ingester_culprit_refused_series", help, labels, move || {
            shown.sum_refused(|refused| {
                let Culprit { tenant, site, job, metric, label, .. } = refused.culprit.clone()?;
                Some([tenant, site.unwrap_or_default(), job.unwrap_or_default(), metric.unwrap_or_default(), label])
            })
        });
        reports
    }

    fn sum_refused<const N: usize>(
        &self,
        labels: impl Fn(&RefusedSeries) -> Option<[String; N]>,
    ) -> Vec<([String; N], f64)> {
        let mut sums = BTreeMap::new();
        for refused in &self.0.lock().refused {
            if let Some(labels) = labels(refused) {
                *sums.entry(labels).or_default() += refused.series_count as f64;
            }
        }
        sums.into_iter().collect()
    }

    pub(crate) fn set_refused(&self, refused: Vec<RefusedSeries>) {
        self.0.lock().refused = refused;
    }

    pub(crate) fn refused(&self) -> Vec<RefusedSeries> {
        self.0.lock().refused.clone()
    }

    pub(crate) fn set_survey(&self, survey: Option<Arc<Survey>>) {
        self.0.lock().survey = survey;
    }

    /// The last survey; `None` while memory is plentiful.
    pub(crate) fn survey(&self) -> Option<Arc<Survey>> {
        self.0.lock().survey.clone()
    }

    /// Notes that a scope was refused because it has used up its share.
    pub(crate) fn note_explosion(&self, now: Instant) {
        self.0.lock().last_explosion = Some(now);
    }

    /// Whether a scope was lately refused because it has used up its share.
    pub(crate) fn is_exploding(&self, now: Instant) -> bool {
        self.0.lock().last_explosion.is_some_and(|at| now < at + EXPLOSION_MEMORY)
    }

    /// Whether the sender of an explosion is expected to offer its refused series again.
    pub(crate) fn has_culprit(&self) -> bool {
        self.0.lock().refused.iter().any(|refused| refused.culprit.is_some())
    }
}
