//! Conversions for the messages of remote read.

use model::{Labels, MatchOp};

use crate::{Chunk, Label, Operator};

impl From<MatchOp> for Operator {
    fn from(op: MatchOp) -> Self {
        match op {
            MatchOp::Equal => Self::Equal,
            MatchOp::NotEqual => Self::NotEqual,
            MatchOp::Regex => Self::Regex,
            MatchOp::NotRegex => Self::NotRegex,
        }
    }
}

impl From<Operator> for MatchOp {
    fn from(op: Operator) -> Self {
        match op {
            Operator::Equal => Self::Equal,
            Operator::NotEqual => Self::NotEqual,
            Operator::Regex => Self::Regex,
            Operator::NotRegex => Self::NotRegex,
        }
    }
}

impl From<promchunk::Chunk> for Chunk {
    fn from(chunk: promchunk::Chunk) -> Self {
        Self {
            min_time_ms: chunk.min_time_ms,
            max_time_ms: chunk.max_time_ms,
            encoding: chunk.encoding as i32,
            bytes: chunk.bytes.into(),
        }
    }
}

impl Label {
    /// The labels of a series, in their order.
    pub fn all_of(labels: &Labels) -> Vec<Self> {
        labels.iter().map(|(name, value)| Self { name: name.to_owned(), value: value.to_owned() }).collect()
    }
}
