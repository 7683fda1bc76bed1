//! Environment variables.

use std::collections::BTreeMap;
use std::sync::Arc;

/// The environment variables in which mechanisms look for credentials and endpoints.
#[derive(Clone, Default)]
pub struct Variables(Arc<BTreeMap<String, String>>);

impl Variables {
    /// These names and values.
    pub fn new(variables: BTreeMap<String, String>) -> Self {
        Self(Arc::new(variables))
    }

    /// The variables of this process, except those that are not UTF-8.
    pub fn of_process() -> Self {
        let all = std::env::vars_os();
        Self::new(all.filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok())).collect())
    }

    /// The value of a variable, unless it is missing or empty.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }
}
