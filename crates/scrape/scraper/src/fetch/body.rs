//! Receives the body of a response within the memory of its scrape.

use bytes::Bytes;
use http_body_util::BodyExt;
use http_client::{Body, HttpError};

use crate::memory::{Charge, MemoryError};

/// How much of the body of a failed request is read, so that its connection can be used again.
const MAX_DISCARDED_BYTES: usize = 64 << 10;

/// Why a body was not received.
#[derive(Debug)]
pub(super) enum BodyError {
    Http(HttpError),
    Memory(MemoryError),
}

/// What is known of the size of a body before it is received, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct BodySize {
    /// The header `Content-Length`.
    pub(super) stated: Option<u64>,
    /// The size of the target's last body.
    pub(super) last: usize,
    pub(super) max: u64,
}

/// Receives a body, and gives up as soon as it is too large.
pub(super) async fn receive(mut body: Body, size: BodySize, charge: &mut Charge) -> Result<Bytes, BodyError> {
    let too_large = || BodyError::Http(HttpError::TooLarge(size.max));
    let expected = match size.stated {
        Some(stated) if stated > size.max => return Err(too_large()),
        Some(stated) => {
            charge.note_page_size(stated as usize);
            charge.set_page(stated as usize).map_err(BodyError::Memory)?;
            stated as usize
        }
        None => size.last + size.last / 16,
    };
    let mut first = Bytes::new();
    let mut collected = Vec::new();
    loop {
        let frame = tokio::select! {
            biased;
            // A target that stalls must not keep memory from the others until its timeout.
            error = charge.displaced(), if charge.is_large_and_growing() => {
                return Err(BodyError::Memory(error.with_metric_of_text(&collected)));
            }
            frame = body.frame() => frame,
        };
        let Some(frame) = frame else { break };
        let data = frame.map_err(BodyError::Http)?.into_data().unwrap_or_default();
        let received = first.len() + collected.len();
        let length = received + data.len();
        if length as u64 > size.max {
            return Err(too_large());
        }
        // Capacity takes no memory before it is written to. But while a buffer is enlarged, its content exists twice.
        let copied = if length > collected.capacity() { collected.len() } else { 0 };
        charge.note_page_size(length);
        charge.set_page(length + copied).map_err(|error| BodyError::Memory(error.with_metric_of_text(&collected)))?;
        // Most bodies are one frame, which need not be copied.
        if received == 0 {
            first = data;
        } else {
            collected.reserve(expected.max(length) - collected.len());
            collected.extend_from_slice(&std::mem::take(&mut first));
            collected.extend_from_slice(&data);
        }
    }
    Ok(if collected.is_empty() { first } else { collected.into() })
}

/// Reads a body that is not needed. If it is long or incomplete, its connection is closed instead.
pub(super) async fn discard(mut body: Body) {
    let mut length = 0;
    while length <= MAX_DISCARDED_BYTES
        && let Some(Ok(frame)) = body.frame().await
    {
        length += frame.data_ref().map_or(0, Bytes::len);
    }
}
