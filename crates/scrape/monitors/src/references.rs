//! The values that objects refer to.

mod known;

use crate::invalid::{Invalid, ensure};
use crate::json::object;

pub use known::KnownReferences;

/// Answers for the keys of Secrets and ConfigMaps.
///
/// An implementation can note what it was asked for, to watch no other Secrets. An object is checked up to its first missing
/// reference, so there may be further questions once that one is known.
pub trait References {
    /// The value of a key of a Secret.
    ///
    /// # Errors
    /// If there is none that is text.
    fn secret(&self, namespace: &str, name: &str, key: &str) -> Result<String, Missing>;

    /// The value of a key of a ConfigMap.
    ///
    /// # Errors
    /// If there is none.
    fn config_map(&self, namespace: &str, name: &str, key: &str) -> Result<String, Missing>;
}

/// Why there is no value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Missing {
    /// The Secret or ConfigMap does not exist.
    Object,
    /// It has no such key.
    Key,
    /// The value is not UTF-8, and can't be part of a configuration.
    Text,
}

object! {
    /// A key of a Secret, or of a ConfigMap.
    pub(crate) struct KeyRef {
        pub(crate) name: String = "name",
        pub(crate) key: String = "key",
    }
}

object! {
    /// A value in a Secret or in a ConfigMap.
    pub(crate) struct ValueRef {
        pub(crate) secret: Option<KeyRef> = "secret",
        pub(crate) config_map: Option<KeyRef> = "configMap",
    }
}

impl ValueRef {
    /// Whether anything is referred to.
    pub(crate) fn is_some(&self) -> bool {
        self.secret.is_some() || self.config_map.is_some()
    }

    /// Checks that there are not two references.
    pub(crate) fn check(&self) -> Result<(), Invalid> {
        let is_ambiguous = self.secret.is_some() && self.config_map.is_some();
        ensure(!is_ambiguous, "must refer to a Secret or to a ConfigMap, not to both")
    }
}
