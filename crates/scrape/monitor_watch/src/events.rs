//! Kubernetes events about objects, which `kubectl describe` shows.

use std::collections::BTreeSet;
use std::time::{Duration, UNIX_EPOCH};

use kubernetes::{Metadata, Requests};
use serde_json::{Value, json};
use simd::xxhash::xxh3_64;
use stdx::Clock;
use tokio::sync::watch;

use crate::resources::{GROUP, Resource};

/// How often events are created again. API servers delete them after an hour.
const RENEWAL: Duration = Duration::from_secs(10 * 60);
/// How many characters of an object's name are part of the name of its event, which may have 253.
const NAME_LENGTH: usize = 200;

/// The object that an event is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    kind: &'static str,
    version: &'static str,
    namespace: String,
    name: String,
    uid: String,
}

impl Subject {
    pub(crate) fn new<R: Resource>(metadata: &Metadata) -> Self {
        Self::of_kind(R::KIND, R::VERSION, metadata)
    }

    /// An object of any kind of prometheus-operator.
    pub fn of_kind(kind: &'static str, version: &'static str, metadata: &Metadata) -> Self {
        let namespace = metadata.namespace.clone();
        let name = metadata.name.clone();
        let uid = metadata.uid.clone();
        Self { kind, version, namespace, name, uid }
    }
}

/// A warning about an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Event {
    /// The object.
    pub subject: Subject,
    /// The kind of the warning, as one word.
    pub reason: &'static str,
    /// What is wrong.
    pub message: String,
}

impl Event {
    /// All scrapers give the same warning the same name, so that the API server keeps one event.
    fn object(&self, clock: &Clock) -> Value {
        let Subject { kind, version, namespace, name, uid } = &self.subject;
        let hash = xxh3_64(format!("{uid} {} {}", self.reason, self.message).as_bytes());
        let prefix = name.get(..NAME_LENGTH).unwrap_or(name).trim_end_matches(['.', '-']);
        let now = UNIX_EPOCH + Duration::from_millis(clock.wall_ms().unsigned_abs());
        let now = humantime::format_rfc3339_seconds(now).to_string();
        json!({
            "metadata": {"name": format!("{prefix}.{hash:016x}")},
            "involvedObject": {
                "apiVersion": format!("{GROUP}/{version}"), "kind": kind, "namespace": namespace, "name": name, "uid": uid,
            },
            "type": "Warning",
            "reason": self.reason,
            "message": self.message,
            "source": {"component": "ringwood"},
            "firstTimestamp": now,
            "lastTimestamp": now,
            "count": 1,
        })
    }
}

/// Keeps an event in the API server for each current warning.
pub async fn write(mut warnings: watch::Receiver<BTreeSet<Event>>, requests: Requests, clock: Clock) {
    let mut tried = BTreeSet::new();
    let mut renewal = clock.now() + RENEWAL;
    loop {
        let current = warnings.borrow_and_update().clone();
        for event in current.difference(&tried) {
            let Subject { kind, namespace, name, .. } = &event.subject;
            let collection = format!("/api/v1/namespaces/{namespace}/events");
            if let Err(failure) = requests.create(&collection, &event.object(&clock)).await {
                tracing::warn!(kind, namespace, name, %failure, "cannot create an event");
            }
        }
        tried = current;
        tokio::select! {
            Ok(()) = warnings.changed() => {}
            () = clock.sleep_until(renewal) => (tried, renewal) = (BTreeSet::new(), clock.now() + RENEWAL),
        }
    }
}
