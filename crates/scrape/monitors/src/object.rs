//! What the kinds of objects have in common.

use yaml::Output;

use crate::context::Context;
use crate::invalid::Invalid;
use crate::json::{Json, read_field};
use crate::metadata::{Kind, Metadata};
use crate::pod_monitor::PodMonitor;
use crate::probe::Probe;
use crate::prometheus::Prometheus;
use crate::scrape_config::ScrapeConfig;
use crate::selector::LabelSelector;
use crate::service_monitor::ServiceMonitor;

/// An object that describes targets.
pub(crate) trait Object {
    const KIND: Kind;

    fn metadata(&self) -> &Metadata;

    /// The selectors of the Prometheus resource for such objects and for their namespaces.
    fn selectors(prometheus: &Prometheus) -> (Option<&LabelSelector>, Option<&LabelSelector>);

    /// Checks everything that can make the object invalid.
    fn check(&self, context: &Context<'_>) -> Result<(), Invalid>;

    /// Its scrape configurations.
    fn jobs(&self, context: &Context<'_>) -> Vec<Output>;
}

macro_rules! object_kinds {
    ($($kind:ident: $selector:ident, $namespace_selector:ident, $jobs:expr;)*) => {
        $(impl Object for $kind {
            const KIND: Kind = Kind::$kind;

            fn metadata(&self) -> &Metadata {
                &self.metadata
            }

            fn selectors(prometheus: &Prometheus) -> (Option<&LabelSelector>, Option<&LabelSelector>) {
                (prometheus.spec.$selector.as_ref(), prometheus.spec.$namespace_selector.as_ref())
            }

            fn check(&self, context: &Context<'_>) -> Result<(), Invalid> {
                self.check(context)
            }

            fn jobs(&self, context: &Context<'_>) -> Vec<Output> {
                $jobs(self, context)
            }
        })*
    };
}

object_kinds! {
    ServiceMonitor: service_monitor_selector, service_monitor_namespace_selector, ServiceMonitor::jobs;
    PodMonitor: pod_monitor_selector, pod_monitor_namespace_selector, PodMonitor::jobs;
    Probe: probe_selector, probe_namespace_selector, |probe: &Probe, context| vec![probe.job(context)];
    ScrapeConfig: scrape_config_selector, scrape_config_namespace_selector,
        |config: &ScrapeConfig, context| vec![config.job(context)];
}

macro_rules! readable {
    ($($kind:ident),*) => {
        $(
            impl $kind {
                /// Reads an object from the JSON of the API. Unknown fields are ignored.
                ///
                /// # Errors
                /// The first field that has a wrong type or value.
                pub fn from_json(value: &serde_json::Value) -> Result<Self, Invalid> {
                    Self::read(value)
                }
            }

            impl<'de> serde::Deserialize<'de> for $kind {
                fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                    let value = serde_json::Value::deserialize(deserializer)?;
                    Self::from_json(&value).map_err(|invalid| {
                        let Metadata { namespace, name, .. } = metadata(&value);
                        let kind = stringify!($kind);
                        serde::de::Error::custom(format!("{kind} {namespace}/{name}: {invalid}"))
                    })
                }
            }
        )*
    };
}

readable!(Prometheus, ServiceMonitor, PodMonitor, Probe, ScrapeConfig);

/// The identity of an object, as far as it can be read.
fn metadata(value: &serde_json::Value) -> Metadata {
    read_field(value, "metadata").unwrap_or_default()
}
