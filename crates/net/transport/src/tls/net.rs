//! Connections with TLS.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use rustls::pki_types::ServerName;
use stdx::Clock;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::{ClusterTls, verify};
use crate::net::{Io, Listener, Net};
use crate::peer::Peer;

/// How long a handshake may take.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(5);
/// The first byte of a connection with TLS. Others begin with HTTP/2.
const TLS_HANDSHAKE: u8 = 22;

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
            let connector = TlsConnector::from(self.tls.current().client);
            // The name is not compared: see the module.
            let name = ServerName::try_from("ringwood").map_err(io::Error::other)?;
            let handshake = connector.connect(name, self.inner.connect(address).await?);
            match self.clock.timeout(HANDSHAKE_LIMIT, handshake).await {
                Some(Ok(stream)) => Ok(Io::new(stream)),
                Some(Err(error)) if !self.tls.is_required && speaks_no_tls(&error) => {
                    tracing::debug!(address, "connecting in plain text, because the process has no certificate");
                    self.inner.connect(address).await
                }
                Some(Err(error)) => Err(error),
                None => Err(io::ErrorKind::TimedOut.into()),
            }
        }
        .boxed()
    }
}

/// Whether a handshake failed because the server expects plain text.
fn speaks_no_tls(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    let is_closed = matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset);
    is_closed || matches!(cause, Some(rustls::Error::InvalidMessage(_)))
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
async fn open(tls: &ClusterTls, mut connection: Io) -> Option<Io> {
    let first = connection.read_u8().await.ok()?;
    let connection = Begun { first: Some(first), rest: connection };
    if first != TLS_HANDSHAKE {
        if tls.is_required {
            tracing::warn!("refused a connection in plain text, because of --cluster.tls=required");
            return None;
        }
        return Some(Io::new(connection));
    }
    match TlsAcceptor::from(tls.current().server).accept(connection).await {
        Ok(stream) => {
            let certificate = stream.get_ref().1.peer_certificates()?.first()?;
            let certified = verify::certified(certificate).ok()?;
            Some(Io::new(stream).with_peer(Peer::Certified(Arc::new(certified))))
        }
        Err(error) => {
            tracing::warn!(%error, "a TLS handshake with another process failed");
            None
        }
    }
}

/// A connection whose first byte was read already.
struct Begun {
    first: Option<u8>,
    rest: Io,
}

impl AsyncRead for Begun {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if buffer.remaining() > 0
            && let Some(first) = self.first.take()
        {
            buffer.put_slice(&[first]);
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.rest).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Begun {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.rest).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.rest).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.rest).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.rest).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.rest.is_write_vectored()
    }
}
