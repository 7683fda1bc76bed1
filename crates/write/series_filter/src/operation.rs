//! How the series of a metric are combined when an entry sums some of their labels away.

use std::fmt;
use std::str::FromStr;

use model::MetricType;

/// The value that a sum has for each label that is summed away. So `logins{user="<sum>"}` never shares its series with the
/// `logins` that a target exposes after a rollback. The value of `instance` goes on with the name of a scraper.
pub const SUMMED_VALUE: &str = "<sum>";

/// The names of gauges whose sum has no meaning end like this.
const ENDINGS_WITHOUT_SUM: [&str; 12] = [
    "_avg",
    "_average",
    "_info",
    "_max",
    "_mean",
    "_median",
    "_min",
    "_percent",
    "_ratio",
    "_start_time_seconds",
    "_timestamp",
    "_timestamp_seconds",
];

/// How the values of several series become one value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    /// The sum of the values.
    Gauge,
    /// The largest value.
    Max,
    /// The smallest value.
    Min,
    /// A running total of the increases. It sorts last, because the increases of a row follow its other values.
    Counter,
}

/// Why the operation for a metric would be a guess. The text continues a sentence that begins with the name of the metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Doubt {
    /// The page declares no type.
    #[error("has no type")]
    NoType,
    /// Targets declare different types.
    #[error("has different types")]
    SeveralTypes,
    /// The series are quantiles.
    #[error("has quantiles, which can't be added up")]
    Quantile,
    /// The name shows a value such as a maximum.
    #[error("is a gauge whose name suggests that its sum has no meaning")]
    NoSum,
}

/// A text that names no operation.
#[derive(Debug, thiserror::Error)]
#[error("{0:?} is no operation: use counter, gauge, max or min")]
pub struct UnknownOperation(String);

impl Operation {
    /// The operation that follows from the type of a metric. `type_of` returns the declared type of a metric family.
    ///
    /// # Errors
    /// If an entry has to choose the operation.
    pub fn of_metric(
        metric: &str,
        has_quantile: bool,
        type_of: impl Fn(&str) -> Option<MetricType>,
    ) -> Result<Self, Doubt> {
        use MetricType::{Counter, Gauge, GaugeHistogram, Histogram, Info, StateSet, Summary};

        let (base, suffix) = metric.rsplit_once('_').unwrap_or((metric, ""));
        // The text format of Python's client declares the times of creation as a family of gauges.
        let is_cumulative = |family: &str| matches!(type_of(family), Some(Counter | Histogram | Summary));
        if suffix == "created" && (is_cumulative(base) || is_cumulative(&format!("{base}_total"))) {
            return Ok(Self::Min);
        }
        match (type_of(metric), suffix, type_of(base)) {
            (Some(Counter | Histogram), ..) => Ok(Self::Counter),
            (Some(Summary), ..) => Err(Doubt::Quantile),
            (Some(Gauge), ..) if has_quantile => Err(Doubt::Quantile),
            (Some(Gauge), ..) if ENDINGS_WITHOUT_SUM.iter().any(|it| metric.ends_with(it)) => Err(Doubt::NoSum),
            (Some(Gauge | GaugeHistogram | StateSet), ..) => Ok(Self::Gauge),
            (Some(Info), ..) | (_, "info", Some(Info)) => Err(Doubt::NoSum),
            (_, "total", Some(Counter))
            | (_, "bucket", Some(Histogram))
            | (_, "count" | "sum", Some(Histogram | Summary)) => Ok(Self::Counter),
            (_, "bucket" | "count" | "sum" | "gcount" | "gsum", Some(GaugeHistogram)) => Ok(Self::Gauge),
            _ => Err(Doubt::NoType),
        }
    }

    /// Like [`Self::of_metric`], for the metadata of many targets. `types_of` returns all declared types of a metric family.
    ///
    /// # Errors
    /// If an entry has to choose the operation.
    pub fn of_all_targets(
        metric: &str,
        has_quantile: bool,
        types_of: impl Fn(&str) -> Vec<MetricType>,
    ) -> Result<Self, Doubt> {
        let by_position = |at: usize| {
            Self::of_metric(metric, has_quantile, |family| {
                let types = types_of(family);
                types.get(at).or(types.first()).copied()
            })
        };
        let base = metric.rsplit_once('_').map_or(metric, |(base, _)| base);
        let (first, count) = (by_position(0), types_of(metric).len().max(types_of(base).len()));
        if (1..count).all(|at| by_position(at) == first) { first } else { Err(Doubt::SeveralTypes) }
    }

    /// The name by which an entry chooses the operation.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Gauge => "gauge",
            Self::Max => "max",
            Self::Min => "min",
            Self::Counter => "counter",
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Operation {
    type Err = UnknownOperation;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let all = [Self::Gauge, Self::Max, Self::Min, Self::Counter];
        all.into_iter().find(|it| it.as_str() == text).ok_or_else(|| UnknownOperation(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_declared_type_chooses_an_operation() {
        let types = [
            ("text_total", MetricType::Counter),
            ("text_created", MetricType::Gauge),
            ("open", MetricType::Counter),
            ("latency", MetricType::Histogram),
            ("timer", MetricType::Summary),
            ("timer_max", MetricType::Gauge),
            ("memory_total", MetricType::Gauge),
            ("orders_created", MetricType::Gauge),
            ("build", MetricType::Info),
            ("untyped_total", MetricType::Unknown),
        ];
        let type_of = |family: &str| Some(types.iter().find(|(name, _)| *name == family)?.1);
        for (metrics, expected) in [
            ("text_total open_total latency latency_bucket latency_sum timer_count", Ok(Operation::Counter)),
            ("memory_total orders_created", Ok(Operation::Gauge)),
            ("text_created open_created timer_created", Ok(Operation::Min)),
            ("timer", Err(Doubt::Quantile)),
            ("timer_max build_info", Err(Doubt::NoSum)),
            ("untyped_total undeclared_count timer_bucket", Err(Doubt::NoType)),
        ] {
            for metric in metrics.split(' ') {
                assert_eq!(Operation::of_metric(metric, false, type_of), expected, "{metric}");
            }
        }
        assert_eq!(Operation::of_metric("memory_total", true, type_of), Err(Doubt::Quantile));
    }

    #[test]
    fn targets_must_agree_on_the_operation() {
        let of = |types: [MetricType; 2]| {
            Operation::of_all_targets(
                "a_count",
                false,
                |family| if family == "a" { types.to_vec() } else { Vec::new() },
            )
        };
        assert_eq!(of([MetricType::Histogram, MetricType::Summary]), Ok(Operation::Counter));
        assert_eq!(of([MetricType::Histogram, MetricType::GaugeHistogram]), Err(Doubt::SeveralTypes));
    }
}
