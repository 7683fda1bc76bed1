//! The fields of values, and the entries of maps: `.Labels.job`.

use std::sync::Arc;

use model::{CounterReset, Histogram, Span};

use super::{IntegerType, Struct, Value};

/// What a value has under a name.
#[derive(Debug)]
pub(crate) enum Field {
    /// A field or an entry whose Go type is that of the value.
    Found(Value),
    /// A field or an entry whose Go type is `any`.
    FoundAny(Value),
    /// The value is a map without such an entry. Missing entries have this value by default.
    Missing(Value),
    /// There is no such field.
    None,
}

pub(crate) fn field(receiver: &Value, name: &str) -> Field {
    match receiver.target() {
        Value::Labels(labels) => match labels.get(name) {
            Some(value) => Field::Found(value.into()),
            None => Field::Missing("".into()),
        },
        Value::Map(entries) => match entries.get(name) {
            Some(value) => Field::FoundAny(value.clone()),
            None => Field::Missing(Value::Nil),
        },
        Value::Struct(value) => match value.fields.iter().find(|(candidate, _)| *candidate == name) {
            // The value of an alert or a sample is a number or a histogram.
            Some((_, field)) if name == "Value" => Field::FoundAny(field.clone()),
            Some((_, field)) => Field::Found(field.clone()),
            None => Field::None,
        },
        Value::Sample(sample) => match name {
            "Labels" => Field::Found(Value::Labels(sample.labels.clone())),
            "Value" => Field::FoundAny(sample.value.clone().into()),
            _ => Field::None,
        },
        Value::Histogram(histogram) => histogram_field(histogram, name).map_or(Field::None, Field::Found),
        _ => Field::None,
    }
}

/// The fields of a histogram in the order of Go.
const HISTOGRAM_FIELDS: [&str; 11] = [
    "CounterResetHint",
    "Schema",
    "ZeroThreshold",
    "ZeroCount",
    "Count",
    "Sum",
    "PositiveSpans",
    "NegativeSpans",
    "PositiveBuckets",
    "NegativeBuckets",
    "CustomValues",
];

fn histogram_field(histogram: &Histogram, name: &str) -> Option<Value> {
    let numbers = |values: &[f64]| Value::List(values.iter().map(|value| Value::Float(*value)).collect());
    let spans = |spans: &[Span]| Value::List(spans.iter().map(span).collect());
    let field = match name {
        "CounterResetHint" => {
            let hint = match histogram.counter_reset {
                CounterReset::Unknown => 0,
                CounterReset::Reset => 1,
                CounterReset::NotReset => 2,
                CounterReset::Gauge => 3,
            };
            Value::Integer(hint, IntegerType::CounterReset)
        }
        "Schema" => Value::Integer(histogram.schema.into(), IntegerType::Int32),
        "ZeroThreshold" => Value::Float(histogram.zero_threshold),
        "ZeroCount" => Value::Float(histogram.zero_count),
        "Count" => Value::Float(histogram.count),
        "Sum" => Value::Float(histogram.sum),
        "PositiveSpans" => spans(&histogram.positive_spans),
        "NegativeSpans" => spans(&histogram.negative_spans),
        "PositiveBuckets" => numbers(&histogram.positive_buckets),
        "NegativeBuckets" => numbers(&histogram.negative_buckets),
        "CustomValues" => numbers(&histogram.custom_values),
        _ => return None,
    };
    Some(field)
}

fn span(span: &Span) -> Value {
    let fields = vec![
        ("Offset", Value::Integer(span.offset.into(), IntegerType::Int32)),
        ("Length", Value::Integer(span.length.into(), IntegerType::Uint32)),
    ];
    Value::Struct(Arc::new(Struct { type_name: "histogram.Span", fields }))
}

impl Value {
    /// The struct that a sample or histogram points to.
    pub(crate) fn pointed_struct(&self) -> Option<Struct> {
        match self {
            Self::Sample(sample) => {
                let fields =
                    vec![("Labels", Self::Labels(sample.labels.clone())), ("Value", sample.value.clone().into())];
                Some(Struct { type_name: "template.sample", fields })
            }
            Self::Histogram(histogram) => {
                let field = |name| (name, histogram_field(histogram, name).unwrap_or_default());
                let fields = HISTOGRAM_FIELDS.map(field).into();
                Some(Struct { type_name: "histogram.FloatHistogram", fields })
            }
            _ => None,
        }
    }
}
