//! Names and values of labels that Kubernetes allows.

use crate::invalid::{Invalid, ensure};

/// The maximum length of a value, and of a name without its prefix.
const MAX_LENGTH: usize = 63;
/// The maximum length of a prefix.
const MAX_PREFIX_LENGTH: usize = 253;

/// Checks a name such as `app` or `app.kubernetes.io/name`.
pub(super) fn check_key(key: &str) -> Result<(), Invalid> {
    let (has_valid_prefix, name) = match key.split_once('/') {
        Some((prefix, name)) => (is_domain(prefix), name),
        None => (true, key),
    };
    ensure(has_valid_prefix && is_word(name), &format!("{key:?} is no name of a label"))
}

/// Checks a value, which may be empty.
pub(super) fn check_value(value: &str) -> Result<(), Invalid> {
    ensure(value.is_empty() || is_word(value), &format!("{value:?} is no value of a label"))
}

/// Letters and digits, with other characters in between.
fn is_word(text: &str) -> bool {
    let at_edge = |c: char| c.is_ascii_alphanumeric();
    text.len() <= MAX_LENGTH
        && text.starts_with(at_edge)
        && text.ends_with(at_edge)
        && text.chars().all(|c| at_edge(c) || "-_.".contains(c))
}

fn is_domain(text: &str) -> bool {
    let at_edge = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_part = |part: &str| {
        part.starts_with(at_edge) && part.ends_with(at_edge) && part.chars().all(|c| at_edge(c) || c == '-')
    };
    text.len() <= MAX_PREFIX_LENGTH && text.split('.').all(is_part)
}
