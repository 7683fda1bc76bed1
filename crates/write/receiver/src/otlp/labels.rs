//! The labels of series: attributes of the data point, the scope and the resource.

use std::collections::HashMap;

use model::{LabelsBuilder, METRIC_NAME, MetricType};

use super::messages::{Attribute, Resource, ScopeMetrics};
use super::names::{InvalidName, Naming};
use super::values::text_of;
use super::{OtlpSettings, Promoted};

/// The attributes that become `job` and `instance`.
pub(super) const IDENTIFYING: [&str; 3] = ["service.namespace", "service.name", "service.instance.id"];

const JOB: &str = "job";
const INSTANCE: &str = "instance";
const TYPE_LABEL: &str = "__type__";
const UNIT_LABEL: &str = "__unit__";

/// Builds the labels of series.
pub(super) struct LabelSource<'a> {
    settings: &'a OtlpSettings,
    naming: Naming,
    /// Translated names.
    names: HashMap<String, String>,
    /// The labels that all series of the resource get unless they have a label of that name, ...
    promoted: Vec<(String, String)>,
    /// ... the value of the label that names sites, which replaces that of a data point, ...
    site: Option<String>,
    /// ... and `job` and `instance`.
    identity: Vec<(&'static str, String)>,
    /// The labels of the scope.
    scope: Vec<(String, String)>,
}

/// The type and the unit of a metric, which may become labels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Family {
    pub(super) metric_type: MetricType,
    pub(super) unit: String,
}

impl<'a> LabelSource<'a> {
    pub(super) fn new(settings: &'a OtlpSettings) -> Self {
        let promoted = Vec::new();
        let identity = Vec::new();
        let scope = Vec::new();
        Self { settings, naming: settings.naming(), names: HashMap::new(), promoted, site: None, identity, scope }
    }

    /// Begins a resource.
    ///
    /// # Errors
    /// If the name of a promoted attribute is invalid.
    pub(super) fn set_resource(&mut self, resource: &Resource) -> Result<(), InvalidName> {
        self.scope.clear();
        self.identity.clear();
        let find = |name: &str| resource.attributes.iter().find(|attribute| attribute.key == name);
        let [namespace, name, instance] = IDENTIFYING.map(|name| find(name).map(|it| text_of(it.value.as_ref())));
        if let Some(name) = name {
            let job = namespace.map_or(name.clone(), |namespace| format!("{namespace}/{name}"));
            self.identity.push((JOB, job));
        }
        self.identity.extend(instance.map(|instance| (INSTANCE, instance)));
        self.promoted = Vec::new();
        self.site = None;
        for attribute in &resource.attributes {
            if self.site.is_none() && self.names_site(&attribute.key) {
                self.site = Some(text_of(attribute.value.as_ref())).filter(|site| !site.is_empty());
            }
            let is_promoted = match &self.settings.promoted {
                Promoted::Only(names) => names.contains(&attribute.key),
                Promoted::AllBut(names) => !names.contains(&attribute.key),
            };
            if is_promoted {
                let name = self.label(&attribute.key)?;
                self.promoted.push((name, text_of(attribute.value.as_ref())));
            }
        }
        Ok(())
    }

    /// Whether an attribute becomes the label that names sites. An invalid name is an error only if the settings promote it.
    fn names_site(&mut self, attribute: &str) -> bool {
        let settings = self.settings;
        settings.site_label.as_ref().is_some_and(|label| self.label(attribute).is_ok_and(|name| name == *label))
    }

    /// Begins a scope of the resource.
    ///
    /// # Errors
    /// If the name of an attribute is invalid.
    pub(super) fn set_scope(&mut self, metrics: &ScopeMetrics) -> Result<(), InvalidName> {
        self.scope.clear();
        let Some(scope) = metrics.scope.as_ref().filter(|scope| self.settings.promotes_scope && !scope.name.is_empty())
        else {
            return Ok(());
        };
        for attribute in &scope.attributes {
            let name = self.label(&format!("otel_scope_{}", attribute.key))?;
            self.scope.push((name, text_of(attribute.value.as_ref())));
        }
        for (name, value) in [("name", &scope.name), ("version", &scope.version), ("schema_url", &metrics.schema_url)] {
            self.scope.push((format!("otel_scope_{name}"), value.clone()));
        }
        Ok(())
    }

