//! The kind AlertmanagerConfig of prometheus-operator.

use kubernetes::{Kind, Metadata};
use serde::Deserialize;
use serde_json::Value;

use crate::events::Subject;

/// An object whose content is not checked yet.
#[derive(Deserialize)]
pub struct AlertmanagerConfig {
    /// Its name, namespace and labels.
    pub metadata: Metadata,
    /// Its routes, receivers and other settings.
    #[serde(default)]
    pub spec: Value,
}

impl AlertmanagerConfig {
    /// The object as the subject of an event.
    pub fn subject(&self) -> Subject {
        Subject::of_kind("AlertmanagerConfig", Self::VERSION, &self.metadata)
    }
}

impl Kind for AlertmanagerConfig {
    const GROUP: &'static str = "monitoring.coreos.com";
    const VERSION: &'static str = "v1alpha1";
    const PLURAL: &'static str = "alertmanagerconfigs";
    const IS_NAMESPACED: bool = true;

    fn metadata(&self) -> &Metadata {
        &self.metadata
    }
}
