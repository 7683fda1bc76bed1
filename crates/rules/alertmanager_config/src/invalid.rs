//! Why an object can't be translated.

use crate::references::Source;

/// A mistake in a field of an object.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {mistake}")]
pub struct Invalid {
    /// The field, such as `spec.route.receiver`.
    pub path: String,
    /// What is wrong with it.
    pub mistake: Mistake,
}

/// What is wrong with a field.
#[derive(Debug, thiserror::Error)]
pub enum Mistake {
    /// The definition has no such field.
    #[error("unknown field")]
    UnknownField,
    /// The value is missing, or has another form than this.
    #[error("must be {0}")]
    Expected(&'static str),
    /// A Secret or ConfigMap is not available.
    #[error("{0} does not exist, or may not be read")]
    NoSource(Source),
    /// It lacks this key.
    #[error("{0} has no text with the key {1:?}")]
    NoKey(Source, String),
    /// The files of Alertmanager have the credentials of all namespaces.
    #[error("only objects in the namespace of Alertmanager may read its files")]
    ForeignFile,
}

impl Mistake {
    pub(crate) fn at(self, path: &str) -> Invalid {
        Invalid { path: path.to_owned(), mistake: self }
    }
}
