//! Faults found by a check.

/// A fault in a data directory or a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The file or object.
    pub file: String,
    /// The offset in bytes, if known.
    pub offset: Option<u64>,
    /// What is wrong.
    pub what: String,
    /// The consequences.
    pub means: String,
    /// How to repair it.
    pub mend: String,
}
