//! Fields of JSON responses, by their paths.
//!
//! The objects of clouds are deeply nested, and any level may be missing or null. A path such as `server_type.cores` or
//! `accessConfigs.0.natIP` reads them without a type for each level.

use serde_json::Value;

use super::RestError;

/// Reads fields by paths: keys and indexes, separated by dots. A field that is missing or has another type is empty.
pub trait Json {
    /// The field; null if it is missing.
    fn at(&self, path: &str) -> &Value;

    /// Whether the field exists and is not null.
    fn has(&self, path: &str) -> bool {
        !self.at(path).is_null()
    }

    /// A string.
    fn text(&self, path: &str) -> &str {
        self.at(path).as_str().unwrap_or_default()
    }

    /// A number without its fraction.
    fn number(&self, path: &str) -> u64 {
        let field = self.at(path);
        field.as_u64().unwrap_or_else(|| field.as_f64().unwrap_or_default() as u64)
    }

    /// A boolean.
    fn flag(&self, path: &str) -> bool {
        self.at(path).as_bool().unwrap_or_default()
    }

    /// The items of a list.
    fn items(&self, path: &str) -> &[Value] {
        self.at(path).as_array().map_or(&[], Vec::as_slice)
    }

    /// The strings in a list.
    fn texts(&self, path: &str) -> Vec<&str> {
        self.items(path).iter().filter_map(Value::as_str).collect()
    }

    /// A list that the API always sends. A response without it is an error, because it must not remove all targets.
    fn list(&self, path: &str) -> Result<&[Value], RestError> {
        self.at(path).as_array().map(Vec::as_slice).ok_or_else(|| RestError::NoList(path.to_owned()))
    }
}

impl Json for Value {
    fn at(&self, path: &str) -> &Value {
        path.split('.').fold(self, |value, key| match key.parse::<usize>() {
            Ok(index) => &value[index],
            Err(_) => &value[key],
        })
    }
}
