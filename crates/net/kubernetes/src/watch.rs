//! A user's view of a shared watch.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use stdx::Tasks;

use crate::kind::Kind;
use crate::object::typed;
use crate::store::{Changes, Status, Store, User};

/// Which objects of a kind to watch. Empty selectors select all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Selectors {
    /// A label selector, in Kubernetes' syntax.
    pub label: String,
    /// A field selector, in Kubernetes' syntax.
    pub field: String,
}

/// The objects of a kind, kept up to date until the last user of the watch has dropped it.
///
/// For a new user, all objects are changes.
pub struct Watch<T: Kind> {
    running: Arc<Running>,
    user: Arc<User>,
    kind: PhantomData<fn() -> T>,
}

/// A watch and its task.
pub(crate) struct Running {
    pub(crate) store: Arc<Store>,
    pub(crate) tasks: Tasks,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.tasks.stop();
    }
}

impl<T: Kind> Watch<T> {
    pub(crate) fn new(running: Arc<Running>) -> Self {
        let user = running.store.add_user();
        Self { running, user, kind: PhantomData }
    }

    /// The object with this key.
    pub fn get(&self, key: &str) -> Option<Arc<T>> {
        self.running.store.get(key).map(typed)
    }

    /// All objects in order of their keys.
    pub fn objects(&self) -> Vec<Arc<T>> {
        self.running.store.objects().into_iter().map(typed).collect()
    }

    /// Whether the first list is complete, and why the last request failed.
    pub fn status(&self) -> Status {
        self.running.store.status()
    }

    /// Waits until objects or the status have changed since the last [`Self::take_changes`].
    pub async fn changed(&self) {
        self.user.changed().await;
    }

    /// The changes since the last call, or since the watch was made. Several changes of an object are one.
    pub fn take_changes(&self) -> Changes {
        self.user.take_changes()
    }
}

impl<T: Kind> fmt::Debug for Watch<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watch").field("kind", &T::PLURAL).field("status", &self.status()).finish_non_exhaustive()
    }
}

/// Characters that have a meaning in a URL's query.
const RESERVED: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'%')
    .add(b'&')
    .add(b'+')
    .add(b'<')
    .add(b'=')
    .add(b'>')
    .add(b'?')
    .add(b'[')
    .add(b']')
    .add(b'{')
    .add(b'}');

/// The path of a kind's objects, with the selectors as the first parameters.
pub(crate) fn path<T: Kind>(namespace: Option<&str>, selectors: &Selectors) -> String {
    let group = if T::GROUP.is_empty() { "/api".to_owned() } else { format!("/apis/{}", T::GROUP) };
    let namespace = namespace.map(|name| format!("/namespaces/{}", encode(name))).unwrap_or_default();
    let label = encode(&selectors.label);
    let field = encode(&selectors.field);
    format!("{group}/{}{namespace}/{}?labelSelector={label}&fieldSelector={field}", T::VERSION, T::PLURAL)
}

pub(crate) fn encode(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kind::Namespace;

    #[test]
    fn selectors_are_encoded() {
        let selectors = Selectors { label: "app in (a, b),!x".into(), field: "metadata.name=a".into() };
        assert_eq!(
            path::<Namespace>(None, &selectors),
            "/api/v1/namespaces?labelSelector=app%20in%20(a,%20b),!x&fieldSelector=metadata.name%3Da"
        );
    }
}
