//! Requests with the settings of a kubeconfig file.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use http_body_util::BodyExt;
use http_client::is_tls_refusal;
use kube::config::{KubeConfigOptions, Kubeconfig as File};
use kube::{Client, Config};
use stdx::{ErrorClass, error_chain};
use tokio::sync::Mutex;

use crate::connection::Body;
use crate::failure::Failure;

/// Sends requests to the server of the current context in a kubeconfig file.
pub(crate) struct Kubeconfig {
    path: PathBuf,
    known: Mutex<Option<Known>>,
}

/// The client for the last text of the file.
struct Known {
    text: Vec<u8>,
    client: Client,
}

impl Kubeconfig {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path, known: Mutex::new(None) }
    }

    pub(crate) async fn send(&self, request: http::Request<Bytes>) -> Result<http::Response<Body>, Failure> {
        let request = request.map(kube::client::Body::from);
        let response = self.client().await?.send(request).await.map_err(unanswered)?;
        if response.status() == http::StatusCode::UNAUTHORIZED {
            // The certificate or the credentials of a plugin may have been replaced: the next request reads them again.
            *self.known.lock().await = None;
        }
        Ok(response.map(|body| body.map_err(unanswered).boxed_unsync()))
    }

    /// The client, made again if the file has changed.
    async fn client(&self) -> Result<Client, Failure> {
        let fail = |error: std::io::Error| {
            Failure::new(ErrorClass::Setup, format!("read {}: {error}", self.path.display()), error)
        };
        let text = tokio::fs::read(&self.path).await.map_err(fail)?;
        let mut known = self.known.lock().await;
        if let Some(known) = known.as_ref().filter(|known| known.text == text) {
            return Ok(known.client.clone());
        }
        let client = build(&self.path).await?;
        *known = Some(Known { text, client: client.clone() });
        Ok(client)
    }
}

async fn build(path: &Path) -> Result<Client, Failure> {
    let file = File::read_from(path).map_err(|error| invalid(path, error))?;
    let options = KubeConfigOptions::default();
    let mut config = Config::from_custom_kubeconfig(file, &options).await.map_err(|error| invalid(path, error))?;
    // The watch decides when to try again.
    config.default_retry = false;
    // Off the runtime, because this runs the plugin that provides credentials, if there is one.
    let client = tokio::task::spawn_blocking(move || Client::try_from(config)).await;
    client.map_err(|error| invalid(path, error))?.map_err(|error| invalid(path, error))
}

fn invalid(path: &Path, error: impl std::error::Error + Send + Sync + 'static) -> Failure {
    Failure::new(ErrorClass::Setup, format!("{}: {}", path.display(), error_chain(&error)), error)
}

fn unanswered(error: kube::Error) -> Failure {
    let is_refused = matches!(error, kube::Error::Auth(_)) || is_tls_refusal(&error);
    Failure::new(if is_refused { ErrorClass::Setup } else { ErrorClass::Unavailable }, error_chain(&error), error)
}
