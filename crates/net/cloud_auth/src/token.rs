//! OAuth 2 access tokens.

use std::time::Duration;

use async_trait::async_trait;
use futures::future::BoxFuture;
use http::HeaderMap;
use http_client::rest::{FORM, Json, RestError, form, header, post};
use serde_json::Value;

use crate::environment::given;
use crate::expiring::{Cache, Expiring};
use crate::{AuthError, Environment};

/// The access tokens of one identity for one scope. A token is requested when it is needed, and kept for half of its lifetime.
pub struct Tokens {
    source: Box<dyn TokenSource>,
    environment: Environment,
    cache: Cache<String>,
}

impl Tokens {
    pub(crate) fn new(source: Box<dyn TokenSource>, environment: &Environment) -> Self {
        Self { source, environment: environment.clone(), cache: Cache::new() }
    }

    /// The header `Authorization` with a valid token.
    ///
    /// # Errors
    /// If the login fails.
    pub fn headers(&self) -> BoxFuture<'_, Result<HeaderMap, AuthError>> {
        Box::pin(async move { Ok(bearer(&self.current().await?)?) })
    }

    /// Drops the cached token, because it may be revoked.
    pub fn clear(&mut self) {
        self.cache = Cache::new();
    }

    pub(crate) async fn current(&self) -> Result<String, AuthError> {
        let token = self.cache.get(&self.environment.clock, self.source.request(&self.environment)).await;
        token.map_err(|error| error.in_step("get a token"))
    }
}

pub(crate) type Token = Expiring<String>;

/// A way to log in.
#[async_trait]
pub(crate) trait TokenSource: Send + Sync {
    async fn request(&self, environment: &Environment) -> Result<Token, AuthError>;
}

/// Exchanges a form for a token at a public service.
pub(crate) async fn grant(environment: &Environment, url: &str, fields: &[(&str, &str)]) -> Result<Token, AuthError> {
    read_token(&environment.public_client()?.json(post(url, FORM, form(fields))?).await?)
}

/// Requests a token from a service of the machine.
pub(crate) async fn local_token(environment: &Environment, url: &str, headers: &HeaderMap) -> Result<Token, AuthError> {
    read_token(&environment.local_client()?.get(url, headers).await?)
}

pub(crate) fn bearer(token: &str) -> Result<HeaderMap, RestError> {
    header("authorization", &format!("Bearer {token}"))
}

/// Reads the response of a token service. A token without a lifetime is used once.
fn read_token(response: &Value) -> Result<Token, AuthError> {
    let secret = given(response.text("access_token")).ok_or(RestError::Missing("access_token"))?;
    // Some services send the number as a string.
    let seconds = response.text("expires_in").parse().unwrap_or_else(|_| response.number("expires_in"));
    Ok(Token { secret: secret.to_owned(), lifetime: Duration::from_secs(seconds) })
}
