//! The kinds of objects that are watched.

use std::sync::Arc;

use kubernetes::{Kind, Metadata};
use monitors::{Invalid, PodMonitor, Probe, Prometheus, ScrapeConfig, ServiceMonitor};
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// The API group of prometheus-operator.
pub(crate) const GROUP: &str = "monitoring.coreos.com";

/// A resource of that group.
pub(crate) trait Resource: Sized + Send + Sync + 'static {
    /// Its name in manifests.
    const KIND: &'static str;
    const VERSION: &'static str;
    const PLURAL: &'static str;

    fn read(object: &Value) -> Result<Self, Invalid>;
}

macro_rules! resources {
    ($($name:ident $version:literal $plural:literal;)*) => {
        $(impl Resource for $name {
            const KIND: &'static str = stringify!($name);
            const VERSION: &'static str = $version;
            const PLURAL: &'static str = $plural;

            fn read(object: &Value) -> Result<Self, Invalid> {
                $name::from_json(object)
            }
        })*
    };
}

resources! {
    ServiceMonitor "v1" "servicemonitors";
    PodMonitor "v1" "podmonitors";
    Probe "v1" "probes";
    ScrapeConfig "v1alpha1" "scrapeconfigs";
}

/// An object in the API, which may be invalid.
pub(crate) struct Found<R> {
    metadata: Metadata,
    pub(crate) resource: Result<Arc<R>, Invalid>,
}

impl<'de, R: Resource> Deserialize<'de> for Found<R> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let object = Value::deserialize(deserializer)?;
        Ok(Self { metadata: metadata(&object)?, resource: R::read(&object).map(Arc::new) })
    }
}

impl<R: Resource> Kind for Found<R> {
    const GROUP: &'static str = GROUP;
    const VERSION: &'static str = R::VERSION;
    const PLURAL: &'static str = R::PLURAL;
    const IS_NAMESPACED: bool = true;

    fn metadata(&self) -> &Metadata {
        &self.metadata
    }
}

/// An object as JSON.
macro_rules! raw {
    ($($(#[$meta:meta])* $name:ident $group:literal $plural:literal;)*) => {
        $($(#[$meta])*
        pub(crate) struct $name {
            metadata: Metadata,
            pub(crate) object: Value,
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let object = Value::deserialize(deserializer)?;
                Ok(Self { metadata: metadata(&object)?, object })
            }
        }

        impl Kind for $name {
            const GROUP: &'static str = $group;
            const VERSION: &'static str = "v1";
            const PLURAL: &'static str = $plural;
            const IS_NAMESPACED: bool = true;

            fn metadata(&self) -> &Metadata {
                &self.metadata
            }
        })*
    };
}

raw! {
    /// A Secret.
    Secret "" "secrets";
    /// A ConfigMap.
    ConfigMap "" "configmaps";
    /// A Prometheus resource.
    PrometheusObject "monitoring.coreos.com" "prometheuses";
}

fn metadata<E: Error>(object: &Value) -> Result<Metadata, E> {
    Metadata::deserialize(&object["metadata"]).map_err(E::custom)
}

/// A Prometheus resource with selectors that match every object.
pub(crate) fn selecting_all(prometheus: &Value) -> Result<Prometheus, Invalid> {
    let mut all = prometheus.clone();
    if !all["spec"].is_object() {
        all["spec"] = Value::Object(serde_json::Map::new());
    }
    for kind in ["serviceMonitor", "podMonitor", "probe", "scrapeConfig"] {
        all["spec"][format!("{kind}Selector")] = serde_json::json!({});
        all["spec"][format!("{kind}NamespaceSelector")] = serde_json::json!({});
    }
    all["spec"]["additionalScrapeConfigs"] = Value::Null;
    Prometheus::from_json(&all)
}
