//! Metadata of metric families.

use std::fmt;
use std::str::FromStr;

/// Type, help text and unit of a metric family.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Metadata {
    /// The kind of metric.
    pub metric_type: MetricType,
    /// The help text; empty if unknown.
    pub help: Box<str>,
    /// The unit; empty if unknown.
    pub unit: Box<str>,
}

/// The kind of a metric family.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MetricType {
    /// Only increases, or is reset to zero.
    Counter,
    /// Can increase and decrease.
    Gauge,
    /// A distribution whose counts only increase.
    Histogram,
    /// A distribution whose counts can decrease.
    GaugeHistogram,
    /// Quantiles computed by the target.
    Summary,
    /// Labels about the target, value 1.
    Info,
    /// One boolean per state.
    StateSet,
    /// Unknown.
    #[default]
    Unknown,
}

impl MetricType {
    /// Every type.
    pub const ALL: [Self; 8] = [
        Self::Counter,
        Self::Gauge,
        Self::Histogram,
        Self::GaugeHistogram,
        Self::Summary,
        Self::Info,
        Self::StateSet,
        Self::Unknown,
    ];

    /// The name that APIs use, such as `gaugehistogram`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram => "histogram",
            Self::GaugeHistogram => "gaugehistogram",
            Self::Summary => "summary",
            Self::Info => "info",
            Self::StateSet => "stateset",
            Self::Unknown => "unknown",
        }
    }
}

impl fmt::Display for MetricType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for MetricType {
    type Err = ();

    /// Reads the names of APIs, and `untyped`, the text format's name for `unknown`.
    fn from_str(name: &str) -> Result<Self, ()> {
        match name {
            "untyped" => Ok(Self::Unknown),
            _ => Self::ALL.into_iter().find(|kind| kind.as_str() == name).ok_or(()),
        }
    }
}
