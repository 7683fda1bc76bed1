//! Explains refusals: names what the refused series have in common, and their label with the most new values.
//!
//! A *culprit* is this description of a scope that has used up its share. A wrong description harms no series.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use capacity::{Fill, NameHash, Refusal};
use model::METRIC_NAME;
use proto::pressure::{Culprit, RefusedSeries};
use ring::SiteLabel;
use stdx::{ByteSize, Instant, event};
use tenant_settings::GROWTH_CLAUSE;

use super::scopes::family_name;
pub(crate) use super::sketch::Example;
use super::sketch::Sketch;

/// The most culprits that a node describes. The series of further ones are reported as if the heads were full.
const MOST_CULPRITS: usize = 32;
/// The most elements of a report. Each heartbeat has them.
const MOST_REPORTED: usize = 200;
/// A site, a job or a metric is named if it has this percentage of a culprit's refused memory.
const NAMED_PERCENT: u64 = 80;
/// How many characters of a name a message shows.
const SHOWN_CHARS: usize = 100;

/// The series that a node is refusing, by the cause.
#[derive(Default)]
pub(crate) struct Refused(BTreeMap<Refusal, Sketch>);

impl Refused {
    /// Notes some series that were refused for one cause, and returns the reason for their sender. Each series comes with its hash,
    /// and is described only if it is kept as an example.
    pub(crate) fn add(
        &mut self,
        cause: Refusal,
        series: impl Iterator<Item = (u64, impl FnOnce() -> Example)>,
        fill: Fill,
        site_label: &SiteLabel,
    ) -> String {
        // New tenants share a scope, and none of them may learn the names in the series of another.
        let spans_tenants = matches!(cause, Refusal::OverShare(scope) if scope.tenant == NameHash::NEW);
        let has_place = self.0.len() < MOST_CULPRITS || self.0.contains_key(&cause);
        let cause = if has_place && !spans_tenants { cause } else { Refusal::Full };
        let is_first = !self.0.contains_key(&cause);
        let sketch = self.0.entry(cause).or_default();
        series.for_each(|(hash, example)| sketch.add(hash, example));
        let reason = culprit_of(cause, sketch, site_label).map_or_else(|| full_heads(fill), |it| explosion(&it));
        if is_first {
            let tenant = sketch.examples().next().map(|example| example.tenant.as_str());
            tracing::warn!(name: event::LIMIT, tenant, why = reason, "new series are refused");
        }
        reason
    }

    /// Forgets the series that their senders no longer offer, and lists the others by culprit and site, the most first.
    pub(crate) fn report(&mut self, now: Instant, site_label: &SiteLabel) -> Vec<RefusedSeries> {
        self.0.values_mut().for_each(|sketch| sketch.expire(now));
        self.0.retain(|_, sketch| sketch.examples().next().is_some());
        let mut report = Vec::new();
        for (cause, sketch) in &self.0 {
            let culprit = culprit_of(*cause, sketch, site_label);
            let mut counts = BTreeMap::<[&str; 2], u64>::new();
            for Example { tenant, labels, .. } in sketch.examples() {
                *counts.entry([tenant.as_str(), labels.value(site_label.as_str())]).or_default() += sketch.weight();
            }
            report.extend(counts.into_iter().map(|([tenant, site], series_count)| RefusedSeries {
                tenant: tenant.to_owned(),
                site: site.to_owned(),
                series_count,
                culprit: culprit.clone(),
            }));
        }
        report.sort_by_key(|refused| Reverse(refused.series_count));
        report.truncate(MOST_REPORTED);
        report
    }
}

fn culprit_of(cause: Refusal, sketch: &Sketch, site_label: &SiteLabel) -> Option<Culprit> {
    if cause == Refusal::Full {
        return None;
    }
    let total_bytes: u64 = sketch.examples().map(|example| example.charge.bytes()).sum();
    let largest = |name_of: &dyn Fn(&Example) -> &str| {
        let mut sums = BTreeMap::<&str, u64>::new();
        sketch.examples().for_each(|example| *sums.entry(name_of(example)).or_default() += example.charge.bytes());
        sums.into_iter().max_by_key(|(_, bytes)| *bytes).map(|(name, bytes)| (name.to_owned(), bytes))
    };
    let common = |name_of: &dyn Fn(&Example) -> &str| {
        largest(name_of).filter(|(_, bytes)| 100 * bytes >= NAMED_PERCENT * total_bytes).map(|(name, _)| name)
    };
    let label = exploding_label(sketch);
    Some(Culprit {
        tenant: sketch.examples().next()?.tenant.to_string(),
        site: common(&|example| example.labels.value(site_label.as_str())),
        job: common(&|example| example.labels.value("job")),
        metric: common(&|example| family_name(example.labels.metric())),
        largest_metric: largest(&|example| example.labels.metric())?.0,
        label: label.to_owned(),
        varies_within_target: varies_within_target(sketch, label),
    })
}

/// The label with the most new values; empty if there is none, as when the id is in the name of a label.
fn exploding_label(sketch: &Sketch) -> &str {
    let mut values = BTreeMap::<&str, BTreeSet<&str>>::new();
    for Example { labels, new_labels, .. } in sketch.examples() {
        for name in new_labels {
            values.entry(name).or_default().insert(labels.value(name));
        }
    }
    // An id in `job` usually comes with a new `instance`, and that with a new `pod`.
    let precedence = |name: &str| ["instance", "job", METRIC_NAME].iter().position(|known| *known == name);
    let varying = values.into_iter().filter(|(_, values)| values.len() > 1);
    varying.max_by_key(|(name, values)| (values.len(), precedence(name))).map_or("", |(name, _)| name)
}

fn varies_within_target(sketch: &Sketch, label: &str) -> bool {
    let mut first_values = BTreeMap::<&str, &str>::new();
    sketch.examples().any(|Example { labels, .. }| {
        *first_values.entry(labels.value("instance")).or_insert(labels.value(label)) != labels.value(label)
    })
}

/// The reason for the series of a culprit. The text before the clause on growth names no series, for users who may see only some. It
/// is short, because meta cuts the problems of edge sites.
fn explosion(culprit: &Culprit) -> String {
    let shown = |name: &str| name.chars().take(SHOWN_CHARS).collect::<String>();
    let Culprit { site, job, metric, largest_metric, label, .. } = culprit;
    let mut text = format!("the heads of an ingester are nearly full{GROWTH_CLAUSE}{}", shown(largest_metric));
    if metric.is_none() {
        text += " and others";
    }
    for (words, name) in [("of the job", job), ("at the site", site)] {
        if let Some(name) = name.as_deref().filter(|name| !name.is_empty()) {
            text += &format!(" {words} {:?}", shown(name));
        }
    }
    text += " grew most";
    if !label.is_empty() {
        text += &format!(", and the new series differ mostly in the label {}", shown(label));
    }
    text
}

/// The reason for series that belong to no culprit.
fn full_heads(fill: Fill) -> String {
    format!(
        "the heads of an ingester have no room for these series within their limit of {}: raise --storage.memory-limit (Helm: \
         ingester.resources.limits.memory), or add ingesters",
        ByteSize(fill.limit_bytes).rounded()
    )
}
