//! OAuth 2 tokens with the grant `client_credentials` of RFC 6749, section 4.4.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Method, StatusCode, Uri};
use stdx::{Classified, Clock, ErrorClass};
use tokio::sync::Mutex;
use tokio::time::Instant;
use url::form_urlencoded::{Serializer, byte_serialize};

use crate::client::HttpClient;
use crate::config::OAuth2Config;
use crate::credentials::{basic, secret_value};
use crate::error::{HttpError, class_of_status};
use crate::request::{Request, Response};

/// How long a token server may take; the request that waits for the token has its own deadline too.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum size of a token response; far more than needed.
const MAX_TOKEN_BYTES: u64 = 1 << 20;
/// A token is renewed this long before it expires, so that it does not expire in flight. The value is Go's.
const MARGIN: Duration = Duration::from_secs(10);

/// Why no OAuth 2 token could be fetched.
#[derive(Clone, Debug, thiserror::Error)]
pub enum OAuth2Error {
    /// The URL of the token server is invalid.
    #[error("token_url: {0}")]
    Url(#[source] Arc<http::uri::InvalidUri>),
    /// There is no response.
    #[error("{0}")]
    Request(#[source] Box<HttpError>),
    /// The response reports a failure.
    #[error("cannot fetch token: {0}")]
    Status(StatusCode),
    /// The response is not JSON.
    #[error("cannot parse token: {0}")]
    Decode(#[source] Arc<serde_json::Error>),
    /// The response has no token.
    #[error("server response missing access_token")]
    NoToken,
}

impl Classified for OAuth2Error {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Url(_) => ErrorClass::Setup,
            Self::Request(error) => error.class(),
            Self::Status(status) => class_of_status(*status),
            Self::Decode(_) | Self::NoToken => ErrorClass::Protocol,
        }
    }
}

/// Gets tokens, and keeps one until shortly before it expires or the secret changes.
pub(crate) struct TokenSource {
    config: OAuth2Config,
    client: HttpClient,
    clock: Clock,
    /// Held while a token is fetched, so that requests at the same time share it.
    token: Mutex<Option<Token>>,
}

struct Token {
    /// The value of the header `Authorization`.
    authorization: String,
    /// The client secret that it was fetched with.
    secret: String,
    /// When it must be renewed; never if the server sends no expiry.
    end: Option<Instant>,
}

/// The place of the secret in a token request. Servers accept one or the other.
#[derive(Clone, Copy)]
enum SecretIn {
    Header,
    Body,
}

impl TokenSource {
    /// Gets tokens with `client`.
    pub(crate) fn new(config: &OAuth2Config, client: HttpClient, clock: Clock) -> Self {
        Self { config: config.clone(), client, clock, token: Mutex::new(None) }
    }

    /// The value of the header `Authorization`.
    pub(crate) async fn authorization(&self) -> Result<String, HttpError> {
        let secret = match &self.config.client_secret {
            Some(source) => source.text("oauth2 client secret file").await?,
            None => String::new(),
        };
        let mut kept = self.token.lock().await;
        if let Some(token) = &*kept
            && token.secret == secret
            && token.end.is_none_or(|end| self.clock.now() < end)
        {
            return Ok(token.authorization.clone());
        }
        let mut response = self.request_token(&secret, SecretIn::Header).await?;
        if response.status.is_client_error() {
            response = self.request_token(&secret, SecretIn::Body).await?;
        }
        let (authorization, lifetime) = read_token(&response)?;
        let end = lifetime.map(|lifetime| self.clock.now() + lifetime.saturating_sub(MARGIN));
        *kept = Some(Token { authorization: authorization.clone(), secret, end });
        Ok(authorization)
    }

    async fn request_token(&self, secret: &str, secret_in: SecretIn) -> Result<Response, HttpError> {
        let request = self.request(secret, secret_in)?;
        // Boxed because the type is recursive: the client that fetches tokens could itself use tokens, but never does.
        Box::pin(self.client.send(request)).await.map_err(|error| OAuth2Error::Request(Box::new(error)).into())
    }

    fn request(&self, secret: &str, secret_in: SecretIn) -> Result<Request, HttpError> {
        let config = &self.config;
        let uri: Uri = config.token_url.parse().map_err(|error| OAuth2Error::Url(Arc::new(error)))?;
        let mut form = Serializer::new(String::new());
        form.append_pair("grant_type", "client_credentials");
        if !config.scopes.is_empty() {
            form.append_pair("scope", &config.scopes.join(" "));
        }
        form.extend_pairs(&config.endpoint_params);
        let mut request = Request::get(uri, TOKEN_TIMEOUT);
        match secret_in {
            SecretIn::Header => {
                let encode = |text: &str| byte_serialize(text.as_bytes()).collect::<String>();
                let value = basic(&encode(&config.client_id), &encode(secret));
                request.headers.insert(AUTHORIZATION, secret_value("Authorization", &value)?);
            }
            SecretIn::Body => {
                form.append_pair("client_id", &config.client_id).append_pair("client_secret", secret);
            }
        }
        request.method = Method::POST;
        request.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        request.body = Bytes::from(form.finish());
        request.max_bytes = MAX_TOKEN_BYTES;
        Ok(request)
    }
}

impl fmt::Debug for TokenSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenSource").field("config", &self.config).finish_non_exhaustive()
    }
}

/// The value for the header `Authorization` and how long it is valid.
fn read_token(response: &Response) -> Result<(String, Option<Duration>), OAuth2Error> {
    if !response.status.is_success() {
        return Err(OAuth2Error::Status(response.status));
    }
    let answer: serde_json::Value =
        serde_json::from_slice(&response.body).map_err(|error| OAuth2Error::Decode(Arc::new(error)))?;
    let text = |key: &str| answer.get(key).and_then(serde_json::Value::as_str).filter(|text| !text.is_empty());
    let token = text("access_token").ok_or(OAuth2Error::NoToken)?;
    let kind = match text("token_type") {
        Some(kind) if !kind.eq_ignore_ascii_case("bearer") => kind,
        _ => "Bearer",
    };
    // Some servers send the number as a string.
    let seconds = answer.get("expires_in").and_then(|seconds| match seconds {
        serde_json::Value::String(text) => text.parse().ok(),
        other => other.as_u64(),
    });
    Ok((format!("{kind} {token}"), seconds.filter(|seconds| *seconds > 0).map(Duration::from_secs)))
}
