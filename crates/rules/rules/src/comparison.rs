//! What an alert can learn from the left side of its comparison: whether data are missing, and the value at its end.

use std::collections::BTreeMap;
use std::time::Duration;

use promql::{Expr, ValueType};

use crate::settings::{RESOLVED_VALUE, WITHOUT_DATA};

/// The settings of a rule that has one of the annotations.
#[derive(Clone, Debug)]
pub(crate) struct Comparison {
    /// The left side.
    pub(crate) query: String,
    pub(crate) keep_without_data: Duration,
    pub(crate) adds_resolved_value: bool,
}

/// Why one of the annotations is invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AnnotationError {
    #[error("annotation {WITHOUT_DATA}: {0}")]
    Duration(#[from] model::ParseDurationError),
    #[error("annotation {RESOLVED_VALUE} is neither true nor false")]
    NoBoolean,
    #[error("annotation {0} needs a comparison such as `a > 1`, without bool, on and ignoring")]
    NoComparison(&'static str),
}

impl Comparison {
    /// `None` if the annotations ask for nothing.
    pub(crate) fn of(expr: &Expr, annotations: &BTreeMap<String, String>) -> Result<Option<Self>, AnnotationError> {
        let keep_ms = annotations.get(WITHOUT_DATA).map_or(Ok(0), |text| model::parse_duration(text))?;
        let adds = annotations.get(RESOLVED_VALUE).map_or(Ok(false), |text| text.parse());
        let adds_resolved_value = adds.map_err(|_| AnnotationError::NoBoolean)?;
        if keep_ms == 0 && !adds_resolved_value {
            return Ok(None);
        }
        let name = if adds_resolved_value { RESOLVED_VALUE } else { WITHOUT_DATA };
        let left = left_side(expr).ok_or(AnnotationError::NoComparison(name))?;
        let keep_without_data = Duration::from_millis(keep_ms.unsigned_abs());
        Ok(Some(Self { query: left.to_string(), keep_without_data, adds_resolved_value }))
    }
}

/// The left side of a comparison whose results are series of that side.
pub(crate) fn left_side(expr: &Expr) -> Option<&Expr> {
    let Expr::Binary(binary) = expr.without_parens() else { return None };
    let keeps_labels = binary.matching.as_ref().is_none_or(|matching| !matching.on && matching.labels.is_empty());
    let is_filter = binary.op.is_comparison() && !binary.returns_bool && binary.left.value_type() == ValueType::Vector;
    (is_filter && keeps_labels).then_some(&binary.left)
}

#[cfg(test)]
mod tests {
    use crate::{FileOptions, read_file};

    #[test]
    fn settings_that_cannot_work_are_mistakes() {
        for (expr, annotation, expected) in [
            ("a > 1", "ringwood_keep_firing_without_data: soon", "annotation ringwood_keep_firing_without_data: "),
            ("a > 1", "ringwood_resolved_value: maybe", "neither true nor false"),
            ("a > 1 and b", "ringwood_resolved_value: 'true'", "needs a comparison"),
            ("a > on (x) b", "ringwood_keep_firing_without_data: 1m", "needs a comparison"),
        ] {
            let text =
                format!("groups: [{{name: g, rules: [{{alert: A, expr: {expr}, annotations: {{{annotation}}}}}]}}]");
            let mistakes = read_file(&text, &FileOptions::default()).unwrap_err();
            assert!(mistakes[0].message.contains(expected), "{mistakes:?}");
        }
    }
}
