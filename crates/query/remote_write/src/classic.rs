//! `convert_nhcb_to_classic`: native histograms with custom buckets as classic histograms.

use std::collections::BTreeMap;

use go_compat::format_float_label;
use model::{BUCKET_LABEL, Histogram, LabelsBuilder, METRIC_NAME, STALE_NAN, Sample, Value};

use crate::batch::Outgoing;

/// A series of a classic histogram: the suffix of its name, and its label `le`, if any.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Member {
    suffix: &'static str,
    bound: String,
}

/// Replaces histograms with custom buckets by classic series. These end when the histogram ends or has other bounds.
pub(crate) fn to_classic(mut series: Outgoing) -> Vec<Outgoing> {
    let mut before = series.previous.as_ref().and_then(custom).map(members).unwrap_or_default();
    let mut classic: BTreeMap<Member, Outgoing> = BTreeMap::new();
    let mut bounds = None;
    for (Sample { timestamp, value }, start_ms) in std::mem::take(&mut series.samples) {
        let current = custom(&value).map(members).unwrap_or_default();
        let ended = before.keys().filter(|member| !current.contains_key(*member)).map(|member| (member, &STALE_NAN));
        for (member, value) in current.iter().chain(ended) {
            let member = classic.entry(member.clone()).or_insert_with(|| series_of(&series, member));
            member.samples.push((Sample { timestamp, value: Value::Float(*value) }, start_ms));
        }
        if let Some(histogram) = custom(&value) {
            bounds = Some(histogram.custom_values.clone());
        } else if before.is_empty() || !value.is_stale() {
            series.samples.push((Sample { timestamp, value }, start_ms));
        }
        before = current;
    }
    if let Some(bounds) = bounds {
        for exemplar in std::mem::take(&mut series.exemplars) {
            let bound = bounds.iter().copied().find(|bound| exemplar.value <= *bound).unwrap_or(f64::INFINITY);
            classic.entry(bucket(bound)).and_modify(|member| member.exemplars.push(exemplar));
        }
    }
    classic.into_values().chain([series]).collect()
}

fn custom(value: &Value) -> Option<&Histogram> {
    match value {
        Value::Histogram(histogram) if histogram.has_custom_buckets() && !histogram.is_stale() => Some(histogram),
        _ => None,
    }
}

fn bucket(bound: f64) -> Member {
    Member { suffix: "_bucket", bound: format_float_label(bound) }
}

fn members(histogram: &Histogram) -> BTreeMap<Member, f64> {
    let mut populated = histogram.positive_buckets.iter().copied();
    let mut counts = Vec::new();
    for span in &histogram.positive_spans {
        counts.extend((0..span.offset).map(|_| 0.0));
        counts.extend(populated.by_ref().take(span.length as usize));
    }
    let unbounded = |suffix| Member { suffix, bound: String::new() };
    let mut members = BTreeMap::from([(unbounded("_count"), histogram.count), (unbounded("_sum"), histogram.sum)]);
    let mut total = 0.0;
    for (index, bound) in histogram.custom_values.iter().chain([&f64::INFINITY]).enumerate() {
        total += counts.get(index).unwrap_or(&0.0);
        members.insert(bucket(*bound), total);
    }
    members
}

fn series_of(native: &Outgoing, Member { suffix, bound }: &Member) -> Outgoing {
    let mut labels = LabelsBuilder::from(&native.labels);
    labels.set(METRIC_NAME, &format!("{}{suffix}", native.labels.metric())).set(BUCKET_LABEL, bound);
    Outgoing { labels: labels.build(), ..native.with(Vec::new()) }
}
