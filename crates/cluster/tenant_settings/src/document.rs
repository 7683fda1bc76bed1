//! The settings that one source gives: defaults, and overrides by tenant.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::Policies;
use model::TenantId;
use yaml::{Library, Mistakes, Node, Output, Reader, Record, Value};

use crate::drops::USUAL_SITE_LABEL;
use crate::mimir;
use crate::settings::Settings;
use crate::values::TenantKey;

yaml::record! {
    /// The settings that one source gives.
    pub struct Document: "tenants file" {
        defaults: Layer,
        overrides: BTreeMap<TenantKey, Layer>,
        ingester_limits: IgnoredSection,
        distributor_limits: IgnoredSection,
        multi_kv_config: IgnoredSection,
    }
}

/// A section of Mimir's runtime file that only protects or tunes Mimir's processes. It is not stored.
#[derive(Clone, Debug, Default, PartialEq)]
struct IgnoredSection {
    is_present: bool,
}

/// Some settings, as they were written. Each replaces the setting of an earlier layer as a whole, except for `drop_series`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Layer(BTreeMap<String, Written>);

/// A value as it was written; `None`: null.
#[derive(Clone, Debug, Default, PartialEq)]
struct Written(Option<Arc<Node>>);

/// The mistakes in some settings. The message has a line for each.
#[derive(Debug, thiserror::Error)]
#[error("{}", lines(.0))]
pub struct InvalidSettings(pub(crate) Mistakes);

impl Document {
    /// Reads a file for a cluster whose sites have the [usual label](USUAL_SITE_LABEL).
    ///
    /// # Errors
    /// All its mistakes.
    pub fn parse(bytes: &[u8]) -> Result<Self, InvalidSettings> {
        Self::parse_for(bytes, USUAL_SITE_LABEL)
    }

    /// Reads a file for a cluster whose sites are named by `site_label`.
    ///
    /// # Errors
    /// All mistakes in its form, or else all settings that would not do what they say.
    pub fn parse_for(bytes: &[u8], site_label: &str) -> Result<Self, InvalidSettings> {
        let text = yaml::decode(bytes).map_err(|error| InvalidSettings(error.into()))?;
        let document: Self = yaml::from_single(&text).map_err(InvalidSettings)?;
        document.check_effects(site_label)?;
        Ok(document)
    }

    /// Reads what meta has. Settings that only a later release knows are kept, and have no effect.
    pub fn parse_stored(bytes: &[u8]) -> Self {
        let mut document = Self::default();
        let mut reader = Reader::default();
        let read = yaml::decode(bytes).and_then(|text| yaml::parse(&text)).map_err(Mistakes::from).and_then(|root| {
            root.inspect(|root| reader.read(root, &mut document));
            reader.finish(())
        });
        if let Err(mistakes) = read {
            tracing::warn!(mistakes = InvalidSettings(mistakes).to_string(), "some settings of tenants are ignored");
        }
        document
    }

    /// The settings of a tenant; the defaults for `None`.
    pub fn layer(&self, tenant: Option<&TenantId>) -> Option<&Layer> {
        tenant.map_or(Some(&self.defaults), |tenant| self.overrides.get(&TenantKey(tenant.clone())))
    }

    /// Changes the settings of a tenant; the defaults for `None`.
    pub fn edit(&mut self, tenant: Option<&TenantId>, edit: impl FnOnce(&mut Layer)) {
        edit(match tenant {
            Some(tenant) => self.overrides.entry(TenantKey(tenant.clone())).or_default(),
            None => &mut self.defaults,
        });
        self.overrides.retain(|_, layer| !layer.0.is_empty());
    }

    /// The settings that differ in another document, as `TENANT/KEY`, or `KEY` for a default. Values may be secret.
    pub(crate) fn changed_keys(&self, other: &Self) -> Vec<String> {
        let [before, after] = [self, other].map(|document| {
            let mut all: BTreeMap<_, _> =
                document.defaults.entries().map(|(key, value)| (key.to_owned(), value)).collect();
            for (TenantKey(tenant), layer) in &document.overrides {
                all.extend(layer.entries().map(|(key, value)| (format!("{tenant}/{key}"), value)));
            }
            all
        });
        let keys: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        keys.into_iter().filter(|key| before.get(*key) != after.get(*key)).cloned().collect()
    }

    /// The retention policies. That of a tenant replaces the one of the defaults as a whole.
    pub fn policies(&self) -> Policies {
        let overrides = self.overrides.iter().map(|(TenantKey(tenant), layer)| (Some(tenant.clone()), layer));
        let layers = overrides.chain([(None, &self.defaults)]);
        // Mistakes were reported when the document was read.
        layers.filter_map(|(tenant, layer)| Some((tenant, Arc::new(layer.settings().policy().ok()??)))).collect()
    }

