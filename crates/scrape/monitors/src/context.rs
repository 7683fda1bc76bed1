//! What the translation of each object depends on.

use model::NameScheme;

use crate::invalid::{At, Invalid};
use crate::options::{Flavour, Options};
use crate::prometheus::Prometheus;
use crate::references::{KeyRef, Missing, References, ValueRef};
use crate::version::Version;

/// What the translation of each object depends on.
pub(crate) struct Context<'a> {
    pub(crate) prometheus: &'a Prometheus,
    pub(crate) references: &'a dyn References,
    pub(crate) options: &'a Options,
    pub(crate) version: Version,
}

impl<'a> Context<'a> {
    /// Reads the version. Ringwood knows all settings, whatever Prometheus the resource asks for.
    pub(crate) fn new(
        prometheus: &'a Prometheus,
        references: &'a dyn References,
        options: &'a Options,
    ) -> Result<Self, Invalid> {
        let version = match options.flavour {
            Flavour::Ringwood => Version::default(),
            Flavour::Operator => Version::parse(&prometheus.spec.version).at("version").at("spec")?,
        };
        Ok(Self { prometheus, references, options, version })
    }

    /// Whether this version of Prometheus is the given one or a newer one.
    pub(crate) fn since(&self, release: [u64; 3]) -> bool {
        self.version.is_since(release)
    }

    pub(crate) fn is_for_operator(&self) -> bool {
        self.options.flavour == Flavour::Operator
    }

    /// Whether there is a Prometheus on each node, which scrapes the pods of that node.
    pub(crate) fn is_for_each_node(&self) -> bool {
        self.is_for_operator() && self.prometheus.spec.mode == "DaemonSet"
    }

    /// Which label names are valid.
    pub(crate) fn names(&self) -> NameScheme {
        if self.since([3, 0, 0]) { NameScheme::Utf8 } else { NameScheme::Legacy }
    }

    /// The scope of references in objects of a namespace.
    pub(crate) fn scope(&'a self, namespace: &'a str) -> Scope<'a> {
        Scope { context: self, namespace }
    }
}

/// Where references of an object lead: to its own namespace.
#[derive(Clone, Copy)]
pub(crate) struct Scope<'a> {
    pub(crate) context: &'a Context<'a>,
    pub(crate) namespace: &'a str,
}

impl<'a> Scope<'a> {
    /// The scope of references in the Prometheus resource, for settings that it adds to objects of this scope.
    ///
    /// The operator looks in the object's namespace, although it checks these references in that of the resource.
    pub(crate) fn of_prometheus(self) -> Self {
        if self.context.is_for_operator() {
            self
        } else {
            Self { namespace: &self.context.prometheus.metadata.namespace, ..self }
        }
    }

    /// The value of a key of a Secret.
    pub(crate) fn secret(self, key: &KeyRef) -> Result<String, Invalid> {
        let found = self.context.references.secret(self.namespace, &key.name, &key.key);
        found.map_err(|missing| describe(missing, "Secret", self.namespace, key))
    }

    /// The value of a key of a Secret or of a ConfigMap; empty without a reference.
    pub(crate) fn value(self, reference: &ValueRef) -> Result<String, Invalid> {
        match (&reference.secret, &reference.config_map) {
            (Some(key), _) => self.secret(key),
            (None, Some(key)) => {
                let found = self.context.references.config_map(self.namespace, &key.name, &key.key);
                found.map_err(|missing| describe(missing, "ConfigMap", self.namespace, key))
            }
            (None, None) => Ok(String::new()),
        }
    }
}

fn describe(missing: Missing, kind: &str, namespace: &str, key: &KeyRef) -> Invalid {
    let KeyRef { name, key } = key;
    Invalid::new(match missing {
        Missing::Object => format!("there is no {kind} {namespace}/{name}"),
        Missing::Key => format!("the {kind} {namespace}/{name} has no key {key:?}"),
        Missing::Text => format!("the key {key:?} of the {kind} {namespace}/{name} is not UTF-8"),
    })
}
