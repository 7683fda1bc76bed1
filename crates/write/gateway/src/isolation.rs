//! Closes the connections of scrapers while the gateway reaches no ingester, so that a load balancer can give them to another one.
//!
//! New connections are accepted until the next check. Scrapers therefore reconnect only every few seconds if all gateways are cut off.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, ReadBuf, ReadHalf};
use tokio::sync::Notify;
use tokio::sync::futures::OwnedNotified;
use transport::{Io, Listener};

/// Whether the gateway is cut off. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Isolation {
    is_cut_off: Arc<AtomicBool>,
    closing: Arc<Notify>,
}

impl Isolation {
    pub(crate) fn is_cut_off(&self) -> bool {
        self.is_cut_off.load(Ordering::Relaxed)
    }

    /// The same listener, whose connections are closed while the gateway is cut off.
    pub(crate) fn guard(&self, inner: Box<dyn Listener>) -> Box<dyn Listener> {
        Box::new(ClosingListener { inner, closing: self.closing.clone() })
    }

    /// Takes the result of a check.
    pub(crate) fn set(&self, is_cut_off: bool) {
        match (self.is_cut_off.swap(is_cut_off, Ordering::Relaxed), is_cut_off) {
            (false, true) => tracing::info!("the gateway reaches no ingester; closing the connections of scrapers"),
            (true, false) => tracing::info!("the gateway reaches an ingester again"),
            _ => {}
        }
        if is_cut_off {
            self.closing.notify_waiters();
        }
    }
}

struct ClosingListener {
    inner: Box<dyn Listener>,
    closing: Arc<Notify>,
}

impl Listener for ClosingListener {
    fn address(&self) -> io::Result<String> {
        self.inner.address()
    }

    fn accept(&mut self) -> BoxFuture<'_, io::Result<Io>> {
        Box::pin(async move {
            let connection = self.inner.accept().await?;
            Ok(closable(connection, self.closing.clone()))
        })
    }
}

/// The same connection, on which reading fails after the next notification.
fn closable(connection: Io, closing: Arc<Notify>) -> Io {
    let peer = connection.peer().clone();
    let (inner, writer) = tokio::io::split(connection);
    let reader = ClosableReader { inner, closed: Box::pin(closing.notified_owned()) };
    Io::new(tokio::io::join(reader, writer)).with_peer(peer)
}

struct ClosableReader {
    inner: ReadHalf<Io>,
    closed: Pin<Box<OwnedNotified>>,
}

impl AsyncRead for ClosableReader {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.closed.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        Pin::new(&mut self.inner).poll_read(cx, buffer)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;

    use super::*;

    #[tokio::test]
    async fn each_failed_check_closes_the_connections_that_are_open() {
        let isolation = Isolation::default();
        for is_cut_off in [false, true, true, false] {
            let endless = Io::new(tokio::io::join(tokio::io::repeat(1), tokio::io::sink()));
            let mut connection = closable(endless, isolation.closing.clone());
            assert_eq!(connection.read_u8().await.unwrap(), 1);
            isolation.set(is_cut_off);
            assert_eq!(isolation.is_cut_off(), is_cut_off);
            for _ in 0..2 {
                assert_eq!(connection.read_u8().await.is_err(), is_cut_off);
            }
        }
    }
}
