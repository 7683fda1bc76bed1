//! The objects and their history.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::request::Wanted;

/// Why the server refuses requests.
#[derive(Clone, Debug)]
pub struct Refusal {
    /// The HTTP status.
    pub status: u16,
    /// The message for the client.
    pub message: String,
    /// The header `Retry-After`, in seconds.
    pub retry_after: Option<u32>,
}

impl Refusal {
    /// A refusal without `Retry-After`.
    pub fn new(status: u16, message: &str) -> Self {
        Self { status, message: message.to_owned(), retry_after: None }
    }

    pub(crate) fn body(&self) -> Value {
        json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "message": self.message, "reason": self.reason(),
            "code": self.status})
    }

    /// What Go clients distinguish failures by.
    fn reason(&self) -> &'static str {
        match self.status {
            403 => "Forbidden",
            404 => "NotFound",
            410 => "Expired",
            422 => "Invalid",
            429 => "TooManyRequests",
            _ => "InternalError",
        }
    }
}

/// All objects, and the changes that watches may ask for.
#[derive(Default)]
pub(crate) struct Objects {
    pub(crate) version: u64,
    /// Events before this version are forgotten.
    oldest: u64,
    /// By resource, namespace and name.
    current: BTreeMap<(String, String, String), Value>,
    history: Vec<Change>,
}

struct Change {
    version: u64,
    resource: String,
    before: Option<Value>,
    after: Option<Value>,
}

impl Objects {
    /// Creates or replaces an object.
    pub(crate) fn put(&mut self, resource: &str, mut object: Value) {
        self.version += 1;
        let text = |name: &str| object["metadata"][name].as_str().unwrap_or_default().to_owned();
        let key = (resource.to_owned(), text("namespace"), text("name"));
        object["metadata"]["resourceVersion"] = self.version.to_string().into();
        let (kind, version) = kind_of(resource);
        object["kind"] = kind.into();
        object["apiVersion"] = version.into();
        let before = self.current.insert(key, object.clone());
        self.remember(resource, before, Some(object));
    }

    pub(crate) fn delete(&mut self, resource: &str, namespace: &str, name: &str) {
        if let Some(before) = self.current.remove(&(resource.to_owned(), namespace.to_owned(), name.to_owned())) {
            self.version += 1;
            self.remember(resource, Some(before), None);
        }
    }

    /// All objects of a resource.
    pub(crate) fn all(&self, resource: &str) -> Vec<Value> {
        self.current.iter().filter(|((other, ..), _)| other == resource).map(|(_, object)| object.clone()).collect()
    }

    fn remember(&mut self, resource: &str, before: Option<Value>, after: Option<Value>) {
        self.history.push(Change { version: self.version, resource: resource.to_owned(), before, after });
    }

    /// Forgets the history, so that clients with an older version must list again.
    pub(crate) fn forget(&mut self) {
        self.version += 1;
        self.oldest = self.version;
        self.history.clear();
    }

    /// A page of the selected objects.
    pub(crate) fn list(&self, wanted: &Wanted) -> Result<Value, Refusal> {
        let (version, start) = match wanted.parameter("continue").split_once(':') {
            Some((version, start)) => (version.parse().unwrap_or_default(), start.parse().unwrap_or_default()),
            None => (self.version, 0),
        };
        self.check(version)?;
        let of_kind = self.current.iter().filter(|((resource, ..), _)| *resource == wanted.resource);
        let selected: Vec<_> = of_kind.map(|(_, object)| object).filter(|object| wanted.selects(object)).collect();
        let limit = usize::try_from(wanted.number("limit")).unwrap_or_default();
        let end = if limit == 0 { selected.len() } else { selected.len().min(start + limit) };
        let next = if end < selected.len() { format!("{version}:{end}") } else { String::new() };
        // Items of a real list have neither kind nor version.
        let items = selected[start.min(end)..end].iter().map(|object| {
            let mut object = Value::clone(object);
            object
                .as_object_mut()
                .into_iter()
                .for_each(|fields| fields.retain(|name, _| name != "kind" && name != "apiVersion"));
            object
        });
        let (kind, api_version) = kind_of(&wanted.resource);
        Ok(json!({"kind": format!("{kind}List"), "apiVersion": api_version, "items": items.collect::<Vec<_>>(),
            "metadata": {"resourceVersion": version.to_string(), "continue": next}}))
    }

    /// The events after a version, and a bookmark if there are others that were not selected.
    pub(crate) fn events(&self, wanted: &Wanted, version: u64) -> Result<Vec<Value>, Refusal> {
        self.check(version)?;
        let changes =
            self.history.iter().filter(|change| change.version > version && change.resource == wanted.resource);
        let mut events: Vec<_> = changes.filter_map(|change| change.event(wanted)).collect();
        if events.is_empty() && self.version > version && wanted.parameter("allowWatchBookmarks") == "true" {
            let (kind, api_version) = kind_of(&wanted.resource);
            let metadata = json!({"resourceVersion": self.version.to_string()});
            events.push(
                json!({"type": "BOOKMARK", "object": {"kind": kind, "apiVersion": api_version, "metadata": metadata}}),
            );
        }
        Ok(events)
    }

    fn check(&self, version: u64) -> Result<(), Refusal> {
        let message = format!("too old resource version: {version} ({})", self.oldest);
        if version < self.oldest { Err(Refusal::new(410, &message)) } else { Ok(()) }
    }
}

impl Change {
    /// What a watch sees of the change: an object that is no longer selected is deleted.
    fn event(&self, wanted: &Wanted) -> Option<Value> {
        let selected = |object: &Option<Value>| object.clone().filter(|object| wanted.selects(object));
        let (kind, mut object) = match (selected(&self.before), selected(&self.after)) {
            (None, None) => return None,
            (None, Some(after)) => ("ADDED", after),
            (Some(_), Some(after)) => ("MODIFIED", after),
            (Some(before), None) => ("DELETED", before),
        };
        object["metadata"]["resourceVersion"] = self.version.to_string().into();
        Some(json!({"type": kind, "object": object}))
    }
}

/// The kind and API version of the objects of a resource.
fn kind_of(resource: &str) -> (String, String) {
    let (version, plural) = resource.rsplit_once('/').unwrap_or(("", resource));
    let version = version.trim_start_matches("/apis/").trim_start_matches("/api/");
    let kind = match plural {
        "endpoints" => "Endpoints",
        "endpointslices" => "EndpointSlice",
        "ingresses" => "Ingress",
        "replicasets" => "ReplicaSet",
        "configmaps" => "ConfigMap",
        "servicemonitors" => "ServiceMonitor",
        "podmonitors" => "PodMonitor",
        "scrapeconfigs" => "ScrapeConfig",
        other => {
            let singular = other.trim_end_matches('s');
            let (first, rest) = singular.split_at(singular.len().min(1));
            return (first.to_uppercase() + rest, version.to_owned());
        }
    };
    (kind.to_owned(), version.to_owned())
}
