//! The memory use of a head.

/// The memory use of a head, in bytes. Mapped files are not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemoryUse {
    /// Label texts, postings and the places of series.
    pub index: usize,
    /// Targets: their series, layouts and references.
    pub targets: usize,
    /// Samples that are not in a saved segment yet.
    pub samples: usize,
    /// Exemplars, and the labels of their series.
    pub exemplars: usize,
}

impl MemoryUse {
    /// The sum.
    pub fn total(&self) -> usize {
        self.index + self.targets + self.samples + self.exemplars
    }
}
