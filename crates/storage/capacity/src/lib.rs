//! What a series takes of the memory limit of the heads: docs/adr/0027-label-explosions.md.
//!
//! The crate has only pure functions, so that the leader which admits a series and the heads which store it come to the same result.

mod charge;

pub use charge::{Charge, SERIES_BYTES, SampleShape, SeriesShape, charge};
