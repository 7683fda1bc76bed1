//! How full the heads of a node are.

use crate::SERIES_BYTES;

/// A share of the limit of the heads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Line {
    /// From 80 % on, shards free the memory of ended series early.
    Pressure,
    /// From 85 % on, new series count as growth, and each scope gets only a share of the rest.
    Reserve,
    /// An exploding metric or job stays below 95 %, so heads above this line are short of memory for other reasons too.
    Urgent,
    /// The limit itself.
    Limit,
    /// From 105 % on, the growth of stored series needs a share, too. So ordinary histograms stay whole while new series fill the heads.
    Overrun,
}

impl Line {
    fn percent(self) -> u128 {
        match self {
            Self::Pressure => 80,
            Self::Reserve => 85,
            Self::Urgent => 95,
            Self::Limit => 100,
            Self::Overrun => 105,
        }
    }
}

/// How full the heads of one node are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fill {
    /// The memory that counts against the limit. It can exceed the limit.
    pub needed_bytes: u64,
    /// The limit of the heads.
    pub limit_bytes: u64,
}

impl Fill {
    fn line_bytes(self, line: Line) -> u64 {
        u64::try_from(u128::from(self.limit_bytes) * line.percent() / 100).unwrap_or(u64::MAX)
    }

    /// The memory that is free below a line.
    pub fn free_bytes(self, line: Line) -> u64 {
        self.line_bytes(line).saturating_sub(self.needed_bytes)
    }

    /// Whether the heads are at a line, or less than a hundredth of the limit below it.
    pub fn has_reached(self, line: Line) -> bool {
        self.free_bytes(line) < (self.limit_bytes / 100).max(SERIES_BYTES)
    }

    /// The size of the whole reserve.
    pub fn reserve_bytes(self) -> u64 {
        self.limit_bytes - self.line_bytes(Line::Reserve)
    }

    /// The memory that the heads need above [`Line::Reserve`].
    pub fn in_reserve_bytes(self) -> u64 {
        self.needed_bytes.saturating_sub(self.line_bytes(Line::Reserve))
    }

    /// The fill after some more memory is taken.
    #[must_use]
    pub fn with(self, bytes: u64) -> Self {
        Self { needed_bytes: self.needed_bytes.saturating_add(bytes), ..self }
    }

    /// Of two nodes, the one that would need the larger share of its limit after both have taken `bytes` more.
    #[must_use]
    pub fn fuller(self, other: Self, bytes: u64) -> Self {
        let weighted = |one: Self, by: Self| u128::from(one.with(bytes).needed_bytes) * u128::from(by.limit_bytes);
        if weighted(other, self) > weighted(self, other) { other } else { self }
    }
}
