//! The objects of one watch, and the changes that its users have not seen.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::failure::Failure;
use crate::kind::ObjectKey;
use crate::object::Object;

/// The state of a watch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// Whether the first list is complete. Until then, there are no objects.
    pub is_complete: bool,
    /// Why the last request failed; `None` if it succeeded. The last known objects stay.
    pub failure: Option<Failure>,
}

impl Status {
    /// Whether there is nothing to wait for: the first list is complete, or the server refuses it.
    pub fn is_settled(&self) -> bool {
        self.is_complete || self.failure.as_ref().is_some_and(Failure::is_refusal)
    }
}

/// What has changed since the user of a watch last asked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// The keys of created, changed and deleted objects.
    pub keys: BTreeSet<ObjectKey>,
    /// How many objects were created, those of the first list included.
    pub created: u64,
    /// How often an object was changed.
    pub changed: u64,
    /// How many objects were deleted.
    pub deleted: u64,
}

/// The objects of one watch.
pub(crate) struct Store(Mutex<State>);

struct State {
    objects: BTreeMap<ObjectKey, Arc<dyn Object>>,
    status: Status,
    users: Vec<Weak<User>>,
}

/// One user of a watch.
#[derive(Default)]
pub(crate) struct User {
    pending: Mutex<Pending>,
    notify: Notify,
}

#[derive(Default)]
struct Pending {
    changes: Changes,
    /// Whether the status has changed.
    has_new_status: bool,
}

/// What happened to an object.
#[derive(Clone, Copy)]
enum Change {
    Created,
    Changed,
    Deleted,
}

impl Store {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(State { objects: BTreeMap::new(), status: Status::default(), users: Vec::new() }))
    }

    /// A new user, for whom all objects are new.
    pub(crate) fn add_user(&self) -> Arc<User> {
        let mut state = self.0.lock();
        let user = Arc::new(User::default());
        {
            let mut pending = user.pending.lock();
            pending.changes.keys = state.objects.keys().cloned().collect();
            pending.changes.created = state.objects.len() as u64;
            pending.has_new_status = state.status != Status::default();
        }
        state.users.retain(|user| user.strong_count() > 0);
        state.users.push(Arc::downgrade(&user));
        user
    }

    pub(crate) fn get(&self, key: &str) -> Option<Arc<dyn Object>> {
        self.0.lock().objects.get(key).cloned()
    }

    pub(crate) fn objects(&self) -> Vec<Arc<dyn Object>> {
        self.0.lock().objects.values().cloned().collect()
    }

    pub(crate) fn status(&self) -> Status {
        self.0.lock().status.clone()
    }

    /// Replaces all objects with those of a complete list. Objects with one of the `kept` keys stay as they are.
    pub(crate) fn replace(&self, objects: Vec<Arc<dyn Object>>, kept: &[ObjectKey]) {
        let mut state = self.0.lock();
        let mut before = std::mem::take(&mut state.objects);
        let mut changes = Vec::new();
        for object in objects {
            let key = object.metadata().key();
            match before.remove(&key) {
                None => changes.push((key.clone(), Change::Created)),
                Some(old) if old.metadata().resource_version != object.metadata().resource_version => {
                    changes.push((key.clone(), Change::Changed));
                }
                Some(_) => {}
            }
            state.objects.insert(key, object);
        }
        for key in kept {
            if let Some(object) = before.remove(key) {
                state.objects.insert(key.clone(), object);
            }
        }
        changes.extend(before.into_keys().map(|key| (key, Change::Deleted)));
        state.status.is_complete = true;
        state.tell(&changes, true);
    }

    pub(crate) fn put(&self, object: Arc<dyn Object>) {
        let mut state = self.0.lock();
        let key = object.metadata().key();
        let change =
            if state.objects.insert(key.clone(), object).is_some() { Change::Changed } else { Change::Created };
        state.tell(&[(key, change)], false);
    }

    pub(crate) fn delete(&self, key: ObjectKey) {
        let mut state = self.0.lock();
        if state.objects.remove(&key).is_some() {
            state.tell(&[(key, Change::Deleted)], false);
        }
    }

    pub(crate) fn set_failure(&self, failure: Option<Failure>) {
        let mut state = self.0.lock();
        if state.status.failure != failure {
            state.status.failure = failure;
            state.tell(&[], true);
        }
    }
}

