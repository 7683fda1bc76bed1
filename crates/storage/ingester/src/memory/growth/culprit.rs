//! A culprit: a scope whose new series are refused while the heads are in their reserve.

use std::collections::{BTreeMap, BTreeSet};

use model::{Labels, METRIC_NAME, TenantId};
use proto::pressure as wire;
use ring::SiteLabel;
use stdx::Instant;
use tenant_settings::GROWTH_CLAUSE;

use super::scope::{Scope, family_name};
use super::search::{Change, Count};
use super::sketch::{self, Sketch};
use crate::memory::budget::Line;

/// How many characters of a name a message shows.
const SHOWN_CHARS: usize = 100;

/// A culprit that this node knows.
pub(super) struct Culprit {
    pub(super) names: wire::Culprit,
    pub(super) scope: Scope,
    /// When this node has found the culprit, or has loaded it after a restart. `None`: only other nodes have found it.
    pub(super) found_at: Option<Instant>,
    /// The series that this node has lately refused.
    pub(super) refused: Sketch,
}

impl Culprit {
    pub(super) fn new(names: wire::Culprit, found_at: Option<Instant>) -> Self {
        Self { scope: Scope::from_culprit(&names), names, found_at, refused: Sketch::default() }
    }

    /// Whether a culprit of this node has stopped being one: it has lost the series that it had gained, and offers few others. `count`
    /// is what it has in the heads.
    pub(super) fn is_over(&self, count: Count, notable: i64, now: Instant) -> bool {
        let ended_before = self.names.ended_before.cast_signed().min(count.ended);
        let before = Count { alive: self.names.alive_before.cast_signed(), ended: ended_before };
        let alive = count.alive + self.refused.units().cast_signed();
        // The refused series are known only once their senders have offered them again.
        let is_known = self.found_at.is_some_and(|found_at| now >= found_at + sketch::MEMORY);
        is_known && Change { before, now: Count { alive, ..count } }.growth() < notable
    }

    /// Why the culprit's series are refused at a line. The text before the clause on growth names no series, for users who may see
    /// only some. It is short, because meta cuts the problems of edge sites.
    pub(super) fn reason(&self, line: Line) -> String {
        format!("the heads of an ingester are {} % full{GROWTH_CLAUSE}{}", line.percent(), self.cause())
    }

    /// What has grown, as the continuation of the words "the metric".
    pub(super) fn cause(&self) -> String {
        let shown = |name: &str| name.chars().take(SHOWN_CHARS).collect::<String>();
        let wire::Culprit { site, job, metric, largest_metric, label, .. } = &self.names;
        let mut text = shown(largest_metric);
        for (words, name) in [("of the job", job), ("at the site", site)] {
            if let Some(name) = name.as_deref().filter(|name| !name.is_empty()) {
                text += &format!(" {words} {:?}", shown(name));
            }
        }
        text += " grew most";
        if !label.is_empty() {
            text += &format!(", and the new series differ mostly in the label {}", shown(label));
        }
        let whole = match (metric, job, site) {
            (Some(_), ..) => return text,
            (None, Some(job), _) if job.is_empty() => "without a job",
            (None, Some(_), _) => "of the whole job",
            (None, None, Some(_)) => "of the whole site",
            (None, None, None) => "of the whole tenant",
        };
        text + &format!("; other metrics grew too, so the new series {whole} are refused")
    }
}

/// What names a new culprit.
pub(super) struct Evidence<'a> {
    pub(super) tenant: &'a TenantId,
    /// Some new series of the culprit; at least one.
    pub(super) series: Vec<&'a Labels>,
    /// The names of the labels that identify targets.
    pub(super) target_labels: BTreeSet<String>,
    pub(super) site_label: &'a SiteLabel,
}

impl Evidence<'_> {
    /// Names a scope that had some series before it grew.
    pub(super) fn names(&self, scope: Scope, before: Count) -> wire::Culprit {
        let first = self.series[0];
        let mut metrics = BTreeMap::<&str, u64>::new();
        self.series.iter().for_each(|labels| *metrics.entry(labels.metric()).or_default() += 1);
        // An alerting rule adds these two series for each exploding one, and its operator can't drop them.
        let is_of_alerts = |metric: &str| matches!(metric, "ALERTS" | "ALERTS_FOR_STATE");
        let largest_metric = metrics
            .iter()
            .max_by_key(|(metric, count)| (!is_of_alerts(metric), **count))
            .map_or("", |(metric, _)| metric);
        let named = |field: Option<u64>, name: &str| field.is_some().then(|| name.to_owned());
        wire::Culprit {
            tenant: self.tenant.to_string(),
            site: named(scope.site, first.value(self.site_label.as_str())),
            job: named(scope.job, first.value("job")),
            metric: named(scope.metric, family_name(first.metric())),
            largest_metric: largest_metric.to_owned(),
            label: self.exploding_label(scope, metrics.contains_key("up")).to_owned(),
            alive_before: before.alive.unsigned_abs(),
            ended_before: before.ended.unsigned_abs(),
        }
    }

    /// The label with the most new values.
    fn exploding_label(&self, scope: Scope, has_new_targets: bool) -> &str {
        let mut values = BTreeMap::<&str, BTreeSet<&str>>::new();
        for (name, value) in self.series.iter().flat_map(|labels| labels.iter()) {
            values.entry(name).or_default().insert(value);
        }
        // A label with a hundred values on a thousand pods has fewer values than `pod`, but those of `pod` are not new.
        let has_old_values = |name: &str| {
            let is_of_target = name == "instance" || self.target_labels.contains(name);
            is_of_target && !has_new_targets
                || matches!(name, "le" | "quantile")
                || name == METRIC_NAME && scope.metric.is_some()
        };
        let varying = values.into_iter().filter(|(_, values)| values.len() > 1);
        varying.max_by_key(|(name, values)| (!has_old_values(name), values.len())).map_or("", |(name, _)| name)
    }
}
