//! The web configuration: the file of `--web.config.file`.

use std::collections::BTreeMap;
use std::time::Duration;

use go_compat::quote;
use yaml::{At, Text, as_text, record};

use crate::InvalidText;
use crate::http::TlsVersion;
use crate::values::{FilePath, Secret};

record! {
    /// The web configuration.
    pub struct WebConfig: "web.Config", check = validate {
        /// TLS settings; TLS is disabled without a certificate.
        pub tls as "tls_server_config": TlsServer,
        /// HTTP settings.
        pub http as "http_server_config": HttpServer,
        /// The limit for the rate of requests.
        pub rate_limit: RateLimitSettings,
        /// Users with the bcrypt hashes of their passwords. Without any, no authentication is required.
        pub users as "basic_auth_users": BTreeMap<String, Secret>,
    }
}

record! {
    /// TLS settings of the server.
    pub struct TlsServer: "web.TLSConfig" {
        /// The server's certificate, as PEM.
        pub cert: String,
        /// The key of that certificate.
        pub key: Secret,
        /// The authorities that sign clients' certificates.
        pub client_ca: String,
        /// The file with the server's certificate.
        pub cert_file: FilePath,
        /// The file with its key.
        pub key_file: FilePath,
        /// Whether clients must have a certificate.
        pub client_auth_type: ClientAuth,
        /// The file with the authorities that sign clients' certificates.
        pub client_ca_file: FilePath,
        /// The allowed cipher suites of TLS 1.2; all secure ones if empty.
        pub cipher_suites: Vec<Cipher>,
        /// The allowed curves for key exchange; all secure ones if empty.
        pub curve_preferences: Vec<Curve>,
        /// The minimum TLS version.
        pub min_version: TlsVersion = TlsVersion(Some(http_client::TlsVersion::Tls12)),
        /// The maximum TLS version.
        pub max_version: TlsVersion = TlsVersion(Some(http_client::TlsVersion::Tls13)),
        /// Whether the server's order of `cipher_suites` takes precedence. Ignored, as in Go.
        pub prefer_server_cipher_suites: bool = true,
        /// The allowed subject alternative names of client certificates; any if empty.
        pub client_allowed_sans: Vec<String>,
    }
}

record! {
    /// HTTP settings of the server.
    pub struct HttpServer: "web.HTTPConfig" {
        /// Whether HTTP/2 is enabled.
        pub http2: bool = true,
        /// Headers of each response.
        pub headers: BTreeMap<String, String>,
    }
}

record! {
    /// The limit for the rate of requests: a token bucket.
    pub struct RateLimitSettings: "web.RateLimiterConfig" {
        /// How many requests may follow each other at once.
        pub burst: u64,
        /// The time after which another request is allowed; 0 for no limit.
        pub interval: Duration,
    }
}

/// Whether clients must have a certificate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClientAuth {
    /// No certificate is requested.
    #[default]
    None,
    /// A certificate is requested, but not required.
    Request,
    /// A certificate is required, but not verified.
    RequireAny,
    /// A certificate is optional, but verified if sent.
    VerifyIfGiven,
    /// A certificate is required and verified.
    RequireAndVerify,
}

/// The name of a cipher suite.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cipher(pub String);

/// The name of a curve for key exchange.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Curve(pub String);

const CLIENT_AUTHS: [(&str, ClientAuth); 6] = [
    ("NoClientCert", ClientAuth::None),
    ("RequestClientCert", ClientAuth::Request),
    ("RequireAnyClientCert", ClientAuth::RequireAny),
    ("RequireClientCert", ClientAuth::RequireAny),
    ("VerifyClientCertIfGiven", ClientAuth::VerifyIfGiven),
    ("RequireAndVerifyClientCert", ClientAuth::RequireAndVerify),
];

/// The cipher suites that Go considers secure.
const CIPHERS: [&str; 13] = [
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
];

const CURVES: [&str; 4] = ["CurveP256", "CurveP384", "CurveP521", "X25519"];

/// The headers that may be set, with the values they may have, if not any.
const HEADERS: [(&str, &[&str]); 5] = [
    ("Content-Security-Policy", &[]),
    ("Strict-Transport-Security", &[]),
    ("X-Content-Type-Options", &["nosniff"]),
    ("X-Frame-Options", &["deny", "sameorigin"]),
    ("X-XSS-Protection", &[]),
];

