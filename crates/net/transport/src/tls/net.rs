//! Connections with TLS.

use std::io;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use stdx::Clock;

use super::{ClusterTls, HANDSHAKE_LIMIT, failure, server_name};
use crate::net::{Io, Listener, Net};
use crate::peer::Certified;
use crate::role::Role;
use crate::uplink::{HandshakeFailure, Uplink};

/// The first byte of a connection with TLS. Others begin with HTTP/2.
const TLS_HANDSHAKE: u8 = 22;
/// How many bytes of headers are read of a request that is refused.
const REFUSED_HEADER_BYTES: u32 = 16 * 1024;
/// How many such requests a connection may have at once. Clients assume this number until the server has sent its own.
const REFUSED_STREAMS: u32 = 100;

/// Another network, with TLS on all connections. Processes without a certificate are reached, and accepted, in plain text, unless
/// that is refused.
pub struct TlsNet {
    inner: Arc<dyn Net>,
    tls: Arc<ClusterTls>,
    clock: Clock,
}

impl TlsNet {
    /// Adds TLS to the connections of `inner`.
    pub fn new(inner: Arc<dyn Net>, tls: ClusterTls, clock: Clock) -> Self {
        Self { inner, tls: Arc::new(tls), clock }
    }

    async fn secure(&self, address: &str) -> Result<Io, HandshakeFailure> {
        let is_node = |server: &Certified| server.is_any(&[Role::Ingester, Role::Gateway]);
        let handshake = |name, connection| self.tls.connect(name, connection, &is_node);
        if let Some(uplink) = self.inner.uplink() {
            return uplink.secure(address, handshake).await;
        }
        let dialed = self.inner.connect(address).await;
        let connection = dialed.map_err(|error| HandshakeFailure { error, speaks_no_tls: false })?;
        let secured = self.clock.timeout(HANDSHAKE_LIMIT, handshake(server_name(), connection)).await;
        let secured = secured.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into()));
        secured.map_err(|error| HandshakeFailure { speaks_no_tls: failure::speaks_no_tls(&error), error })
    }
}

impl Net for TlsNet {
    fn listen<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        async move {
            let inner = self.inner.listen(address).await?;
            let tls = self.tls.clone();
            let clock = self.clock.clone();
            Ok(Box::new(TlsListener { inner, tls, clock, handshakes: FuturesUnordered::new() }) as Box<dyn Listener>)
        }
        .boxed()
    }

    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Io>> {
        async move {
            match self.secure(address).await {
                Ok(connection) => Ok(connection),
                Err(failure) if failure.speaks_no_tls && !self.tls.is_required => {
                    tracing::debug!(address, "connecting in plain text, because the process has no certificate");
                    match self.inner.uplink() {
                        Some(uplink) => uplink.connect_without_tls(address).await,
                        None => self.inner.connect(address).await,
                    }
                }
                Err(failure) => Err(failure.error),
            }
        }
        .boxed()
    }

    fn tls(&self) -> Option<Arc<ClusterTls>> {
        Some(self.tls.clone())
    }

    fn uplink(&self) -> Option<&Uplink> {
        self.inner.uplink()
    }
}

struct TlsListener {
    inner: Box<dyn Listener>,
    tls: Arc<ClusterTls>,
    clock: Clock,
    /// A slow client delays no other.
    handshakes: FuturesUnordered<BoxFuture<'static, Option<Io>>>,
}

impl Listener for TlsListener {
    fn address(&self) -> io::Result<String> {
        self.inner.address()
    }

    fn accept(&mut self) -> BoxFuture<'_, io::Result<Io>> {
        async move {
            loop {
                tokio::select! {
                    accepted = self.inner.accept() => {
                        let tls = self.tls.clone();
                        let clock = self.clock.clone();
                        let connection = accepted?;
                        self.handshakes.push(async move {
                            clock.timeout(HANDSHAKE_LIMIT, open(&tls, connection)).await.flatten()
                        }.boxed());
                    }
                    Some(opened) = self.handshakes.next() => if let Some(connection) = opened {
                        return Ok(connection);
                    },
                }
            }
        }
        .boxed()
    }
}

/// Finishes the handshake of an accepted connection; `None` if it is refused.
async fn open(tls: &ClusterTls, connection: Io) -> Option<Io> {
    let client = connection.client().map(tracing::field::display);
    let (first, connection) = connection.peek().await.ok()?;
    if first == TLS_HANDSHAKE {
        return tls.accept(connection).await;
    }
    if tls.is_required {
        tracing::warn!(client, "refused a connection in plain text, because of --cluster.tls=required");
        refuse_requests(connection).await.ok()?;
        return None;
    }
    Some(connection)
}

/// Resets each request with the reason that TLS is required. A client loses the reason of a connection that is closed before it
/// has sent its request.
async fn refuse_requests(connection: Io) -> Result<(), h2::Error> {
    let handshake = h2::server::Builder::new()
        .max_header_list_size(REFUSED_HEADER_BYTES)
        .max_concurrent_streams(REFUSED_STREAMS)
        .handshake::<_, &[u8]>(connection);
    let mut requests = handshake.await?;
    while let Some(request) = requests.accept().await {
        let (_, mut response) = request?;
        response.send_reset(h2::Reason::INADEQUATE_SECURITY);
    }
    Ok(())
}
