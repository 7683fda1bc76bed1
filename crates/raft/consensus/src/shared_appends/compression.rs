//! Compresses the batches of a stream as one zstd frame.

use std::io::{self, Write};

use bytes::Bytes;
use prost::Message;
use proto::raft::{AppendBatch, AppendPart};
use zstd::stream::raw::{Decoder, InBuffer, Operation, OutBuffer};
use zstd::stream::write::Encoder;

/// Larger batches are sent as they are: they would block the task of the connection.
pub(super) const MAX_BYTES: usize = 256 << 10;
const LEVEL: i32 = 1;
/// How far back repeated bytes are found, as a power of two. It decides the memory for each peer.
const WINDOW_LOG: u32 = 17;

pub(super) struct Compressor(Encoder<'static, Vec<u8>>);

impl Compressor {
    pub(super) fn new() -> Self {
        let mut encoder = Encoder::new(Vec::new(), LEVEL).expect("the level is valid");
        encoder.window_log(WINDOW_LOG).expect("the window is valid");
        Self(encoder)
    }

    /// The next batch of the stream.
    pub(super) fn batch(&mut self, parts: Vec<AppendPart>) -> AppendBatch {
        let plain = AppendBatch { parts, compressed: Bytes::new() };
        if plain.encoded_len() > MAX_BYTES {
            return plain;
        }
        let written = self.0.write_all(&plain.encode_to_vec()).and_then(|()| self.0.flush());
        written.expect("memory takes all that is written");
        AppendBatch { parts: Vec::new(), compressed: std::mem::take(self.0.get_mut()).into() }
    }
}

pub(super) struct Decompressor {
    decoder: Decoder<'static>,
    /// It has room for more than a batch, so a batch that fills it is too large.
    buffer: Vec<u8>,
}

impl Decompressor {
    pub(super) fn new() -> Self {
        Self {
            decoder: Decoder::new().expect("a decoder needs only memory"),
            buffer: Vec::with_capacity(MAX_BYTES + 1),
        }
    }

    /// The parts of the next batch of the stream.
    ///
    /// # Errors
    /// If the batch is damaged or too large. Later ones can't be read then.
    pub(super) fn parts(&mut self, batch: AppendBatch) -> io::Result<Vec<AppendPart>> {
        if batch.compressed.is_empty() {
            return Ok(batch.parts);
        }
        self.buffer.clear();
        let mut input = InBuffer::around(&batch.compressed);
        let mut output = OutBuffer::around(&mut self.buffer);
        self.decoder.run(&mut input, &mut output)?;
        if input.pos() < batch.compressed.len() || output.pos() > MAX_BYTES {
            return Err(io::Error::other(format!("a compressed batch has more than {MAX_BYTES} bytes")));
        }
        Ok(AppendBatch::decode(self.buffer.as_slice())?.parts)
    }
}
