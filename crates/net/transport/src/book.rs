//! The addresses of the nodes, and the connections to them.

mod spare;

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::{BoxFuture, FutureExt, TryFutureExt};
use http_body_util::BodyExt;
use hyper_util::rt::TokioIo;
use model::NodeId;
use parking_lot::Mutex;
use stdx::Clock;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::service::Routes;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint};
use tower::{BoxError, Layer, Service};

use crate::net::{Io, Net};
use crate::peer::Peer;
use crate::redial::Redial;
use crate::request_identity::{Address, RequestIdentity};
use crate::server::{CheckIdentity, IdentityService};
use crate::uplink::{EDGE_PING, Uplink};

pub use spare::{Spare, Traffic};

/// A connection that adds the identity of cluster and node to every request. Cheap to clone. Connects on first use, and again
/// after a failure.
pub type Client = InterceptedService<Route, Address>;

/// The HTTP/2 flow control window of one stream.
pub(crate) const STREAM_WINDOW: u32 = 1 << 20;
/// The window of a whole connection: the maximum. A querier reads the streams of many shards in the order of their series. If
/// unread streams could use up the window, the stream that it waits for would be blocked.
pub(crate) const CONNECTION_WINDOW: u32 = (1 << 31) - 1;
/// How long a connection may be idle before it is probed, and how long the answer may take.
pub(crate) const KEEP_ALIVE: Duration = Duration::from_secs(2);
const CONNECT_LIMIT: Duration = Duration::from_secs(2);
/// A connection is closed by this many calls of [`Nodes::close_unused`] without a request in between.
const UNUSED_CHECKS: u32 = 4;

/// The pings of a connection.
#[derive(Clone, Copy)]
pub(crate) struct Pings {
    /// One is sent after this silence.
    pub(crate) after: Duration,
    /// How long its answer may take.
    pub(crate) limit: Duration,
}

impl Pings {
    pub(crate) const OF_NODES: Self = Self { after: KEEP_ALIVE, limit: KEEP_ALIVE };

    /// Between networks, [silence](crate::silence) closes connections instead of a late answer.
    pub(crate) const fn distant(after: Duration) -> Self {
        Self { after, limit: Duration::from_secs(3600) }
    }
}

/// The addresses of the cluster's nodes, and one connection to each of them.
#[derive(Clone)]
pub struct Nodes {
    net: Arc<dyn Net>,
    identity: RequestIdentity,
    state: Arc<Mutex<State>>,
    redial: Redial,
}

#[derive(Default)]
struct State {
    addresses: BTreeMap<NodeId, String>,
    /// The addresses that nodes are known to have left.
    outdated: BTreeMap<NodeId, String>,
    /// They are closed in a fixed order, so that a simulation can be repeated.
    channels: BTreeMap<String, Kept>,
    /// The second connections over an uplink.
    bulk_channels: HashMap<String, Kept>,
    /// The services of this process.
    own: Option<OwnServices>,
}

/// A connection in the book.
struct Kept {
    channel: Arc<Channel>,
    /// The calls of [`Nodes::close_unused`] since a client was made.
    checks: u32,
    /// Ends a connection over an uplink for good.
    severed: CancellationToken,
}

impl State {
    fn set_address(&mut self, node: NodeId, address: &str) {
        if let Some(old) = self.addresses.insert(node, address.to_owned()).filter(|old| old != address) {
            self.disconnect(&old);
        }
    }

    fn disconnect(&mut self, address: &str) {
        self.channels.remove(address);
        self.bulk_channels.remove(address);
    }
}

impl Nodes {
    /// No nodes.
    pub fn new(net: Arc<dyn Net>, identity: RequestIdentity) -> Self {
        Self { net, identity, state: Arc::default(), redial: Redial::default() }
    }

    /// The identity of this process.
    pub fn identity(&self) -> &RequestIdentity {
        &self.identity
    }

    /// The network that connections use.
    pub fn net(&self) -> &Arc<dyn Net> {
        &self.net
    }

    /// How much longer a call may take because it leaves this network: about two round trips over an uplink, and otherwise zero.
    pub fn delay(&self) -> Duration {
        self.net.uplink().map_or(Duration::ZERO, Uplink::delay)
    }