    /// A warning about the limits of Mimir that have no effect, if there are some.
    pub fn warning(&self) -> Option<String> {
        let mut keys: BTreeSet<&str> =
            self.overrides.values().chain([&self.defaults]).flat_map(Layer::ignored_keys).collect();
        let sections = [
            ("ingester_limits", &self.ingester_limits),
            ("distributor_limits", &self.distributor_limits),
            ("multi_kv_config", &self.multi_kv_config),
        ];
        keys.extend(sections.into_iter().filter(|(_, section)| section.is_present).map(|(key, _)| key));
        let keys = Vec::from_iter(keys).join(", ");
        (!keys.is_empty()).then(|| format!("these limits of Mimir have no effect: {keys}"))
    }

    /// Keeps only some settings, and only the overrides of some tenants.
    pub(crate) fn retain(&mut self, keeps_key: impl Fn(&str) -> bool, keeps_tenant: impl Fn(&str) -> bool) {
        self.overrides.retain(|TenantKey(tenant), _| keeps_tenant(tenant.as_str()));
        for layer in self.overrides.values_mut().chain([&mut self.defaults]) {
            layer.0.retain(|key, _| keeps_key(key));
        }
        self.overrides.retain(|_, layer| !layer.0.is_empty());
    }

    /// The tenants with overrides.
    pub fn tenants(&self) -> impl Iterator<Item = &TenantId> {
        self.overrides.keys().map(|key| &key.0)
    }
}

impl Layer {
    /// Reads settings such as `ingestion_rate: 10000`.
    ///
    /// # Errors
    /// All mistakes.
    pub fn parse(text: &str) -> Result<Self, InvalidSettings> {
        yaml::from_single(text).map_err(InvalidSettings)
    }

    /// Adds the settings of another layer, which replace those with the same keys.
    pub fn extend(&mut self, other: &Self) {
        self.0.extend(other.0.clone());
    }

    /// Removes a setting. Returns whether it was there.
    pub fn remove(&mut self, key: &str) -> bool {
        self.0.remove(key).is_some()
    }

    /// A copy with only some settings.
    pub(crate) fn only(&self, keys: &[&str]) -> Self {
        Self(keys.iter().filter_map(|key| Some(((*key).to_owned(), self.0.get(*key)?.clone()))).collect())
    }

    /// Sets a setting to a value that [`yaml::to_text`] has written.
    pub(crate) fn set_yaml(&mut self, key: &str, text: &str) {
        let node = yaml::parse(text).expect("the writer of YAML writes valid YAML");
        self.0.insert(key.to_owned(), Written(node));
    }

    /// Its limits of Mimir that have no effect.
    pub fn ignored_keys(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str).filter(|key| mimir::is_ignored(key))
    }

    /// The keys, each with its value in YAML.
    pub fn entries(&self) -> impl Iterator<Item = (&str, String)> {
        self.0.iter().map(|(key, value)| (key.as_str(), yaml::to_text(value).trim_end().to_owned()))
    }

    /// The keys whose values are not null, each with its value as it was written.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = (&str, &Node)> {
        self.0.iter().filter_map(|(key, Written(node))| Some((key.as_str(), node.as_deref()?)))
    }

    /// The built-in defaults with these settings. Their mistakes were reported when they were read.
    pub(crate) fn settings(&self) -> Settings {
        let mut settings = Settings::default();
        let mut reader = Reader::default();
        for (key, Written(node)) in &self.0 {
            match (settings.field(key), node) {
                (Some(field), Some(node)) => reader.read(node, field),
                (Some(field), None) => field.clear(),
                (None, _) => {}
            }
        }
        settings
    }
}

impl Value for Layer {
    fn read(&mut self, node: &Node, reader: &mut Reader) {
        let node = Library::V3.resolve(&Arc::new(node.clone()));
        Settings::default().read(&mimir::without_ignored(&node), reader);
        for (key, value) in node.entries() {
            let value = Written((!value.is_null()).then(|| Arc::new(value.clone())));
            self.0.extend(key.text().map(|key| (key.to_owned(), value)));
        }
    }

    fn clear(&mut self) {
        self.0.clear();
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn write(&self) -> Output {
        self.0.write()
    }

    fn go_type(&self) -> String {
        Settings::default().go_type()
    }
}

impl Value for Written {
    fn read(&mut self, node: &Node, _: &mut Reader) {
        self.0 = Some(Arc::new(node.clone()));
    }

    fn clear(&mut self) {
        self.0 = None;
    }

    fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    fn write(&self) -> Output {
        self.0.as_deref().map_or_else(|| Output::Plain("null".to_owned()), Output::from_node)
    }

    fn go_type(&self) -> String {
        "interface {}".to_owned()
    }
}

impl Value for IgnoredSection {
    fn read(&mut self, _: &Node, _: &mut Reader) {
        self.is_present = true;
    }

    fn clear(&mut self) {
        self.is_present = false;
    }

    fn is_empty(&self) -> bool {
        true
    }

    fn write(&self) -> Output {
        Written(None).write()
    }

    fn go_type(&self) -> String {
        Written(None).go_type()
    }
}

fn lines(mistakes: &Mistakes) -> String {
    mistakes.0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}
