//! What a node tells others about the growth of its heads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::ShardId;
use parking_lot::Mutex;
use proto::pressure::{Culprit, HeadPressure, RefusedSeries};
use ring::SiteLabel;
use stdx::Instant;
use telemetry::Registry;
use tokio::sync::Notify;

use super::census::ShardCount;
use super::sketch::Sketch;
use super::tracker::Tracker;

/// The most elements of [`HeadPressure::refused`]. Each heartbeat has them.
const MOST_REFUSED: usize = 200;
/// An explosion goes on for this time after a culprit has offered series.
const EXPLOSION_MEMORY: Duration = Duration::from_secs(45);

/// The last results of the [`Tracker`], which is locked during each census. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Reports(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    culprits: Vec<Culprit>,
    culprits_changed: Arc<Notify>,
    refused: Vec<RefusedSeries>,
    shards: BTreeMap<ShardId, ShardCount>,
    last_culprit_offer: Option<Instant>,
}

impl Reports {
    /// Registers the metrics of refused series.
    pub(crate) fn register(registry: &Registry) -> Self {
        let reports = Self::default();
        let help = "Series that this node has refused during the last five minutes although they belong to no culprit, because its heads were full.";
        let shown = reports.clone();
        registry.register_measured("ingester_refused_series", help, ["tenant", "site"], move || {
            shown.sum_refused(|it| it.culprit.is_none().then(|| [it.tenant.clone(), it.site.clone()]))
        });
        let help = "Series of a culprit that this node has refused during the last five minutes, with its largest metric and the label that has the most new values.";
        let labels = ["tenant", "site", "culprit_job", "metric", "label"];
        let shown = reports.clone();
        registry.register_measured("ingester_culprit_refused_series", help, labels, move || {
            shown.sum_refused(|refused| {
                let Culprit { tenant, site, job, largest_metric, label, .. } = refused.culprit.clone()?;
                Some([tenant, site.unwrap_or_default(), job.unwrap_or_default(), largest_metric, label])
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

    /// Takes the culprits of a tracker, so that other nodes learn of a new one with the next heartbeat.
    pub(crate) fn update_culprits(&self, tracker: &Tracker) {
        let found = tracker.culprits.iter().filter(|culprit| culprit.found_at.is_some());
        let culprits: Vec<Culprit> = found.map(|culprit| culprit.names.clone()).collect();
        let mut state = self.0.lock();
        if state.culprits != culprits {
            state.culprits_changed.notify_one();
        }
        state.culprits = culprits;
        state.last_culprit_offer = tracker.last_culprit_offer;
    }

    /// Waits until the culprits change. Returns at once if they have changed since the last call returned. Only one task may wait.
    pub(crate) async fn culprits_changed(&self) {
        let changed = self.0.lock().culprits_changed.clone();
        changed.notified().await;
    }

    /// Takes all results of a tracker.
    pub(crate) fn update(&self, tracker: &Tracker, site_label: &SiteLabel) {
        self.update_culprits(tracker);
        let of_culprits = tracker.culprits.iter().flat_map(|it| by_site(&it.refused, Some(&it.names), site_label));
        let mut refused: Vec<_> = of_culprits.chain(by_site(&tracker.refused, None, site_label)).collect();
        refused.sort_by_key(|refused| std::cmp::Reverse(refused.series_count));
        refused.truncate(MOST_REFUSED);
        let shards = tracker.shard_counts();
        let mut state = self.0.lock();
        state.refused = refused;
        state.shards = shards;
    }

    /// The culprits and the refused series, for a heartbeat. The other fields are empty.
    pub(crate) fn pressure(&self) -> HeadPressure {
        let state = self.0.lock();
        HeadPressure { culprits: state.culprits.clone(), refused: state.refused.clone(), ..HeadPressure::default() }
    }

    /// The series of a shard by the last census, and the number of shards on this node; `None` while memory is plentiful.
    pub(crate) fn shard_count(&self, shard: ShardId) -> Option<(ShardCount, u64)> {
        let shards = &self.0.lock().shards;
        Some((*shards.get(&shard)?, shards.len() as u64))
    }

    /// Whether a culprit has lately offered series.
    pub(crate) fn is_exploding(&self, now: Instant) -> bool {
        self.0.lock().last_culprit_offer.is_some_and(|at| now < at + EXPLOSION_MEMORY)
    }
}

fn by_site(refused: &Sketch, culprit: Option<&Culprit>, site_label: &SiteLabel) -> Vec<RefusedSeries> {
    let mut counts = BTreeMap::<(&str, &str), u64>::new();
    for example in refused.examples().values() {
        *counts.entry((example.tenant.as_str(), example.labels.value(site_label.as_str()))).or_default() +=
            refused.weight();
    }
    let describe = |((tenant, site), series_count): ((&str, &str), u64)| RefusedSeries {
        tenant: tenant.to_owned(),
        site: site.to_owned(),
        series_count,
        culprit: culprit.cloned(),
    };
    counts.into_iter().map(describe).collect()
}
