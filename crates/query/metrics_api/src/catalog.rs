//! The custom and external metrics that exist. They are found in the index of labels, without reading any series.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::{MatchOp, Matcher};
use series::QueryError;

use crate::Api;
use crate::resources::{self, Resource};
use crate::rules::{Rule, Rules};
use crate::service::Service;
use crate::source::Source;

/// How often the API server is asked which resources it has.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(600);
/// The longest pause after a failure.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// The metrics that exist.
#[derive(Default)]
pub(crate) struct Catalog {
    /// The resources that have metrics, in the API server's order of preference.
    pub(crate) custom: Vec<(Resource, BTreeMap<String, CustomMetric>)>,
    pub(crate) external: BTreeMap<String, Metric>,
}

/// Where the values of a metric come from.
pub(crate) struct Metric {
    pub(crate) rule: Arc<Rule>,
    pub(crate) series: String,
}

/// A metric of a resource.
pub(crate) struct CustomMetric {
    pub(crate) metric: Metric,
    /// The label with the names of the objects.
    pub(crate) label: String,
}

/// Reads the rules and lists the metrics again and again. What fails leaves the last result in place.
pub(crate) async fn keep(service: Arc<Service>) {
    let config = &service.config;
    let clock = &service.clock;
    let mut resources = Vec::new();
    let mut next_discovery = clock.now();
    let mut backoff = stdx::Backoff::up_to(LONGEST_PAUSE);
    loop {
        match Rules::load(config) {
            Ok(rules) => *service.rules.lock() = Arc::new(rules),
            Err(why) => tracing::error!(%why, "the metrics APIs keep their previous rules"),
        }
        let mut has_failed = false;
        let mut needs_resources = config.apis.contains(&Api::Custom);
        if needs_resources && clock.now() >= next_discovery {
            match resources::discover(&service.requests, &resources).await {
                Ok(found) => {
                    resources = found;
                    next_discovery = clock.now() + DISCOVERY_INTERVAL;
                }
                Err(failure) => {
                    tracing::warn!(%failure, "can't list the resources of the cluster for custom metrics");
                    has_failed = true;
                }
            }
        }
        needs_resources &= resources.is_empty();
        if !needs_resources {
            match list(&service, &resources).await {
                Ok(catalog) => *service.catalog.lock() = Some(Arc::new(catalog)),
                Err(error) => {
                    tracing::warn!(%error, "can't list the metrics of the metrics APIs");
                    has_failed = true;
                }
            }
        }
        let pause = if has_failed {
            backoff.next_pause().min(config.relist_interval)
        } else {
            backoff.reset();
            config.relist_interval
        };
        clock.sleep(pause).await;
    }
}

async fn list(service: &Service, resources: &[Resource]) -> Result<Catalog, QueryError> {
    let rules = service.rules.lock().clone();
    let mut names = SeriesNames { source: &service.source, known: BTreeMap::new() };
    let mut catalog = Catalog::default();
    if service.config.apis.contains(&Api::Custom) {
        let mut by_resource: BTreeMap<String, BTreeMap<String, CustomMetric>> = BTreeMap::new();
        for rule in &rules.custom {
            let associated = rule.association.resources(resources);
            let labels = service.source.label_names(rule.series.clone()).await?;
            for (label, resource) in labels.iter().filter_map(|label| associated.get_key_value(label)) {
                let namespace = rule.namespace_label.as_ref().filter(|_| resource.is_namespaced);
                let found = names.metrics(rule, [label].into_iter().chain(namespace).collect()).await?;
                let found =
                    found.into_iter().map(|(name, metric)| (name, CustomMetric { metric, label: label.clone() }));
                by_resource.entry(resource.full_name()).or_default().extend(found);
            }
        }
        let with_metrics = |resource: &Resource| Some((resource.clone(), by_resource.remove(&resource.full_name())?));
        catalog.custom = resources.iter().filter_map(with_metrics).collect();
    }
    if service.config.apis.contains(&Api::External) {
        for rule in &rules.external {
            catalog.external.extend(names.metrics(rule, Vec::new()).await?);
        }
    }
    Ok(catalog)
}

/// The names of series by selector. Rules often have the same one.
struct SeriesNames<'a> {
    source: &'a Source,
    known: BTreeMap<Vec<String>, series::Texts>,
}

impl SeriesNames<'_> {
    /// The metrics that a rule makes of those of its series that have these labels.
    async fn metrics(&mut self, rule: &Arc<Rule>, labels: Vec<&String>) -> Result<Vec<(String, Metric)>, QueryError> {
        let present =
            |label: &String| Matcher::new(MatchOp::NotEqual, label, "").expect("it has no regular expression");
        let matchers: Vec<Matcher> = rule.series.iter().cloned().chain(labels.into_iter().map(present)).collect();
        let key: Vec<String> = matchers.iter().map(ToString::to_string).collect();
        if !self.known.contains_key(&key) {
            self.known.insert(key.clone(), self.source.series_names(matchers).await?);
        }
        let metric = |series: &str| Some((rule.metric(series)?, Metric { rule: rule.clone(), series: series.into() }));
        Ok(self.known[&key].iter().filter_map(metric).collect())
    }
}
