//! Numbers, durations and times.

use go_compat::{format_float_g, parse_float};

use crate::error::CallError;
use crate::parameter::Arguments;
use crate::value::{Duration, IntegerType, Time, Value};

/// A number, also from a string, or the seconds of a duration.
pub(super) fn to_float(value: &Value) -> Result<f64, CallError> {
    match value {
        Value::Float(value) => Ok(*value),
        Value::Int(value) | Value::Integer(value, IntegerType::Int64) => Ok(*value as f64),
        Value::Uint(value) => Ok(*value as f64),
        Value::String(text) => Ok(parse_float(text)?),
        Value::Duration(duration) => Ok(duration.seconds()),
        _ => Err(CallError::Type(format!("can't convert {} to float", value.type_name()))),
    }
}

/// Converts like Go on x86: what does not fit becomes the least number.
pub(super) fn to_int(value: f64) -> i64 {
    // The bounds are exact: -2⁶³ fits, 2⁶³ does not.
    let fits = (i64::MIN as f64..-(i64::MIN as f64)).contains(&value);
    if fits { value as i64 } else { i64::MIN }
}

/// The function `toTime`: seconds since the Unix epoch as a time.
pub(super) fn to_time(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let seconds = to_float(arguments.any(0))?;
    if !seconds.is_finite() {
        return Err(CallError::Range("value is NaN or Inf".to_owned()));
    }
    time(seconds).map(|time| Value::pointer(Value::Time(time)))
}

/// Whole milliseconds of a number of seconds since the Unix epoch.
pub(super) fn time(seconds: f64) -> Result<Time, CallError> {
    let nanoseconds = seconds * 1e9;
    if nanoseconds.abs() > i64::MAX as f64 {
        let number = format_float_g(seconds);
        return Err(CallError::Range(format!(
            "{number} cannot be represented as a nanoseconds timestamp since it overflows int64"
        )));
    }
    Ok(Time::from_milliseconds(to_int(nanoseconds) / 1_000_000))
}

/// The function `toDuration`: seconds as a duration.
pub(super) fn to_duration(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let nanoseconds = to_int(to_float(arguments.any(0))? * 1e9);
    Ok(Value::pointer(Value::Duration(Duration::from_nanoseconds(nanoseconds))))
}

/// The function `parseDuration`: the seconds of a duration such as `-1h30m`.
pub(super) fn parse_duration(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let text = arguments.text(0);
    let unsigned = text.strip_prefix('-');
    let milliseconds = model::parse_duration(unsigned.unwrap_or(text))?;
    let sign = if unsigned.is_some() { -1 } else { 1 };
    Ok(Value::Float(Duration::from_nanoseconds(sign * milliseconds * 1_000_000).nanoseconds() as f64 / 1e9))
}
