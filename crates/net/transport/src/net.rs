//! Sockets behind a trait.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::sync::mpsc;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use crate::peer::Peer;
use crate::tls::ClusterTls;
use crate::uplink::Uplink;

/// Opens and accepts connections.
pub trait Net: Send + Sync + 'static {
    /// Listens at an address.
    fn listen<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>>;

    /// Opens a connection to an address.
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Io>>;

    /// The TLS settings of its connections, if it has any.
    fn tls(&self) -> Option<Arc<ClusterTls>> {
        None
    }

    /// The link of its connections, if they lead to a gateway in another network.
    fn uplink(&self) -> Option<&Uplink> {
        None
    }
}

/// Accepts connections.
pub trait Listener: Send {
    /// The address, with the port that the system chose.
    fn address(&self) -> io::Result<String>;

    /// Waits for the next connection. An error means that the listener is closed.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Io>>;
}

/// Both directions of a connection.
pub struct Io {
    stream: Pin<Box<dyn Stream>>,
    peer: Peer,
    client: Option<IpAddr>,
}

trait Stream: AsyncRead + AsyncWrite + Send {}
impl<T: AsyncRead + AsyncWrite + Send> Stream for T {}

impl Io {
    /// A connection over any byte stream.
    pub fn new(stream: impl AsyncRead + AsyncWrite + Send + 'static) -> Self {
        Self { stream: Box::pin(stream), peer: Peer::Unknown, client: None }
    }

    /// Sets what is known of the process at the other end.
    #[must_use]
    pub fn with_peer(self, peer: Peer) -> Self {
        Self { peer, ..self }
    }

    pub(crate) fn with_client(self, client: Option<IpAddr>) -> Self {
        Self { client, ..self }
    }

    /// The address from which a TCP connection was accepted.
    pub fn client(&self) -> Option<IpAddr> {
        self.client
    }

    /// What is known of the process at the other end.
    pub fn peer(&self) -> &Peer {
        &self.peer
    }

    /// The same connection, on which reading and writing fail once `severed` is canceled. It keeps `guard` until it is dropped.
    pub(crate) fn severable(self, severed: CancellationToken, guard: impl Send + 'static) -> Self {
        let peer = self.peer.clone();
        let severed = Box::pin(severed.cancelled_owned());
        Self::new(Severable { io: self, severed, _guard: Box::new(guard) }).with_peer(peer)
    }

    /// Waits for the next byte. Returns it, and the connection, from which it is read again.
    pub(crate) async fn peek(mut self) -> io::Result<(u8, Self)> {
        let first = self.read_u8().await?;
        let peer = self.peer.clone();
        let client = self.client;
        Ok((first, Self::new(Begun { first: Some(first), rest: self }).with_peer(peer).with_client(client)))
    }
}

impl AsyncRead for Io {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.stream.as_mut().poll_read(cx, buffer)
    }
}

impl AsyncWrite for Io {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.stream.as_mut().poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.as_mut().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.as_mut().poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.stream.as_mut().poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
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

/// A connection that another task can close.
struct Severable {
    io: Io,
    severed: Pin<Box<WaitForCancellationFutureOwned>>,
    _guard: Box<dyn Send>,
}

impl Severable {
    /// The connection, unless it is severed. Writes must fail too: while a write waits for a peer that is gone, h2 does not read.
    fn io(&mut self, cx: &mut Context<'_>) -> io::Result<Pin<&mut Io>> {
        match self.severed.as_mut().poll(cx) {
            Poll::Ready(()) => Err(io::ErrorKind::ConnectionAborted.into()),
            Poll::Pending => Ok(Pin::new(&mut self.io)),
        }
    }
}

impl AsyncRead for Severable {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.io(cx)?.poll_read(cx, buffer)
    }
}

impl AsyncWrite for Severable {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.io(cx)?.poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io(cx)?.poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io(cx)?.poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.io(cx)?.poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }
}

/// Pipes within one process. Any string is an address. Clones share their addresses.
#[derive(Clone, Debug, Default)]
pub struct MemoryNet(Arc<Mutex<HashMap<String, mpsc::Sender<Io>>>>);

/// The capacity of a pipe, in bytes.
const PIPE_BYTES: usize = 256 << 10;

impl Net for MemoryNet {
    fn listen<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        async move {
            let (sender, connections) = mpsc::channel(16);
            let mut names = self.0.lock();
            if names.get(address).is_some_and(|taken| !taken.is_closed()) {
                return Err(io::Error::new(io::ErrorKind::AddrInUse, format!("{address} is in use")));
            }
            names.insert(address.to_owned(), sender);
            Ok(Box::new(MemoryListener { address: address.to_owned(), connections }) as Box<dyn Listener>)
        }
        .boxed()
    }

    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Io>> {
        async move {
            let refused = || io::Error::new(io::ErrorKind::ConnectionRefused, format!("nothing listens at {address}"));
            let listener = self.0.lock().get(address).cloned().ok_or_else(refused)?;
            let (here, there) = tokio::io::duplex(PIPE_BYTES);
            listener.send(Io::new(there)).await.map_err(|_| refused())?;
            Ok(Io::new(here))
        }
        .boxed()
    }
}

struct MemoryListener {
    address: String,
    connections: mpsc::Receiver<Io>,
}

impl Listener for MemoryListener {
    fn address(&self) -> io::Result<String> {
        Ok(self.address.clone())
    }

    fn accept(&mut self) -> BoxFuture<'_, io::Result<Io>> {
        let connection = self.connections.recv();
        async { connection.await.ok_or_else(|| io::Error::from(io::ErrorKind::BrokenPipe)) }.boxed()
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;

    use super::*;

    #[tokio::test]
    async fn a_write_that_waits_for_its_peer_fails_when_the_connection_is_severed() {
        let (here, _peer) = tokio::io::duplex(1);
        let severed = CancellationToken::new();
        let mut io = Io::new(here).severable(severed.clone(), ());
        let mut writing = std::pin::pin!(io.write_all(b"ab"));
        assert!(futures::poll!(&mut writing).is_pending());
        severed.cancel();
        assert_eq!(writing.now_or_never().unwrap().unwrap_err().kind(), io::ErrorKind::ConnectionAborted);
    }
}
