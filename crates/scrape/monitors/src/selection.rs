//! Which objects the Prometheus resource selects.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::context::Context;
use crate::invalid::{At, Invalid};
use crate::object::Object;
use crate::options::Selection;
use crate::pod_monitor::PodMonitor;
use crate::probe::Probe;
use crate::prometheus::Prometheus;
use crate::scrape_config::ScrapeConfig;
use crate::selector::LabelSelector;
use crate::service_monitor::ServiceMonitor;

/// The objects of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Objects {
    /// The labels of each namespace. Only an empty selector matches namespaces that are not here.
    pub namespaces: BTreeMap<String, BTreeMap<String, String>>,
    /// All ServiceMonitors.
    pub service_monitors: Vec<Arc<ServiceMonitor>>,
    /// All PodMonitors.
    pub pod_monitors: Vec<Arc<PodMonitor>>,
    /// All Probes.
    pub probes: Vec<Arc<Probe>>,
    /// All ScrapeConfigs.
    pub scrape_configs: Vec<Arc<ScrapeConfig>>,
}

impl Prometheus {
    /// Whether the resource selects any kind of objects. If not, users write the configuration themselves.
    pub fn is_managed(&self) -> bool {
        let spec = &self.spec;
        spec.service_monitor_selector.is_some()
            || spec.pod_monitor_selector.is_some()
            || spec.probe_selector.is_some()
            || spec.scrape_config_selector.is_some()
    }

    /// Checks the selectors.
    pub(crate) fn check_selectors(&self) -> Result<(), Invalid> {
        let spec = &self.spec;
        for (name, selector) in [
            ("serviceMonitorSelector", &spec.service_monitor_selector),
            ("serviceMonitorNamespaceSelector", &spec.service_monitor_namespace_selector),
            ("podMonitorSelector", &spec.pod_monitor_selector),
            ("podMonitorNamespaceSelector", &spec.pod_monitor_namespace_selector),
            ("probeSelector", &spec.probe_selector),
            ("probeNamespaceSelector", &spec.probe_namespace_selector),
            ("scrapeConfigSelector", &spec.scrape_config_selector),
            ("scrapeConfigNamespaceSelector", &spec.scrape_config_namespace_selector),
        ] {
            selector.as_ref().map_or(Ok(()), |selector| selector.check()).at(name)?;
        }
        Ok(())
    }
}

/// The selected objects of a kind, in the order in which the operator translates them.
pub(crate) fn select<'a, T: Object>(
    all: &'a [Arc<T>],
    namespaces: &BTreeMap<String, BTreeMap<String, String>>,
    context: &Context<'_>,
) -> Vec<&'a T> {
    let (selector, namespace_selector) = T::selectors(context.prometheus);
    let is_in_namespace = |namespace: &str| match namespace_selector {
        None => namespace == context.prometheus.metadata.namespace,
        Some(everything) if *everything == LabelSelector::default() => true,
        Some(selector) => namespaces.get(namespace).is_some_and(|labels| selector.matches(labels)),
    };
    let is_selected = |object: &T| {
        let metadata = object.metadata();
        selector.is_some_and(|selector| selector.matches(&metadata.labels)) && is_in_namespace(&metadata.namespace)
    };
    let takes_all = context.options.selection == Selection::All;
    let mut selected: Vec<_> = all.iter().map(Arc::as_ref).filter(|object| takes_all || is_selected(object)).collect();
    // The slash counts: `a-b/x` comes before `a/x`.
    selected.sort_by_cached_key(|object| format!("{}/{}", object.metadata().namespace, object.metadata().name));
    selected
}
