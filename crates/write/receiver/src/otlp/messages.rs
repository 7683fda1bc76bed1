//! The messages of `proto/opentelemetry/`, in protobuf and JSON, and the memory that they take.

#[allow(unreachable_pub, clippy::allow_attributes_without_reason, reason = "generated")]
mod generated {
    include!(concat!(env!("OUT_DIR"), "/otlp.rs"));
}

pub(super) use self::generated::*;
use super::json::objects;
use crate::footprint::{Part, Shape};

/// The bit of a data point's flags that says that the series has ended.
const NO_RECORDED_VALUE: u32 = 1;
/// The number of cumulative temporality.
pub(super) const CUMULATIVE: i32 = 2;
/// The number of delta temporality.
pub(super) const DELTA: i32 = 1;

objects! {
    ExportRequest, ResourceMetrics, Resource, ScopeMetrics, Scope, Metric, Gauge, Sum, ExplicitHistogram,
    ExponentialHistogram, Summary, NumberPoint, ExplicitPoint, ExponentialPoint, Buckets, SummaryPoint,
    QuantileValue, PointExemplar, Attribute, AnyValue, ArrayValue, KeyValueList,
}

/// What all data points have.
pub(super) trait Point {
    /// Its time in ns.
    fn time(&self) -> u64;
    /// Its start timestamp in ns; 0: unknown.
    fn start(&self) -> u64;
    fn attributes(&self) -> &[Attribute];
    /// Whether the series has ended.
    fn is_end(&self) -> bool;

    /// Its time in ms.
    fn time_ms(&self) -> i64 {
        to_ms(self.time())
    }

    /// Its start timestamp in ms; 0: unknown.
    fn start_ms(&self) -> i64 {
        to_ms(self.start())
    }
}

macro_rules! points {
    ($($name:ident),*) => {$(
        impl Point for $name {
            fn time(&self) -> u64 {
                self.time_unix_nano
            }

            fn start(&self) -> u64 {
                self.start_time_unix_nano
            }

            fn attributes(&self) -> &[Attribute] {
                &self.attributes
            }

            fn is_end(&self) -> bool {
                self.flags & NO_RECORDED_VALUE != 0
            }
        }
    )*};
}

points!(NumberPoint, ExplicitPoint, ExponentialPoint, SummaryPoint);

/// Converts a time in ns to ms.
pub(super) fn to_ms(time_ns: u64) -> i64 {
    // As in Go, where times after the year 2262 become negative.
    time_ns.cast_signed() / 1_000_000
}

/// The memory of a request in protobuf.
pub(super) const EXPORT: Shape = Shape(&[(1, Part::Messages(size_of::<ResourceMetrics>(), &RESOURCE_METRICS))]);
const RESOURCE_METRICS: Shape = Shape(&[
    (1, Part::Messages(0, &Shape(&[(1, ATTRIBUTES)]))),
    (2, Part::Messages(size_of::<ScopeMetrics>(), &SCOPE_METRICS)),
]);
const SCOPE_METRICS: Shape =
    Shape(&[(1, Part::Messages(0, &Shape(&[(3, ATTRIBUTES)]))), (2, Part::Messages(size_of::<Metric>(), &METRIC))]);
const METRIC: Shape = Shape(&[
    (5, Part::Messages(0, &Shape(&[(1, Part::Messages(size_of::<NumberPoint>(), &NUMBER_POINT))]))),
    (7, Part::Messages(0, &Shape(&[(1, Part::Messages(size_of::<NumberPoint>(), &NUMBER_POINT))]))),
    (9, Part::Messages(0, &Shape(&[(1, Part::Messages(size_of::<ExplicitPoint>(), &EXPLICIT_POINT))]))),
    (10, Part::Messages(0, &Shape(&[(1, Part::Messages(size_of::<ExponentialPoint>(), &EXPONENTIAL_POINT))]))),
    (11, Part::Messages(0, &Shape(&[(1, Part::Messages(size_of::<SummaryPoint>(), &SUMMARY_POINT))]))),
]);
const NUMBER_POINT: Shape = Shape(&[(7, ATTRIBUTES), (5, EXEMPLARS)]);
const EXPLICIT_POINT: Shape = Shape(&[(9, ATTRIBUTES), (8, EXEMPLARS)]);
const EXPONENTIAL_POINT: Shape =
    Shape(&[(1, ATTRIBUTES), (8, Part::Messages(0, &BUCKETS)), (9, Part::Messages(0, &BUCKETS)), (11, EXEMPLARS)]);
const BUCKETS: Shape = Shape(&[(2, Part::Numbers)]);
const SUMMARY_POINT: Shape = Shape(&[(7, ATTRIBUTES), (6, Part::Messages(size_of::<QuantileValue>(), &Shape(&[])))]);
const EXEMPLARS: Part = Part::Messages(size_of::<PointExemplar>(), &Shape(&[(7, ATTRIBUTES)]));
const ATTRIBUTES: Part = Part::Messages(size_of::<Attribute>(), &ATTRIBUTE);
static ATTRIBUTE: Shape = Shape(&[(2, Part::Messages(0, &ANY_VALUE))]);
static ANY_VALUE: Shape = Shape(&[
    (5, Part::Messages(0, &Shape(&[(1, Part::Messages(size_of::<AnyValue>(), &ANY_VALUE))]))),
    (6, Part::Messages(0, &Shape(&[(1, Part::Messages(size_of::<Attribute>(), &ATTRIBUTE))]))),
]);

/// An estimate of the memory of a request in JSON: each object and each element takes at least two bytes of text.
pub(super) fn json_footprint(text: &[u8]) -> u64 {
    let count = |byte: u8| text.iter().filter(|other| **other == byte).count();
    (count(b'{') * size_of::<ExponentialPoint>() + count(b',') * size_of::<String>()) as u64
}
