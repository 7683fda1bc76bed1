//! Codecs for compressed columns of samples.
//!
//! ```
//! use chunk::{Chunk, Markers, Samples};
//! use model::TimeRange;
//!
//! let mut samples = Samples::<f64>::default();
//! for value in [Some(1.5), None, Some(2.5)] {
//!     samples.push(value);
//! }
//! let mut bytes = Vec::new();
//! samples.encode(&mut bytes);
//!
//! let (mut times, mut values) = (Vec::new(), Vec::<f64>::new());
//! let chunk = Chunk::parse(&bytes)?;
//! chunk.read_into(&[15, 30, 45], TimeRange::ALL, Markers::Skip, &mut times, &mut values)?;
//! assert_eq!((times, values), (vec![15, 45], vec![1.5, 2.5]));
//! # Ok::<(), chunk::DecodeError>(())
//! ```
//!
//! A [`Chunk`] has the samples of one series in head, segments and blocks; the [`times`] of its rows are shared by all
//! series of a target. A [`row`] has one value of every series, and is the format in which scrapes are sent and logged.
//!
//! All codecs are lossless for every float and integer, and deterministic on all platforms. Decoders accept untrusted
//! input: corrupt bytes return a [`DecodeError`], never panic, and can't cause larger allocations than the limits
//! ([`MAX_ROWS`], [`histograms::MAX_CELLS`]) allow. There are no checksums: the storage layer adds them. The formats
//! are described in `docs/formats/chunk.md`, with sizes and speeds.

mod bits;
mod chunk;
mod decimal;
mod error;
pub mod floats;
pub mod histograms;
mod ints;
pub mod presence;
pub mod row;
mod samples;
mod starts;
pub mod times;
mod value;
pub mod wire;

pub use chunk::{
    Chunk, Kind, MAX_ROWS, Markers, encode_floats, encode_histograms, encode_started_floats, encode_started_histograms,
};
pub use error::{DecodeError, EncodeError};
pub use presence::{Presence, State};
pub use samples::Samples;
pub use starts::Starts;
pub use value::Value;
