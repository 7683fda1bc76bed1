//! Elements and lengths of lists, maps and strings.

use crate::error::CallError;
use crate::parameter::Arguments;
use crate::value::{IntegerType, Kind, Value};

/// `index x 1 "a"`: the element `x[1]["a"]`. A map without the key has a zero value.
pub(super) fn index(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let mut item = arguments.any(0).clone();
    if matches!(item, Value::Nil) {
        return Err(CallError::Missing("index of untyped nil"));
    }
    for index in arguments.0.get(1..).unwrap_or_default() {
        item = element(&item, index)?;
    }
    Ok(item)
}

fn element(item: &Value, index: &Value) -> Result<Value, CallError> {
    let out_of_range = |what| CallError::Range(format!("reflect: {what} index out of range"));
    match item.target() {
        Value::List(items) => {
            let at = position(index, items.len())?;
            items.get(at).cloned().ok_or_else(|| out_of_range("slice"))
        }
        Value::Samples(samples) => {
            let at = position(index, samples.len())?;
            samples.get(at).cloned().map(Value::Sample).ok_or_else(|| out_of_range("slice"))
        }
        Value::String(text) | Value::Html(text) => {
            let at = position(index, text.len())?;
            let byte = text.as_bytes().get(at).ok_or_else(|| out_of_range("string"))?;
            Ok(Value::Integer((*byte).into(), IntegerType::Uint8))
        }
        Value::Labels(labels) => Ok(labels.value(key(index)?).into()),
        Value::Map(entries) => Ok(entries.get(key(index)?).cloned().unwrap_or_default()),
        Value::Nil => Err(CallError::Missing("index of nil pointer")),
        other => Err(CallError::Type(format!("can't index item of type {}", pointed_type(other)))),
    }
}

/// The type of a value, or of what it points to.
fn pointed_type(value: &Value) -> String {
    value.type_name().trim_start_matches('*').to_owned()
}

fn key(index: &Value) -> Result<&str, CallError> {
    match index {
        Value::String(key) => Ok(key),
        Value::Nil => Err(CallError::Missing("value is nil; should be of type string")),
        _ => Err(CallError::Type(format!("value has type {}; should be string", index.type_name()))),
    }
}

/// An index from 0 up to the length.
fn position(index: &Value, length: usize) -> Result<usize, CallError> {
    let at = match Kind::from(index) {
        Kind::Int(at) => at,
        Kind::Uint(at) => at as i64,
        _ if matches!(index, Value::Nil) => return Err(CallError::Missing("cannot index slice/array with nil")),
        _ => return Err(CallError::Type(format!("cannot index slice/array with type {}", index.type_name()))),
    };
    let valid = usize::try_from(at).ok().filter(|at| *at <= length);
    valid.ok_or_else(|| CallError::Range(format!("index out of range: {at}")))
}

/// `slice x 1 2`: the part `x[1:2]`.
///
/// A cut inside a character leaves a replacement character.
pub(super) fn slice(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let item = arguments.any(0).target();
    let indexes = arguments.0.get(1..).unwrap_or_default();
    if matches!(item, Value::Nil) {
        return Err(CallError::Missing("slice of untyped nil"));
    }
    if indexes.len() > 3 {
        return Err(CallError::Type(format!("too many slice indexes: {}", indexes.len())));
    }
    let length = match item {
        Value::String(_) | Value::Html(_) if indexes.len() == 3 => {
            return Err(CallError::Type("cannot 3-index slice a string".to_owned()));
        }
        Value::String(text) | Value::Html(text) => text.len(),
        Value::List(items) => items.len(),
        Value::Samples(samples) => samples.len(),
        _ => return Err(CallError::Type(format!("can't slice item of type {}", pointed_type(item)))),
    };
    let mut bounds = [0, length, length];
    for (bound, index) in bounds.iter_mut().zip(indexes) {
        *bound = position(index, length)?;
    }
    let [start, end, capacity] = bounds;
    if start > end || end > capacity {
        let (low, high) = if start > end { (start, end) } else { (end, capacity) };
        return Err(CallError::Range(format!("invalid slice index: {low} > {high}")));
    }
    Ok(match item {
        Value::List(items) => Value::List(items[start..end].into()),
        Value::Samples(samples) => Value::Samples(samples[start..end].into()),
        Value::String(text) => Value::String(String::from_utf8_lossy(&text.as_bytes()[start..end]).into()),
        Value::Html(text) => Value::Html(String::from_utf8_lossy(&text.as_bytes()[start..end]).into()),
        _ => Value::Nil,
    })
}

/// The number of elements, or of a string's bytes.
pub(super) fn length(arguments: Arguments<'_>) -> Result<Value, CallError> {
    let item = arguments.any(0).target();
    let length = match item {
        Value::String(text) | Value::Html(text) => text.len(),
        Value::List(items) => items.len(),
        Value::Samples(samples) => samples.len(),
        Value::Map(entries) => entries.len(),
        Value::Labels(labels) => labels.len(),
        Value::Nil => return Err(CallError::Missing("reflect: call of reflect.Value.Type on zero Value")),
        _ => return Err(CallError::Type(format!("len of type {}", pointed_type(item)))),
    };
    Ok(Value::Int(length as i64))
}
