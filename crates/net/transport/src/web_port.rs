//! gRPC on the port of the HTTP server, which is the only port of scrapers, rulers and queriers.
//!
//! The client sends a preface that is neither HTTP nor TLS, and the server repeats it. The rest is a connection as between nodes.
//! An HTTP proxy, or a process that takes no calls, answers the preface with status 400.

use std::collections::HashMap;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use parking_lot::Mutex;
use stdx::{Clock, Instant};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::sync::mpsc;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;

use crate::book::{Client, Dial, Nodes, Route, lazy_channel};
use crate::net::{Io, Listener, Net};
use crate::request_identity::RequestIdentity;
use crate::tls::{ClusterTls, HANDSHAKE_LIMIT, server_name};

/// The first byte of a preface.
const MARK: u8 = 0;
/// The first bytes of an HTTP/2 client.
const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// How many handshakes run at once, and how many more wait. Further connections are closed.
const HANDSHAKES: usize = 256;
/// How long an unused connection is kept. Addresses change whenever a pod is replaced.
const IDLE_LIMIT: Duration = Duration::from_secs(300);

/// Connections to the web ports of other processes, and from them. They have TLS if and only if both sides have a certificate,
/// and are refused if only one side has one. Cheap to clone.
#[derive(Clone)]
pub struct WebPort {
    plain: Arc<dyn Net>,
    tls: Option<Arc<ClusterTls>>,
    identity: RequestIdentity,
    clock: Clock,
    connections: Arc<Mutex<HashMap<Destination, Connection>>>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Destination {
    address: String,
    ring: String,
}

struct Connection {
    channel: Channel,
    last_used: Instant,
}

impl WebPort {
    /// Connects over `plain`, a network without TLS, with the certificate and the identity of `nodes`.
    pub fn new(plain: Arc<dyn Net>, nodes: &Nodes, clock: Clock) -> Self {
        Self { plain, tls: nodes.net().tls(), identity: nodes.identity().clone(), clock, connections: Arc::default() }
    }

    /// Whether this process has a certificate. Otherwise neither side of a connection is authenticated.
    pub fn has_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// A connection to the member of a ring at `host:port`. Its certificate must be one that may hold a lease in that ring.
    pub fn client(&self, address: &str, ring: &str) -> Client {
        let now = self.clock.now();
        let destination = Destination { address: address.to_owned(), ring: ring.to_owned() };
        let mut connections = self.connections.lock();
        if !connections.contains_key(&destination) {
            connections.retain(|_, connection| connection.last_used + IDLE_LIMIT > now);
        }
        let connection = connections.entry(destination).or_insert_with_key(|destination| Connection {
            channel: lazy_channel(self.dial(destination.clone())),
            last_used: now,
        });
        connection.last_used = now;
        InterceptedService::new(Route::over(Arc::new(connection.channel.clone())), self.identity.addressed_to(None))
    }

    /// Divides the connections of the HTTP server's listener.
    ///
    /// # Errors
    /// If the listener has no address.
    pub fn share(&self, listener: Box<dyn Listener>) -> io::Result<SharedPort> {
        let (diverted, mut waiting) = mpsc::channel(HANDSHAKES);
        let tls = self.tls.clone();
        let clock = self.clock.clone();
        let handshakes = futures::stream::poll_fn(move |cx| waiting.poll_recv(cx)).map(move |connection| {
            let clock = clock.clone();
            let accepting = accept(tls.clone(), connection);
            async move { clock.timeout(HANDSHAKE_LIMIT, accepting).await.flatten() }.boxed()
        });
        let opened = handshakes.buffer_unordered(HANDSHAKES).filter_map(std::future::ready).boxed();
        Ok(SharedPort {
            grpc: Box::new(GrpcListener { address: listener.address()?, opened }),
            http: Box::new(HttpListener { inner: listener, diverted }),
        })
    }

