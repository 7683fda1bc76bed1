//! Sections of the configuration.

use std::borrow::Cow;
use std::collections::BTreeMap;

use yaml::Output;

use crate::values::{ByteSize, Duration, Port, Quantity};

/// Settings in the order in which they are written.
#[derive(Default)]
pub(crate) struct Section(Vec<(Cow<'static, str>, Output)>);

impl Section {
    /// Adds a setting.
    pub(crate) fn put(&mut self, key: &'static str, value: impl Shown) {
        self.0.push((Cow::Borrowed(key), value.output()));
    }

    /// Adds a setting if it has a value.
    pub(crate) fn put_some(&mut self, key: &'static str, value: Option<impl Shown>) {
        if let Some(value) = value {
            self.put(key, value);
        }
    }

    /// Adds a setting if it has a value and `is_known` holds: whether this version of Prometheus knows the setting.
    pub(crate) fn put_if(&mut self, is_known: bool, key: &'static str, value: Option<impl Shown>) {
        self.put_some(key, value.filter(|_| is_known));
    }
}

/// A value that can be written.
pub(crate) trait Shown {
    fn output(&self) -> Output;
}

impl<T: Shown + ?Sized> Shown for &T {
    fn output(&self) -> Output {
        (**self).output()
    }
}

impl Shown for Output {
    fn output(&self) -> Output {
        self.clone()
    }
}

impl Shown for Section {
    fn output(&self) -> Output {
        Output::Map(self.0.clone())
    }
}

impl Shown for str {
    fn output(&self) -> Output {
        Output::Text(self.to_owned())
    }
}

impl Shown for String {
    fn output(&self) -> Output {
        self.as_str().output()
    }
}

impl Shown for Duration {
    fn output(&self) -> Output {
        self.0.output()
    }
}

impl Shown for ByteSize {
    fn output(&self) -> Output {
        self.0.output()
    }
}

impl Shown for bool {
    fn output(&self) -> Output {
        Output::Plain(self.to_string())
    }
}

impl Shown for i64 {
    fn output(&self) -> Output {
        Output::Plain(self.to_string())
    }
}

impl Shown for Quantity {
    fn output(&self) -> Output {
        yaml::Value::write(&self.0)
    }
}

impl Shown for Port {
    fn output(&self) -> Output {
        match self {
            Self::Number(number) => number.output(),
            Self::Name(name) => name.output(),
        }
    }
}

impl<T: Shown> Shown for [T] {
    fn output(&self) -> Output {
        Output::List(self.iter().map(Shown::output).collect())
    }
}

impl<T: Shown, const N: usize> Shown for [T; N] {
    fn output(&self) -> Output {
        self.as_slice().output()
    }
}

impl<T: Shown> Shown for Vec<T> {
    fn output(&self) -> Output {
        self.as_slice().output()
    }
}

impl<T: Shown> Shown for BTreeMap<String, T> {
    fn output(&self) -> Output {
        Output::map(self.iter().map(|(name, value)| (name.clone(), value.output())))
    }
}

impl<T: Shown> Shown for Option<T> {
    fn output(&self) -> Output {
        self.as_ref().map_or_else(|| Output::Plain("null".to_owned()), Shown::output)
    }
}