impl WebConfig {
    fn validate(&mut self, at: &mut At<'_>) {
        at.in_key("tls_server_config", |at| self.tls.validate(at));
        at.in_key("http_server_config", |at| at.in_key("headers", |at| check_headers(&self.http.headers, at)));
        at.in_key("basic_auth_users", |at| {
            for (name, hash) in &self.users {
                if !is_bcrypt(hash.reveal()) {
                    at.invalid_key(name, format!("the password of {} is not hashed with bcrypt", quote(name)));
                }
            }
        });
    }
}

impl TlsServer {
    /// Whether TLS is enabled.
    pub fn is_on(&self) -> bool {
        !(self.cert.is_empty() && self.cert_file.is_empty() && self.key.is_empty() && self.key_file.is_empty())
    }

    fn validate(&self, at: &mut At<'_>) {
        let has_authorities = !(self.client_ca.is_empty() && self.client_ca_file.is_empty());
        if self.is_on() {
            if self.cert.is_empty() && self.cert_file.is_empty() {
                at.invalid_key("cert_file", "missing one of cert or cert_file");
            }
            if self.key.is_empty() && self.key_file.is_empty() {
                at.invalid_key("key_file", "missing one of key or key_file");
            }
        } else if has_authorities || self.client_auth_type != ClientAuth::None || !self.client_allowed_sans.is_empty() {
            at.invalid("missing one of cert or cert_file");
        }
        for (key, is_twice) in [
            ("cert", !self.cert.is_empty() && !self.cert_file.is_empty()),
            ("key", !self.key.is_empty() && !self.key_file.is_empty()),
            ("client_ca", !self.client_ca.is_empty() && !self.client_ca_file.is_empty()),
        ] {
            if is_twice {
                at.invalid_key(key, format!("both {key} and {key}_file were provided"));
            }
        }
        if has_authorities && self.client_auth_type == ClientAuth::None {
            let message = "Client CA's have been configured without a Client Auth Policy";
            at.invalid_key("client_auth_type", message);
        }
    }
}

fn check_headers(headers: &BTreeMap<String, String>, at: &mut At<'_>) {
    for (name, value) in headers {
        match HEADERS.iter().find(|(known, _)| known == name) {
            None => at.invalid_key(name, format!("HTTP header {} can not be configured", quote(name))),
            Some((_, allowed)) if !allowed.is_empty() && !value.is_empty() && !allowed.contains(&value.as_str()) => {
                let listed: Vec<_> = allowed.iter().map(|value| quote(value)).collect();
                let listed = listed.join(" ");
                let value = quote(value);
                at.invalid_key(
                    name,
                    format!("invalid value for {name}. Expected one of: [{listed}], but got: {value}"),
                );
            }
            Some(_) => {}
        }
    }
}

/// Whether a text has the form of a bcrypt hash: `$2b$10$` and 53 characters.
fn is_bcrypt(text: &str) -> bool {
    let mut parts = text.split('$');
    let first = parts.next();
    let version = parts.next();
    let cost = parts.next();
    let rest = parts.next();
    let is_base64 = |c: char| c.is_ascii_alphanumeric() || c == '.' || c == '/';
    first == Some("")
        && version.is_some_and(|version| version.starts_with('2'))
        && cost.is_some_and(|cost| cost.len() == 2 && matches!(cost.parse(), Ok(4..=31)))
        && rest.is_some_and(|rest| rest.len() == 53 && rest.chars().all(is_base64))
        && parts.next().is_none()
}

impl Text for ClientAuth {
    type Error = InvalidText;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        let found = CLIENT_AUTHS.iter().find(|(name, _)| *name == text);
        match found {
            Some((_, auth)) => Ok(*auth),
            None if text.is_empty() => Ok(Self::None),
            None => Err(InvalidText::ClientAuth(text.to_owned())),
        }
    }

    fn print(&self) -> String {
        let found = CLIENT_AUTHS.iter().find(|(_, auth)| auth == self);
        found.map(|(name, _)| (*name).to_owned()).unwrap_or_default()
    }

    fn empty() -> Self {
        Self::None
    }
}

as_text!(ClientAuth);

impl Text for Cipher {
    type Error = InvalidText;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        if CIPHERS.contains(&text) { Ok(Self(text.to_owned())) } else { Err(InvalidText::Cipher(text.to_owned())) }
    }

    fn print(&self) -> String {
        self.0.clone()
    }

    fn empty() -> Self {
        Self::default()
    }
}

as_text!(Cipher);

impl Text for Curve {
    type Error = InvalidText;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        if CURVES.contains(&text) { Ok(Self(text.to_owned())) } else { Err(InvalidText::Curve(text.to_owned())) }
    }

    fn print(&self) -> String {
        self.0.clone()
    }

    fn empty() -> Self {
        Self::default()
    }
}

as_text!(Curve);