    /// The [extension](Uplink::extension) of this process's uplink; zero without one.
    pub fn extension(&self) -> Duration {
        self.net.uplink().map_or(Duration::ZERO, Uplink::extension)
    }

    /// Sets the address of a node, unless the node was [found](Self::correct_address) to have left it.
    pub fn set_address(&self, node: NodeId, address: &str) {
        let mut state = self.state.lock();
        if state.outdated.get(&node).is_none_or(|outdated| outdated != address) {
            state.outdated.remove(&node);
            state.set_address(node, address);
        }
    }

    /// Sets the address at which a node has answered, while the cluster's state has another one. Returns whether it has changed.
    pub fn correct_address(&self, node: NodeId, address: &str) -> bool {
        let mut state = self.state.lock();
        let Some(old) = state.addresses.get(&node).filter(|old| *old != address).cloned() else { return false };
        state.outdated.entry(node).or_insert(old);
        state.set_address(node, address);
        true
    }

    /// Removes the address of a node.
    pub fn remove(&self, node: NodeId) {
        let mut state = self.state.lock();
        if let Some(address) = state.addresses.remove(&node) {
            state.disconnect(&address);
        }
    }

    /// The address of a node, if it is known.
    pub fn address(&self, node: NodeId) -> Option<String> {
        self.state.lock().addresses.get(&node).cloned()
    }

    /// A connection to a node; `None` if its address is unknown.
    pub fn client(&self, node: NodeId) -> Option<Client> {
        let address = self.address(node)?;
        Some(InterceptedService::new(Route::over(self.channel(&address)), self.identity.addressed_to(Some(node))))
    }

    /// Like [`Self::client`], but requests to this node itself go directly to its services, without a socket.
    ///
    /// For requests whose answers are read as they are produced: nothing is buffered, and no other task produces them.
    pub fn short_client(&self, node: NodeId) -> Option<Client> {
        let own = self.state.lock().own.clone().filter(|_| self.identity.node() == Some(node));
        match own {
            Some(own) => Some(InterceptedService::new(Route::Local(own), self.identity.addressed_to(Some(node)))),
            None => self.client(node),
        }
    }

    /// Like [`Self::short_client`], for a stream of samples. Over an uplink it has its own connection, so that it delays no other call.
    pub fn bulk_client(&self, node: NodeId) -> Option<Client> {
        if self.net.uplink().is_none() {
            return self.short_client(node);
        }
        let channel = self.bulk_channel(&self.address(node)?);
        Some(InterceptedService::new(Route::over(channel), self.identity.addressed_to(Some(node))))
    }

    /// Sets the services of this process.
    pub fn set_own(&self, routes: Routes) {
        self.state.lock().own = Some(CheckIdentity(self.identity.clone()).layer(routes.prepare()));
    }

    /// Removes the services of this process. Required at shutdown, since the services own these connections and vice versa.
    pub fn forget_own(&self) {
        self.state.lock().own = None;
    }

    /// A connection to the node at an address, whatever its id.
    pub fn client_at(&self, address: &str) -> Client {
        InterceptedService::new(Route::over(self.channel(address)), self.identity.addressed_to(None))
    }

    /// Like [`Self::client_at`], but the node may belong to another cluster than this process.
    pub fn client_of_any_cluster(&self, address: &str) -> Client {
        InterceptedService::new(Route::over(self.channel(address)), RequestIdentity::new().addressed_to(None))
    }

    /// Closes the connections that have no client and no open stream, and had no new client since several calls. Both ends would
    /// probe them every two seconds for ever.
    pub fn close_unused(&self) {
        self.state.lock().channels.retain(|_, kept| {
            kept.checks = kept.checks.saturating_add(1);
            kept.checks < UNUSED_CHECKS || Arc::strong_count(&kept.channel) > 1
        });
    }

    fn channel(&self, address: &str) -> Arc<Channel> {
        let mut state = self.state.lock();
        let open = || self.connect(address);
        let kept = state.channels.entry(address.to_owned()).or_insert_with(open);
        kept.checks = 0;
        kept.channel.clone()
    }

