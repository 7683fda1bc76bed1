//! The connections of an edge site to a gateway, over a link that may be slow or long, and may have proxies and firewalls.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use stdx::Clock;

use crate::book::KEEP_ALIVE;
use crate::net::{Io, Listener, Net};
use crate::silence::{self, LONGEST_SILENCE};
use crate::tls::failure::speaks_no_tls;
use crate::tls::{HANDSHAKE_LIMIT, server_name};

/// How long dialing may take on one route: two round trips through a proxy.
const DIAL_LIMIT: Duration = Duration::from_secs(6);

/// After this silence an edge sends a ping: longer than leases and heartbeats are apart with the longest extension.
pub(crate) const EDGE_PING: Duration = Uplink::LONGEST_EXTENSION.saturating_add(KEEP_ALIVE);

/// Connects to gateways without TLS: see [`TlsNet`](crate::TlsNet). Its time limits follow the link. Clones share what they learn.
#[derive(Clone)]
pub struct Uplink(Arc<Inner>);

struct Inner {
    proxy: Option<Arc<dyn Net>>,
    direct: Option<Arc<dyn Net>>,
    clock: Clock,
    last: Mutex<LastConnection>,
    extension: Mutex<Duration>,
}

/// What has worked last. It is tried first.
#[derive(Clone, Copy, Default)]
struct LastConnection {
    route: Option<Route>,
    name: Name,
    /// The time from dialing to the first byte.
    delay: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Route {
    Proxy,
    Direct,
}

/// The server name of a handshake. Neither is compared with the certificate.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Name {
    /// The gateway's host, by which routers and firewalls decide.
    #[default]
    Host,
    /// The name that release 0.3.0 sends, for which routes may exist.
    Fixed,
}

/// No attempt to connect with TLS has succeeded.
pub(crate) struct HandshakeFailure {
    /// The error of the route that was tried first.
    pub(crate) error: io::Error,
    /// Whether the server was reached, and all handshakes have failed as if it had no certificate. Those through a proxy count only
    /// if there is no direct route.
    pub(crate) speaks_no_tls: bool,
}

impl Uplink {
    /// How long all attempts to make one connection may take.
    pub const CONNECT_LIMIT: Duration = Duration::from_secs(35);
    /// The longest [extension](Self::extension), with which a lease is renewed every five seconds.
    pub const LONGEST_EXTENSION: Duration = Duration::from_millis(4400);

    /// Connects over `direct`.
    pub fn direct(direct: Arc<dyn Net>, clock: Clock) -> Self {
        Self::new(None, Some(direct), clock)
    }

    /// Connects over `proxy`, or over `direct` if that is given and works instead.
    pub fn through(proxy: Arc<dyn Net>, direct: Option<Arc<dyn Net>>, clock: Clock) -> Self {
        Self::new(Some(proxy), direct, clock)
    }

    fn new(proxy: Option<Arc<dyn Net>>, direct: Option<Arc<dyn Net>>, clock: Clock) -> Self {
        let extension = Mutex::new(Self::LONGEST_EXTENSION);
        Self(Arc::new(Inner { proxy, direct, clock, last: Mutex::default(), extension }))
    }

    /// How much further apart than usual the messages of a gateway may be. It is the longest one unless it is set.
    pub fn extension(&self) -> Duration {
        *self.0.extension.lock()
    }

    /// Sets that, for a process that causes such messages often enough: pings do not follow it.
    pub fn set_extension(&self, extension: Duration) {
        *self.0.extension.lock() = extension;
    }

    pub(crate) fn clock(&self) -> &Clock {
        &self.0.clock
    }

    /// How long the last connection took from dialing to its first byte, which is at least two round trips.
    pub(crate) fn delay(&self) -> Duration {
        self.0.last.lock().delay
    }

