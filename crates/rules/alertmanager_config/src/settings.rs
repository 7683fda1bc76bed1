//! Which objects are read, and which alerts they get.

use std::collections::BTreeMap;

use re2::Regex;
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

use crate::convert::matcher;

pub(crate) const CLUSTER_LABEL: &str = "cluster";
/// Rulers set this label on the alerts of all tenants but their own.
pub(crate) const TENANT_LABEL: &str = "__tenant_id__";

/// The settings that the Helm chart makes of its values.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Settings {
    /// The namespace of Alertmanager.
    pub(crate) namespace: String,
    /// A label selector for objects.
    pub(crate) selector: String,
    /// A label selector for their namespaces.
    pub(crate) namespace_selector: String,
    pub(crate) root: Option<Root>,
    strategy: Strategy,
    /// The label `cluster` of this cluster's alerts.
    cluster: String,
    /// The tenant of the rulers.
    tenant: String,
    namespace_tenants: Vec<NamespaceTenant>,
    /// Regular expressions that replace the own cluster, by namespace or `*`.
    clusters: BTreeMap<String, String>,
    /// The same for the own tenant.
    tenants: BTreeMap<String, String>,
}

/// `alertmanagerConfiguration`: an object in Alertmanager's namespace that replaces the configuration file.
#[derive(Deserialize)]
pub struct Root {
    pub(crate) name: String,
    #[serde(default, deserialize_with = "kubernetes::or_default")]
    pub(crate) global: Map<String, Value>,
    #[serde(default, deserialize_with = "kubernetes::or_default")]
    pub(crate) templates: Vec<Value>,
}

/// `alertmanagerConfigMatcherStrategy`.
#[derive(Default, Deserialize)]
enum Strategy {
    #[default]
    OnNamespace,
    OnNamespaceExceptForAlertmanagerNamespace,
    None,
}

/// As `--rules.namespace-tenant`.
#[derive(Deserialize)]
struct NamespaceTenant {
    #[serde(deserialize_with = "whole_match")]
    namespaces: Regex,
    tenant: String,
}

fn whole_match<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Regex, D::Error> {
    let pattern = String::deserialize(deserializer)?;
    Regex::anchored(&pattern).map_err(D::Error::custom)
}

impl Settings {
    /// The matchers for the alerts that the objects of a namespace may route and inhibit.
    pub(crate) fn scope(&self, namespace: &str) -> Vec<String> {
        let is_confined = match self.strategy {
            Strategy::OnNamespace => true,
            Strategy::OnNamespaceExceptForAlertmanagerNamespace => namespace != self.namespace,
            Strategy::None => false,
        };
        let mut matchers = Vec::from_iter(is_confined.then(|| matcher("namespace", "=", namespace)));
        let tenant = self.tenant_label(namespace);
        for (label, own, wider) in
            [(CLUSTER_LABEL, &self.cluster, &self.clusters), (TENANT_LABEL, &tenant, &self.tenants)]
        {
            matchers.push(match wider.get(namespace).or(wider.get("*")) {
                Some(pattern) => matcher(label, "=~", pattern),
                None => matcher(label, "=", own),
            });
        }
        matchers
    }

    fn tenant_label(&self, namespace: &str) -> String {
        let rule = self.namespace_tenants.iter().find(|rule| rule.namespaces.is_match(namespace));
        let tenant = rule.map(|rule| rule.tenant.replace("{namespace}", namespace));
        tenant.filter(|tenant| *tenant != self.tenant).unwrap_or_default()
    }
}
