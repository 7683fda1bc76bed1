//! The section `global`.

use std::collections::BTreeMap;

use yaml::Output;

use crate::context::Context;
use crate::limits::write_accepted;
use crate::output::{Section, Shown};
use crate::sharding::zones;
use crate::values::Duration;

/// The interval that the API server sets if none is given.
const DEFAULT_INTERVAL: &str = "30s";
/// The folder of the log files in Prometheus' pods.
const LOG_FOLDER: &str = "/var/log/prometheus";
/// The names of escaping schemes, in the resource and in the configuration.
const ESCAPING_SCHEMES: [(&str, &str); 4] =
    [("AllowUTF8", "allow-utf-8"), ("Underscores", "underscores"), ("Dots", "dots"), ("Values", "values")];

/// The section `global`.
pub(crate) fn global(context: &Context<'_>) -> Output {
    let spec = &context.prometheus.spec;
    let mut global = Section::default();
    global.put("scrape_interval", or_default(&spec.scrape_interval));
    global.put_some("scrape_timeout", Some(&spec.scrape_timeout).filter(|timeout| !timeout.is_empty()));
    write_accepted(&spec.scrape_protocols, &mut global, context);
    global.put("external_labels", external_labels(context));
    let body_size = spec.body_size_limit.as_ref();
    let enforced = Some(&spec.enforced_body_size_limit).filter(|size| !size.is_empty());
    global.put_if(context.since([2, 45, 0]), "body_size_limit", body_size.or(enforced));
    spec.limits.write_global(&mut global, context);
    write_names(spec.name_validation_scheme.as_ref(), spec.name_escaping_scheme.as_ref(), &mut global, context);
    let classic = spec.scrape_classic_histograms;
    global.put_if(context.since([3, 4, 0]), "convert_classic_histograms_to_nhcb", spec.convert_classic_histograms);
    global.put_if(context.since([3, 5, 0]), "always_scrape_classic_histograms", classic);
    global.put_if(context.since([3, 8, 0]), "scrape_native_histograms", spec.scrape_native_histograms);
    // Agents have neither rules nor queries.
    if !context.prometheus.is_agent() {
        global.put("evaluation_interval", or_default(&spec.evaluation_interval));
        global.put_if(context.since([2, 53, 0]), "rule_query_offset", spec.rule_query_offset.as_ref());
    }
    if context.is_for_operator() {
        write_log_files(&mut global, context);
    }
    global.output()
}

/// An interval; the default one if it is empty.
pub(crate) fn or_default(interval: &Duration) -> Duration {
    if interval.is_empty() { Duration(DEFAULT_INTERVAL.to_owned()) } else { interval.clone() }
}

/// Adds the files that Prometheus' pods write.
fn write_log_files(global: &mut Section, context: &Context<'_>) {
    let spec = &context.prometheus.spec;
    let path = |file: &String| if file.contains('/') { file.clone() } else { format!("{LOG_FOLDER}/{file}") };
    let has_queries = !spec.query_log_file.is_empty() && !context.prometheus.is_agent();
    let queries = has_queries.then_some(&spec.query_log_file).map(path);
    let failures = spec.scrape_failure_log_file.as_ref().map(path);
    global.put_if(context.since([2, 55, 0]), "scrape_failure_log_file", failures);
    global.put_if(context.since([2, 16, 0]), "query_log_file", queries);
}

/// Labels that name the Prometheus resource and the pod, and those that users add.
fn external_labels(context: &Context<'_>) -> BTreeMap<String, String> {
    let spec = &context.prometheus.spec;
    let metadata = &context.prometheus.metadata;
    let mut labels = spec.external_labels.clone();
    let mut reserve = |name: &Option<String>, default: &str, value: String| {
        let name = name.as_deref().unwrap_or(default);
        if !name.is_empty() {
            labels.insert(name.to_owned(), value);
        }
    };
    let prometheus = format!("{}/{}", metadata.namespace, metadata.name);
    reserve(&spec.prometheus_external_label_name, "prometheus", prometheus);
    // Ringwood's replicas share their samples, and its scrapers have no pod of Prometheus.
    if context.is_for_operator() {
        reserve(&spec.replica_external_label_name, "prometheus_replica", "$(POD_NAME)".to_owned());
        if let Some(topology) = zones(context) {
            reserve(&topology.external_label_name, "zone", "$(TOPOLOGY_ZONE)".to_owned());
        }
    }
    labels
}

/// Adds which names of metrics are valid, and how others are escaped.
pub(crate) fn write_names(
    validation: Option<&String>,
    escaping: Option<&String>,
    section: &mut Section,
    context: &Context<'_>,
) {
    let validation = validation.map(|name| name.to_lowercase());
    section.put_if(context.since([3, 0, 0]), "metric_name_validation_scheme", validation);
    let known = |name| ESCAPING_SCHEMES.iter().find(|(written, _)| written == name).map(|(_, scheme)| *scheme);
    section.put_if(context.since([3, 4, 0]), "metric_name_escaping_scheme", escaping.and_then(known));
}
