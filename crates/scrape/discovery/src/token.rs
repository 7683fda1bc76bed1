//! OAuth 2 access tokens for the APIs of clouds.

use std::time::Duration;

use http::HeaderMap;
use http_client::{HttpClientConfig, Proxy};
use serde_json::Value;
use stdx::{Clock, Instant};

use crate::cloud_client::CloudClient;
use crate::discoverer::Context;
use crate::fetch::{FORM, form, header, post};
use crate::json::Json;
use crate::variables::Variables;

/// An access token.
pub(crate) struct Token {
    pub(crate) secret: String,
    pub(crate) lifetime: Duration,
}

impl Token {
    /// Reads the response of a token service. A token without a lifetime serves one refresh.
    pub(crate) fn read(response: &Value) -> Result<Self, String> {
        let secret = response.text("access_token");
        if secret.is_empty() {
            return Err("the response has no access_token".to_owned());
        }
        // Some services send the number as a string.
        let seconds = response.text("expires_in").parse().unwrap_or_else(|_| response.number("expires_in"));
        Ok(Self { secret: secret.to_owned(), lifetime: Duration::from_secs(seconds) })
    }

    /// The headers of a request with this token.
    pub(crate) fn headers(&self) -> Result<HeaderMap, String> {
        header("authorization", &format!("Bearer {}", self.secret))
    }
}

/// What a mechanism needs to request tokens.
pub(crate) struct TokenServices {
    /// The client for public services. It uses the proxy of the environment, as the SDKs of the clouds do.
    pub(crate) public: CloudClient,
    /// The client for the metadata service of the machine, which is never behind a proxy.
    pub(crate) local: CloudClient,
    pub(crate) variables: Variables,
    pub(crate) clock: Clock,
}

impl TokenServices {
    pub(crate) fn new(context: &Context) -> Result<Self, String> {
        let client = |proxy| CloudClient::with_settings(&HttpClientConfig { proxy, ..Default::default() }, context);
        Ok(Self {
            public: client(Proxy::FromEnvironment { connect_headers: Vec::new() })?,
            local: client(Proxy::None)?,
            variables: context.variables.clone(),
            clock: context.clock.clone(),
        })
    }

    /// Exchanges a form for a token at a public service.
    pub(crate) async fn grant(&self, url: &str, fields: &[(&str, &str)]) -> Result<Token, String> {
        Token::read(&self.public.json(post(url, FORM, form(fields))?).await?)
    }
}

/// Keeps a token for half of its lifetime, so that it does not expire during a refresh.
#[derive(Default)]
pub(crate) struct TokenCache(Option<(Token, Instant)>);

impl TokenCache {
    /// The headers with the cached token, or with the one that `request` returns.
    pub(crate) async fn headers(
        &mut self,
        clock: &Clock,
        request: impl Future<Output = Result<Token, String>>,
    ) -> Result<HeaderMap, String> {
        let now = clock.now();
        if let Some((token, _)) = self.0.as_ref().filter(|(token, requested)| now - *requested < token.lifetime / 2) {
            return token.headers();
        }
        let token = request.await.map_err(|why| format!("get a token: {why}"))?;
        self.0.insert((token, now)).0.headers()
    }

    /// Drops the token after a failed refresh, because it may be revoked.
    pub(crate) fn clear(&mut self) {
        self.0 = None;
    }
}

/// The text of a file with credentials. It is read for each token, so that it may be rotated.
pub(crate) async fn read_file(path: &str) -> Result<String, String> {
    let text = tokio::fs::read_to_string(path).await.map_err(|error| format!("read {path}: {error}"))?;
    Ok(text.trim_start_matches('\u{feff}').trim().to_owned())
}
