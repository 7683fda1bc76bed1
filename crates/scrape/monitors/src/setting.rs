//! Settings that are written as they are, under another name.

use std::collections::BTreeMap;

use crate::context::Scope;
use crate::invalid::{At, Invalid};
use crate::output::{Section, Shown};
use crate::values::Duration;

/// A setting of an object that becomes one of the configuration.
pub(crate) trait Setting {
    /// Checks the value, and that what it refers to exists.
    fn check(&self, _scope: Scope<'_>) -> Result<(), Invalid> {
        Ok(())
    }

    /// Adds the setting to a section, or nothing if it has no value.
    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>);
}

/// A setting with its name in objects, which is empty for a group of inlined settings, and its name in the configuration.
pub(crate) type Named<'a> = (&'static str, &'static str, &'a dyn Setting);

/// Objects whose fields are all settings.
pub(crate) trait Settings {
    fn settings(&self) -> Vec<Named<'_>>;

    fn check_settings(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.settings().into_iter().try_for_each(|(field, _, setting)| setting.check(scope).at(field))
    }

    fn write_settings(&self, section: &mut Section, scope: Scope<'_>) {
        for (_, key, setting) in self.settings() {
            setting.write(section, key, scope);
        }
    }
}

impl<T: Setting> Setting for Option<T> {
    fn check(&self, scope: Scope<'_>) -> Result<(), Invalid> {
        self.as_ref().map_or(Ok(()), |setting| setting.check(scope))
    }

    fn write(&self, section: &mut Section, key: &'static str, scope: Scope<'_>) {
        if let Some(setting) = self {
            setting.write(section, key, scope);
        }
    }
}

macro_rules! plain_settings {
    ($($type:ty),*) => {
        $(impl Setting for $type {
            fn write(&self, section: &mut Section, key: &'static str, _scope: Scope<'_>) {
                section.put(key, self);
            }
        })*
    };
}

plain_settings!(bool, i64, String, Duration);

/// A list, or nothing if it is empty.
impl<T: Shown> Setting for Vec<T> {
    fn write(&self, section: &mut Section, key: &'static str, _scope: Scope<'_>) {
        if !self.is_empty() {
            section.put(key, self);
        }
    }
}

/// Names and values, or nothing if there are none.
impl Setting for BTreeMap<String, String> {
    fn write(&self, section: &mut Section, key: &'static str, _scope: Scope<'_>) {
        if !self.is_empty() {
            section.put(key, self);
        }
    }
}

/// The name of a field that is a keyword, without its mark.
pub(crate) fn bare(field: &'static str) -> &'static str {
    field.strip_prefix("r#").unwrap_or(field)
}

/// Declares an object whose fields are all settings. They are named as in the configuration.
macro_rules! settings {
    (
        $(#[$meta:meta])*
        $visibility:vis struct $name:ident {
            $( $(#[$field_meta:meta])* $field_visibility:vis $field:ident: $type:ty = $key:tt, )*
        }
    ) => {
        $crate::json::object! {
            $(#[$meta])*
            $visibility struct $name {
                $( $(#[$field_meta])* $field_visibility $field: $type = $key, )*
            }
        }

        impl $crate::setting::Settings for $name {
            fn settings(&self) -> Vec<$crate::setting::Named<'_>> {
                vec![$( ($crate::setting::settings!(@name $key), $crate::setting::bare(stringify!($field)), &self.$field), )*]
            }
        }
    };
    (@name inline) => { "" };
    (@name $key:tt) => { $key };
}

pub(crate) use settings;
