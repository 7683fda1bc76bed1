//! Connections: direct, to a Unix socket, or through a proxy; with or without TLS.

use std::io;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use http::Uri;
use http::uri::Scheme;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::SocksV5;
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;
use tower_service::Service;

use super::address::{address, default_port, with_port, without_zone};
use super::connect_request::open_tunnel;
use super::proxy::Proxies;
use super::proxy_url::ProxyUrl;
use super::resolve::Resolver;
use super::socket::Socket;
use crate::cause::Cause;
use crate::error::HttpError;
use crate::tls::{explain, server_name};

/// How often the operating system checks that the other side of an idle connection is still there: Go's interval.
const KEEP_ALIVE: Duration = Duration::from_secs(15);

/// Looks up the names of proxies, of which a process has few.
static OF_PROXIES: LazyLock<Resolver> = LazyLock::new(|| Resolver::new(false));

/// Makes connections for a pool.
#[derive(Clone)]
pub(super) struct Connector {
    pub(super) route: Route,
    /// The TLS settings; `None` for a pool of plain connections.
    pub(super) security: Option<Security>,
}

/// Where connections lead.
#[derive(Clone)]
pub(super) enum Route {
    /// To the URL's host, possibly through a proxy.
    Network(Arc<Proxies>, Resolver),
    /// To a Unix socket.
    Unix(Arc<Path>),
}

/// How connections are secured.
#[derive(Clone)]
pub(super) struct Security {
    pub(super) config: Arc<ClientConfig>,
    /// The expected server name, if not that of the URL.
    pub(super) server_name: Option<String>,
    /// Whether certificates are not checked.
    pub(super) trusts_all: bool,
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Socket>;
    type Error = HttpError;
    type Future = BoxFuture<'static, Result<TokioIo<Socket>, HttpError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), HttpError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let connector = self.clone();
        async move { connector.connect(uri).await.map(TokioIo::new) }.boxed()
    }
}

impl Connector {
    async fn connect(self, uri: Uri) -> Result<Socket, HttpError> {
        let socket = match &self.route {
            Route::Unix(path) => Socket::new(unix(path).await?),
            Route::Network(proxies, resolver) => match proxies.intercept(&uri) {
                None => dial(&uri, resolver.clone()).await?,
                Some(proxy) => self.connect_through(proxies, proxy, &uri).await?,
            },
        };
        if uri.scheme() == Some(&Scheme::HTTPS) { self.secure(socket, &uri).await } else { Ok(socket) }
    }

    /// A connection to a URL's host through a proxy, or to the proxy itself if it forwards plain requests.
    pub(super) async fn connect_through(
        &self,
        proxies: &Proxies,
        proxy: &ProxyUrl,
        uri: &Uri,
    ) -> Result<Socket, HttpError> {
        let failed = |cause| HttpError::Tunnel { proxy: address(proxy.uri()), cause };
        if proxy.uri().scheme_str().is_some_and(|scheme| scheme.starts_with("socks")) {
            let mut socks = SocksV5::new(with_port(proxy.uri(), 1080)?, Dial(self.clone()));
            if let Some((name, password)) = proxy.socks_auth() {
                socks = socks.with_auth(name.to_owned(), password.to_owned());
            }
            let socket =
                socks.call(with_port(uri, default_port(uri))?).await.map_err(|error| failed(Cause::new(error)))?;
            return Ok(socket.into_inner());
        }
        if uri.scheme() != Some(&Scheme::HTTPS) {
            let socket = Dial(self.clone()).connect(proxy.uri()).await?;
            return Ok(Socket { is_proxied: true, ..socket });
        }
        let mut headers = proxies.connect_headers().await?;
        if let Some(authorization) = proxy.basic_auth() {
            headers.insert(http::header::PROXY_AUTHORIZATION, authorization.clone());
        }
        let server = address(&with_port(uri, default_port(uri))?);
        let socket = Dial(self.clone()).connect(proxy.uri()).await.map_err(|error| failed(Cause::new(error)))?;
        open_tunnel(socket, &server, &headers).await.map_err(|error| failed(Cause::new(error)))
    }

    /// Secures a connection.
    async fn secure(&self, socket: Socket, uri: &Uri) -> Result<Socket, HttpError> {
        let host = uri.host().unwrap_or_default();
        let Some(security) = &self.security else {
            return Err(HttpError::tls(host, io::Error::other("connections of this pool are not secured")));
        };
        let address = without_zone(host);
        let expected = security.server_name.as_deref().or(address.as_deref()).unwrap_or(host);
        let name = match server_name(expected) {
            Ok(name) => name,
            // The name is neither sent nor compared with anything, so any address does.
            Err(_) if security.trusts_all => ServerName::IpAddress(Ipv4Addr::UNSPECIFIED.into()),
            Err(error) => return Err(HttpError::tls(expected, error)),
        };
        let connector = TlsConnector::from(security.config.clone());
        let stream =
            connector.connect(name, socket.stream).await.map_err(|error| HttpError::tls(expected, explain(error)))?;
        let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
        Ok(Socket { is_http2, ..Socket::new(stream) })
    }
}

/// Connects to proxies, with TLS if their URL is `https`.
#[derive(Clone)]
struct Dial(Connector);

impl Dial {
    async fn connect(&self, proxy: &Uri) -> Result<Socket, HttpError> {
        let socket = dial(proxy, OF_PROXIES.clone()).await?;
        if proxy.scheme() != Some(&Scheme::HTTPS) {
            return Ok(socket);
        }
        // Proxies only use HTTP/1, and `server_name` does not apply to them.
        let security = self.0.security.as_ref().map(|security| {
            let mut config = ClientConfig::clone(&security.config);
            config.alpn_protocols.clear();
            Security { config: Arc::new(config), server_name: None, ..security.clone() }
        });
        Connector { route: self.0.route.clone(), security }.secure(socket, proxy).await
    }
}

impl Service<Uri> for Dial {
    type Response = TokioIo<Socket>;
    type Error = HttpError;
    type Future = BoxFuture<'static, Result<TokioIo<Socket>, HttpError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), HttpError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, proxy: Uri) -> Self::Future {
        let dial = self.clone();
        async move { dial.connect(&proxy).await.map(TokioIo::new) }.boxed()
    }
}

/// A connection to a URL's host; of its IPv4 and IPv6 addresses, the first that accepts.
async fn dial(uri: &Uri, resolver: Resolver) -> Result<Socket, HttpError> {
    let mut connector = HttpConnector::new_with_resolver(resolver);
    connector.enforce_http(false);
    connector.set_nodelay(true);
    connector.set_keepalive(Some(KEEP_ALIVE));
    let uri = with_port(uri, default_port(uri))?;
    match connector.call(uri.clone()).await {
        Ok(stream) => Ok(Socket::new(stream.into_inner())),
        Err(error) => Err(HttpError::dial(format!("tcp {}", address(&uri)), error)),
    }
}

#[cfg(unix)]
async fn unix(path: &Path) -> Result<tokio::net::UnixStream, HttpError> {
    let failed = |error| HttpError::dial(format!("unix {}", path.display()), error);
    tokio::net::UnixStream::connect(path).await.map_err(failed)
}

#[cfg(not(unix))]
async fn unix(path: &Path) -> Result<tokio::net::TcpStream, HttpError> {
    let error = io::Error::new(io::ErrorKind::Unsupported, "this system has no such sockets");
    Err(HttpError::dial(format!("unix {}", path.display()), error))
}
