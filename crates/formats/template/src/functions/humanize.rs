//! Numbers as people read them.

use go_compat::format_float_digits;

use super::convert::{time, to_float, to_int};
use crate::error::CallError;
use crate::parameter::Arguments;
use crate::value::Value;

const LARGE: [&str; 8] = ["k", "M", "G", "T", "P", "E", "Z", "Y"];
const BINARY: [&str; 8] = ["ki", "Mi", "Gi", "Ti", "Pi", "Ei", "Zi", "Yi"];
const SMALL: [&str; 8] = ["m", "u", "n", "p", "f", "a", "z", "y"];

/// Four significant digits: `%.4g`.
fn short(value: f64) -> String {
    format_float_digits(value, 4)
}

/// `humanize`: `1.235M`, `120m`.
pub(super) fn number(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let value = to_float(arguments.any(0))?;
    let text = if value == 0.0 || !value.is_finite() {
        short(value)
    } else if value.abs() >= 1.0 {
        enlarged(value, 1000.0, LARGE)
    } else {
        reduced(value)
    };
    Ok(text.into())
}

/// `humanize1024`: `1.5Mi`.
pub(super) fn binary_number(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let value = to_float(arguments.any(0))?;
    let has_prefix = value.is_finite() && value.abs() > 1.0;
    let text = if has_prefix { enlarged(value, 1024.0, BINARY) } else { short(value) };
    Ok(text.into())
}

/// A number of at least one in the largest unit that it reaches.
fn enlarged(mut value: f64, factor: f64, prefixes: [&str; 8]) -> String {
    let mut prefix = "";
    for next in prefixes {
        if value.abs() < factor {
            break;
        }
        prefix = next;
        value /= factor;
    }
    format!("{}{prefix}", short(value))
}

/// A number below one in the largest unit of which it has at least one.
fn reduced(mut value: f64) -> String {
    let mut prefix = "";
    for next in SMALL {
        if value.abs() >= 1.0 {
            break;
        }
        prefix = next;
        value *= 1000.0;
    }
    format!("{}{prefix}", short(value))
}

/// `humanizeDuration`: `1d 2h 3m 4s`, `1.234s`, `100ms`.
pub(super) fn duration(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let value = to_float(arguments.any(0))?;
    if !value.is_finite() {
        return Ok(short(value).into());
    }
    if value.abs() < 1.0 {
        let text = if value == 0.0 { short(value) } else { reduced(value) };
        return Ok(format!("{text}s").into());
    }
    let sign = if value < 0.0 { "-" } else { "" };
    let whole = to_int(value.abs());
    let days = whole / 86_400;
    let hours = whole / 3600 % 24;
    let minutes = whole / 60 % 60;
    let seconds = whole % 60;
    let text = match (days, hours, minutes) {
        (0, 0, 0) => format!("{sign}{}s", short(value.abs())),
        (0, 0, _) => format!("{sign}{minutes}m {seconds}s"),
        (0, ..) => format!("{sign}{hours}h {minutes}m {seconds}s"),
        _ => format!("{sign}{days}d {hours}h {minutes}m {seconds}s"),
    };
    Ok(text.into())
}

/// `humanizePercentage`: 0.1234 is `12.34%`.
pub(super) fn percentage(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let value = to_float(arguments.any(0))?;
    Ok(format!("{}%", short(value * 100.0)).into())
}

/// `humanizeTimestamp`: `2012-11-24 11:14:12 +0000 UTC`.
pub(super) fn timestamp(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let value = to_float(arguments.any(0))?;
    if !value.is_finite() {
        return Ok(short(value).into());
    }
    Ok(time(value)?.to_string().into())
}
