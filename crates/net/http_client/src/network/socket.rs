//! A connection of any kind.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use hyper_util::client::legacy::connect::{Connected, Connection};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Bytes in both directions.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A connection of any kind, with the properties that the client needs.
pub(super) struct Socket {
    pub(super) stream: Box<dyn Stream>,
    /// Whether HTTP/2 was negotiated.
    pub(super) is_http2: bool,
    /// Whether it leads to a proxy that needs absolute URLs.
    pub(super) is_proxied: bool,
    pub(super) usage: Usage,
}

impl Socket {
    /// A direct connection to the server, for HTTP/1.
    pub(super) fn new(stream: impl Stream + 'static) -> Self {
        Self { stream: Box::new(stream), is_http2: false, is_proxied: false, usage: Usage::default() }
    }
}

/// The use of a connection so far. Clones share it; each response and each error of the connection carries one.
#[derive(Clone, Debug, Default)]
pub(super) struct Usage(Arc<Flags>);

#[derive(Debug, Default)]
struct Flags {
    has_served: AtomicBool,
    awaits_response: AtomicBool,
}

impl Usage {
    /// Records that a response was received over the connection.
    pub(super) fn served(&self) {
        self.0.has_served.store(true, Ordering::Relaxed);
    }

    /// Whether the connection served an earlier request, and nothing was received since the last one was sent.
    pub(super) fn was_idle(&self) -> bool {
        self.0.has_served.load(Ordering::Relaxed) && self.0.awaits_response.load(Ordering::Relaxed)
    }

    /// Records that a request is being sent, whether or not that succeeds.
    fn sends(&self) {
        self.0.awaits_response.store(true, Ordering::Relaxed);
    }

    fn receives(&self) {
        self.0.awaits_response.store(false, Ordering::Relaxed);
    }
}

impl Connection for Socket {
    fn connected(&self) -> Connected {
        let connected = Connected::new().proxy(self.is_proxied).extra(self.usage.clone());
        if self.is_http2 { connected.negotiated_h2() } else { connected }
    }
}

impl AsyncRead for Socket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let polled = Pin::new(&mut self.stream).poll_read(cx, buffer);
        if buffer.filled().len() > before {
            self.usage.receives();
        }
        polled
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.usage.sends();
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.usage.sends();
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }
}