    /// Dials and runs `handshake`, with each route and server name until one succeeds.
    pub(crate) async fn secure<F>(
        &self,
        address: &str,
        handshake: impl Fn(ServerName<'static>, Io) -> F,
    ) -> Result<Io, HandshakeFailure>
    where
        F: Future<Output = io::Result<Io>>,
    {
        let mut errors = Vec::new();
        let mut all_speak_no_tls = None;
        for (route, net) in self.routes_by_preference() {
            let mut of_route = Vec::new();
            for (name, server_name) in self.names(address) {
                let connection = match self.dial(route, net, address).await {
                    Ok(connection) => connection,
                    Err(error) => {
                        of_route.push(error);
                        break;
                    }
                };
                let secured = self.0.clock.timeout(HANDSHAKE_LIMIT, handshake(server_name, connection)).await;
                match secured.unwrap_or_else(|| Err(timed_out("the TLS handshake", HANDSHAKE_LIMIT))) {
                    Ok(connection) => {
                        self.0.last.lock().name = name;
                        self.prefer(route, errors.first());
                        return Ok(connection);
                    }
                    Err(error) => {
                        if route == self.plain_route().0 {
                            all_speak_no_tls = Some(all_speak_no_tls.unwrap_or(true) && speaks_no_tls(&error));
                        }
                        of_route.push(error);
                    }
                }
            }
            // A router that closes the connection for one name must not hide why the other one was refused.
            errors.extend(of_route.into_iter().min_by_key(speaks_no_tls));
        }
        Err(HandshakeFailure { error: first(errors), speaks_no_tls: all_speak_no_tls == Some(true) })
    }

    /// Connects in plain text after a [`HandshakeFailure`] that allows it, on the route of those handshakes.
    pub(crate) async fn connect_without_tls(&self, address: &str) -> io::Result<Io> {
        let (route, net) = self.plain_route();
        self.dial(route, net, address).await
    }

    /// The routes that exist, the direct one first.
    fn routes(&self) -> impl Iterator<Item = (Route, &dyn Net)> {
        let all = [(Route::Direct, self.0.direct.as_deref()), (Route::Proxy, self.0.proxy.as_deref())];
        all.into_iter().filter_map(|(route, net)| Some((route, net?)))
    }

    fn plain_route(&self) -> (Route, &dyn Net) {
        self.routes().next().expect("an uplink has a route")
    }

    /// The routes for TLS, beginning with the one that has worked last, or else with the proxy.
    fn routes_by_preference(&self) -> Vec<(Route, &dyn Net)> {
        let preferred = self.0.last.lock().route.unwrap_or(Route::Proxy);
        let mut routes = Vec::from_iter(self.routes());
        routes.sort_by_key(|(route, _)| *route != preferred);
        routes
    }

    /// The server names for an address, beginning with the one that has worked last. An IP address is no such name (RFC 6066).
    fn names(&self, address: &str) -> Vec<(Name, ServerName<'static>)> {
        let host = address.rsplit_once(':').and_then(|(host, _)| ServerName::try_from(host.to_owned()).ok());
        let host = host.filter(|host| matches!(host, ServerName::DnsName(_)) && *host != server_name());
        let mut names = Vec::from_iter(host.map(|host| (Name::Host, host)));
        names.push((Name::Fixed, server_name()));
        let last = self.0.last.lock().name;
        names.sort_by_key(|(name, _)| *name != last);
        names
    }

    fn prefer(&self, route: Route, error_of_other: Option<&io::Error>) {
        self.0.last.lock().route = Some(route);
        match (route, error_of_other) {
            (Route::Direct, Some(error)) => tracing::warn!(%error, "connected to the gateway without the proxy"),
            (Route::Proxy, Some(error)) => tracing::info!(%error, "connected to the gateway through the proxy"),
            (_, None) => {}
        }
    }

    async fn dial(&self, route: Route, net: &dyn Net, address: &str) -> io::Result<Io> {
        let clock = &self.0.clock;
        let began = clock.now();
        let dialed = clock.timeout(DIAL_LIMIT, net.connect(address)).await;
        let what = if route == Route::Proxy { "connecting through the proxy" } else { "connecting" };
        let connection = dialed.ok_or_else(|| timed_out(what, DIAL_LIMIT))??;
        let inner = self.0.clone();
        let mut measured = None;
        let later_limit = move || {
            let delay = *measured.get_or_insert_with(|| {
                let delay = (inner.clock.now() - began).min(LONGEST_SILENCE);
                inner.last.lock().delay = delay;
                delay
            });
            // The time until a probe or a ping, and for its answer.
            2 * KEEP_ALIVE + *inner.extension.lock() + delay
        };
        Ok(silence::limited(connection, clock.clone(), Box::new(later_limit)))
    }
}

impl Net for Uplink {
    fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        async { Err(io::ErrorKind::Unsupported.into()) }.boxed()
    }

    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Io>> {
        async move {
            let mut errors = Vec::new();
            // Without a handshake, nothing shows whether a tunnel leads to the gateway. So the proxy is always the second choice.
            for (route, net) in Vec::from_iter(self.routes()) {
                match self.dial(route, net, address).await {
                    Ok(connection) => return Ok(connection),
                    Err(error) => errors.push(error),
                }
            }
            Err(first(errors))
        }
        .boxed()
    }

    fn uplink(&self) -> Option<&Uplink> {
        Some(self)
    }
}

fn first(errors: Vec<io::Error>) -> io::Error {
    errors.into_iter().next().expect("an uplink has a route, and each route that fails has an error")
}

fn timed_out(what: &str, limit: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("{what} took more than {limit:?}"))
}
