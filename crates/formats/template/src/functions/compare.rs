//! Comparisons with Go's rules: only values of the same kind can be compared, and integers with or without a sign.

use std::cmp::Ordering;
use std::sync::Arc;

use crate::error::CallError;
use crate::format::{display, print_formatted};
use crate::parameter::Arguments;
use crate::value::{Kind, Value};

/// Whether the first value equals one of the others.
pub(super) fn equal_any(values: &[Value]) -> Result<bool, CallError> {
    let Some((first, others)) = values.split_first().filter(|(_, others)| !others.is_empty()) else {
        return Err(CallError::Missing("missing argument for comparison"));
    };
    for other in others {
        if equal(first, other)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn equal(a: &Value, b: &Value) -> Result<bool, CallError> {
    match (Kind::from(a), Kind::from(b)) {
        (Kind::Other, Kind::Other) => equal_others(a, b),
        (Kind::Complex(a, b), Kind::Complex(c, d)) => Ok(a == c && b == d),
        (a_kind, b_kind) => match compare(a_kind, b_kind) {
            Some(ordering) => Ok(ordering == Some(Ordering::Equal)),
            None if matches!(a, Value::Nil) || matches!(b, Value::Nil) => Ok(false),
            None => Err(incompatible(a, b)),
        },
    }
}

/// Compares values that are no numbers, strings or booleans. Pointers are equal if they are the same.
fn equal_others(a: &Value, b: &Value) -> Result<bool, CallError> {
    match (a, b) {
        (Value::Nil, Value::Nil) => Ok(true),
        (Value::Nil, _) | (_, Value::Nil) => Ok(false),
        (Value::Time(a), Value::Time(b)) => Ok(a == b),
        (Value::Pointer(a), Value::Pointer(b)) => Ok(Arc::ptr_eq(a, b)),
        (Value::Sample(a), Value::Sample(b)) => Ok(Arc::ptr_eq(a, b)),
        (Value::Histogram(a), Value::Histogram(b)) => Ok(Arc::ptr_eq(a, b)),
        _ if form(a) != form(b) => {
            let a_type = a.type_name();
            let b_type = b.type_name();
            Err(CallError::Type(format!("non-comparable types {}: {a_type}, {b_type}: {}", shown(a), display(b))))
        }
        _ if form(a) == Form::Pointer => Ok(false),
        _ => Err(CallError::Type(format!("non-comparable type {}: {}", shown(b), b.type_name()))),
    }
}

/// A value as messages show it: `%s`.
fn shown(value: &Value) -> String {
    print_formatted("%s", std::slice::from_ref(value)).unwrap_or_default()
}

/// How a value that is no number, string or boolean is made up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    List,
    Map,
    Struct,
    Pointer,
}

fn form(value: &Value) -> Form {
    match value {
        Value::List(_) | Value::Samples(_) => Form::List,
        Value::Map(_) | Value::Labels(_) => Form::Map,
        Value::Pointer(_) | Value::Sample(_) | Value::Histogram(_) => Form::Pointer,
        _ => Form::Struct,
    }
}

/// Whether the first value is less than the second one.
pub(super) fn less(arguments: Arguments<'_>) -> Result<bool, CallError> {
    let a = arguments.any(0);
    let b = arguments.any(1);
    let kinds = (Kind::from(a), Kind::from(b));
    match kinds {
        (Kind::Other, _)
        | (_, Kind::Other)
        | (Kind::Bool(_), Kind::Bool(_))
        | (Kind::Complex(..), Kind::Complex(..)) => Err(CallError::Type("invalid type for comparison".to_owned())),
        _ => compare(kinds.0, kinds.1).map(|order| order == Some(Ordering::Less)).ok_or_else(|| incompatible(a, b)),
    }
}

/// Whether the first value is less than the second one or equal.
pub(super) fn less_or_equal(arguments: Arguments<'_>) -> Result<bool, CallError> {
    Ok(less(arguments)? || equal_any(arguments.0)?)
}

/// The order of two values, which NaN does not have. `None` if they cannot be compared.
fn compare(a: Kind<'_>, b: Kind<'_>) -> Option<Option<Ordering>> {
    let order = match (a, b) {
        (Kind::Bool(a), Kind::Bool(b)) => a.cmp(&b),
        (Kind::Int(a), Kind::Int(b)) => a.cmp(&b),
        (Kind::Uint(a), Kind::Uint(b)) => a.cmp(&b),
        (Kind::Int(a), Kind::Uint(b)) => i128::from(a).cmp(&i128::from(b)),
        (Kind::Uint(a), Kind::Int(b)) => i128::from(a).cmp(&i128::from(b)),
        (Kind::String(a), Kind::String(b)) => a.cmp(b),
        (Kind::Float(a), Kind::Float(b)) => return Some(a.partial_cmp(&b)),
        _ => return None,
    };
    Some(Some(order))
}

fn incompatible(a: &Value, b: &Value) -> CallError {
    CallError::Type(format!("incompatible types for comparison: {} and {}", a.type_name(), b.type_name()))
}
