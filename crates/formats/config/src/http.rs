//! HTTP client settings: credentials, TLS, proxies, headers.

mod client;
mod oauth2;
mod proxy;
mod tls;

use std::collections::BTreeMap;

use yaml::{At, record};

use crate::invalid::{InvalidKey, refuse};
use crate::values::{FilePath, Secret};

pub use oauth2::{Anything, JWT_BEARER, OAuth2};
pub use proxy::ProxySettings;
pub use tls::{TlsSettings, TlsVersion};

record! {
    /// HTTP client settings, part of every section that makes requests. Valid ones have at most one authentication method.
    pub struct HttpSettings: plain "config.HTTPClientConfig" {
        /// A name and a password.
        pub basic_auth: Option<BasicAuth>,
        /// The header `Authorization`. The deprecated settings for bearer tokens are moved here.
        pub authorization: Option<Authorization>,
        /// OAuth 2 settings.
        pub oauth2: Option<OAuth2>,
        pub(crate) bearer_token: Secret,
        pub(crate) bearer_token_file: FilePath,
        /// TLS settings.
        pub tls_config: TlsSettings,
        /// Whether redirects are followed.
        pub follow_redirects: bool = true => always,
        /// Whether HTTP/2 may be used.
        pub enable_http2: bool = true => always,
        /// Proxy settings.
        pub proxy: ProxySettings => inline,
        /// Headers of each request.
        pub http_headers: Option<BTreeMap<String, Header>>,
    }
}

record! {
    /// A name and a password, each inline, in a file, or from a secret manager.
    pub struct BasicAuth: plain "config.BasicAuth" {
        /// The name.
        pub username: String,
        /// The file with the name.
        pub username_file: FilePath,
        /// The reference to the name in a secret manager.
        pub username_ref: String,
        /// The password.
        pub password: Secret,
        /// The file with the password.
        pub password_file: FilePath,
        /// The reference to the password in a secret manager.
        pub password_ref: String,
    }
}

record! {
    /// The header `Authorization`.
    pub struct Authorization: "config.Authorization" {
        /// The scheme, usually `Bearer`.
        pub scheme as "type": String,
        /// The credentials after the scheme.
        pub credentials: Secret,
        /// The file with the credentials.
        pub credentials_file: FilePath,
        /// The reference to the credentials in a secret manager.
        pub credentials_ref: String,
    }
}

record! {
    /// The values of a header.
    pub struct Header: "config.Header" {
        /// Values.
        pub values: Vec<String>,
        /// Values that are never shown.
        pub secrets: Vec<Secret>,
        /// Files with values.
        pub files: Vec<FilePath>,
    }
}

/// Headers that the client or the connection sets.
const RESERVED_HEADERS: [&str; 18] = [
    "Authorization",
    "Host",
    "Content-Encoding",
    "Content-Length",
    "Content-Type",
    "User-Agent",
    "Connection",
    "Keep-Alive",
    "Proxy-Authenticate",
    "Proxy-Authorization",
    "Www-Authenticate",
    "Accept-Encoding",
    "X-Prometheus-Remote-Write-Version",
    "X-Prometheus-Remote-Read-Version",
    "X-Prometheus-Scrape-Timeout-Seconds",
    "X-Amz-Date",
    "X-Amz-Security-Token",
    "X-Amz-Content-Sha256",
];

const ONE_OF_THREE: &str = "at most one of basic_auth, oauth2 & authorization must be configured";

impl HttpSettings {
    /// Checks the settings as part of the mapping `at`, and moves a deprecated bearer token to `authorization`.
    ///
    /// Called by the section that contains these settings, in the same order as in Prometheus: after reading the section,
    /// before or after its own checks.
    pub(crate) fn validate(&mut self, at: &mut At<'_>) {
        if let Err(InvalidKey { key, message }) = self.check_authentication() {
            at.invalid_key(key, message);
            return;
        }
        self.proxy.validate(at);
        for name in self.http_headers.iter().flat_map(BTreeMap::keys) {
            if let Some(reserved) = RESERVED_HEADERS.iter().find(|reserved| reserved.eq_ignore_ascii_case(name)) {
                at.in_key("http_headers", |at| {
                    at.invalid_key(name, format!("setting header \"{reserved}\" is not allowed"))
                });
            }
        }
    }

    /// Whether the deprecated settings for bearer tokens are used.
    pub(crate) fn has_bearer_token(&self) -> bool {
        !self.bearer_token.is_empty() || !self.bearer_token_file.is_empty()
    }

    /// Checks the authentication settings, in Prometheus' order.
    fn check_authentication(&mut self) -> Result<(), InvalidKey> {
        if !self.bearer_token.is_empty() && !self.bearer_token_file.is_empty() {
            return refuse("bearer_token", "at most one of bearer_token & bearer_token_file must be configured");
        }
        if (self.basic_auth.is_some() || self.oauth2.is_some()) && self.has_bearer_token() {
            let key = if self.bearer_token.is_empty() { "bearer_token_file" } else { "bearer_token" };
            return refuse(
                key,
                "at most one of basic_auth, oauth2, bearer_token & bearer_token_file must be configured",
            );
        }
        if let Some(basic) = &self.basic_auth {
            basic.validate()?;
        }
        if self.authorization.is_some() {
            if self.has_bearer_token() {
                let message = "authorization is not compatible with bearer_token & bearer_token_file";
                return refuse("authorization", message);
            }
            if let Some(authorization) = &mut self.authorization {
                authorization.validate()?;
            }
            if self.basic_auth.is_some() || self.oauth2.is_some() {
                return refuse("authorization", ONE_OF_THREE);
            }
        } else if self.has_bearer_token() {
            self.authorization = Some(Authorization {
                scheme: BEARER.to_owned(),
                credentials: std::mem::take(&mut self.bearer_token),
                credentials_file: std::mem::take(&mut self.bearer_token_file),
                credentials_ref: String::new(),
            });
        }
        match &self.oauth2 {
            Some(_) if self.basic_auth.is_some() => refuse("oauth2", ONE_OF_THREE),
            Some(oauth2) => oauth2.validate(),
            None => Ok(()),
        }
    }
}

const BEARER: &str = "Bearer";

impl BasicAuth {
    fn validate(&self) -> Result<(), InvalidKey> {
        if given(&[!self.username.is_empty(), !self.username_file.is_empty(), !self.username_ref.is_empty()]) > 1 {
            return refuse(
                "basic_auth",
                "at most one of basic_auth username, username_file & username_ref must be configured",
            );
        }
        if given(&[!self.password.is_empty(), !self.password_file.is_empty(), !self.password_ref.is_empty()]) > 1 {
            return refuse(
                "basic_auth",
                "at most one of basic_auth password, password_file & password_ref must be configured",
            );
        }
        Ok(())
    }
}

impl Authorization {
    fn validate(&mut self) -> Result<(), InvalidKey> {
        let sources =
            [!self.credentials.is_empty(), !self.credentials_file.is_empty(), !self.credentials_ref.is_empty()];
        if given(&sources) > 1 {
            return refuse(
                "authorization",
                "at most one of authorization credentials & credentials_file must be configured",
            );
        }
        self.scheme = self.scheme.trim().to_owned();
        if self.scheme.is_empty() {
            self.scheme = BEARER.to_owned();
        }
        if self.scheme.eq_ignore_ascii_case("basic") {
            return refuse(
                "authorization",
                "authorization type cannot be set to \"basic\", use \"basic_auth\" instead",
            );
        }
        Ok(())
    }
}

/// The number of settings that are given.
fn given(which: &[bool]) -> usize {
    which.iter().filter(|is_given| **is_given).count()
}