    /// The labels of a data point, without its metric name.
    ///
    /// # Errors
    /// If the name of an attribute is invalid.
    pub(super) fn of_point(&mut self, attributes: &[Attribute], family: &Family) -> Result<LabelsBuilder, InvalidName> {
        let mut labels = self.of_attributes(attributes, &[])?;
        for (name, value) in &self.promoted {
            if labels.get(name).is_none_or(str::is_empty) {
                labels.set(name, value);
            }
        }
        if let Some((name, site)) = self.settings.site_label.as_ref().zip(self.site.as_ref()) {
            set_site(&mut labels, name, site);
        }
        let scope = self.scope.iter().map(|(name, value)| (name.as_str(), value));
        for (name, value) in self.identity.iter().map(|(name, value)| (*name, value)).chain(scope) {
            labels.set(name, value);
        }
        if self.settings.adds_types {
            if family.metric_type != MetricType::Unknown {
                labels.set(TYPE_LABEL, family.metric_type.as_str());
            }
            if !family.unit.is_empty() {
                labels.set(UNIT_LABEL, &self.naming.unit(&family.unit));
            }
        }
        Ok(labels)
    }

    /// The labels of `target_info`, without its name: the attributes of the resource except `ignored`, `job` and `instance`.
    ///
    /// # Errors
    /// If the name of an attribute is invalid.
    pub(super) fn of_resource(&mut self, resource: &Resource, ignored: &[&str]) -> Result<LabelsBuilder, InvalidName> {
        let mut labels = self.of_attributes(&resource.attributes, ignored)?;
        for (name, value) in &self.identity {
            labels.set(name, value);
        }
        Ok(labels)
    }

    /// The attributes as labels. The values of names that become equal are joined in the order of these names.
    fn of_attributes(&mut self, attributes: &[Attribute], ignored: &[&str]) -> Result<LabelsBuilder, InvalidName> {
        let is_wanted =
            |attribute: &&Attribute| attribute.key != METRIC_NAME && !ignored.contains(&attribute.key.as_str());
        let mut sorted: Vec<&Attribute> = attributes.iter().filter(is_wanted).collect();
        sorted.sort_by(|a, b| a.key.cmp(&b.key));
        let mut labels = LabelsBuilder::new();
        for attribute in sorted {
            let value = text_of(attribute.value.as_ref());
            if self.naming.allows_utf8 {
                if attribute.key.is_empty() {
                    return Err(InvalidName::EmptyLabel);
                }
                labels.set(&attribute.key, &value);
                continue;
            }
            let name = self.label(&attribute.key)?;
            let other = labels.get(&name).filter(|other| !other.is_empty());
            let value = other.map_or(value.clone(), |other| format!("{other};{value}"));
            labels.set(&name, &value);
        }
        Ok(labels)
    }

    fn label(&mut self, name: &str) -> Result<String, InvalidName> {
        if let Some(translated) = self.names.get(name) {
            return Ok(translated.clone());
        }
        let translated = self.naming.label(name)?;
        self.names.insert(name.to_owned(), translated.clone());
        Ok(translated)
    }
}

/// Sets the label that names sites. As in a scraper, another value of a data point moves to the first free name `exported_NAME`.
fn set_site(labels: &mut LabelsBuilder, name: &str, site: &str) {
    if let Some(own) = labels.get(name).filter(|own| !own.is_empty() && *own != site).map(str::to_owned) {
        let mut exported = format!("exported_{name}");
        while labels.get(&exported).is_some() {
            exported.insert_str(0, "exported_");
        }
        labels.set(&exported, &own);
    }
    labels.set(name, site);
}
