//! The gRPC server of a process.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::Stream;
use stdx::{Clock, Tasks};
use telemetry::{Span, TRACE_PARENT};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tonic::metadata::MetadataMap;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::Connected;
use tower::{Layer, Service, ServiceBuilder};

use crate::book::{CONNECTION_WINDOW, Pings, STREAM_WINDOW};
use crate::net::{Io, Listener};
use crate::peer::Peer;
use crate::request_identity::RequestIdentity;
use crate::{permissions, silence};

/// The frame size: entries have up to a quarter of a megabyte.
const FRAME_BYTES: u32 = 1 << 20;
/// How many requests of one connection are handled at once; a stream counts as one. Further requests wait.
const REQUESTS_PER_CONNECTION: usize = 4096;

/// What depends on the link to a server's clients.
#[derive(Clone, Copy)]
struct Link {
    pings: Pings,
    /// The flow control window of the stream of a request.
    window_bytes: u32,
}

impl Link {
    /// The appends of all Raft groups of a node share one stream, which carries at most one window per round trip.
    const OF_NODES: Self = Self { pings: Pings::OF_NODES, window_bytes: 8 * STREAM_WINDOW };
    const OF_OTHER_NETWORKS: Self = Self { pings: Pings::distant(silence::GATEWAY_PING), window_bytes: STREAM_WINDOW };
}

/// The limits of a server.
#[derive(Clone, Copy, Debug)]
pub struct ServerLimits {
    /// How long requests may take after the server is stopped. Their connections are then closed.
    pub grace: Duration,
    /// How many connections are open at once. Further ones wait.
    pub max_connections: usize,
}

impl ServerLimits {
    /// Streams between nodes never end by themselves, so their grace is short.
    const OF_NODES: Self = Self { grace: Duration::from_millis(500), max_connections: usize::MAX };
}

/// Serves `routes` to other nodes until `tasks` are stopped.
pub fn serve(listener: Box<dyn Listener>, routes: Routes, identity: RequestIdentity, clock: &Clock, tasks: &Tasks) {
    serve_within(ServerLimits::OF_NODES, listener, routes, identity, clock, tasks);
}

/// Like [`serve`], for clients behind links that may be slow or long.
pub fn serve_other_networks(
    listener: Box<dyn Listener>,
    routes: Routes,
    identity: RequestIdentity,
    clock: &Clock,
    tasks: &Tasks,
) {
    let listener = Box::new(silence::LimitedListener { inner: listener, clock: clock.clone() });
    start(ServerLimits::OF_NODES, Link::OF_OTHER_NETWORKS, listener, routes, identity, clock, tasks);
}

/// Like [`serve`], with other limits.
pub fn serve_within(
    limits: ServerLimits,
    listener: Box<dyn Listener>,
    routes: Routes,
    identity: RequestIdentity,
    clock: &Clock,
    tasks: &Tasks,
) {
    start(limits, Link::OF_NODES, listener, routes, identity, clock, tasks);
}

fn start(
    limits: ServerLimits,
    link: Link,
    listener: Box<dyn Listener>,
    routes: Routes,
    identity: RequestIdentity,
    clock: &Clock,
    tasks: &Tasks,
) {
    // The outermost layer: a request for another node is refused before any other work.
    let layers = ServiceBuilder::new().layer(CheckIdentity(identity)).into_inner();
    let server = Server::builder()
        .initial_stream_window_size(link.window_bytes)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_frame_size(FRAME_BYTES)
        .http2_keepalive_interval(Some(link.pings.after))
        .http2_keepalive_timeout(Some(link.pings.limit))
        .concurrency_limit_per_connection(REQUESTS_PER_CONNECTION)
        .layer(layers)
        .add_routes(routes);
    let severed = CancellationToken::new();
    let places = Arc::new(Semaphore::new(limits.max_connections.min(Semaphore::MAX_PERMITS)));
    let serving = {
        let stopping = tasks.clone();
        let stop = async move { stopping.stopped().await };
        server.serve_with_incoming_shutdown(incoming(Acceptor { listener, places, severed: severed.clone() }), stop)
    };
    let ended = severed.clone();
    tasks.spawn("grpc-server", async move {
        if let Err(error) = serving.await {
            tracing::error!(%error, "the gRPC server failed");
        }
        ended.cancel();
    });
    let clock = clock.clone();
    let stopping = tasks.clone();
    tasks.spawn("grpc-sever", async move {
        stopping.stopped().await;
        clock.timeout(limits.grace, severed.cancelled()).await;
        severed.cancel();
    });
}

fn incoming(acceptor: Acceptor) -> impl Stream<Item = io::Result<Io>> {
    futures::stream::unfold(acceptor, |mut acceptor| async move { Some((Ok(acceptor.accept().await?), acceptor)) })
}

struct Acceptor {
    listener: Box<dyn Listener>,
    places: Arc<Semaphore>,
    severed: CancellationToken,
}

impl Acceptor {
    /// The next connection; `None` if the listener is closed.
    async fn accept(&mut self) -> Option<Io> {
        let place = self.places.clone().acquire_owned().await.ok()?;
        let io = self.listener.accept().await.ok()?;
        Some(io.severable(self.severed.clone(), place))
    }
}

impl Connected for Io {
    /// An extension of each request.
    type ConnectInfo = Peer;

    fn connect_info(&self) -> Peer {
        self.peer().clone()
    }
}

/// Refuses requests that are meant for another node or another cluster, or that the sender's certificate does not allow.
#[derive(Clone)]
pub(crate) struct CheckIdentity(pub(crate) RequestIdentity);

impl<S> Layer<S> for CheckIdentity {
    type Service = IdentityService<S>;

    fn layer(&self, inner: S) -> IdentityService<S> {
        IdentityService { inner, identity: self.0.clone() }
    }
}

/// Services behind [`CheckIdentity`].
#[derive(Clone)]
pub struct IdentityService<S> {
    inner: S,
    identity: RequestIdentity,
}

type Reply = http::Response<tonic::body::Body>;

impl<S, B> Service<http::Request<B>> for IdentityService<S>
where
    S: Service<http::Request<B>, Response = Reply>,
    S::Future: Send + 'static,
{
    type Response = Reply;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Reply, S::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: http::Request<B>) -> Self::Future {
        let allowed = permissions::check(request.uri().path(), request.extensions().get::<Peer>());
        match allowed.and_then(|()| self.identity.check(&MetadataMap::from_headers(request.headers().clone()))) {
            Ok(()) => {
                let parent = request.headers().get(TRACE_PARENT).and_then(|it| it.to_str().ok());
                let method = request.uri().path().trim_start_matches('/');
                let span = if parent.is_some() { Span::root(method, parent) } else { Span::default() };
                Box::pin(span.run(self.inner.call(request)))
            }
            Err(status) => Box::pin(async move { Ok(status.into_http()) }),
        }
    }
}
