//! What is wrong with an object.

use std::fmt;

/// A field of an object that is wrong, and why.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Invalid {
    /// The path of the field, such as `spec.endpoints[1].interval`.
    pub field: String,
    /// Why it is wrong.
    pub reason: String,
}

impl Invalid {
    pub(crate) fn new(reason: impl Into<String>) -> Self {
        Self { field: String::new(), reason: reason.into() }
    }
}

impl fmt::Display for Invalid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.field.is_empty() { f.write_str(&self.reason) } else { write!(f, "{}: {}", self.field, self.reason) }
    }
}

impl std::error::Error for Invalid {}

/// Adds to the path of an error where it was found, from the inside to the outside.
pub(crate) trait At: Sized {
    /// The error was found in this field. An empty name stands for the object itself.
    fn at(self, field: &str) -> Self;

    /// The error was found in this element of a list.
    fn at_item(self, index: usize) -> Self {
        self.at(&format!("[{index}]"))
    }
}

impl<T> At for Result<T, Invalid> {
    fn at(self, field: &str) -> Self {
        self.map_err(|mut error| {
            let needs_dot = !field.is_empty() && !error.field.is_empty() && !error.field.starts_with('[');
            error.field = format!("{field}{}{}", if needs_dot { "." } else { "" }, error.field);
            error
        })
    }
}

/// Fails with a reason unless `condition` holds.
pub(crate) fn ensure(condition: bool, reason: &str) -> Result<(), Invalid> {
    if condition { Ok(()) } else { Err(Invalid::new(reason)) }
}
