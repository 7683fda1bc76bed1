//! Prometheus' chunk formats, as in its blocks and in remote read.
//!
//! [`encode`] splits samples into chunks as Prometheus does. The formats are those of its `tsdb/docs/format/chunks.md`
//! and `tsdb/chunkenc`, version 3.16: XOR (floats), histogram and float histogram. XOR2 and the histograms with
//! start timestamps are only decoded.
//!
//! ```
//! use model::{Sample, Timestamp, Value};
//!
//! let samples = (0..200).map(|n| Sample { timestamp: Timestamp(n * 15_000), value: Value::Float(n as f64) });
//! let chunks = promchunk::encode(samples);
//! assert_eq!(chunks.len(), 2);
//! assert_eq!(promchunk::decode(chunks[0].encoding, &chunks[0].bytes)?.len(), 120);
//! # Ok::<_, promchunk::DecodeError>(())
//! ```

mod bits;
mod chunk;
mod columns;
mod histogram;
mod layout;
mod starts;
mod varbit;
mod xor;
mod xor2;

pub use chunk::{Chunk, DecodeError, Encoding, decode, decode_into, encode};
pub use columns::Columns;
pub use histogram::is_whole;
