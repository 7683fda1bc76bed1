//! The Secrets and ConfigMaps that objects refer to.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use futures::FutureExt;
use futures::future::BoxFuture;
use kubernetes::{ApiServer, ConnectError, Kubernetes, Selectors, Watch};
use monitors::{KnownReferences, Missing, References};

use crate::resources::{ConfigMap, Secret};

/// Identifies a Secret or a ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Reference {
    is_secret: bool,
    namespace: String,
    name: String,
}

/// Answers for known objects, and remembers for which it was asked.
pub(crate) struct Asked<'a> {
    known: &'a KnownReferences,
    pub(crate) asked: RefCell<BTreeSet<Reference>>,
}

impl<'a> Asked<'a> {
    pub(crate) fn new(known: &'a KnownReferences) -> Self {
        Self { known, asked: RefCell::default() }
    }

    fn note(&self, is_secret: bool, namespace: &str, name: &str) {
        let reference = Reference { is_secret, namespace: namespace.to_owned(), name: name.to_owned() };
        self.asked.borrow_mut().insert(reference);
    }
}

impl References for Asked<'_> {
    fn secret(&self, namespace: &str, name: &str, key: &str) -> Result<String, Missing> {
        self.note(true, namespace, name);
        self.known.secret(namespace, name, key)
    }

    fn config_map(&self, namespace: &str, name: &str, key: &str) -> Result<String, Missing> {
        self.note(false, namespace, name);
        self.known.config_map(namespace, name, key)
    }
}

enum Watched {
    Secret(Watch<Secret>),
    ConfigMap(Watch<ConfigMap>),
}

/// A watch on each object that is referred to, so that no permission for all Secrets is needed.
#[derive(Default)]
pub(crate) struct WatchedReferences {
    watches: BTreeMap<Reference, Watched>,
    were_settled: bool,
}

impl WatchedReferences {
    /// Watches these objects from now on, and no others.
    pub(crate) fn set(
        &mut self,
        wanted: BTreeSet<Reference>,
        kubernetes: &Kubernetes,
        server: &ApiServer,
    ) -> Result<(), ConnectError> {
        self.watches.retain(|reference, _| wanted.contains(reference));
        for reference in wanted {
            if self.watches.contains_key(&reference) {
                continue;
            }
            let selectors = Selectors { field: format!("metadata.name={}", reference.name), ..Selectors::default() };
            let namespace = Some(reference.namespace.as_str());
            let watched = if reference.is_secret {
                Watched::Secret(kubernetes.watch(server, namespace, &selectors)?)
            } else {
                Watched::ConfigMap(kubernetes.watch(server, namespace, &selectors)?)
            };
            self.watches.insert(reference, watched);
            self.were_settled = false;
        }
        Ok(())
    }

    /// Whether the last result of [`Self::known`] has all watched objects that exist.
    pub(crate) fn were_settled(&self) -> bool {
        self.were_settled
    }

    /// Whether each object was read, or is known not to exist.
    fn are_settled(&self) -> bool {
        self.watches.values().all(|watched| match watched {
            Watched::Secret(watch) => watch.status().is_settled(),
            Watched::ConfigMap(watch) => watch.status().is_settled(),
        })
    }

    /// The values of all objects.
    pub(crate) fn known(&mut self) -> KnownReferences {
        self.were_settled = self.are_settled();
        let mut known = KnownReferences::default();
        for (Reference { namespace, name, .. }, watched) in &self.watches {
            let added = match watched {
                Watched::Secret(watch) => {
                    watch.take_changes();
                    watch.objects().iter().try_for_each(|secret| known.add_secret(&secret.object))
                }
                Watched::ConfigMap(watch) => {
                    watch.take_changes();
                    watch.objects().iter().try_for_each(|map| known.add_config_map(&map.object))
                }
            };
            if let Err(error) = added {
                tracing::warn!(namespace, name, %error, "cannot read a Secret or ConfigMap");
            }
        }
        known
    }

    /// Futures that complete when one of the objects changes.
    pub(crate) fn changes(&self) -> impl Iterator<Item = BoxFuture<'_, ()>> {
        self.watches.values().map(|watched| match watched {
            Watched::Secret(watch) => watch.changed().boxed(),
            Watched::ConfigMap(watch) => watch.changed().boxed(),
        })
    }
}