    fn bulk_channel(&self, address: &str) -> Arc<Channel> {
        let mut state = self.state.lock();
        state.bulk_channels.entry(address.to_owned()).or_insert_with(|| self.connect(address)).channel.clone()
    }

    fn connect(&self, address: &str) -> Kept {
        let (net, address) = (self.net.clone(), address.to_owned());
        let dial: Dial = Box::new(move || {
            let (net, address) = (net.clone(), address.clone());
            async move { net.connect(&address).await }.boxed()
        });
        let severed = CancellationToken::new();
        let channel = match self.net.uplink() {
            Some(uplink) => uplink_channel(dial, uplink.clock().clone(), self.redial.clone(), severed.clone()),
            None => lazy_channel(dial),
        };
        Kept { channel: Arc::new(channel), checks: 0, severed }
    }
}

/// The services of this process, with the same identity check as for remote requests.
type OwnServices = IdentityService<Routes>;

/// The way from a client to the services of a node.
#[derive(Clone)]
pub enum Route {
    /// Over the network.
    Remote(Remote),
    /// A direct call, within this process.
    Local(OwnServices),
}

/// A client's handle on a connection.
#[derive(Clone)]
pub struct Remote {
    channel: Channel,
    /// Clients and their responses hold it, which marks the connection as used.
    shared: Arc<Channel>,
}

impl Route {
    pub(crate) fn over(shared: Arc<Channel>) -> Self {
        Self::Remote(Remote { channel: Channel::clone(&shared), shared })
    }
}

impl Service<http::Request<Body>> for Route {
    type Response = http::Response<Body>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        match self {
            Self::Remote(remote) => remote.channel.poll_ready(cx).map_err(Into::into),
            Self::Local(services) => Service::<http::Request<Body>>::poll_ready(services, cx).map_err(Into::into),
        }
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        match self {
            Self::Remote(remote) => {
                let shared = remote.shared.clone();
                let hold = move |error| {
                    let _used = &shared;
                    error
                };
                let response = remote.channel.call(request).map_ok(|it| it.map(|body| Body::new(body.map_err(hold))));
                response.map_err(Into::into).boxed()
            }
            Self::Local(services) => services.call(request).map_err(Into::into).boxed(),
        }
    }
}

/// Opens a connection to one destination.
pub(crate) type Dial = Box<dyn Fn() -> BoxFuture<'static, io::Result<Io>> + Send>;

/// A channel that dials on first use, and again after a failure.
pub(crate) fn lazy_channel(dial: Dial) -> Channel {
    channel_within(CONNECT_LIMIT, Pings::OF_NODES, Box::new(move || dial().and_then(accepted).boxed()))
}

fn uplink_channel(dial: Dial, clock: Clock, redial: Redial, severed: CancellationToken) -> Channel {
    let dial = move || {
        let (clock, redial, severed) = (clock.clone(), redial.clone(), severed.clone());
        let attempt = dial().and_then(accepted);
        async move {
            let dialed = severed.run_until_cancelled(redial.attempt(&clock, attempt)).await;
            Ok(dialed.ok_or(io::ErrorKind::ConnectionAborted)??.severable(severed, ()))
        }
        .boxed()
    };
    channel_within(Uplink::CONNECT_LIMIT, Pings::distant(EDGE_PING), Box::new(dial))
}

fn channel_within(connect_limit: Duration, pings: Pings, dial: Dial) -> Channel {
    // The URI only gives the requests an authority: the connector below decides where they go.
    let endpoint = Endpoint::from_static("http://ringwood")
        .connect_timeout(connect_limit)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .http2_keep_alive_interval(pings.after)
        .keep_alive_timeout(pings.limit)
        .keep_alive_while_idle(true);
    endpoint.connect_with_connector_lazy(tower::service_fn(move |_| dial().map_ok(TokioIo::new)))
}

/// Waits until a server with TLS has accepted this process, and begins HTTP/2. In TLS 1.3 it refuses a certificate after the
/// client's handshake has ended, which HTTP/2 would report as a broken connection.
async fn accepted(connection: Io) -> io::Result<Io> {
    if matches!(connection.peer(), Peer::Unknown) {
        return Ok(connection);
    }
    connection.peek().await.map(|(_, connection)| connection)
}
