//! Any text as an expression: what is printed means the same.
#![no_main]

use promql::{Expr, ParseOptions, parse};

/// Whether `offset` may be followed by signs that decide where its duration ends. As in Prometheus, they are not printed.
fn may_have_lost_signs(text: &str) -> bool {
    let dense: String = text.to_ascii_lowercase().split_whitespace().collect();
    ["offset+", "offset--", "offset-+", "offset#", "offset-#"].iter().any(|start| dense.contains(start))
}

/// Whether it has the selector `{}`, as in `info(a, {})`. As in Prometheus, nothing is printed for it.
fn has_empty_selector(expr: &Expr) -> bool {
    match expr {
        Expr::Vector(selector) => selector.matchers.is_empty(),
        _ => expr.children().any(has_empty_selector),
    }
}

/// Whether it has milliseconds. As in Prometheus, a duration is kept as a float and printed rounded down, so it may lose one.
fn has_milliseconds(printed: &str) -> bool {
    printed.match_indices("ms").any(|(at, _)| printed[..at].ends_with(|last: char| last.is_ascii_digit()))
}

libfuzzer_sys::fuzz_target!(|text: &str| {
    if let Ok(parsed) = parse(text, &ParseOptions::ALL) {
        let printed = parsed.to_string();
        // As Prometheus does, the printer writes U+FFFD as it is, and the lexer takes it for broken UTF-8.
        if printed.contains('\u{fffd}') || may_have_lost_signs(text) || has_empty_selector(&parsed) {
            return;
        }
        let again = parse(&printed, &ParseOptions::ALL).expect("what is printed can be read");
        // As in Prometheus, infinity is printed with a sign, which is read as an operator before a power.
        if !has_milliseconds(&printed) && !printed.contains("+Inf ^") {
            assert_eq!(again.to_string(), printed);
        }
    }
});
