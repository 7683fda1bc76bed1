//! The body of a response, for blocking code.

use std::io::{self, Read};

use bytes::{Buf, Bytes};
use http_body_util::BodyExt;
use stdx::Clock;

use super::SILENCE_LIMIT;
use crate::context::wait_for;

/// How much of a response is shown in an error.
const SHOWN_BYTES: u64 = 1024;

/// The body of a response. Reading it blocks the thread.
pub(super) struct Body {
    /// The media type, without parameters.
    pub(super) content_type: String,
    /// `None` at the end.
    frames: Option<http_client::Body>,
    received: Bytes,
    clock: Clock,
}

impl Body {
    pub(super) fn new(frames: http_client::Body, content_type: &str, clock: Clock) -> Self {
        let content_type = content_type.split(';').next().unwrap_or_default().trim().to_owned();
        Self { content_type, frames: Some(frames), received: Bytes::new(), clock }
    }

    /// The beginning of the text of an error.
    pub(super) fn first_line(self) -> String {
        let mut bytes = Vec::new();
        let read = self.take(SHOWN_BYTES).read_to_end(&mut bytes);
        if bytes.starts_with(&[0x1f, 0x8b]) {
            let compressed = std::mem::take(&mut bytes);
            // The text is cut off, so the decoder fails after the part that is there.
            drop(flate2::read::GzDecoder::new(&compressed[..]).take(SHOWN_BYTES).read_to_end(&mut bytes));
        }
        match (String::from_utf8_lossy(&bytes).trim().lines().next(), read) {
            (None, Err(error)) => error.to_string(),
            (line, _) => line.unwrap_or_default().to_owned(),
        }
    }
}

impl Read for Body {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.received.is_empty()
            && let Some(mut frames) = self.frames.take()
        {
            let clock = self.clock.clone();
            let (frame, frames) =
                wait_for(async move { (clock.timeout(SILENCE_LIMIT, frames.frame()).await, frames) })?;
            if let Some(frame) = frame.ok_or_else(|| io::Error::other("the server has stopped sending"))? {
                self.received = frame.map_err(io::Error::other)?.into_data().unwrap_or_default();
                self.frames = Some(frames);
            }
        }
        let count = self.received.len().min(buffer.len());
        self.received.copy_to_slice(&mut buffer[..count]);
        Ok(count)
    }
}
