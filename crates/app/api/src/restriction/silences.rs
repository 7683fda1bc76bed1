//! The silences, schedules and alerts in Alertmanager of a user with matchers.
//!
//! A silence is the user's if it can mute only alerts that pass their matchers.

use model::{MatchOp, Matcher};
use serde_json::{Map, Value, json};

use super::{implies, passes, shown};
use crate::error::{ApiError, ErrorKind};

/// What Alertmanager gets of a silence. It ignores the case of keys, so a further key `ID` or `Matchers` would replace the one
/// that was checked.
pub(crate) const SILENCE_KEYS: &[&str] =
    &["id", "matchers", "startsAt", "endsAt", "createdBy", "comment", "annotations"];

/// Whether an item of a list is shown to a user with these matchers.
pub(crate) type IsOwn = fn(&[Matcher], &Value) -> bool;

pub(crate) fn is_own_alert(matchers: &[Matcher], alert: &Value) -> bool {
    passes(matchers, |name| alert["labels"][name].as_str())
}

pub(crate) fn is_own_silence(matchers: &[Matcher], silence: &Value) -> bool {
    matchers_of(silence).is_ok_and(|own| matchers.iter().all(|matcher| implies(&own, matcher)))
}

pub(crate) fn is_own_schedule(matchers: &[Matcher], listed: &Value) -> bool {
    is_own_silence(matchers, &listed["schedule"])
}

/// A new silence or schedule, with those matchers of the user that it lacks.
///
/// # Errors
/// If it is malformed, or for alerts of others.
pub(crate) fn bound(matchers: &[Matcher], body: &[u8]) -> Result<Map<String, Value>, ApiError> {
    let mut silence = read_body(body)?;
    let all = bound_matchers(matchers, matchers_of(&json!({"matchers": silence.get("matchers")}))?)?;
    silence.insert("matchers".to_owned(), all.iter().map(to_json).collect());
    Ok(silence)
}

/// Adds to the matchers of a new silence those matchers of the user that they lack.
///
/// # Errors
/// If they all match the empty string, or are for alerts of others.
pub(crate) fn bound_matchers(matchers: &[Matcher], mut all: Vec<Matcher>) -> Result<Vec<Matcher>, ApiError> {
    // With those of the user alone, a mistake would mute all their alerts.
    if all.iter().all(Matcher::matches_empty) {
        return Err(ApiError::bad_data("matchers: at least one must not match the empty string"));
    }
    for matcher in matchers {
        let is_foreign = |own: &&Matcher| is_equality_for(own, matcher) && !matcher.matches(own.value());
        if let Some(foreign) = all.iter().find(is_foreign) {
            let why = format!("the user may silence only {}, not {foreign}", shown(matchers));
            return Err(ApiError::new(ErrorKind::Forbidden, why));
        }
        if !implies(&all, matcher) {
            all.push(matcher.clone());
        }
    }
    Ok(all)
}

/// The matchers of a silence in JSON.
///
/// # Errors
/// If it is malformed.
pub(crate) fn read_matchers(body: &[u8]) -> Result<Vec<Matcher>, ApiError> {
    matchers_of(&Value::Object(read_body(body)?))
}

/// Whether a new silence or schedule has a matcher for a label.
pub(crate) fn has_matcher(body: &[u8], label: &str) -> bool {
    let has_name = |matchers: &Vec<Value>| matchers.iter().any(|matcher| matcher["name"] == label);
    read_body(body).is_ok_and(|silence| silence.get("matchers").and_then(Value::as_array).is_some_and(has_name))
}

fn read_body(body: &[u8]) -> Result<Map<String, Value>, ApiError> {
    let body = stdx::without_byte_order_mark(body);
    serde_json::from_slice(body).map_err(|error| ApiError::bad_data(format!("read the body: {error}")))
}

fn is_equality_for(own: &Matcher, matcher: &Matcher) -> bool {
    own.op() == MatchOp::Equal && own.name() == matcher.name()
}

fn matchers_of(silence: &Value) -> Result<Vec<Matcher>, ApiError> {
    let invalid = |fault: &str| ApiError::bad_data(format!("matchers: {fault}"));
    let mut regexes = re2::Allowance::default();
    let read = |matcher: &Value| {
        let texts = matcher["name"].as_str().zip(matcher["value"].as_str());
        let (name, value) = texts.ok_or_else(|| invalid("each needs a name and a value"))?;
        let flag = |key: &str, default| match &matcher[key] {
            Value::Null => Ok(default),
            flag => flag.as_bool().ok_or_else(|| invalid(&format!("{name}: {key} is neither true nor false"))),
        };
        let op = match (flag("isRegex", false)?, flag("isEqual", true)?) {
            (false, true) => MatchOp::Equal,
            (false, false) => MatchOp::NotEqual,
            (true, true) => MatchOp::Regex,
            (true, false) => MatchOp::NotRegex,
        };
        Matcher::within(&mut regexes, op, name, value).map_err(|error| invalid(&format!("{name}: {error}")))
    };
    silence["matchers"].as_array().ok_or_else(|| invalid("expected a list"))?.iter().map(read).collect()
}

fn to_json(matcher: &Matcher) -> Value {
    let is_equal = matches!(matcher.op(), MatchOp::Equal | MatchOp::Regex);
    json!({"name": matcher.name(), "value": matcher.value(), "isRegex": matcher.regex().is_some(), "isEqual": is_equal})
}
