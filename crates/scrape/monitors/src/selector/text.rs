//! Selectors as text, which service discovery passes to the API server.

use super::names::{check_key, check_value};
use crate::invalid::{Invalid, ensure};

/// Checks a label selector such as `app=web,tier in (a,b),!old`.
pub(crate) fn check_label_selector(selector: &str) -> Result<(), Invalid> {
    let mut rest = selector.trim_start();
    while !rest.is_empty() {
        rest = check_term(rest)?;
        match rest.strip_prefix(',') {
            Some(after) if !after.trim_start().is_empty() => rest = after.trim_start(),
            _ => ensure(rest.is_empty(), &format!("{selector:?} is no label selector"))?,
        }
    }
    Ok(())
}

/// Checks the first condition, and returns what follows it.
fn check_term(text: &str) -> Result<&str, Invalid> {
    let invalid = || Invalid::new(format!("{text:?} begins with no condition on a label"));
    let (is_negated, after) = match text.strip_prefix('!') {
        Some(after) => (true, after.trim_start()),
        None => (false, text),
    };
    let (key, after) = word(after);
    check_key(key)?;
    if is_negated || after.is_empty() || after.starts_with(',') {
        return Ok(after);
    }
    for operator in ["==", "=", "!=", ">", "<"] {
        if let Some(after) = after.strip_prefix(operator) {
            let (value, after) = word(after.trim_start());
            let is_number = value.parse::<i64>().is_ok();
            ensure(is_number || !matches!(operator, ">" | "<"), &format!("{value:?} is no integer"))?;
            return check_value(value).map(|()| after);
        }
    }
    let (operator, after) = word(after);
    let (values, after) = after.strip_prefix('(').and_then(|after| after.split_once(')')).ok_or_else(invalid)?;
    ensure(matches!(operator, "in" | "notin"), &format!("{operator:?} is no operator of a label selector"))?;
    values.split(',').try_for_each(|value| check_value(value.trim()))?;
    Ok(after.trim_start())
}

/// Splits at the end of a word, and drops the white space behind it.
fn word(text: &str) -> (&str, &str) {
    let end = text.find(|c: char| c.is_ascii_whitespace() || "=!(),<>".contains(c)).unwrap_or(text.len());
    (&text[..end], text[end..].trim_start())
}

/// Checks a selector of fields such as `spec.nodeName=a,status.phase!=Failed`.
pub(crate) fn check_field_selector(selector: &str) -> Result<(), Invalid> {
    let is_term = |term: &str| match term.split_once("!=").or_else(|| term.split_once('=')) {
        Some((_, value)) => !value.strip_prefix('=').unwrap_or(value).contains('='),
        None => term.is_empty(),
    };
    ensure(selector.split(',').all(is_term), &format!("{selector:?} is no field selector"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_selectors_are_checked() {
        for selector in [
            "",
            "a",
            "!a",
            "a=b",
            "a == b , c!=",
            "a in (b, c),d notin (),e",
            "a.b/c=d",
            "a>1",
            "a = b,! c",
            "in in (in)",
        ] {
            assert_eq!(check_label_selector(selector), Ok(()), "{selector}");
        }
        for selector in [",", "a,", "a=b c", "a in b", "a is (b)", "a=b=c", "a<b", "=a", "a,,b", "a b", "a in (b"] {
            assert!(check_label_selector(selector).is_err(), "{selector}");
        }
    }

    #[test]
    fn field_selectors_are_checked() {
        for selector in ["", "a=b", "a==b,c!=d,", "a="] {
            assert_eq!(check_field_selector(selector), Ok(()), "{selector}");
        }
        for selector in ["a", "a=b,c", "a=b=c"] {
            assert!(check_field_selector(selector).is_err(), "{selector}");
        }
    }
}
