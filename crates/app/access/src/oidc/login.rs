//! The login of the web pages: the authorization code flow with PKCE (RFC 7636).
//!
//! All state is in cookies, so that any process can take any step, and processes share no secret. A session is the ID token itself.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use http::{HeaderMap, HeaderValue, Method, header};
use serde_json::Value;
use url::form_urlencoded::{Serializer, byte_serialize};

use super::Provider;
use super::discovery::{Metadata, ProviderError, request_to};
use crate::Denial;
use crate::credentials::cookie;
use crate::file::CALLBACK;
use crate::verified::hash_of;

/// The cookies of a session. Browsers keep 4,096 bytes in one, and a token with many groups is longer.
const SESSION: [&str; 4] = ["ringwood_session", "ringwood_session_1", "ringwood_session_2", "ringwood_session_3"];
const COOKIE_BYTES: usize = 3_800;
/// How long a user may take at the provider.
const LOGIN_SECONDS: i64 = 600;

/// The login at a provider.
pub struct Login(Arc<Provider>);

/// The next step of a browser.
pub struct Redirect {
    /// Where it goes.
    pub location: String,
    /// The values of the headers `Set-Cookie`.
    pub cookies: Vec<String>,
}

/// The ID token in the cookies of a request.
pub(crate) fn session_token(headers: &HeaderMap) -> Option<String> {
    Some(SESSION.iter().map_while(|name| cookie(headers, name)).collect::<String>()).filter(|token| !token.is_empty())
}

impl Login {
    pub(crate) fn of(provider: Arc<Provider>) -> Option<Self> {
        (!provider.settings.redirect_url.is_empty()).then_some(Self(provider))
    }

    /// Sends a browser to the provider. `target` is the page that it wants, relative to the root of the pages.
    ///
    /// # Errors
    /// If the provider does not answer.
    pub async fn begin(&self, target: &str) -> Result<Redirect, Denial> {
        let Provider { settings, client, discovery, .. } = &*self.0;
        let endpoint = &discovery.document(client, None).await?.metadata.authorization_endpoint.clone();
        request_to(endpoint)
            .map_err(|fault| Denial::Unavailable(format!("authorization_endpoint of the provider: {fault}")))?;
        let mut random = [0; 32];
        getrandom::fill(&mut random).map_err(|error| Denial::Unavailable(format!("get random bytes: {error}")))?;
        let verifier = URL_SAFE_NO_PAD.encode(random);
        let scopes =
            ["openid"].into_iter().chain(settings.scopes.iter().map(String::as_str).filter(|it| *it != "openid"));
        let state = derive("state", &verifier);
        let query = form(&[
            ("response_type", "code"),
            ("client_id", &settings.client_id),
            ("redirect_uri", &settings.redirect_url),
            ("scope", &scopes.collect::<Vec<_>>().join(" ")),
            ("state", &state),
            ("nonce", &derive("nonce", &verifier)),
            ("code_challenge", &derive("", &verifier)),
            ("code_challenge_method", "S256"),
        ]);
        let mut value = format!("{verifier}.{}", URL_SAFE_NO_PAD.encode(target));
        if value.len() > COOKIE_BYTES {
            // The user gets the page without its parameters.
            value = format!("{verifier}.{}", URL_SAFE_NO_PAD.encode(target.split('?').next().unwrap_or_default()));
        }
        // Not all providers read a plus sign as a space.
        let location =
            format!("{endpoint}{}{}", if endpoint.contains('?') { '&' } else { '?' }, query.replace('+', "%20"));
        Ok(Redirect { location, cookies: vec![self.cookie(&pending_name(&state), &value, LOGIN_SECONDS)] })
    }

    /// Exchanges the code that a browser has brought for a session, and sends it to its page.
    ///
    /// # Errors
    /// If this browser has not begun the login, or the provider refuses the code.
    pub async fn finish(&self, headers: &HeaderMap, state: &str, code: &str) -> Result<Redirect, Denial> {
        let name = pending_name(state);
        let pending = cookie(headers, &name).and_then(|value| value.split_once('.'));
        let Some((verifier, target)) = pending.filter(|(verifier, _)| derive("state", verifier) == state) else {
            let why =
                format!("this browser has begun no such login in the last ten minutes: open {}/ again", self.root());
            return Err(Denial::Forbidden(why));
        };
        let token = self.exchange(code, verifier).await?;
        let identity = self.0.verify(&token).await?;
        if identity.nonce != Some(derive("nonce", verifier)) {
            return Err(Denial::Forbidden("the ID token is that of another login".to_owned()));
        }
        let most = SESSION.len() * COOKIE_BYTES;
        if token.len() > most {
            let why = format!(
                "the ID token has {} bytes, and cookies keep {most}: let the provider send fewer groups",
                token.len()
            );
            return Err(Denial::Forbidden(why));
        }
        tracing::info!(user = ?identity.name, "a user has logged in");
        let seconds = identity.expires_ms.saturating_sub(self.0.clock.wall_ms()) / 1000;
        let mut parts = token.as_bytes().chunks(COOKIE_BYTES).map(String::from_utf8_lossy);
        let session = SESSION.map(|name| {
            parts.next().map_or_else(|| self.cookie(name, "", 0), |part| self.cookie(name, &part, seconds))
        });
        let target = URL_SAFE_NO_PAD.decode(target).ok().filter(|target| target.iter().all(u8::is_ascii_graphic));
        let location = format!("{}/{}", self.root(), String::from_utf8_lossy(&target.unwrap_or_default()));
        Ok(Redirect { location, cookies: session.into_iter().chain([self.cookie(&name, "", 0)]).collect() })
    }

