//! Follows the Prometheus resource.

use std::path::PathBuf;

use kubernetes::{ConnectError, Kubernetes, Selectors, Watch};
use monitors::Prometheus;
use serde_json::Value;
use stdx::Clock;

use crate::error::ReadError;
use crate::manifests;
use crate::resources::PrometheusObject;
use crate::source::{Config, FILE_INTERVAL, PrometheusSource};

/// The Prometheus resource, in a file or in the API.
pub struct PrometheusWatch(Place);

enum Place {
    File(PathBuf),
    Api { key: String, watch: Watch<PrometheusObject> },
}

/// Why the Prometheus resource is not known.
#[derive(Debug, thiserror::Error)]
#[error("the Prometheus resource can't be read: {0}")]
pub struct UnknownPrometheus(ReadError);

impl PrometheusWatch {
    /// Follows the resource that a configuration names.
    ///
    /// # Errors
    /// If the settings for the API server can never work.
    pub fn new(config: &Config, kubernetes: &Kubernetes) -> Result<Self, ConnectError> {
        Ok(Self(match &config.prometheus {
            PrometheusSource::File(path) => Place::File(path.clone()),
            PrometheusSource::Api { namespace, name } => {
                let selectors = Selectors { field: format!("metadata.name={name}"), ..Selectors::default() };
                let watch = kubernetes.watch(&config.server, Some(namespace), &selectors)?;
                Place::Api { key: format!("{namespace}/{name}"), watch }
            }
        }))
    }

    /// Waits until the resource may differ from the one that was read last.
    pub async fn changed(&self, clock: &Clock) {
        match &self.0 {
            Place::File(_) => clock.sleep(FILE_INTERVAL).await,
            Place::Api { watch, .. } => watch.changed().await,
        }
    }

    /// The current resource, or `None` before the API server's first answer. This blocks while a file is read.
    ///
    /// # Errors
    /// If it is missing, unreadable or invalid.
    pub fn current(&self) -> Result<Option<Prometheus>, UnknownPrometheus> {
        match self.json() {
            Ok(json) => Prometheus::from_json(&json).map(Some).map_err(|why| UnknownPrometheus(ReadError::Field(why))),
            Err(_) if !self.is_settled() => Ok(None),
            Err(error) => Err(UnknownPrometheus(error)),
        }
    }

    /// Whether the first read has succeeded or failed.
    pub(crate) fn is_settled(&self) -> bool {
        match &self.0 {
            Place::File(_) => true,
            Place::Api { watch, .. } => watch.status().is_settled(),
        }
    }

    pub(crate) fn json(&self) -> Result<Value, ReadError> {
        match &self.0 {
            Place::File(path) => {
                manifests::read(path)?.into_iter().next().ok_or_else(|| ReadError::Empty(path.clone()))
            }
            Place::Api { key, watch } => {
                watch.take_changes();
                let found = watch.objects().into_iter().next().map(|found| found.object.clone());
                found.ok_or_else(|| match watch.status().failure {
                    Some(failure) => ReadError::Watch(key.clone(), failure),
                    None => ReadError::Missing(key.clone()),
                })
            }
        }
    }
}
