//! The settings of a client, already valid.

use crate::source::Source;

/// HTTP client settings.
///
/// [`Default`] has Prometheus' defaults for scraping: no credentials, the system's certificate authorities, redirects followed,
/// HTTP/2 where the server offers it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpClientConfig {
    /// How the client authenticates.
    pub authentication: Authentication,
    /// The TLS settings.
    pub tls: TlsConfig,
    /// Whether redirects are followed, without credentials once they lead to another host.
    pub follow_redirects: bool,
    /// Whether HTTP/2 may be negotiated.
    pub enable_http2: bool,
    /// Whether new connections use the addresses of a host in turn.
    pub round_robin_dns: bool,
    /// The proxy to use.
    pub proxy: Proxy,
    /// Headers added to each request, with their values.
    pub headers: Vec<(String, Vec<Source>)>,
}

impl Default for HttpClientConfig {
    fn default() -> Self {
        Self {
            authentication: Authentication::None,
            tls: TlsConfig::default(),
            follow_redirects: true,
            enable_http2: true,
            round_robin_dns: false,
            proxy: Proxy::None,
            headers: Vec::new(),
        }
    }
}

/// How a client authenticates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Authentication {
    /// No authentication.
    #[default]
    None,
    /// With a name and a password.
    Basic {
        /// The name; without one it is empty.
        username: Option<Source>,
        /// The password; without one it is empty.
        password: Option<Source>,
    },
    /// With a header `Authorization: <scheme> <credentials>`.
    Credentials {
        /// Usually `Bearer`.
        scheme: String,
        /// The credentials after the scheme.
        credentials: Option<Source>,
    },
    /// With an OAuth 2 token from a token server.
    OAuth2(Box<OAuth2Config>),
}

/// How to get OAuth 2 tokens, with the grant `client_credentials` of RFC 6749.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OAuth2Config {
    /// The client ID.
    pub client_id: String,
    /// The client secret.
    pub client_secret: Option<Source>,
    /// The requested scopes.
    pub scopes: Vec<String>,
    /// The URL of the token server.
    pub token_url: String,
    /// Further parameters of the request.
    pub endpoint_params: Vec<(String, String)>,
    /// The TLS settings for the token server.
    pub tls: TlsConfig,
    /// The proxy for requests to the token server.
    pub proxy: Proxy,
}

/// The TLS settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsConfig {
    /// Certificates of the authorities to trust, as PEM; without them, the system's.
    pub ca: Option<Source>,
    /// The client's own certificate and its key, as PEM.
    pub identity: Option<(Source, Source)>,
    /// The name to expect in the server's certificate, if it is not that in the URL.
    pub server_name: Option<String>,
    /// Whether to accept any certificate.
    pub insecure_skip_verify: bool,
    /// The minimum version. Versions before 1.2 are never negotiated.
    pub min_version: Option<TlsVersion>,
    /// The maximum version.
    pub max_version: Option<TlsVersion>,
}

/// A version of TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TlsVersion {
    /// 1.0, which is insecure and not supported.
    Tls10,
    /// 1.1, which is insecure and not supported.
    Tls11,
    /// 1.2.
    Tls12,
    /// 1.3.
    Tls13,
}

/// The proxy to use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Proxy {
    /// No proxy.
    #[default]
    None,
    /// The proxies in the environment variables `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`.
    FromEnvironment {
        /// Headers of `CONNECT` requests to the proxy.
        connect_headers: Vec<(String, Vec<Source>)>,
    },
    /// One proxy.
    Url {
        /// The proxy's URL: `http://`, `https://` or `socks5://`.
        url: String,
        /// Hosts to connect to directly, separated by commas.
        no_proxy: String,
        /// Headers of `CONNECT` requests to the proxy.
        connect_headers: Vec<(String, Vec<Source>)>,
    },
}
