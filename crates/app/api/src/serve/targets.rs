//! Accepts URLs that the `http` crate rejects, and Go's server accepts.
//!
//! People write unescaped selectors into URLs, with quotes and comparisons, and dashboards build URLs of more than 64
//! KiB. So the headers of HTTP/1 requests are rewritten before the server parses them: such bytes are escaped, and a
//! query string that is too long is passed separately.

mod framing;

use std::any::Any;
use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use http::{Extensions, Request, Uri};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use framing::Framing;

/// The maximum length of a URL in the `http` crate.
const MAX_TARGET_BYTES: usize = u16::MAX as usize - 1;
/// The size of reads.
const READ_BYTES: usize = 16 << 10;

/// The query string of a request, not decoded.
pub(crate) fn query_of<'a>(uri: &'a Uri, extensions: &'a Extensions) -> &'a str {
    extensions.get::<LongQuery>().map_or_else(|| uri.query().unwrap_or_default(), |LongQuery(query)| query)
}

/// A query string that does not fit into a [`Uri`].
#[derive(Clone)]
struct LongQuery(String);

/// The long query strings of a connection whose requests have not been parsed yet. Clones share them.
#[derive(Clone, Default)]
pub(super) struct LongQueries(Arc<Waiting>);

#[derive(Default)]
struct Waiting {
    /// Each with the index of its request.
    queries: Mutex<VecDeque<(u64, String)>>,
    request_count: AtomicU64,
}

impl LongQueries {
    /// Attaches the query string to the next request of the connection.
    pub(super) fn attach<B>(&self, mut request: Request<B>) -> Request<B> {
        let number = self.0.request_count.fetch_add(1, Ordering::Relaxed);
        let mut queries = self.0.queries.lock();
        if let Some((_, query)) = queries.pop_front_if(|(waiting, _)| *waiting == number) {
            request.extensions_mut().insert(LongQuery(query));
        }
        request
    }
}

/// A connection without its type, so that hyper's server is compiled once, and not in each caller.
pub(super) trait Connection: AsyncRead + AsyncWrite + Any + Unpin + Send {}

impl<C: AsyncRead + AsyncWrite + Any + Unpin + Send> Connection for C {}

/// A connection that rewrites the URLs of its requests.
pub(super) struct Targets {
    connection: Box<dyn Connection>,
    framing: Framing,
    /// Bytes that were received and are not processed yet.
    raw: BytesMut,
    /// Bytes that are ready for the server.
    ready: Bytes,
    head_count: u64,
    long: LongQueries,
}

impl Targets {
    pub(super) fn new(connection: Box<dyn Connection>, long: LongQueries, max_head_bytes: usize) -> Self {
        let (raw, ready, head_count) = Default::default();
        Self { connection, framing: Framing::new(max_head_bytes), raw, ready, head_count, long }
    }

    pub(super) fn inner(&self) -> &dyn Any {
        &*self.connection
    }

    /// Waits for the first request; false if the client disconnects without one.
    pub(super) async fn has_begun(&mut self) -> io::Result<bool> {
        std::future::poll_fn(|cx| self.fill(cx)).await?;
        Ok(!self.ready.is_empty())
    }

    /// Reads until there are bytes for the server. There are none at the end of the connection.
    fn fill(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.ready.is_empty() {
            if let Some((piece, is_head)) = self.framing.next_piece(&mut self.raw) {
                self.ready = if is_head { self.change_head(piece) } else { piece };
                continue;
            }
            let mut bytes = [0; READ_BYTES];
            let mut read = ReadBuf::new(&mut bytes);
            ready!(Pin::new(&mut self.connection).poll_read(cx, &mut read))?;
            if read.filled().is_empty() {
                // The server handles incomplete headers.
                self.ready = self.raw.split().freeze();
                break;
            }
            self.raw.extend_from_slice(read.filled());
        }
        Poll::Ready(Ok(()))
    }

    fn change_head(&mut self, head: Bytes) -> Bytes {
        let number = self.head_count;
        self.head_count += 1;
        let Some((start, end)) = target_of(&head) else { return head };
        let target = &head[start..end];
        let is_fine = target.len() <= MAX_TARGET_BYTES && !target.iter().any(|byte| is_refused(*byte));
        // The server rejects control characters, as Go does.
        if is_fine || target.iter().any(u8::is_ascii_control) {
            return head;
        }
        let mut target = escape(target);
        if target.len() > MAX_TARGET_BYTES
            && let Some(query_start) = target.find('?')
        {
            let query = target.split_off(query_start).split_off(1);
            self.long.0.queries.lock().push_back((number, query));
        }
        [&head[..start], target.as_bytes(), &head[end..]].concat().into()
    }
}

