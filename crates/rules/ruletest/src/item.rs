//! What a test compares: alerts and samples.

use std::collections::BTreeMap;
use std::fmt;

use go_compat::{format_float, format_float_exponent, quote};
use model::{METRIC_NAME, NameScheme, Value};

pub(crate) type Pairs = BTreeMap<String, String>;

/// An alert or a sample.
#[derive(Clone, Debug)]
pub(crate) struct Item {
    pub(crate) labels: Pairs,
    pub(crate) content: Content,
}

/// What an alert or a sample has besides its labels.
#[derive(Clone, Debug)]
pub(crate) enum Content {
    /// The annotations of an alert.
    Annotations(Pairs),
    /// The value of a sample.
    Float(f64),
    /// The notation of a native histogram.
    Histogram(String),
}

/// When two floats are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Precision {
    /// If they are the same number.
    Exact,
    /// Also if no number is between them.
    Fuzzy,
}

impl Item {
    /// An item for a sample.
    pub(crate) fn sample(labels: Pairs, value: &Value) -> Self {
        let content = match value {
            Value::Float(value) => Content::Float(*value),
            Value::Histogram(histogram) => Content::Histogram(histogram.notation()),
        };
        Self { labels, content }
    }

    /// Whether both are equal.
    pub(crate) fn is_same(&self, other: &Self, precision: Precision) -> bool {
        self.labels == other.labels && self.content.is_same(&other.content, precision)
    }
}

/// The labels as in PromQL, and the value of a sample.
impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&series(&self.labels))?;
        match &self.content {
            Content::Annotations(_) => Ok(()),
            value => write!(f, " {}", value.value()),
        }
    }
}

impl Content {
    pub(crate) fn is_same(&self, other: &Self, precision: Precision) -> bool {
        match (self, other) {
            (Self::Annotations(one), Self::Annotations(other)) => one == other,
            (Self::Histogram(one), Self::Histogram(other)) => one == other,
            (Self::Float(one), Self::Float(other)) => {
                let is_adjacent = one.next_up() == *other || one.next_down() == *other;
                one == other || precision == Precision::Fuzzy && is_adjacent
            }
            _ => false,
        }
    }

    /// The value of a sample; empty for an alert.
    pub(crate) fn value(&self) -> String {
        match self {
            Self::Annotations(_) => String::new(),
            Self::Float(value) => format_float(*value),
            Self::Histogram(notation) => notation.clone(),
        }
    }
}

/// Labels as in PromQL: `up{job="api"}`.
pub(crate) fn series(labels: &Pairs) -> String {
    let name = labels.get(METRIC_NAME).filter(|name| NameScheme::Legacy.allows_metric(name));
    let Some(name) = name else { return shown(labels) };
    let others: Pairs = labels.clone().into_iter().filter(|(name, _)| name != METRIC_NAME).collect();
    if others.is_empty() { name.clone() } else { format!("{name}{}", shown(&others)) }
}

/// Pairs as promtool writes them.
pub(crate) fn shown(pairs: &Pairs) -> String {
    let name = |name: &str| if NameScheme::Legacy.allows_label(name) { name.to_owned() } else { quote(name) };
    let pairs: Vec<String> = pairs.iter().map(|(key, value)| format!("{}={}", name(key), quote(value))).collect();
    format!("{{{}}}", pairs.join(", "))
}

/// Alerts as promtool writes them. All lines but the first are indented.
pub(crate) fn shown_alerts(alerts: &[Item]) -> String {
    if alerts.is_empty() {
        return "[]".to_owned();
    }
    let alert = |(index, alert): (usize, &Item)| {
        let annotations = match &alert.content {
            Content::Annotations(annotations) => shown(annotations),
            value => value.value(),
        };
        let labels = shown(&alert.labels);
        format!("\n            {index}:\n              Labels:{labels}\n              Annotations:{annotations}")
    };
    let alerts: Vec<String> = alerts.iter().enumerate().map(alert).collect();
    format!("[{}\n            ]", alerts.join(","))
}

/// Samples as promtool writes them.
pub(crate) fn shown_samples(samples: &[Item]) -> String {
    if samples.is_empty() {
        return "nil".to_owned();
    }
    let value = |content: &Content| match content {
        Content::Float(value) => format_float_exponent(*value).replace('e', "E"),
        other => other.value(),
    };
    let samples: Vec<String> =
        samples.iter().map(|sample| format!("{} {}", shown(&sample.labels), value(&sample.content))).collect();
    samples.join(", ")
}
