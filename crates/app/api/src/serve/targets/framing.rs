//! Finds the boundaries of requests on an HTTP/1 connection.

use bytes::{Bytes, BytesMut};

/// The connection preface of HTTP/2.
const HTTP2: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The maximum length of a line between the chunks of a body.
const MAX_LINE_BYTES: usize = 16 << 10;

/// Splits a connection into headers and everything else.
pub(super) struct Framing {
    next: Next,
    /// The buffered bytes before this position contain no end of headers.
    searched: usize,
    max_head_bytes: usize,
}

/// The expected part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    Head,
    Body(u64),
    ChunkSize,
    /// Including the line end after it.
    Chunk(u64),
    Trailer,
    /// Another protocol, or an invalid request: the rest is not parsed.
    Anything,
}

impl Framing {
    pub(super) fn new(max_head_bytes: usize) -> Self {
        Self { next: Next::Head, searched: 0, max_head_bytes }
    }

    /// Takes the next part from the received bytes, and returns whether it is the headers of a request; `None` if more
    /// bytes are necessary.
    pub(super) fn next_piece(&mut self, raw: &mut BytesMut) -> Option<(Bytes, bool)> {
        if raw.is_empty() {
            return None;
        }
        let length = match self.next {
            Next::Head => return self.head(raw),
            Next::Anything => raw.len(),
            Next::Body(left) => {
                let length = left.min(raw.len() as u64);
                self.next = if length == left { Next::Head } else { Next::Body(left - length) };
                length as usize
            }
            Next::Chunk(left) => {
                let length = left.min(raw.len() as u64);
                self.next = if length == left { Next::ChunkSize } else { Next::Chunk(left - length) };
                length as usize
            }
            Next::ChunkSize | Next::Trailer => match memchr::memchr(b'\n', raw) {
                Some(end) => {
                    self.next = self.after_line(&raw[..end]);
                    end + 1
                }
                None if raw.len() > MAX_LINE_BYTES => {
                    self.next = Next::Anything;
                    raw.len()
                }
                None => return None,
            },
        };
        Some((raw.split_to(length).freeze(), false))
    }

    fn after_line(&self, line: &[u8]) -> Next {
        let line = line.trim_ascii();
        if self.next == Next::Trailer {
            return if line.is_empty() { Next::Head } else { Next::Trailer };
        }
        let digits = line.split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii();
        let size = str::from_utf8(digits).ok().and_then(|digits| u64::from_str_radix(digits, 16).ok());
        match size {
            Some(0) => Next::Trailer,
            Some(size) => size.checked_add(2).map_or(Next::Anything, Next::Chunk),
            None => Next::Anything,
        }
    }

    fn head(&mut self, raw: &mut BytesMut) -> Option<(Bytes, bool)> {
        // Empty lines before a request are allowed, and ignored.
        let blank = raw.iter().take_while(|byte| matches!(byte, b'\r' | b'\n')).count();
        if blank > 0 {
            return Some((raw.split_to(blank).freeze(), false));
        }
        let shared = raw.len().min(HTTP2.len());
        if raw[..shared] == HTTP2[..shared] && shared < HTTP2.len() {
            return None;
        }
        let end = self.end_of_head(raw);
        if raw.starts_with(HTTP2) || (end.is_none() && raw.len() > self.max_head_bytes) {
            self.next = Next::Anything;
            return Some((raw.split().freeze(), false));
        }
        let head = raw.split_to(end?).freeze();
        self.searched = 0;
        self.next = body_of(&head);
        Some((head, true))
    }

    /// The position after the first empty line.
    fn end_of_head(&mut self, raw: &[u8]) -> Option<usize> {
        while let Some(found) = memchr::memchr(b'\n', &raw[self.searched..]) {
            let line_end = self.searched + found;
            match &raw[line_end + 1..] {
                [b'\n', ..] => return Some(line_end + 2),
                [b'\r', b'\n', ..] => return Some(line_end + 3),
                [] | [b'\r'] => {
                    self.searched = line_end;
                    return None;
                }
                _ => self.searched = line_end + 1,
            }
        }
        self.searched = raw.len();
        None
    }
}

/// The body after these headers.
fn body_of(head: &[u8]) -> Next {
    let mut length = 0;
    let mut is_chunked = false;
    for line in head.split(|byte| *byte == b'\n').skip(1) {
        let Some(colon) = memchr::memchr(b':', line) else { continue };
        let name = &line[..colon];
        let value = line[colon + 1..].trim_ascii();
        if name.eq_ignore_ascii_case(b"content-length") {
            let parsed = str::from_utf8(value).ok().and_then(|digits| digits.parse().ok());
            let Some(parsed) = parsed else { return Next::Anything };
            length = parsed;
        } else if name.eq_ignore_ascii_case(b"transfer-encoding") {
            let last = value.rsplit(|byte| *byte == b',').next().unwrap_or_default().trim_ascii();
            if !last.eq_ignore_ascii_case(b"chunked") {
                return Next::Anything;
            }
            is_chunked = true;
        }
    }
    match (is_chunked, length) {
        (true, _) => Next::ChunkSize,
        (false, 0) => Next::Head,
        (false, length) => Next::Body(length),
    }
}
