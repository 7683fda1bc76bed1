//! What a template works with.

mod duration;
mod field;
mod integer;
mod kind;
mod method;
mod time;
mod type_name;

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Histogram, Labels};

pub use duration::Duration;
pub use integer::IntegerType;
pub use time::Time;

pub(crate) use field::{Field, field};
pub(crate) use kind::{Kind, is_true};
pub(crate) use method::method;

/// A value that a template works with. The variants are the Go types that occur in Prometheus' templates.
#[derive(Clone, Debug, Default)]
pub enum Value {
    /// No value: `nil`.
    #[default]
    Nil,
    /// `bool`
    Bool(bool),
    /// `int`
    Int(i64),
    /// `uint`
    Uint(u64),
    /// An integer of another type.
    Integer(i64, IntegerType),
    /// `float64`
    Float(f64),
    /// `complex128`: the real and the imaginary part.
    Complex(f64, f64),
    /// `string`
    String(Arc<str>),
    /// Text that is HTML already and is not escaped: `template.HTML`.
    Html(Arc<str>),
    /// A list of values.
    List(Arc<[Value]>),
    /// Values by name: `map[string]any`.
    Map(Arc<BTreeMap<String, Value>>),
    /// Named fields in a fixed order.
    Struct(Arc<Struct>),
    /// A label set: `map[string]string`.
    Labels(Labels),
    /// A sample in the result of a query.
    Sample(Arc<Sample>),
    /// The result of a query.
    Samples(Arc<[Arc<Sample>]>),
    /// A native histogram.
    Histogram(Arc<Histogram>),
    /// `time.Time`
    Time(Time),
    /// `time.Duration`
    Duration(Duration),
    /// A pointer to a value: what `toTime` and `toDuration` return. Pointers are equal if they are clones of each other.
    Pointer(Arc<Value>),
}

/// Named fields in a fixed order.
#[derive(Clone, Debug)]
pub struct Struct {
    /// The Go type, which messages name.
    pub type_name: &'static str,
    /// The fields.
    pub fields: Vec<(&'static str, Value)>,
}

/// A sample in the result of a query.
#[derive(Clone, Debug)]
pub struct Sample {
    /// The labels of the series.
    pub labels: Labels,
    /// The value.
    pub value: model::Value,
}

impl Value {
    /// The data of an alert's templates: `.Labels`, `.ExternalLabels`, `.ExternalURL` and `.Value`.
    pub fn alert(
        labels: Labels,
        external_labels: Labels,
        external_url: impl Into<Arc<str>>,
        value: model::Value,
    ) -> Self {
        let fields = vec![
            ("Labels", Self::Labels(labels)),
            ("ExternalLabels", Self::Labels(external_labels)),
            ("ExternalURL", Self::String(external_url.into())),
            ("Value", Self::from(value)),
        ];
        let type_name = "struct { Labels map[string]string; ExternalLabels map[string]string; ExternalURL string; \
                         Value interface {} }";
        Self::Struct(Arc::new(Struct { type_name, fields }))
    }

    pub(crate) fn pointer(target: Self) -> Self {
        Self::Pointer(Arc::new(target))
    }

    /// The value that a pointer points to, or the value itself.
    pub(crate) fn target(&self) -> &Self {
        match self {
            Self::Pointer(target) => target.target(),
            _ => self,
        }
    }
}

impl From<model::Value> for Value {
    fn from(value: model::Value) -> Self {
        match value {
            model::Value::Float(value) => Self::Float(value),
            model::Value::Histogram(histogram) => Self::Histogram(histogram),
        }
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::String(text.into())
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::String(text.into())
    }
}
