//! The labels with which a sample is stored.

use exposition::Series;
use go_compat::quote;
use model::{Labels, LabelsBuilder, METRIC_NAME, NameScheme};
use relabel::Keep;
use ring::SiteLabel;

use super::PageError;
use crate::job::{Enforcement, Job, Limits};
use crate::target::Target;

/// The prefix for scraped labels that conflict with a label of the target.
const EXPORTED_PREFIX: &str = "exported_";

/// The labels of a series, with those of the target, after relabelling; `None` if the series is dropped.
///
/// # Errors
/// If the labels are invalid, too many or too long.
pub(super) fn attach(
    series: &Series<'_>,
    job: &Job,
    target: &Target,
    site_label: &SiteLabel,
) -> Result<Option<Labels>, PageError> {
    let scraped = series.labels();
    if let Some(name) = series.repeated_label() {
        return Err(PageError::RepeatedLabel(name));
    }
    let mut labels = LabelsBuilder::from(&scraped);
    if job.honor_labels {
        // An empty scraped label removes that of the target, as the Pushgateway uses it.
        for (name, value) in target.labels.iter().filter(|(name, _)| !series.names_label(name)) {
            labels.set(name, value);
        }
    } else {
        override_labels(&scraped, &target.labels, &mut labels);
    }
    if relabel::apply(&job.metric_relabel_rules, &mut labels) == Keep::No {
        return Ok(None);
    }
    let labels = labels.build();
    if labels.is_empty() {
        return Ok(None);
    }
    check_names(&labels, job.names)?;
    check_limits(&labels, &job.limits)?;
    Ok(Some(with_external(with_site(labels, &scraped, job, target, site_label.as_str()), job, target)))
}

/// Replaces a value that the page has given to the label of the site. Two sites would otherwise write to one series.
fn with_site(labels: Labels, scraped: &Labels, job: &Job, target: &Target, name: &str) -> Labels {
    let (Enforcement::SiteLabel, Some(of_ring)) = (job.enforcement, job.external_labels.get(name)) else {
        return labels;
    };
    // A target may name another site than its ring, and its other series are then stored with that site.
    let site = target.labels.get(name).unwrap_or(of_ring);
    let is_from_page = scraped.get(name).is_some_and(|own| own != site && labels.get(name) == Some(own));
    if !is_from_page || is_federation(&target.url) {
        return labels;
    }
    let mut all = LabelsBuilder::from(&labels);
    override_labels(&labels, &Labels::from_pairs([(name, site)]), &mut all);
    all.build()
}

/// The labels, and the external ones that are absent or enforced.
pub(super) fn with_external(labels: Labels, job: &Job, target: &Target) -> Labels {
    if job.external_labels.is_empty() {
        return labels;
    }
    let mut all = LabelsBuilder::from(&labels);
    for (name, value) in job.external_labels.iter().filter(|(name, _)| labels.get(name).is_none()) {
        all.set(name, value);
    }
    if job.enforcement == Enforcement::All && overridden(&labels, job, target).next().is_some() {
        override_labels(&labels, &Labels::from_pairs(overridden(&labels, job, target)), &mut all);
    }
    all.build()
}

/// The external labels for which a series has another value. A federated series names its own origin, and does not count.
pub(super) fn overridden<'a>(
    labels: &'a Labels,
    job: &'a Job,
    target: &'a Target,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let differing =
        job.external_labels.iter().filter(|(name, value)| labels.get(name).is_some_and(|own| own != *value));
    differing.filter(|_| !is_federation(&target.url))
}

fn is_federation(url: &str) -> bool {
    let without_query = url.split_once('?').map_or(url, |(before, _)| before);
    without_query.trim_end_matches('/').ends_with("/federate")
}

/// Sets the labels of the target, and renames conflicting scraped ones.
fn override_labels(scraped: &Labels, target: &Labels, labels: &mut LabelsBuilder) {
    let mut conflicts: Vec<(&str, &str)> = Vec::new();
    for (name, value) in target.iter() {
        conflicts.extend(scraped.get(name).map(|old| (name, old)));
        labels.set(name, value);
    }
    // Shorter names first, as in Prometheus: the new name of one label may conflict with another label.
    conflicts.sort_by_key(|(name, _)| name.len());
    for (name, value) in conflicts {
        let mut exported = format!("{EXPORTED_PREFIX}{name}");
        while labels.get(&exported).is_some() {
            exported.insert_str(0, EXPORTED_PREFIX);
        }
        labels.set(&exported, value);
    }
}

fn check_names(labels: &Labels, names: NameScheme) -> Result<(), PageError> {
    let Some(metric) = labels.get(METRIC_NAME) else { return Err(PageError::NoName) };
    let valid = names.allows_metric(metric) && labels.iter().all(|(name, _)| names.allows_label(name));
    if valid { Ok(()) } else { Err(PageError::InvalidNames(labels.clone())) }
}

fn check_limits(labels: &Labels, limits: &Limits) -> Result<(), PageError> {
    let exceeds = |value: usize, limit: u64| limit > 0 && value as u64 > limit;
    let metric = short(labels.metric());
    if limits.labels > 0 && exceeds(labels.len(), limits.labels) {
        let count = labels.len();
        let limit = limits.labels;
        let message = format!("label_limit exceeded (metric: {metric}, number of labels: {count}, limit: {limit})");
        return Err(PageError::LabelLimit(message));
    }
    if limits.label_name_length == 0 && limits.label_value_length == 0 {
        return Ok(());
    }
    for (name, value) in labels.iter() {
        let shown = short(name);
        let length = name.len();
        if exceeds(length, limits.label_name_length) {
            let limit = limits.label_name_length;
            return Err(PageError::LabelLimit(format!(
                "label_name_length_limit exceeded (metric: {metric}, label name: {shown}, length: {length}, limit: {limit})"
            )));
        }
        let length = value.len();
        if exceeds(length, limits.label_value_length) {
            let value = quote(short(value));
            let limit = limits.label_value_length;
            return Err(PageError::LabelLimit(format!(
                "label_value_length_limit exceeded (metric: {metric}, label name: {shown}, value: {value}, \
                 length: {length}, limit: {limit})"
            )));
        }
    }
    Ok(())
}

/// The first fifty characters, as Go's `%.50s` shows them.
fn short(text: &str) -> &str {
    text.char_indices().nth(50).map_or(text, |(at, _)| &text[..at])
}
