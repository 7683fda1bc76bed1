//! Reads the JSON of the Kubernetes API, and names the field that is wrong.
//!
//! As in Go, a field that is missing or null has the empty value of its type, and unknown fields are ignored.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use crate::invalid::{At, Invalid};

/// A value that can be read from JSON. Its default is the value of a missing field.
pub(crate) trait Json: Default {
    /// Reads a value that is not null.
    fn read(value: &Value) -> Result<Self, Invalid>;
}

/// The fields of an object.
pub(crate) fn fields(value: &Value) -> Result<&Map<String, Value>, Invalid> {
    value.as_object().ok_or_else(|| wrong_type(value, "an object"))
}

/// Reads a field of an object, or gives its default.
pub(crate) fn read_field<T: Json>(object: &Value, name: &str) -> Result<T, Invalid> {
    match object.get(name) {
        None | Some(Value::Null) => Ok(T::default()),
        Some(value) => T::read(value).at(name),
    }
}

pub(crate) fn wrong_type(value: &Value, wanted: &str) -> Invalid {
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "an object",
    };
    Invalid::new(format!("must be {wanted}, is {kind}"))
}

impl Json for bool {
    fn read(value: &Value) -> Result<Self, Invalid> {
        value.as_bool().ok_or_else(|| wrong_type(value, "a boolean"))
    }
}

impl Json for i64 {
    fn read(value: &Value) -> Result<Self, Invalid> {
        value.as_i64().ok_or_else(|| wrong_type(value, "an integer"))
    }
}

impl Json for String {
    fn read(value: &Value) -> Result<Self, Invalid> {
        value.as_str().map(str::to_owned).ok_or_else(|| wrong_type(value, "a string"))
    }
}

impl<T: Json> Json for Option<T> {
    fn read(value: &Value) -> Result<Self, Invalid> {
        T::read(value).map(Some)
    }
}

impl<T: Json> Json for Vec<T> {
    fn read(value: &Value) -> Result<Self, Invalid> {
        let items = value.as_array().ok_or_else(|| wrong_type(value, "a list"))?;
        let read = |(index, item): (usize, &Value)| match item {
            Value::Null => Ok(T::default()),
            item => T::read(item).at_item(index),
        };
        items.iter().enumerate().map(read).collect()
    }
}

impl<T: Json> Json for BTreeMap<String, T> {
    fn read(value: &Value) -> Result<Self, Invalid> {
        fields(value)?.keys().map(|name| Ok((name.clone(), read_field(value, name)?))).collect()
    }
}

/// Declares an object of the API: each field with its name in JSON, or `inline` if its own fields are part of the object.
macro_rules! object {
    (
        $(#[$meta:meta])*
        $visibility:vis struct $name:ident {
            $( $(#[$field_meta:meta])* $field_visibility:vis $field:ident: $type:ty = $key:tt, )*
        }
    ) => {
        $(#[$meta])*
        #[derive(Clone, Debug, Default, PartialEq)]
        $visibility struct $name {
            $( $(#[$field_meta])* $field_visibility $field: $type, )*
        }

        impl $crate::json::Json for $name {
            fn read(value: &serde_json::Value) -> Result<Self, $crate::invalid::Invalid> {
                $crate::json::fields(value)?;
                Ok(Self { $( $field: $crate::json::object!(@read value, $key)?, )* })
            }
        }
    };
    (@read $value:ident, inline) => { $crate::json::Json::read($value) };
    (@read $value:ident, $key:tt) => { $crate::json::read_field($value, $key) };
}

pub(crate) use object;
