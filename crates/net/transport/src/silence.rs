//! Closes connections on which nothing arrives any more.
//!
//! The answer to a ping waits behind all data that were sent before it, which can take long on a slow link. So between networks,
//! any byte counts as a sign of life.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use stdx::{Clock, Instant};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::net::{Io, Listener};

/// How long the first byte of a connection may take.
pub(crate) const LONGEST_SILENCE: Duration = Duration::from_secs(10);
/// After this silence a gateway sends a ping. It is longer than the usual scrape interval, so that idle sites need not answer any.
pub(crate) const GATEWAY_PING: Duration = Duration::from_secs(35);

/// Returns the limit after the first byte. It is called when that arrives, and whenever the limit may have passed.
pub(crate) type LaterLimit = Box<dyn FnMut() -> Duration + Send>;

/// The same connection, on which reading fails after a silence.
pub(crate) fn limited(io: Io, clock: Clock, later_limit: LaterLimit) -> Io {
    let peer = io.peer().clone();
    let last_read = clock.now();
    Io::new(Limited { io, clock, later_limit, has_read: false, last_read, timer: None }).with_peer(peer)
}

/// Accepts connections that end if a ping has no answer within [`LONGEST_SILENCE`].
pub(crate) struct LimitedListener {
    pub(crate) inner: Box<dyn Listener>,
    pub(crate) clock: Clock,
}

impl Listener for LimitedListener {
    fn address(&self) -> io::Result<String> {
        self.inner.address()
    }

    fn accept(&mut self) -> BoxFuture<'_, io::Result<Io>> {
        let later_limit = Box::new(|| GATEWAY_PING + LONGEST_SILENCE);
        async { Ok(limited(self.inner.accept().await?, self.clock.clone(), later_limit)) }.boxed()
    }
}

struct Limited {
    io: Io,
    clock: Clock,
    later_limit: LaterLimit,
    has_read: bool,
    last_read: Instant,
    /// Ends no later than the silence may. Reads do not move it.
    timer: Option<BoxFuture<'static, ()>>,
}

impl Limited {
    fn note_read(&mut self) {
        self.last_read = self.clock.now();
        if !std::mem::replace(&mut self.has_read, true) {
            let limit = (self.later_limit)();
            self.wake_at(self.last_read + limit);
        }
    }

    fn wake_at(&mut self, time: Instant) {
        let clock = self.clock.clone();
        self.timer = Some(async move { clock.sleep_until(time).await }.boxed());
    }

    fn poll_silence(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        loop {
            if let Some(timer) = &mut self.timer {
                ready!(timer.poll_unpin(cx));
                self.timer = None;
            }
            let limit = if self.has_read { (self.later_limit)() } else { LONGEST_SILENCE };
            let end = self.last_read + limit;
            if self.clock.now() >= end {
                let message = format!("nothing has arrived for {limit:.0?}");
                return Poll::Ready(io::Error::new(io::ErrorKind::TimedOut, message));
            }
            self.wake_at(end);
        }
    }
}

impl AsyncRead for Limited {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let Poll::Ready(read) = Pin::new(&mut self.io).poll_read(cx, buffer) else {
            return self.poll_silence(cx).map(Err);
        };
        if buffer.filled().len() > before {
            self.note_read();
        }
        Poll::Ready(read)
    }
}

impl AsyncWrite for Limited {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_connection_lasts_while_bytes_arrive() {
        let clock = Clock::system();
        let began = clock.now();
        let (here, mut there) = tokio::io::duplex(64);
        let mut here = limited(Io::new(here), clock.clone(), Box::new(|| Duration::from_secs(4)));
        let writing = async {
            for pause_s in [9, 3, 3, 3] {
                clock.sleep(Duration::from_secs(pause_s)).await;
                there.write_u8(1).await.unwrap();
            }
        };
        let mut read = Vec::new();
        let ((), ended) = tokio::join!(writing, here.read_to_end(&mut read));
        assert_eq!(ended.unwrap_err().to_string(), "nothing has arrived for 4s");
        assert_eq!((read.len(), (clock.now() - began).as_secs()), (4, 22));
    }
}
