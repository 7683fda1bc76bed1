//! Errors of encoding and decoding.

use crate::Kind;

/// Why a column can't be decoded: it was truncated, altered, or written by a later version.
///
/// All of these errors mean corrupt or foreign data; retrying can't help.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes end within the named item.
    #[error("{0} ends early")]
    Truncated(&'static str),
    /// The named item is followed by unexpected bytes.
    #[error("{what} is followed by {count} unexpected bytes")]
    Trailing {
        /// The item.
        what: &'static str,
        /// The number of unexpected bytes.
        count: usize,
    },
    /// A tag that no supported version writes.
    #[error("{what} has the unknown tag {tag:#04x}")]
    UnknownTag {
        /// The item.
        what: &'static str,
        /// The tag.
        tag: u8,
    },
    /// A chunk of another kind than requested.
    #[error("chunk holds {found}, wanted {wanted}")]
    WrongKind {
        /// The kind of the chunk.
        found: Kind,
        /// The requested kind.
        wanted: Kind,
    },
    /// A number exceeds its limit.
    #[error("{what} is {value}, which is above {limit}")]
    TooLarge {
        /// The meaning of the number.
        what: &'static str,
        /// The number.
        value: u64,
        /// The limit.
        limit: u64,
    },
    /// A histogram's span is out of range or overlaps the previous one.
    #[error("span starts {0} buckets after the one before it")]
    SpanOffset(i64),
    /// Two numbers that must be equal are not.
    #[error("{what} is {found}, expected {expected}")]
    Mismatch {
        /// The meaning of the number.
        what: &'static str,
        /// The actual number.
        found: usize,
        /// The expected number.
        expected: usize,
    },
}

/// Why histograms can't be encoded: they are invalid or too large.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// A span overlaps the previous one.
    #[error("{side} span number {span} has the offset {offset}")]
    SpanOffset {
        /// The side of zero.
        side: &'static str,
        /// The number of the span, starting at 1.
        span: usize,
        /// Its offset, which may be negative only for the first span.
        offset: i32,
    },
    /// The spans and buckets of a histogram do not match.
    #[error("{side} spans have {spans} buckets, {buckets} are given")]
    BucketCount {
        /// The side of zero.
        side: &'static str,
        /// The number of buckets in the spans.
        spans: u64,
        /// The actual number of buckets.
        buckets: usize,
    },
    /// The column exceeds the limit that decoders enforce.
    #[error("column of histograms with {0} buckets, spans and bounds")]
    TooLarge(usize),
}
