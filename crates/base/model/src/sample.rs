//! Samples and their values.

use std::sync::Arc;

use crate::{Histogram, Timestamp};

/// The staleness marker: a NaN with particular bits, which marks the end of a series. Compare bits, never `is_nan`.
pub const STALE_NAN: f64 = f64::from_bits(0x7ff0_0000_0000_0002);

/// The normal NaN. Every NaN in external input is replaced by it, so that none is mistaken for [`STALE_NAN`].
pub const NORMAL_NAN: f64 = go_compat::NAN;

/// Whether a value is the staleness marker.
pub fn is_stale(value: f64) -> bool {
    value.to_bits() == STALE_NAN.to_bits()
}

/// The value of a sample: a float or a native histogram.
#[derive(Clone, Debug)]
pub enum Value {
    /// A float; possibly the staleness marker.
    Float(f64),
    /// A native histogram; one whose sum is [`STALE_NAN`] is a staleness marker.
    Histogram(Arc<Histogram>),
}

impl Value {
    /// Whether this is a staleness marker of either kind.
    pub fn is_stale(&self) -> bool {
        match self {
            Self::Float(value) => is_stale(*value),
            Self::Histogram(histogram) => is_stale(histogram.sum),
        }
    }
}

/// A value with its timestamp.
#[derive(Clone, Debug)]
pub struct Sample {
    /// The timestamp.
    pub timestamp: Timestamp,
    /// The value.
    pub value: Value,
}
