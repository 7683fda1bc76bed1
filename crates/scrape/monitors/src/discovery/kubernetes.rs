//! Targets in Kubernetes.

use super::client::Client;
use super::entries::{Lower, Mechanism};
use crate::context::Scope;
use crate::invalid::{At, Invalid, ensure};
use crate::json::{Json, object};
use crate::output::{Section, Shown};
use crate::prometheus::AttachMetadata;
use crate::selector::{check_field_selector, check_label_selector};
use crate::setting::{Named, Setting, Settings, settings};

settings! {
    /// The objects of a role.
    pub(super) struct Discovered {
        api_server: Option<String> = "apiServer",
        role: Lower = "role",
        client: Client = inline,
        namespaces: Option<Namespaces> = "namespaces",
        selectors: Selectors = "selectors",
    }
}

object! {
    /// The objects of a role, with metadata of others.
    pub(super) struct KubernetesSd {
        discovered: Discovered = inline,
        attached: Attached = inline,
    }
}

impl Settings for KubernetesSd {
    fn settings(&self) -> Vec<Named<'_>> {
        let mut settings = self.discovered.settings();
        settings.push(("", "attach_metadata", &self.attached));
        settings
    }
}

object! {
    pub(super) struct Attached {
        role: Lower = "role",
        metadata: Option<AttachMetadata> = "attachMetadata",
    }
}

object! {
    /// The namespaces with the objects.
    pub(super) struct Namespaces {
        own_namespace: Option<bool> = "ownNamespace",
        names: Vec<String> = "names",
    }
}

object! {
    /// A selector for the objects of a role.
    pub(super) struct Selector {
        role: Lower = "role",
        label: Option<String> = "label",
        field: Option<String> = "field",
    }
}

/// Selectors for objects of several roles.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Selectors(Vec<Selector>);

/// The roles whose objects can be selected to find the targets of a role.
const SELECTABLE: [(&str, &[&str]); 6] = [
    ("pod", &["pod"]),
    ("service", &["service"]),
    ("endpointslice", &["pod", "service", "endpointslice"]),
    ("endpoints", &["pod", "service", "endpoints"]),
    ("node", &["node"]),
    ("ingress", &["ingress"]),
];

impl Mechanism for KubernetesSd {
    fn check_entry(&self, _scope: Scope<'_>) -> Result<(), Invalid> {
        let settings = &self.discovered;
        let has_own_namespace = settings.namespaces.as_ref().is_some_and(|own| own.own_namespace == Some(true));
        ensure(settings.api_server.is_none() || !has_own_namespace, "excludes apiServer")
            .at("ownNamespace")
            .at("namespaces")?;
        let role = &settings.role.0;
        let selectable = SELECTABLE.iter().find(|(known, _)| known == role).map_or([].as_slice(), |(_, roles)| *roles);
        for (index, selector) in settings.selectors.0.iter().enumerate() {
            let reason = format!("targets of the role {role} can't be selected by {}", selector.role.0);
            let is_selectable = selectable.contains(&selector.role.0.as_str());
            ensure(is_selectable, &reason).at("role").at_item(index).at("selectors")?;
        }
        Ok(())
    }
}

impl Json for Selectors {
    fn read(value: &serde_json::Value) -> Result<Self, Invalid> {
        Vec::read(value).map(Self)
    }
}

impl Setting for Selectors {
    fn check(&self, _scope: Scope<'_>) -> Result<(), Invalid> {
        for (index, selector) in self.0.iter().enumerate() {
            check_field_selector(selector.field.as_deref().unwrap_or_default()).at("field").at_item(index)?;
            check_label_selector(selector.label.as_deref().unwrap_or_default()).at("label").at_item(index)?;
        }
        Ok(())
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        let write = |selector: &Selector| {
            let mut written = Section::default();
            written.put("role", &selector.role.0);
            written.put_some("label", selector.label.as_ref());
            written.put_some("field", selector.field.as_ref());
            written.output()
        };
        if scope.context.since([2, 17, 0]) {
            self.0.iter().map(write).collect::<Vec<_>>().write(section, key, scope);
        }
    }
}

impl Setting for Namespaces {
    fn write(&self, section: &mut Section, key: &'static str, _scope: Scope<'_>) {
        let mut namespaces = Section::default();
        namespaces.put("names", &self.names);
        namespaces.put_some("own_namespace", self.own_namespace);
        section.put(key, namespaces);
    }
}

impl Setting for Attached {
    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        let since = match self.role.0.as_str() {
            "pod" => [2, 35, 0],
            "endpoints" | "endpointslice" => [2, 37, 0],
            _ => return,
        };
        let written = self.metadata.as_ref().map(|metadata| {
            let mut written = Section::default();
            written.put("node", metadata.node);
            written
        });
        section.put_if(scope.context.since(since), key, written);
    }
}
