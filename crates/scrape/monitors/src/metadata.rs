//! What all objects have.

use std::collections::BTreeMap;
use std::fmt;

use crate::json::object;

object! {
    /// The identity of an object, and its labels.
    pub struct Metadata {
        /// The name.
        pub name: String = "name",
        /// The namespace.
        pub namespace: String = "namespace",
        /// The labels.
        pub labels: BTreeMap<String, String> = "labels",
    }
}

/// The kinds of objects that describe targets, in the order in which they are translated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// `ServiceMonitor`.
    ServiceMonitor,
    /// `PodMonitor`.
    PodMonitor,
    /// `Probe`.
    Probe,
    /// `ScrapeConfig`.
    ScrapeConfig,
}

impl Kind {
    /// The name of the resource in URLs and references, such as `servicemonitors`.
    pub fn resource(self) -> &'static str {
        match self {
            Self::ServiceMonitor => "servicemonitors",
            Self::PodMonitor => "podmonitors",
            Self::Probe => "probes",
            Self::ScrapeConfig => "scrapeconfigs",
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The identity of an object that describes targets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectId {
    /// The kind.
    pub kind: Kind,
    /// The namespace.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl ObjectId {
    pub(crate) fn new(kind: Kind, metadata: &Metadata) -> Self {
        Self { kind, namespace: metadata.namespace.clone(), name: metadata.name.clone() }
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}/{}", self.kind, self.namespace, self.name)
    }
}