/// The position of the URL in the headers.
fn target_of(head: &[u8]) -> Option<(usize, usize)> {
    let line = head.split(|byte| *byte == b'\n').next()?;
    let start = line.iter().position(|byte| *byte == b' ')? + 1;
    let length = line[start..].iter().position(|byte| *byte == b' ')?;
    Some((start, start + length))
}

/// Whether a byte must be escaped. `#`, which starts a fragment elsewhere, is an ordinary character in Go's server.
fn is_refused(byte: u8) -> bool {
    matches!(byte, b'"' | b'#' | b'<' | b'>' | b'\\' | b'^' | b'`' | b'{' | b'|' | b'}' | 0x80..)
}

fn escape(target: &[u8]) -> String {
    let mut escaped = String::with_capacity(target.len() + target.len() / 4);
    for byte in target {
        if is_refused(*byte) {
            escaped.push('%');
            escaped.extend([byte >> 4, byte & 15].map(|digit| char::from(b"0123456789ABCDEF"[usize::from(digit)])));
        } else {
            escaped.push(char::from(*byte));
        }
    }
    escaped
}

impl AsyncRead for Targets {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        ready!(this.fill(cx))?;
        let length = this.ready.len().min(buffer.remaining());
        buffer.put_slice(&this.ready[..length]);
        this.ready.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Targets {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write_vectored(cx, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    /// What the server reads from a connection that receives these pieces, and the separate query strings.
    async fn read(bytes: &[u8], piece_bytes: usize) -> (String, Vec<(u64, String)>) {
        let (mut client, connection) = tokio::io::duplex(piece_bytes);
        let long = LongQueries::default();
        let mut text = Vec::new();
        let mut targets = Targets::new(Box::new(connection), long.clone(), 1 << 20);
        let write = async move {
            client.write_all(bytes).await.unwrap();
            drop(client);
        };
        let (read, ()) = tokio::join!(targets.read_to_end(&mut text), write);
        read.unwrap();
        let queries = std::mem::take(&mut *long.0.queries.lock());
        (String::from_utf8(text).unwrap(), queries.into())
    }

    const REQUESTS: &str = "GET /q?query=up{job=\"x\"}>1#é HTTP/1.1\r\nHost: x\r\n\r\n\
        POST /q HTTP/1.1\r\ncontent-LENGTH: 17\r\n\r\nGET /\"<> HTTP/1.1POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n\
        4;x=y\r\nG /\"\r\n2\r\n\"\"\r\n0\r\nTrailer: \"\r\n\r\nGET /\" HTTP/1.1\r\n\r\n";
    const CHANGED: &str = "GET /q?query=up%7Bjob=%22x%22%7D%3E1%23%C3%A9 HTTP/1.1\r\nHost: x\r\n\r\n\
        POST /q HTTP/1.1\r\ncontent-LENGTH: 17\r\n\r\nGET /\"<> HTTP/1.1POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n\
        4;x=y\r\nG /\"\r\n2\r\n\"\"\r\n0\r\nTrailer: \"\r\n\r\nGET /%22 HTTP/1.1\r\n\r\n";

    #[tokio::test]
    async fn only_urls_are_escaped() {
        for piece_bytes in 1..REQUESTS.len() {
            assert_eq!(read(REQUESTS.as_bytes(), piece_bytes).await, (CHANGED.to_owned(), Vec::new()), "{piece_bytes}");
        }
    }

    #[tokio::test]
    async fn long_query_strings_are_passed_separately() {
        let query = format!("match[]={{a=\"{}\"}}", "b".repeat(70_000));
        let requests = format!("GET / HTTP/1.1\r\n\r\nGET /series?{query} HTTP/1.1\r\n\r\n");
        let (text, queries) = read(requests.as_bytes(), 1000).await;
        assert_eq!(text, "GET / HTTP/1.1\r\n\r\nGET /series HTTP/1.1\r\n\r\n");
        let escaped = query.replace('{', "%7B").replace('}', "%7D").replace('"', "%22");
        assert_eq!(queries, [(1, escaped)]);
    }

    #[tokio::test]
    async fn other_protocols_are_unchanged() {
        let http2 = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\"GET /\" HTTP/1.1\r\n\r\n";
        assert_eq!(read(http2.as_bytes(), 7).await.0, http2);
    }

    proptest! {
        #[test]
        fn all_bytes_are_passed_on_without_delay(bytes in r#"(GET|POST|[a-z]| |/|"|:|\r\n|\n|0|5|Content-Length: 3\r\n){0,40}"#, piece_bytes in 1..40usize) {
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            let (text, _) = runtime.block_on(read(bytes.as_bytes(), piece_bytes));
            prop_assert_eq!(text.replace("%22", "\""), bytes);
        }
    }
}
