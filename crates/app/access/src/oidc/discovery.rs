//! The endpoints and the keys of a provider, by OpenID Connect Discovery 1.0.

use std::sync::Arc;
use std::time::Duration;

use http_client::{HttpClient, HttpError, Request, parse_url};
use jsonwebtoken::DecodingKey;
use jsonwebtoken::jwk::{AlgorithmParameters, Jwk, PublicKeyUse};
use parking_lot::Mutex;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use stdx::{Clock, Instant};

use crate::Denial;
use crate::error::InvalidUrl;
use crate::file::check_provider_url;

/// After this time the keys are read again, so that one that the provider has removed loses its effect.
const MAX_AGE: Duration = Duration::from_secs(300);
/// The shortest time between two attempts, so that tokens with invented keys can't flood the provider.
const PAUSE: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(5);
const MAX_ANSWER_BYTES: u64 = 1 << 20;

/// Keeps the document of a provider up to date. While the provider does not answer, the last one stays.
pub(super) struct Discovery {
    issuer: String,
    clock: Clock,
    document: Mutex<Option<Arc<Document>>>,
    /// The last attempt to read the document. It is locked during an attempt.
    attempt: tokio::sync::Mutex<Option<Attempt>>,
}

#[derive(Clone, Copy)]
struct Attempt {
    ended: Instant,
    has_succeeded: bool,
}

/// What a provider publishes.
pub(super) struct Document {
    pub(super) metadata: Metadata,
    keys: Vec<(Option<String>, DecodingKey)>,
    read_at: Instant,
}

#[derive(Deserialize)]
pub(super) struct Metadata {
    issuer: String,
    jwks_uri: String,
    #[serde(default)]
    pub(super) authorization_endpoint: String,
    #[serde(default)]
    pub(super) token_endpoint: String,
    #[serde(default)]
    pub(super) token_endpoint_auth_methods_supported: Vec<String>,
}

#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Value>,
}

/// Why a request to a provider has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum ProviderError {
    #[error("{url:?}: {source}")]
    Url { url: String, source: InvalidUrl },
    #[error("{url:?}: {source}")]
    Uri { url: String, source: http::uri::InvalidUri },
    #[error("get {url}: {source}")]
    Get { url: String, source: HttpError },
    #[error("get {url}: {status}")]
    Status { url: String, status: String },
    #[error("decode {url}: {source}")]
    Decode { url: String, source: serde_json::Error },
    #[error("{url} has the issuer {issuer:?}, which oidc.issuer must be exactly")]
    OtherIssuer { url: String, issuer: String },
    #[error("{url} has no key for signatures with RSA, P-256, P-384 or Ed25519")]
    NoKeys { url: String },
}

impl Document {
    /// The keys with an id, or all.
    pub(super) fn keys_named(&self, id: Option<&str>) -> impl Iterator<Item = &DecodingKey> {
        self.keys.iter().filter(move |(own, _)| id.is_none() || own.as_deref() == id).map(|(_, key)| key)
    }
}

impl Discovery {
    pub(super) fn new(issuer: &str, clock: Clock) -> Self {
        Self { issuer: issuer.to_owned(), clock, document: Mutex::default(), attempt: tokio::sync::Mutex::default() }
    }

    /// The document. It is read again if it is old, or lacks the key `key_id`.
    ///
    /// # Errors
    /// If it lacks the key, and the provider does not answer.
    pub(super) async fn document(&self, client: &HttpClient, key_id: Option<&str>) -> Result<Arc<Document>, Denial> {
        let with_key = || self.document.lock().clone().filter(|known| known.keys_named(key_id).next().is_some());
        let mut attempt = match with_key() {
            Some(known) if self.clock.now() - known.read_at < MAX_AGE => return Ok(known),
            // Only one request waits for newer keys.
            Some(known) => match self.attempt.try_lock() {
                Ok(attempt) => attempt,
                Err(_) => return Ok(known),
            },
            None => self.attempt.lock().await,
        };
        if attempt.is_none_or(|last| self.clock.now() - last.ended >= PAUSE) {
            let outcome = self.read(client).await;
            *attempt = Some(Attempt { ended: self.clock.now(), has_succeeded: outcome.is_ok() });
            match outcome {
                Ok(document) => *self.document.lock() = Some(Arc::new(document)),
                Err(error) => tracing::warn!(issuer = self.issuer, %error, "can't read the keys of the OIDC provider"),
            }
        }
        let newest = self.document.lock().clone().filter(|_| attempt.is_some_and(|last| last.has_succeeded));
        let why = "the keys of the OIDC provider can't be read; the log of the server says why";
        newest.or_else(with_key).ok_or_else(|| Denial::Unavailable(why.to_owned()))
    }

    async fn read(&self, client: &HttpClient) -> Result<Document, ProviderError> {
        let url = format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        let metadata: Metadata = get(client, &url).await?;
        if metadata.issuer != self.issuer {
            return Err(ProviderError::OtherIssuer { url, issuer: metadata.issuer });
        }
        let set: KeySet = get(client, &metadata.jwks_uri).await?;
        // A set may also have keys for encryption, and of types that are not supported.
        let keys = set.keys.into_iter().filter_map(|key| serde_json::from_value::<Jwk>(key).ok());
        let keys =
            keys.filter(|key| key.common.public_key_use.as_ref().is_none_or(|it| *it == PublicKeyUse::Signature));
        let keys = keys.filter(|key| !matches!(key.algorithm, AlgorithmParameters::OctetKey(_)));
        let keys: Vec<_> =
            keys.filter_map(|key| Some((key.common.key_id.clone(), DecodingKey::from_jwk(&key).ok()?))).collect();
        if keys.is_empty() {
            return Err(ProviderError::NoKeys { url: metadata.jwks_uri });
        }
        Ok(Document { metadata, keys, read_at: self.clock.now() })
    }
}

/// A GET request to an endpoint of a provider.
pub(super) fn request_to(url: &str) -> Result<Request, ProviderError> {
    check_provider_url(url).map_err(|source| ProviderError::Url { url: url.to_owned(), source })?;
    let uri = parse_url(url).map_err(|source| ProviderError::Uri { url: url.to_owned(), source })?;
    Ok(Request { max_bytes: MAX_ANSWER_BYTES, ..Request::get(uri, TIMEOUT) })
}

async fn get<T: DeserializeOwned>(client: &HttpClient, url: &str) -> Result<T, ProviderError> {
    let response = client.send(request_to(url)?).await;
    let response = response.map_err(|source| ProviderError::Get { url: url.to_owned(), source })?;
    if !response.status.is_success() {
        return Err(ProviderError::Status { url: url.to_owned(), status: response.status_line() });
    }
    serde_json::from_slice(&response.body).map_err(|source| ProviderError::Decode { url: url.to_owned(), source })
}
