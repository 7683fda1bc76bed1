//! Kinds of values, which decide what can be compared, and their truth.

use super::Value;

/// What can be compared with each other: Go compares values of the same kind.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Kind<'a> {
    Bool(bool),
    Int(i64),
    Uint(u64),
    Float(f64),
    Complex(f64, f64),
    String(&'a str),
    /// Anything else.
    Other,
}

impl<'a> From<&'a Value> for Kind<'a> {
    fn from(value: &'a Value) -> Self {
        match value {
            Value::Bool(value) => Self::Bool(*value),
            Value::Int(value) => Self::Int(*value),
            Value::Duration(duration) => Self::Int(duration.nanoseconds()),
            Value::Integer(value, kind) if kind.is_unsigned() => Self::Uint(value.cast_unsigned()),
            Value::Integer(value, _) => Self::Int(*value),
            Value::Uint(value) => Self::Uint(*value),
            Value::Float(value) => Self::Float(*value),
            Value::Complex(real, imaginary) => Self::Complex(*real, *imaginary),
            Value::String(text) | Value::Html(text) => Self::String(text),
            _ => Self::Other,
        }
    }
}

/// Whether a condition holds: a value is neither nothing, nor zero, nor empty.
pub(crate) fn is_true(value: &Value) -> bool {
    match Kind::from(value) {
        Kind::Bool(value) => value,
        Kind::Int(value) => value != 0,
        Kind::Uint(value) => value != 0,
        Kind::Float(value) => value != 0.0,
        Kind::Complex(real, imaginary) => real != 0.0 || imaginary != 0.0,
        Kind::String(text) => !text.is_empty(),
        Kind::Other => match value {
            Value::Nil => false,
            Value::List(items) => !items.is_empty(),
            Value::Samples(samples) => !samples.is_empty(),
            Value::Map(entries) => !entries.is_empty(),
            Value::Labels(labels) => !labels.is_empty(),
            _ => true,
        },
    }
}
