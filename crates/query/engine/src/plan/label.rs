//! Label functions: `label_replace`, `label_join`, and the labels of `absent`.

use std::sync::Arc;

use model::{Labels, LabelsBuilder, MatchOp};
use promql::Expr;
use series::QueryError;

use crate::identity::METADATA_LABELS;
use crate::vector::{LabelJoin, LabelReplace, RowOp};

/// The operation of a label function; `None` for other functions.
pub(super) fn label_operation(
    name: &str,
    args: &[Expr],
    regexes: &mut re2::Allowance,
) -> Result<Option<RowOp>, QueryError> {
    let text = |at: usize| args.get(at).map_or("", text_of);
    Ok(match name {
        "label_replace" => {
            let replace = LabelReplace::new(text(1), text(2), text(3), text(4))?;
            regexes
                .take(replace.regex())
                .map_err(|error| QueryError::Execution(format!("label_replace(): {error}")))?;
            Some(RowOp::LabelReplace(Arc::new(replace)))
        }
        "label_join" => {
            let sources = args.iter().skip(3).map(|arg| text_of(arg).to_owned()).collect();
            Some(RowOp::LabelJoin(Arc::new(LabelJoin::new(text(1), text(2), sources)?)))
        }
        _ => None,
    })
}

/// The value of a string argument; empty for other arguments.
pub(super) fn text_of(arg: &Expr) -> &str {
    match arg.without_parens() {
        Expr::String(string) => &string.value,
        _ => "",
    }
}

/// The labels of the series that `absent` returns: those that a matching series would certainly have.
///
/// A label is omitted unless its only matcher with `=` is its last one. Prometheus' storage moves the matchers that only exclude series
/// to the end before `absent` sees them. So `job!="a", job="b"` gives no label, and neither does `job="b", job!="a"`.
pub(super) fn labels_of_absent(args: &[Expr]) -> Labels {
    let mut labels = LabelsBuilder::new();
    let Some(selector) = args.first().and_then(|arg| arg.without_parens().selector()) else { return Labels::empty() };
    let mut seen: Vec<&str> = Vec::new();
    let mut matchers =
        Vec::from_iter(selector.matchers.iter().filter(|matcher| !METADATA_LABELS.contains(&matcher.name())));
    let is_required = |name: &str| selector.matchers.iter().any(|it| it.name() == name && !it.matches_empty());
    matchers.sort_by_key(|matcher| {
        let is_negative = matches!(matcher.op(), MatchOp::NotEqual | MatchOp::NotRegex);
        !is_required(matcher.name()) || is_negative && matcher.matches_empty()
    });
    for matcher in matchers {
        if matcher.op() == MatchOp::Equal && !seen.contains(&matcher.name()) {
            labels.set(matcher.name(), matcher.value());
            seen.push(matcher.name());
        } else {
            labels.remove(matcher.name());
        }
    }
    labels.build()
}
