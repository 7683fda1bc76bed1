//! Clients with the settings of a kubeconfig file.

mod credentials;
mod error;
mod file;
mod plugin;
mod provider;
mod settings;
#[cfg(test)]
mod tests;

use std::env;
use std::path::{Path, PathBuf};

use stdx::{Clock, ErrorClass};
use tokio::sync::Mutex;

use crate::connection::Endpoint;
use crate::failure::Failure;
use credentials::is_fresh;
use error::KubeconfigError;
use file::Context;

/// Provides a client for the server of the current context in a kubeconfig file.
pub(crate) struct Kubeconfig {
    path: PathBuf,
    known: Mutex<Option<Known>>,
}

/// The client for the last text of the file.
struct Known {
    text: Vec<u8>,
    endpoint: Endpoint,
    expires_ms: Option<i64>,
}

impl Kubeconfig {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path, known: Mutex::new(None) }
    }

    /// The server and its client, which is made again if the file has changed or the credentials expire.
    pub(crate) async fn endpoint(&self, clock: &Clock) -> Result<Endpoint, Failure> {
        let path = self.path.display();
        let text = tokio::fs::read(&self.path).await;
        let text = text.map_err(|error| Failure::new(ErrorClass::Setup, format!("read {path}: {error}"), error))?;
        let mut known = self.known.lock().await;
        if let Some(known) = known.as_ref().filter(|known| known.text == text && is_fresh(known.expires_ms, clock)) {
            return Ok(known.endpoint.clone());
        }
        let loaded = self.load(text, clock).await;
        let loaded = loaded.map_err(|error| Failure::new(ErrorClass::Setup, format!("{path}: {error}"), error))?;
        Ok(known.insert(loaded).endpoint.clone())
    }

    /// Makes the next request get new credentials.
    pub(crate) async fn forget(&self) {
        *self.known.lock().await = None;
    }

    async fn load(&self, text: Vec<u8>, clock: &Clock) -> Result<Known, KubeconfigError> {
        let context = Context::current(&text, self.path.parent().unwrap_or(Path::new("")))?;
        let credentials = settings::credentials(&context, clock).await?;
        let expires_ms = credentials.expires_ms;
        let config = settings::client(&context, credentials, |name| env::var(name).ok())?;
        let endpoint = Endpoint::new(&context.cluster.server, config, clock.clone())?;
        Ok(Known { text, endpoint, expires_ms })
    }
}
