//! Kinds of objects.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};

/// A kind of objects: a type with the fields that its users need. Unknown fields are ignored.
///
/// Two types for the same kind have two watches.
pub trait Kind: DeserializeOwned + Send + Sync + 'static {
    /// The API group; empty for the core group.
    const GROUP: &'static str;
    /// The version of the API group.
    const VERSION: &'static str;
    /// The plural name of the kind, as it is in URLs.
    const PLURAL: &'static str;
    /// Whether the objects are in namespaces.
    const IS_NAMESPACED: bool;

    /// The metadata of an object.
    fn metadata(&self) -> &Metadata;
}

/// The metadata of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Metadata {
    /// The name, unique among the objects of a kind in a namespace.
    pub name: String,
    /// The namespace; empty if the kind has none.
    pub namespace: String,
    /// The ID, never reused.
    pub uid: String,
    /// The version, which changes with every write.
    pub resource_version: String,
    /// The labels.
    #[serde(deserialize_with = "or_default")]
    pub labels: BTreeMap<String, String>,
    /// The annotations.
    #[serde(deserialize_with = "or_default")]
    pub annotations: BTreeMap<String, String>,
    /// The objects that own this one.
    #[serde(deserialize_with = "or_default")]
    pub owner_references: Vec<OwnerReference>,
}

/// An owner of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct OwnerReference {
    /// The owner's kind.
    pub kind: String,
    /// The owner's name.
    pub name: String,
    /// Whether the owner is the controller that manages the object. An object has at most one.
    #[serde(deserialize_with = "or_default")]
    pub controller: bool,
}

impl Metadata {
    /// The key of the object.
    pub fn key(&self) -> ObjectKey {
        ObjectKey::new(&self.namespace, &self.name)
    }

    /// The controller that manages the object.
    pub fn controller(&self) -> Option<&OwnerReference> {
        self.owner_references.iter().find(|owner| owner.controller)
    }
}

/// Reads null as the default value, as Go does: API servers write null for empty lists and maps.
///
/// For fields with `#[serde(default, deserialize_with = "kubernetes::or_default")]`.
///
/// # Errors
/// If the value has another type.
pub fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(deserializer: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

/// Identifies an object among those of its kind: `<namespace>/<name>`, or `<name>` if the kind has no namespaces. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectKey(Arc<str>);

impl ObjectKey {
    /// The key of the object with this name.
    pub fn new(namespace: &str, name: &str) -> Self {
        if namespace.is_empty() { Self(name.into()) } else { Self(format!("{namespace}/{name}").into()) }
    }

    /// The namespace; empty if the kind has none.
    pub fn namespace(&self) -> &str {
        self.0.split_once('/').map_or("", |(namespace, _)| namespace)
    }

    /// The name.
    pub fn name(&self) -> &str {
        self.0.split_once('/').map_or(&*self.0, |(_, name)| name)
    }
}

impl Deref for ObjectKey {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for ObjectKey {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct Namespace {
    /// The metadata.
    pub metadata: Metadata,
}

impl Kind for Namespace {
    const GROUP: &'static str = "";
    const VERSION: &'static str = "v1";
    const PLURAL: &'static str = "namespaces";
    const IS_NAMESPACED: bool = false;

    fn metadata(&self) -> &Metadata {
        &self.metadata
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_split_into_namespace_and_name() {
        let parts = |key: &ObjectKey| (key.namespace().to_owned(), key.name().to_owned(), key.to_string());
        assert_eq!(parts(&ObjectKey::new("web", "front")), ("web".into(), "front".into(), "web/front".into()));
        assert_eq!(parts(&ObjectKey::new("", "node-1")), (String::new(), "node-1".into(), "node-1".into()));
    }

    #[test]
    fn null_is_empty() {
        let text =
            r#"{"name": "a", "labels": null, "annotations": null, "ownerReferences": null, "managedFields": [{}]}"#;
        let metadata: Metadata = serde_json::from_str(text).unwrap();
        assert_eq!(metadata, Metadata { name: "a".into(), ..Metadata::default() });
        let text =
            r#"{"ownerReferences": [{"kind": "Node", "name": "n"}, {"kind": "Job", "name": "j", "controller": true}]}"#;
        let metadata: Metadata = serde_json::from_str(text).unwrap();
        assert_eq!(metadata.controller().unwrap().name, "j");
    }
}
