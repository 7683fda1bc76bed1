//! Connections from an edge site to its gateway through a proxy. TLS runs inside the tunnel, so the proxy sees no data.

use std::io;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use http_client::{HttpError, Proxy, Tunnels};
use parking_lot::Mutex;
use stdx::Clock;
use transport::{Io, Listener, Net, RotatingTcpNet, Uplink};

/// Why the URL of a proxy can't be used.
#[derive(Debug, thiserror::Error)]
pub enum ProxyUrlError {
    /// Without a scheme, pages that show flags would not recognize a password.
    #[error("the URL must begin with http://, https:// or socks5://")]
    NoScheme,
    /// A part of the password would be taken for the host.
    #[error("the characters /, ? and # in a user or a password must be written as %2F, %3F and %23")]
    Unescaped,
    /// It is invalid.
    #[error(transparent)]
    Invalid(#[from] HttpError),
}

/// The link to a gateway. With `proxy_url`, it leads only through that proxy. Otherwise it uses `HTTPS_PROXY` and `NO_PROXY`, and
/// connects directly if that proxy fails: the variables may be meant for other traffic.
///
/// # Errors
/// If `proxy_url` is invalid.
pub fn uplink(gateway: &str, proxy_url: Option<&str>, clock: Clock) -> Result<Uplink, ProxyUrlError> {
    if let Some(url) = proxy_url.map(str::trim).filter(|url| !url.is_empty()) {
        let (_, rest) = url.split_once("://").ok_or(ProxyUrlError::NoScheme)?;
        if rest.rsplit_once('@').is_some_and(|(credentials, _)| credentials.contains(['/', '?', '#'])) {
            return Err(ProxyUrlError::Unescaped);
        }
        let proxy = Proxy::Url { url: url.to_owned(), no_proxy: String::new(), connect_headers: Vec::new() };
        return Ok(Uplink::through(Arc::new(ProxyNet::new(Tunnels::new(&proxy)?)), None, clock));
    }
    let tunnels = of_environment(gateway).unwrap_or_else(|error| {
        tracing::warn!(%error, "ignoring the proxy of the environment for the gateway");
        None
    });
    let direct = Arc::new(RotatingTcpNet::default());
    Ok(match tunnels {
        Some(tunnels) => Uplink::through(Arc::new(ProxyNet::new(tunnels)), Some(direct), clock),
        None => Uplink::direct(direct, clock),
    })
}

fn of_environment(gateway: &str) -> Result<Option<Tunnels>, HttpError> {
    let tunnels = Tunnels::new(&Proxy::FromEnvironment { connect_headers: Vec::new() })?;
    Ok(tunnels.has_proxy(gateway)?.then_some(tunnels))
}

struct ProxyNet {
    tunnels: Tunnels,
    /// Why the last attempt has failed.
    failure: Mutex<Option<String>>,
}

impl ProxyNet {
    fn new(tunnels: Tunnels) -> Self {
        Self { tunnels, failure: Mutex::default() }
    }

    /// Logs a failure unless it repeats the last one. Callers report only the first failure of an outage, and that of one route.
    fn note(&self, failure: Option<&HttpError>) {
        let text = failure.map(ToString::to_string);
        let before = std::mem::replace(&mut *self.failure.lock(), text.clone());
        if let Some(error) = failure.filter(|_| before != text) {
            tracing::warn!(%error, "can't reach the gateway through the proxy");
        }
    }
}

impl Net for ProxyNet {
    fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        async { Err(io::ErrorKind::Unsupported.into()) }.boxed()
    }

    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Io>> {
        async move {
            let opened = self.tunnels.open(address).await;
            self.note(opened.as_ref().err());
            opened.map(Io::new).map_err(io::Error::other)
        }
        .boxed()
    }
}
