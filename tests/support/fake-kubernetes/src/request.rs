//! Requests for lists and watches.

use std::collections::BTreeMap;

use hyper::Uri;
use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::selector::{has_fields, has_labels};

/// A request for the objects of a kind.
#[derive(Clone, Debug)]
pub(crate) struct Wanted {
    /// The path of the kind's objects without a namespace: `/api/v1/pods`.
    pub(crate) resource: String,
    /// The path as requested.
    pub(crate) path: String,
    pub(crate) namespace: Option<String>,
    parameters: BTreeMap<String, String>,
}

impl Wanted {
    pub(crate) fn parse(uri: &Uri) -> Self {
        let decode = |text: &str| percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned();
        let pairs = uri.query().unwrap_or_default().split('&').filter_map(|pair| pair.split_once('='));
        let parameters = pairs.map(|(name, value)| (decode(name), decode(value))).collect();
        let path = uri.path().trim_end_matches('/');
        let parts = path.split_once("/namespaces/").and_then(|(version, rest)| Some((version, rest.split_once('/')?)));
        let (resource, namespace) = match parts {
            Some((version, (namespace, plural))) => (format!("{version}/{plural}"), Some(namespace.to_owned())),
            None => (path.to_owned(), None),
        };
        Self { resource, path: path.to_owned(), namespace, parameters }
    }

    pub(crate) fn parameter(&self, name: &str) -> &str {
        self.parameters.get(name).map_or("", String::as_str)
    }

    pub(crate) fn number(&self, name: &str) -> u64 {
        self.parameter(name).parse().unwrap_or_default()
    }

    pub(crate) fn selects(&self, object: &Value) -> bool {
        self.namespace.as_ref().is_none_or(|namespace| object["metadata"]["namespace"] == namespace.as_str())
            && has_labels(object, self.parameter("labelSelector"))
            && has_fields(object, self.parameter("fieldSelector"))
    }
}
