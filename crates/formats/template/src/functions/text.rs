//! Regular expressions.

use go_compat::quote;
use re2::{Regex, Template};

use crate::error::CallError;
use crate::limits::MAX_REPLACED_BYTES;
use crate::parameter::Arguments;
use crate::value::Value;

/// `match "regex" "text"`: whether the expression matches somewhere in the text.
pub(super) fn matches(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let regex = Regex::new(arguments.text(0))?;
    Ok(Value::Bool(regex.is_match(arguments.text(1))))
}

/// `reReplaceAll "regex" "replacement" "text"`: the text with all matches replaced.
pub(super) fn replace_all(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let pattern = arguments.text(0);
    let replacement = arguments.text(1);
    let text = arguments.text(2);
    let regex = Regex::new(pattern).map_err(|error| {
        let shown = if pattern.contains(['`', '\n']) { quote(pattern) } else { format!("`{pattern}`") };
        CallError::Compile { pattern: shown, source: Box::new(error) }
    })?;
    // Each character may match, and each character of the replacement may stand for the match.
    let most_bytes = (text.len() + 1).saturating_mul(replacement.len() + 1);
    if most_bytes > MAX_REPLACED_BYTES {
        return Err(CallError::ReplacementTooLong);
    }
    Ok(regex.replace_all(text, &Template::new(replacement, &regex)).into())
}