    fn dial(&self, destination: Destination) -> Dial {
        let plain = self.plain.clone();
        let tls = self.tls.clone();
        Box::new(move || connect(plain.clone(), tls.clone(), destination.clone()).boxed())
    }
}

/// The two listeners of one port.
pub struct SharedPort {
    /// Accepts all connections, so that the limits of the HTTP server apply to silent ones. A connection that begins with a preface
    /// ends here without a byte.
    pub http: Box<dyn Listener>,
    /// Accepts those that begin with a preface, once the HTTP server has tried to read them.
    pub grpc: Box<dyn Listener>,
}

/// The preface has the version of this protocol. Its empty line makes an HTTP server answer at once.
fn preface(tls: Option<&ClusterTls>) -> &'static [u8] {
    if tls.is_some() { b"\0ringwood 1 tls\r\n\r\n" } else { b"\0ringwood 1 tcp\r\n\r\n" }
}

/// Whether these bytes are the next ones.
async fn continues_with(connection: &mut Io, expected: &[u8]) -> bool {
    let mut read = vec![0; expected.len()];
    connection.read_exact(&mut read).await.is_ok() && read == expected
}

async fn connect(plain: Arc<dyn Net>, tls: Option<Arc<ClusterTls>>, destination: Destination) -> io::Result<Io> {
    let preface = preface(tls.as_deref());
    let mut connection = plain.connect(&destination.address).await?;
    connection.write_all(preface).await?;
    if !continues_with(&mut connection, preface).await {
        return Err(io::Error::new(io::ErrorKind::Unsupported, "the port takes no gRPC calls of this process"));
    }
    match tls {
        Some(tls) => tls.connect(server_name(), connection, &|server| server.may_write(&destination.ring, "")).await,
        None => Ok(connection),
    }
}

/// Opens a connection whose [`MARK`] was read; `None` if it is refused.
async fn accept(tls: Option<Arc<ClusterTls>>, mut connection: Io) -> Option<Io> {
    let preface = preface(tls.as_deref());
    if !continues_with(&mut connection, &preface[1..]).await {
        return None;
    }
    connection.write_all(preface).await.ok()?;
    match tls {
        Some(tls) => tls.accept(connection).await,
        None => wait_for_http2(connection).await,
    }
}

/// Waits for the [`HTTP2_PREFACE`], and returns the connection, from which it is read again. The gRPC server would wait for it
/// without a timeout, because its keep-alives begin afterwards.
async fn wait_for_http2(mut connection: Io) -> Option<Io> {
    if !continues_with(&mut connection, HTTP2_PREFACE).await {
        return None;
    }
    let (reader, writer) = tokio::io::split(connection);
    Some(Io::new(tokio::io::join(AsyncReadExt::chain(HTTP2_PREFACE, reader), writer)))
}

struct GrpcListener {
    address: String,
    opened: BoxStream<'static, Io>,
}

impl Listener for GrpcListener {
    fn address(&self) -> io::Result<String> {
        Ok(self.address.clone())
    }

    fn accept(&mut self) -> BoxFuture<'_, io::Result<Io>> {
        self.opened.next().map(|opened| opened.ok_or_else(|| io::ErrorKind::BrokenPipe.into())).boxed()
    }
}

struct HttpListener {
    inner: Box<dyn Listener>,
    diverted: mpsc::Sender<Io>,
}

impl Listener for HttpListener {
    fn address(&self) -> io::Result<String> {
        self.inner.address()
    }

    fn accept(&mut self) -> BoxFuture<'_, io::Result<Io>> {
        async move {
            let connection = self.inner.accept().await?;
            let client = connection.client();
            Ok(Io::new(Diverting { connection, diverted: Some(self.diverted.clone()) }).with_client(client))
        }
        .boxed()
    }
}

/// A connection that leaves its reader if its first byte is the [`MARK`].
struct Diverting {
    connection: Io,
    /// `None` once the first byte is read.
    diverted: Option<mpsc::Sender<Io>>,
}

impl AsyncRead for Diverting {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.diverted.is_none() || buffer.remaining() == 0 {
            return Pin::new(&mut self.connection).poll_read(cx, buffer);
        }
        let mut first = [0];
        let mut first = ReadBuf::new(&mut first);
        ready!(Pin::new(&mut self.connection).poll_read(cx, &mut first))?;
        match self.diverted.take().filter(|_| first.filled() == [MARK]) {
            Some(diverted) => {
                let connection = std::mem::replace(&mut self.connection, Io::new(tokio::io::empty()));
                if let Err(error) = diverted.try_send(connection) {
                    tracing::debug!(%error, "closing a gRPC connection before its handshake");
                }
            }
            None => buffer.put_slice(first.filled()),
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Diverting {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
    }
}
