//! The PromQL text of each node of a syntax tree, so that a client needs no printer. Only Ringwood has these members.

use promql::ast::{TimeShift, VectorSelector};
use promql::{Descend, Expr};

use crate::json::Json;

/// The most bytes in the texts of all nodes. Each text repeats the texts of the node's children, so their total size can
/// be a thousand times the size of the expression.
pub(super) const MAX_BYTES: usize = 16 << 20;

/// Whether the texts of all nodes stay within [`MAX_BYTES`]. The printing stops at that limit.
pub(super) fn fit(tree: &Expr) -> bool {
    let mut bytes = 0;
    tree.walk(&mut |expr, _| {
        bytes += expr.to_string().len();
        if bytes > MAX_BYTES { Descend::Stop } else { Descend::Into }
    });
    bytes <= MAX_BYTES
}

/// Adds the texts of an expression to the open object of its node.
pub(super) fn write(json: &mut Json, expr: &Expr) {
    json.member("text", expr.to_string());
    if let Some(selector) = expr.selector() {
        write_selector(json, selector);
    }
    match expr {
        Expr::Matrix(matrix) => json.member("rangeText", matrix.range.to_string()),
        Expr::Subquery(subquery) => json.member("rangeText", subquery.range.to_string()),
        _ => {}
    }
    if let Some(shift) = expr.shift() {
        json.member("offsetText", shift.offset.to_string());
    }
}

/// The texts before and after the place of a range, with which a client can read the same series over another range.
fn write_selector(json: &mut Json, selector: &VectorSelector) {
    let mut plain = VectorSelector { extension: None, ..selector.clone() };
    let shifted = plain.to_string();
    plain.shift = TimeShift::default();
    let series = plain.to_string();
    json.member("position", u64::from(selector.span.start));
    json.member("seriesText", &series);
    json.member("shiftText", &shifted[series.len()..]);
}

#[cfg(test)]
mod tests {
    use promql::ParseOptions;
    use serde_json::{Value, json};

    use super::super::syntax_tree::Node;
    use super::*;
    use crate::json::to_bytes;

    fn parse(text: &str) -> Expr {
        promql::parse(text, &ParseOptions::ALL).unwrap()
    }

    #[test]
    fn each_node_has_its_text_and_a_selector_has_its_parts() {
        let expr = parse(r#"a{b="é"}/ignoring()group_left rate(x[1m*2] anchored offset 5m @ 7)"#);
        let tree: Value = serde_json::from_slice(&to_bytes(Node { expr: &expr, has_texts: true })).unwrap();
        let range = "x[1m * 2] anchored @ 7.000 offset 5m";
        assert_eq!(tree["text"], format!(r#"a{{b="é"}} / ignoring () group_left () rate({range})"#));
        let selector = &tree["rhs"]["args"][0];
        let parts =
            ["text", "seriesText", "rangeText", "shiftText", "offsetText", "position"].map(|key| &selector[key]);
        assert_eq!(json!(parts), json!([range, "x", "1m * 2", " @ 7.000 offset 5m", "5m", 36]));
    }

    #[test]
    fn a_long_selector_below_many_operators_does_not_fit() {
        let selector = format!(r#"a{{b="{}"}}"#, "c".repeat(200_000));
        assert!(fit(&parse(&format!("{selector}{}", "+1".repeat(10)))));
        assert!(!fit(&parse(&format!("{selector}{}", "+1".repeat(100)))));
    }
}
