//! References of which all values are known.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::{Missing, References};
use crate::invalid::{At, Invalid};
use crate::json::read_field;
use crate::metadata::Metadata;

/// Secrets and ConfigMaps in memory.
#[derive(Clone, Default)]
pub struct KnownReferences {
    secrets: Objects,
    config_maps: Objects,
}

/// The values of objects, by namespace and name, and then by key.
type Objects = BTreeMap<(String, String), BTreeMap<String, Vec<u8>>>;

impl KnownReferences {
    /// Adds a Secret from its JSON.
    ///
    /// # Errors
    /// If the JSON is not that of a Secret.
    pub fn add_secret(&mut self, secret: &Value) -> Result<(), Invalid> {
        let mut values = BTreeMap::new();
        for (key, encoded) in read_field::<BTreeMap<String, String>>(secret, "data")? {
            let value =
                STANDARD.decode(encoded).map_err(|error| Invalid::new(error.to_string())).at(&key).at("data")?;
            values.insert(key, value);
        }
        let texts = read_field::<BTreeMap<String, String>>(secret, "stringData")?;
        values.extend(texts.into_iter().map(|(key, text)| (key, text.into_bytes())));
        self.secrets.insert(identity(secret)?, values);
        Ok(())
    }

    /// Adds a ConfigMap from its JSON.
    ///
    /// # Errors
    /// If the JSON is not that of a ConfigMap.
    pub fn add_config_map(&mut self, config_map: &Value) -> Result<(), Invalid> {
        let values = read_field::<BTreeMap<String, String>>(config_map, "data")?;
        let values = values.into_iter().map(|(key, text)| (key, text.into_bytes())).collect();
        self.config_maps.insert(identity(config_map)?, values);
        Ok(())
    }
}

fn identity(object: &Value) -> Result<(String, String), Invalid> {
    let metadata: Metadata = read_field(object, "metadata")?;
    Ok((metadata.namespace, metadata.name))
}

fn find(objects: &Objects, namespace: &str, name: &str, key: &str) -> Result<String, Missing> {
    let values = objects.get(&(namespace.to_owned(), name.to_owned())).ok_or(Missing::Object)?;
    let value = values.get(key).ok_or(Missing::Key)?;
    String::from_utf8(value.clone()).map_err(|_| Missing::Text)
}

impl References for KnownReferences {
    fn secret(&self, namespace: &str, name: &str, key: &str) -> Result<String, Missing> {
        find(&self.secrets, namespace, name, key)
    }

    fn config_map(&self, namespace: &str, name: &str, key: &str) -> Result<String, Missing> {
        find(&self.config_maps, namespace, name, key)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_are_found_by_key() {
        let mut known = KnownReferences::default();
        let metadata = json!({"namespace": "a", "name": "b"});
        known.add_secret(&json!({"metadata": metadata, "data": {"k": "eA==", "raw": "/w=="}})).unwrap();
        known.add_config_map(&json!({"metadata": metadata, "data": {"k": "y"}})).unwrap();
        assert_eq!(known.secret("a", "b", "k").as_deref(), Ok("x"));
        assert_eq!(known.secret("a", "b", "raw"), Err(Missing::Text));
        assert_eq!(known.config_map("a", "b", "k").as_deref(), Ok("y"));
        assert_eq!(known.config_map("a", "b", "z"), Err(Missing::Key));
        assert_eq!(known.config_map("a", "c", "k"), Err(Missing::Object));
        let wrong = known.add_secret(&json!({"data": {"k": "?"}})).unwrap_err();
        assert_eq!(wrong.field, "data.k");
    }
}
