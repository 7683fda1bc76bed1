//! Query results.

use engine::Value;

/// The outcome of a query.
#[derive(Clone, Debug)]
pub enum Outcome {
    /// The query failed with this message.
    Failed(String),
    /// The query succeeded.
    Answered {
        /// The result.
        value: Value,
        /// The warnings, sorted.
        warnings: Vec<String>,
        /// The infos, sorted.
        infos: Vec<String>,
    },
}
