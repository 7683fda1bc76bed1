//! What one object adds to a configuration.

use kubernetes::ObjectKey;
use serde_json::Value;

use crate::convert::Converter;
use crate::invalid::{Invalid, Mistake};
use crate::references::References;
use crate::schema::SPEC;
use crate::settings::{CLUSTER_LABEL, Settings, TENANT_LABEL};

/// The route, receivers, inhibit rules and time intervals of an object, under Alertmanager's names. It contains credentials.
#[derive(Clone, PartialEq)]
pub struct Part(pub(crate) Value);

impl Part {
    /// Translates the spec of an object, and confines it to its alerts.
    ///
    /// # Errors
    /// If it has an unknown or malformed field, or refers to something that is missing.
    pub fn new(key: &ObjectKey, spec: &Value, settings: &Settings, references: &References) -> Result<Self, Invalid> {
        let mut part = Converter { key, settings, references }.object(&SPEC, spec, "spec")?;
        let scope = settings.scope(key.namespace());
        if let Some(route) = part.get_mut("route") {
            if route.get("receiver").is_none() {
                return Err(Mistake::Expected("the name of a receiver").at("spec.route.receiver"));
            }
            append(&mut route["matchers"], &scope);
            // No object takes alerts away from the routes after it.
            route["continue"] = true.into();
        } else {
            part.retain(|name, _| name == "inhibit_rules");
        }
        for rule in part.get_mut("inhibit_rules").and_then(Value::as_array_mut).into_iter().flatten() {
            append(&mut rule["source_matchers"], &scope);
            append(&mut rule["target_matchers"], &scope);
            append(&mut rule["equal"], &[CLUSTER_LABEL, TENANT_LABEL].map(str::to_owned));
        }
        Ok(Self(part.into()))
    }
}

fn append(list: &mut Value, texts: &[String]) {
    let present = list.as_array().into_iter().flatten().cloned();
    *list = present.chain(texts.iter().cloned().map(Value::from)).collect();
}
