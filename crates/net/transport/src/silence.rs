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

/// How long a connection may be silent, unless its round trip is known. Idle connections are probed every two seconds.
pub(crate) const LONGEST_SILENCE: Duration = Duration::from_secs(10);

/// Is called when the first byte arrives, and returns the limit from then on.
pub(crate) type LaterLimit = Box<dyn FnOnce() -> Duration + Send>;

/// The same connection, on which reading fails after a silence.
pub(crate) fn limited(io: Io, clock: Clock, later_limit: Option<LaterLimit>) -> Io {
    let peer = io.peer().clone();
    let last_read = clock.now();
    Io::new(Limited { io, clock, limit: LONGEST_SILENCE, later_limit, last_read, timer: None }).with_peer(peer)
}

/// Accepts connections that end after [`LONGEST_SILENCE`].
pub(crate) struct LimitedListener {
    pub(crate) inner: Box<dyn Listener>,
    pub(crate) clock: Clock,
}

impl Listener for LimitedListener {
    fn address(&self) -> io::Result<String> {
        self.inner.address()
    }

    fn accept(&mut self) -> BoxFuture<'_, io::Result<Io>> {
        async { Ok(limited(self.inner.accept().await?, self.clock.clone(), None)) }.boxed()
    }
}

struct Limited {
    io: Io,
    clock: Clock,
    limit: Duration,
    later_limit: Option<LaterLimit>,
    last_read: Instant,
    /// Ends no later than the silence may. Reads do not move it.
    timer: Option<BoxFuture<'static, ()>>,
}

impl Limited {
    fn note_read(&mut self) {
        self.last_read = self.clock.now();
        if let Some(later_limit) = self.later_limit.take() {
            self.limit = later_limit();
            self.timer = None;
        }
    }

    fn poll_silence(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        loop {
            if let Some(timer) = &mut self.timer {
                ready!(timer.poll_unpin(cx));
                self.timer = None;
            }
            let end = self.last_read + self.limit;
            if self.clock.now() >= end {
                let message = format!("nothing has arrived for {:.0?}", self.limit);
                return Poll::Ready(io::Error::new(io::ErrorKind::TimedOut, message));
            }
            let clock = self.clock.clone();
            self.timer = Some(async move { clock.sleep_until(end).await }.boxed());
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
        let mut here = limited(Io::new(here), clock.clone(), Some(Box::new(|| Duration::from_secs(4))));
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
