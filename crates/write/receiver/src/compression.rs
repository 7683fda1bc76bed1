//! The compression of requests in text and JSON formats, and of OTLP.

use std::io::Read;

use bytes::Bytes;
use flate2::read::MultiGzDecoder;

use crate::{MAX_REQUEST_BYTES, Refusal, RequestMemory};

/// How many bytes are decompressed at a time.
const PIECE_BYTES: usize = 32 << 10;

/// How the body of a request is compressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// Not at all.
    None,
    /// With gzip.
    Gzip,
    /// With the stream format of Snappy, as clients of Pushgateway do. Remote write has its block format.
    Snappy,
}

impl Compression {
    /// Reads the header `Content-Encoding`. A value that names no compression is ignored, as by Pushgateway and InfluxDB: some
    /// clients send their character set in it.
    ///
    /// # Errors
    /// If it names a compression that is not supported.
    pub fn of(content_encoding: &str) -> Result<Self, Refusal> {
        match content_encoding.to_ascii_lowercase().as_str() {
            "gzip" => Ok(Self::Gzip),
            "snappy" => Ok(Self::Snappy),
            "br" | "compress" | "deflate" | "zstd" => {
                Err(Refusal::Invalid(format!("unsupported compression: {content_encoding}; use gzip, snappy or none")))
            }
            _ => Ok(Self::None),
        }
    }

    /// Decompresses the body of a request, and charges the result as it grows.
    ///
    /// # Errors
    /// If it is not compressed in this way, or too large, always or at the moment.
    pub fn decompress(self, body: Bytes, memory: &mut RequestMemory) -> Result<Bytes, Refusal> {
        match self {
            Self::None => Ok(body),
            Self::Gzip => read_all("gzip", MultiGzDecoder::new(&*body), memory),
            Self::Snappy => read_all("snappy", snap::read::FrameDecoder::new(&*body), memory),
        }
    }
}

fn read_all(name: &str, mut decoder: impl Read, memory: &mut RequestMemory) -> Result<Bytes, Refusal> {
    let mut decompressed = Vec::new();
    let mut piece = vec![0; PIECE_BYTES];
    let mut size = 0;
    loop {
        let length = decoder.read(&mut piece).map_err(|error| Refusal::Invalid(format!("{name}: {error}")))?;
        if length == 0 {
            return memory.check().map(|()| decompressed.into());
        }
        size += length;
        if size > MAX_REQUEST_BYTES {
            return Err(Refusal::TooLarge(format!("decoded size exceeds the {MAX_REQUEST_BYTES} bytes limit")));
        }
        if memory.try_grow(length as u64) {
            decompressed.extend_from_slice(&piece[..length]);
        }
    }
}
