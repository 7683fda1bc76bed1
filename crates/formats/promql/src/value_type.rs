//! The types of expressions.

use std::fmt;

/// The type of an expression's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ValueType {
    /// A scalar.
    Scalar,
    /// A string.
    String,
    /// An instant vector: one sample per series.
    Vector,
    /// A range vector: a range of samples per series.
    Matrix,
}

impl ValueType {
    /// Its name in the HTTP API: `vector`, `matrix`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Scalar => "scalar",
            Self::String => "string",
            Self::Vector => "vector",
            Self::Matrix => "matrix",
        }
    }

    /// The type of a binary operation on operands of these types.
    pub(crate) fn of_operation(left: Self, right: Self) -> Self {
        if (left, right) == (Self::Scalar, Self::Scalar) { Self::Scalar } else { Self::Vector }
    }
}

impl fmt::Display for ValueType {
    /// Its name in documentation and in most error messages: `instant vector`, `range vector`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Vector => "instant vector",
            Self::Matrix => "range vector",
            other => other.as_str(),
        })
    }
}
