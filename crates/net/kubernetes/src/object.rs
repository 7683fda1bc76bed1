//! Objects without their types, so that the code that lists, watches and stores them is compiled once, and not for each kind.

use std::any::Any;
use std::sync::Arc;

use crate::kind::{Kind, Metadata};

/// An object of any kind.
pub(crate) trait Object: Any + Send + Sync {
    fn metadata(&self) -> &Metadata;
}

impl<T: Kind> Object for T {
    fn metadata(&self) -> &Metadata {
        Kind::metadata(self)
    }
}

/// A [`Kind`] as a value.
#[derive(Clone, Copy)]
pub(crate) struct AnyKind {
    pub(crate) plural: &'static str,
    pub(crate) from_json: fn(&str) -> serde_json::Result<Arc<dyn Object>>,
}

impl AnyKind {
    pub(crate) fn of<T: Kind>() -> Self {
        Self { plural: T::PLURAL, from_json: |text| Ok(Arc::new(serde_json::from_str::<T>(text)?)) }
    }
}

/// Restores the type of an object.
///
/// # Panics
/// If it was decoded as another kind.
pub(crate) fn typed<T: Kind>(object: Arc<dyn Object>) -> Arc<T> {
    let object: Arc<dyn Any + Send + Sync> = object;
    object.downcast().expect("a watch has only objects of its kind")
}