impl State {
    fn tell(&mut self, changes: &[(ObjectKey, Change)], has_new_status: bool) {
        self.users.retain(|user| {
            let Some(user) = user.upgrade() else { return false };
            user.tell(changes, has_new_status);
            true
        });
    }
}

impl User {
    fn tell(&self, changes: &[(ObjectKey, Change)], has_new_status: bool) {
        let mut pending = self.pending.lock();
        for (key, change) in changes {
            pending.changes.keys.insert(key.clone());
            match change {
                Change::Created => pending.changes.created += 1,
                Change::Changed => pending.changes.changed += 1,
                Change::Deleted => pending.changes.deleted += 1,
            }
        }
        pending.has_new_status |= has_new_status;
        if pending.has_news() {
            self.notify.notify_one();
        }
    }

    /// Waits until there is something new. Does not take it.
    pub(crate) async fn changed(&self) {
        while !self.pending.lock().has_news() {
            self.notify.notified().await;
        }
    }

    pub(crate) fn take_changes(&self) -> Changes {
        std::mem::take(&mut *self.pending.lock()).changes
    }
}

impl Pending {
    fn has_news(&self) -> bool {
        self.has_new_status || !self.changes.keys.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::kind::{Metadata, Namespace};

    fn object(name: &str, version: &str) -> Arc<dyn Object> {
        let metadata = Metadata { name: name.into(), resource_version: version.into(), ..Metadata::default() };
        Arc::new(Namespace { metadata })
    }

    fn changes(keys: &[&str], created: u64, changed: u64, deleted: u64) -> Changes {
        Changes { keys: keys.iter().map(|name| ObjectKey::new("", name)).collect(), created, changed, deleted }
    }

    #[test]
    fn a_list_is_compared_with_the_known_objects() {
        let store = Store::new();
        let user = store.add_user();
        assert!(user.changed().now_or_never().is_none());
        store.replace(vec![object("a", "1"), object("b", "2"), object("c", "3"), object("d", "4")], &[]);
        assert!(user.changed().now_or_never().is_some());
        assert_eq!(user.take_changes(), changes(&["a", "b", "c", "d"], 4, 0, 0));
        assert!(user.changed().now_or_never().is_none(), "the changes were taken");
        store.replace(vec![object("a", "1"), object("b", "5"), object("e", "6")], &[ObjectKey::new("", "d")]);
        assert_eq!(user.take_changes(), changes(&["b", "c", "e"], 1, 1, 1));
        let names: Vec<_> = store.objects().iter().map(|object| object.metadata().name.clone()).collect();
        assert_eq!(names, ["a", "b", "d", "e"], "what cannot be decoded stays");
        assert_eq!(
            store.add_user().take_changes(),
            changes(&["a", "b", "d", "e"], 4, 0, 0),
            "all is new for a new user"
        );
    }

    #[test]
    fn changes_of_one_object_are_reported_together() {
        let store = Store::new();
        let user = store.add_user();
        store.put(object("a", "1"));
        store.put(object("a", "2"));
        store.delete(ObjectKey::new("", "a"));
        store.delete(ObjectKey::new("", "b"));
        assert_eq!(user.take_changes(), changes(&["a"], 1, 1, 1));
    }

    #[test]
    fn a_new_status_is_a_change() {
        let store = Store::new();
        let user = store.add_user();
        let failure = Failure::response(http::StatusCode::FORBIDDEN, &http::HeaderMap::new(), br#"{"message": "no"}"#);
        store.set_failure(Some(failure.clone()));
        assert!(user.changed().now_or_never().is_some());
        assert_eq!(user.take_changes(), Changes::default());
        store.set_failure(Some(failure));
        assert!(user.changed().now_or_never().is_none());
        assert!(store.status().is_settled() && !store.status().is_complete);
    }
}
