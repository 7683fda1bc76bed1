//! Which requests go through a proxy.

use std::fmt;

use http::uri::Scheme;
use http::{HeaderMap, HeaderName, Uri};

use super::exceptions::Exceptions;
use super::proxy_url::ProxyUrl;
use crate::config::Proxy;
use crate::error::HttpError;
use crate::source::Source;

/// Which requests go through a proxy, and through which one.
pub(super) struct Proxies {
    http: Option<ProxyUrl>,
    https: Option<ProxyUrl>,
    /// `None`: even the local machine is reached through the proxy, as in Go where no exceptions are configured.
    exceptions: Option<Exceptions>,
    /// Headers for `CONNECT` requests.
    connect_headers: Vec<(HeaderName, Source)>,
}

/// The schemes of the requests. The variable for another scheme is not read, so it may be invalid.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Schemes {
    Both,
    OnlyHttps,
}

impl Proxies {
    pub(super) fn new(settings: &Proxy, schemes: Schemes) -> Result<Self, HttpError> {
        let (http, https, exceptions, headers) = match settings {
            Proxy::None => return Ok(Self { http: None, https: None, exceptions: None, connect_headers: Vec::new() }),
            Proxy::FromEnvironment { connect_headers } => {
                let proxy = |names: [&str; 2]| variable(names).map(|url| ProxyUrl::parse(names[0], &url)).transpose();
                let exceptions = Exceptions::new(&variable(["NO_PROXY", "no_proxy"]).unwrap_or_default());
                let https = proxy(["HTTPS_PROXY", "https_proxy"])?;
                let http = if schemes == Schemes::Both { proxy(["HTTP_PROXY", "http_proxy"])? } else { None };
                (http, https, Some(exceptions), connect_headers)
            }
            Proxy::Url { url, no_proxy, connect_headers } => {
                let proxy = ProxyUrl::parse("proxy_url", url)?;
                let exceptions = (!no_proxy.is_empty()).then(|| Exceptions::new(no_proxy));
                (Some(proxy.clone()), Some(proxy), exceptions, connect_headers)
            }
        };
        let mut connect_headers = Vec::new();
        for (name, sources) in headers {
            let header = HeaderName::from_bytes(name.as_bytes()).map_err(|_| HttpError::Header(name.clone()))?;
            connect_headers.extend(sources.iter().map(|source| (header.clone(), source.clone())));
        }
        Ok(Self { http, https, exceptions, connect_headers })
    }

    /// The proxy for requests to a URL, if they go through one.
    pub(super) fn intercept(&self, uri: &Uri) -> Option<&ProxyUrl> {
        let proxy = if uri.scheme() == Some(&Scheme::HTTPS) { &self.https } else { &self.http };
        let is_direct = || self.exceptions.as_ref().is_some_and(|exceptions| exceptions.contain(uri));
        proxy.as_ref().filter(|_| !is_direct())
    }

    /// Headers for a `CONNECT` request.
    pub(super) async fn connect_headers(&self) -> Result<HeaderMap, HttpError> {
        let mut headers = HeaderMap::new();
        for (name, source) in &self.connect_headers {
            let text = source.text("proxy header file").await?;
            headers.append(name.clone(), crate::credentials::secret_value(name.as_str(), &text)?);
        }
        Ok(headers)
    }
}

impl fmt::Debug for Proxies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Without passwords.
        let Self { http, https, exceptions, .. } = self;
        f.debug_struct("Proxies")
            .field("http", http)
            .field("https", https)
            .field("exceptions", exceptions)
            .finish_non_exhaustive()
    }
}

/// The first of these environment variables that is not empty.
fn variable(names: [&str; 2]) -> Option<String> {
    names.iter().filter_map(|name| std::env::var(name).ok()).find(|value| !value.is_empty())
}
