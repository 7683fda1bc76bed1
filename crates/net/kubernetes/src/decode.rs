//! Lists and events in JSON.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::failure::{Failure, ServerStatus};
use crate::kind::{Metadata, ObjectKey, or_default};
use crate::object::{AnyKind, Object};

/// A page of a list.
pub(crate) struct Page {
    pub(crate) objects: Vec<Arc<dyn Object>>,
    /// Objects that are there, but cannot be decoded.
    pub(crate) undecodable: Vec<ObjectKey>,
    /// The version of the list, from which a watch continues.
    pub(crate) version: String,
    /// What to request for the next page; empty after the last one.
    pub(crate) next: String,
}

/// An event of a watch.
pub(crate) enum Event {
    /// An object was created or changed.
    Put(Arc<dyn Object>),
    /// An object was deleted.
    Deleted(ObjectKey),
    /// An object is not what its kind should be.
    Undecodable,
    /// All events up to a version were sent.
    Bookmark,
}

#[derive(Deserialize)]
struct RawPage<'a> {
    #[serde(default)]
    metadata: ListMetadata,
    #[serde(borrow, default, deserialize_with = "or_default")]
    items: Vec<&'a RawValue>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ListMetadata {
    resource_version: String,
    r#continue: String,
}

#[derive(Deserialize)]
struct RawEvent<'a> {
    r#type: &'a str,
    #[serde(borrow)]
    object: &'a RawValue,
}

/// The part of an object that every kind has.
#[derive(Deserialize)]
struct AnyObject {
    metadata: Metadata,
}

/// Decodes a page. Objects that cannot be decoded are logged and left out.
pub(crate) fn page(kind: AnyKind, text: &[u8]) -> Result<Page, Failure> {
    let raw: RawPage<'_> = serde_json::from_slice(text).map_err(|error| Failure::decode("list", error))?;
    let ListMetadata { resource_version: version, r#continue: next } = raw.metadata;
    let mut page = Page { objects: Vec::with_capacity(raw.items.len()), undecodable: Vec::new(), version, next };
    for item in raw.items {
        match object(kind, item) {
            Ok(object) => page.objects.push(object),
            Err(key) => page.undecodable.extend(key),
        }
    }
    Ok(page)
}

/// Decodes an event; also returns the version up to which the watch has got with it.
pub(crate) fn event(kind: AnyKind, line: &[u8]) -> Result<(Event, String), Failure> {
    let fail = |error: serde_json::Error| Failure::decode("event", error);
    let raw: RawEvent<'_> = serde_json::from_slice(line).map_err(fail)?;
    if raw.r#type == "ERROR" {
        return Err(Failure::event(serde_json::from_str::<ServerStatus>(raw.object.get()).map_err(fail)?));
    }
    if matches!(raw.r#type, "ADDED" | "MODIFIED")
        && let Ok(object) = object(kind, raw.object)
    {
        let version = object.metadata().resource_version.clone();
        return Ok((Event::Put(object), version));
    }
    let AnyObject { metadata } = serde_json::from_str(raw.object.get()).map_err(fail)?;
    let event = match raw.r#type {
        "ADDED" | "MODIFIED" => Event::Undecodable,
        "DELETED" => Event::Deleted(metadata.key()),
        _ => Event::Bookmark,
    };
    Ok((event, metadata.resource_version))
}

/// Decodes an object. If that fails, this is logged, and the error is the object's key if it has one.
fn object(kind: AnyKind, text: &RawValue) -> Result<Arc<dyn Object>, Option<ObjectKey>> {
    (kind.from_json)(text.get()).map_err(|error| {
        let key = serde_json::from_str(text.get()).ok().map(|object: AnyObject| object.metadata.key());
        let name = key.as_deref().unwrap_or_default();
        tracing::warn!(kind = kind.plural, object = name, %error, "cannot decode a Kubernetes object, ignoring this version of it");
        key
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kind::Kind;
    use crate::object::typed;

    /// A kind with a number.
    #[derive(Deserialize)]
    struct Counted {
        metadata: Metadata,
        count: i32,
    }

    impl Kind for Counted {
        const GROUP: &'static str = "example.org";
        const VERSION: &'static str = "v1";
        const PLURAL: &'static str = "counted";
        const IS_NAMESPACED: bool = true;

        fn metadata(&self) -> &Metadata {
            &self.metadata
        }
    }

    #[test]
    fn objects_that_cannot_be_decoded_are_left_out() {
        let text = br#"{"metadata": {"resourceVersion": "9", "continue": "x"}, "items": [
            {"metadata": {"name": "a", "namespace": "n"}, "count": 1}, {"metadata": {"name": "b", "namespace": "n"}, "count": "1"},
            {"count": []}]}"#;
        let page = page(AnyKind::of::<Counted>(), text).unwrap();
        assert_eq!((page.version.as_str(), page.next.as_str()), ("9", "x"));
        assert_eq!(page.objects.iter().map(|object| typed::<Counted>(object.clone()).count).collect::<Vec<_>>(), [1]);
        assert_eq!(page.undecodable, [ObjectKey::new("n", "b")]);
    }

    #[test]
    fn a_list_may_be_null() {
        let page = page(AnyKind::of::<Counted>(), br#"{"metadata": {"resourceVersion": "9"}, "items": null}"#).unwrap();
        assert!(page.objects.is_empty() && page.next.is_empty());
        assert!(super::page(AnyKind::of::<Counted>(), b"<html>").is_err());
    }

    #[test]
    fn events_have_a_version() {
        let decode = |kind: &str, rest: &str| {
            let line =
                format!(r#"{{"type":"{kind}","object":{{"metadata":{{"name":"a","resourceVersion":"7"}}{rest}}}}}"#);
            event(AnyKind::of::<Counted>(), line.as_bytes()).unwrap()
        };
        assert!(
            matches!(decode("ADDED", r#","count":3"#), (Event::Put(object), version) if typed::<Counted>(object.clone()).count == 3 && version == "7")
        );
        assert!(matches!(decode("MODIFIED", r#","count":"3""#), (Event::Undecodable, version) if version == "7"));
        assert!(matches!(decode("DELETED", ""), (Event::Deleted(key), version) if &*key == "a" && version == "7"));
        assert!(matches!(decode("BOOKMARK", ""), (Event::Bookmark, version) if version == "7"));
    }

    #[test]
    fn an_event_can_report_a_failure() {
        let line =
            br#"{"type":"ERROR","object":{"kind":"Status","code":410,"message":"too old resource version: 1 (2)"}}"#;
        let failure = event(AnyKind::of::<Counted>(), line).err().unwrap();
        assert!(failure.is_expired());
        assert_eq!(failure.to_string(), "too old resource version: 1 (2)");
    }
}
