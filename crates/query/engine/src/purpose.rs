//! Whether a stage produces a final or a partial result.

use series::GroupOrder;

/// Whether a stage produces a final or a partial result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The stage reads all series, and its output is final.
    Result,
    /// The same, but the series are [projected](series::Hints::projection). The output is final unless it depends on their order, or
    /// on their other labels.
    Projected,
    /// The stage reads some of the series, and its output is merged with that of the others.
    Part(GroupOrder),
}

impl Purpose {
    /// The largest magnitude that partial sums accept. It rules out overflow for any number of values: whether a sum
    /// overflows depends on the order of the series.
    const MOST: f64 = 1e290;

    /// Whether the sum of these values does not depend on their order. NaN and infinities are accepted.
    pub(crate) fn allows(self, values: &[f64]) -> bool {
        let is_large = |value: &f64| value.abs() > Self::MOST && value.is_finite();
        self == Self::Result || !values.iter().any(is_large)
    }
}
