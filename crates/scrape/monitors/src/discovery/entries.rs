//! Lists of settings for one kind of service discovery, and the values in them.

use serde_json::Value;

use crate::context::Scope;
use crate::invalid::{At, Invalid};
use crate::json::{Json, object};
use crate::output::{Section, Shown};
use crate::setting::{Setting, Settings};

/// A kind of service discovery.
pub(super) trait Mechanism: Settings + Json {
    /// Checks what depends on several settings or on the version of Prometheus.
    fn check_entry(&self, _scope: Scope<'_>) -> Result<(), Invalid> {
        Ok(())
    }

    /// Checks everything.
    fn check_all(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.check_entry(scope)?;
        self.check_settings(scope)
    }
}

/// The settings of a mechanism, for each use of it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Entries<T>(Vec<T>);

impl<T: Mechanism> Json for Entries<T> {
    fn read(value: &Value) -> Result<Self, Invalid> {
        Vec::read(value).map(Self)
    }
}

impl<T: Mechanism> Setting for Entries<T> {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.0.iter().enumerate().try_for_each(|(index, entry)| entry.check_all(scope).at_item(index))
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        let write = |entry: &T| {
            let mut settings = Section::default();
            entry.write_settings(&mut settings, scope);
            settings
        };
        if !self.0.is_empty() {
            section.put(key, self.0.iter().map(write).collect::<Vec<_>>());
        }
    }
}

/// A name that the configuration has in lower case.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Lower(pub(super) String);

impl Json for Lower {
    fn read(value: &Value) -> Result<Self, Invalid> {
        String::read(value).map(|name| Self(name.to_lowercase()))
    }
}

impl Setting for Lower {
    fn write(&self, section: &mut Section, key: &'static str, _scope: Scope<'_>) {
        section.put(key, &self.0);
    }
}

/// A list that is written even if it is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Required(pub(super) Vec<String>);

impl Json for Required {
    fn read(value: &Value) -> Result<Self, Invalid> {
        Vec::read(value).map(Self)
    }
}

impl Setting for Required {
    fn write(&self, section: &mut Section, key: &'static str, _scope: Scope<'_>) {
        section.put(key, &self.0);
    }
}

/// Filters for the objects to discover.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Filters(Vec<Filter>);

object! {
    #[derive(Eq)]
    pub(super) struct Filter {
        name: String = "name",
        values: Vec<String> = "values",
    }
}

impl Json for Filters {
    fn read(value: &Value) -> Result<Self, Invalid> {
        let mut filters = Vec::<Filter>::read(value)?;
        filters.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(Self(filters))
    }
}

impl Setting for Filters {
    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        let write = |filter: &Filter| {
            let mut written = Section::default();
            written.put("name", &filter.name);
            written.put("values", &filter.values);
            written.output()
        };
        self.0.iter().map(write).collect::<Vec<_>>().write(section, key, scope);
    }
}
