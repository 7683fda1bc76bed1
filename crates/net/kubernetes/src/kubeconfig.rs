//! Clients with the settings of a kubeconfig file.

mod error;
mod file;
mod impersonation;
mod plugin;
mod provider;
mod schema;
mod settings;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::time::Duration;

use http::HeaderMap;
use http_client::{HttpClientConfig, Source};
use model::Timestamp;
use stdx::{Clock, ErrorClass};
use tokio::sync::Mutex;

use crate::connection::Endpoint;
use crate::failure::Failure;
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
    impersonation: HeaderMap,
    /// When the credentials of a plugin or an auth provider expire.
    expiry: Option<Timestamp>,
}

impl Kubeconfig {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path, known: Mutex::new(None) }
    }

    /// The server with its client, and the headers for the next request. The client is made again if the file has changed.
    pub(crate) async fn endpoint(&self, clock: &Clock) -> Result<(Endpoint, HeaderMap), Failure> {
        let path = self.path.display();
        let invalid = |error: KubeconfigError| Failure::new(ErrorClass::Setup, format!("{path}: {error}"), error);
        let text = tokio::fs::read(&self.path).await;
        let text = text.map_err(|error| Failure::new(ErrorClass::Setup, format!("read {path}: {error}"), error))?;
        // The lock is held while a plugin runs, so that all watches share one run.
        let mut cached = self.known.lock().await;
        let known = match cached.take() {
            Some(known) if known.text == text && known.expiry.is_none_or(|expiry| is_fresh(expiry, clock)) => known,
            _ => self.load(text, clock).await.map_err(invalid)?,
        };
        let known = cached.insert(known);
        Ok((known.endpoint.clone(), known.impersonation.clone()))
    }

    /// Makes the next request get new credentials.
    pub(crate) async fn forget(&self) {
        *self.known.lock().await = None;
    }

    async fn load(&self, text: Vec<u8>, clock: &Clock) -> Result<Known, KubeconfigError> {
        let context = Context::current(&text, self.path.parent().unwrap_or(Path::new("")))?;
        let impersonation = impersonation::headers(&context.user)?;
        let (config, expiry) = log_in(&context, clock).await?;
        let endpoint = Endpoint::new(&context.server, config, clock.clone())?;
        Ok(Known { text, endpoint, impersonation, expiry })
    }
}

/// The settings of a client with the credentials of the user, and when these credentials expire.
async fn log_in(context: &Context, clock: &Clock) -> Result<(HttpClientConfig, Option<Timestamp>), KubeconfigError> {
    let mut config = settings::client(context)?;
    let expiry = match &context.user.auth_provider {
        Some(provider) => {
            let (token, expiry) = provider::token(provider, clock).await?;
            config.authentication = settings::bearer(Source::Text(token));
            expiry
        }
        None => plugin::add_credentials(context, &mut config).await?,
    };
    Ok((config, expiry))
}

/// Reads the time at which credentials expire.
fn parse_expiry(text: &str) -> Result<Timestamp, KubeconfigError> {
    // RFC 3339 also allows lower case, and a space before the hour.
    let time_ms = go_compat::parse_rfc3339(&text.to_ascii_uppercase().replace(' ', "T"));
    time_ms.map(Timestamp).ok_or_else(|| KubeconfigError::Expiry(text.to_owned()))
}

/// Whether credentials need not be replaced yet. They are replaced early, because the server's clock may be ahead.
fn is_fresh(expiry: Timestamp, clock: &Clock) -> bool {
    Timestamp(clock.wall_ms()) < expiry.saturating_sub(Duration::from_secs(60))
}
