//! The types of functions' parameters.

use crate::error::CallError;
use crate::value::{Duration, Time, Value};

/// The type of a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    /// Any value.
    Any,
    String,
    Int,
    Time,
    Duration,
    /// A sample of a query's result.
    Sample,
    /// The result of a query.
    Samples,
}

impl Type {
    /// The name of the Go type.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Any => "interface {}",
            Self::String => "string",
            Self::Int => "int",
            Self::Time => "time.Time",
            Self::Duration => "time.Duration",
            Self::Sample => "*template.sample",
            Self::Samples => "template.queryResult",
        }
    }

    /// Whether `nil` is a value of the type.
    pub(crate) fn has_nil(self) -> bool {
        matches!(self, Self::Any | Self::Sample | Self::Samples)
    }

    /// Checks an argument. A pointer may stand for what it points to.
    pub(crate) fn check(self, value: Value) -> Result<Value, CallError> {
        let fits = |value: &Value| match self {
            Self::Any => true,
            Self::String => matches!(value, Value::String(_)),
            Self::Int => matches!(value, Value::Int(_)),
            Self::Time => matches!(value, Value::Time(_)),
            Self::Duration => matches!(value, Value::Duration(_)),
            Self::Sample => matches!(value, Value::Sample(_)),
            Self::Samples => matches!(value, Value::Samples(_)),
        };
        match &value {
            Value::Nil if self.has_nil() => Ok(value),
            Value::Nil => Err(CallError::Type(format!("invalid value; expected {}", self.name()))),
            _ if fits(&value) => Ok(value),
            Value::Pointer(target) if fits(target) => Ok(Value::clone(target)),
            _ => {
                let found = value.type_name();
                Err(CallError::Type(format!("wrong type for value; expected {}; got {found}", self.name())))
            }
        }
    }
}

/// Checked arguments. An argument that is not there, or has another type, reads as the zero value.
#[derive(Clone, Copy)]
pub(crate) struct Arguments<'a>(pub(crate) &'a [Value]);

impl<'a> Arguments<'a> {
    pub(crate) fn any(self, at: usize) -> &'a Value {
        self.0.get(at).unwrap_or(&Value::Nil)
    }

    pub(crate) fn text(self, at: usize) -> &'a str {
        if let Value::String(text) = self.any(at) { text } else { "" }
    }

    pub(crate) fn int(self, at: usize) -> i64 {
        if let Value::Int(value) = self.any(at) { *value } else { 0 }
    }

    pub(crate) fn time(self, at: usize) -> Time {
        if let Value::Time(time) = self.any(at) { *time } else { Time::default() }
    }

    pub(crate) fn duration(self, at: usize) -> Duration {
        if let Value::Duration(duration) = self.any(at) { *duration } else { Duration::default() }
    }
}