    /// The values of the headers `Set-Cookie` that end the session of a browser.
    pub fn end(&self) -> Vec<String> {
        SESSION.map(|name| self.cookie(name, "", 0)).into()
    }

    async fn exchange(&self, code: &str, verifier: &str) -> Result<String, Denial> {
        let Provider { client, discovery, .. } = &*self.0;
        let failed = |error: String| {
            tracing::warn!(error, "can't exchange the code of a login at the OIDC provider");
            Denial::Unavailable("the OIDC provider does not answer; the log of the server says why".to_owned())
        };
        let request = self.token_request(&discovery.document(client, None).await?.metadata, code, verifier);
        let request = request.map_err(|error| failed(error.to_string()))?;
        let response = client.send(request).await.map_err(|error| failed(error.to_string()))?;
        // The browser gets only the code of an error: the rest may have secrets.
        let answer: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        match answer["id_token"].as_str().filter(|_| response.status.is_success()) {
            Some(token) => Ok(token.to_owned()),
            None => {
                let error = answer["error"].as_str().unwrap_or("no ID token");
                let description = answer["error_description"].as_str().unwrap_or_default();
                let secrets = self.0.client_secret.as_deref().into_iter().chain([code, verifier]);
                let description = secrets.fold(description.to_owned(), |text, secret| text.replace(secret, "<secret>"));
                tracing::warn!(error, description, "the OIDC provider has refused the code of a login");
                Err(Denial::Forbidden(format!(
                    "the OIDC provider answered the code with {}: {error}",
                    response.status_line()
                )))
            }
        }
    }

    fn token_request(
        &self,
        metadata: &Metadata,
        code: &str,
        verifier: &str,
    ) -> Result<http_client::Request, ProviderError> {
        let Provider { settings, client_secret, .. } = &*self.0;
        let mut request = request_to(&metadata.token_endpoint)?;
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &settings.redirect_url),
            ("code_verifier", verifier),
        ];
        let methods = &metadata.token_endpoint_auth_methods_supported;
        // RFC 6749 has `client_id` only in requests without another authentication, and some providers refuse both.
        let client_id = ("client_id", settings.client_id.as_str());
        match client_secret {
            Some(secret) if methods.is_empty() || methods.iter().any(|it| it == "client_secret_basic") => {
                let [id, secret] =
                    [&settings.client_id, secret].map(|text| byte_serialize(text.as_bytes()).collect::<String>());
                let value = HeaderValue::try_from(format!("Basic {}", STANDARD.encode(format!("{id}:{secret}"))));
                request.headers.insert(header::AUTHORIZATION, value.expect("base64 is valid in a header"));
            }
            Some(secret) => fields.extend([client_id, ("client_secret", secret)]),
            None => fields.push(client_id),
        }
        request.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        Ok(http_client::Request { method: Method::POST, body: form(&fields).into(), ..request })
    }

    /// The URL of the pages, without a slash at its end.
    fn root(&self) -> &str {
        self.0.settings.redirect_url.trim_end_matches(CALLBACK)
    }

    fn cookie(&self, name: &str, value: &str, seconds: i64) -> String {
        let root = url::Url::parse(self.root()).expect("the file was checked");
        let secure = if root.scheme() == "https" { "; Secure" } else { "" };
        format!("{name}={value}; Path={}; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}", root.path())
    }
}

/// The cookie of a login that has begun. Each has its own, since a browser may open several pages at once.
fn pending_name(state: &str) -> String {
    format!("ringwood_login_{}", state.chars().take(8).collect::<String>())
}

/// A value that only the owner of the verifier can make, and that does not reveal it.
fn derive(purpose: &str, verifier: &str) -> String {
    URL_SAFE_NO_PAD.encode(hash_of(&format!("{purpose}{verifier}")))
}

fn form(fields: &[(&str, &str)]) -> String {
    Serializer::new(String::new()).extend_pairs(fields).finish()
}
