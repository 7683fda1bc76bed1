//! The used parts of `ExportMetricsServiceRequest` of OTLP 1.11, in protobuf and JSON.
//!
//! The alternatives of a `oneof` are optional fields: their encoding is the same. In JSON, a field has its name in camel case or as in
//! the `.proto` files, and `null` is its default.

use prost::Message;
use serde::Deserialize;

use super::json::{base64_bytes, hex_bytes, number, numbers, objects, optional_number, or_default, temporality};
use crate::footprint::{Part, Shape};

/// The bit of a data point's flags that says that the series has ended.
const NO_RECORDED_VALUE: u32 = 1;
/// The number of cumulative temporality.
pub(super) const CUMULATIVE: i32 = 2;
/// The number of delta temporality.
pub(super) const DELTA: i32 = 1;

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct ExportRequest {
    #[prost(message, repeated, tag = "1")]
    #[serde(alias = "resource_metrics", deserialize_with = "or_default")]
    pub(super) resource_metrics: Vec<ResourceMetrics>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct ResourceMetrics {
    #[prost(message, optional, tag = "1")]
    pub(super) resource: Option<Resource>,
    #[prost(message, repeated, tag = "2")]
    #[serde(alias = "scope_metrics", deserialize_with = "or_default")]
    pub(super) scope_metrics: Vec<ScopeMetrics>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default)]
pub(super) struct Resource {
    #[prost(message, repeated, tag = "1")]
    #[serde(deserialize_with = "or_default")]
    pub(super) attributes: Vec<Attribute>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct ScopeMetrics {
    #[prost(message, optional, tag = "1")]
    pub(super) scope: Option<Scope>,
    #[prost(message, repeated, tag = "2")]
    #[serde(deserialize_with = "or_default")]
    pub(super) metrics: Vec<Metric>,
    #[prost(string, tag = "3")]
    #[serde(alias = "schema_url", deserialize_with = "or_default")]
    pub(super) schema_url: String,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default)]
pub(super) struct Scope {
    #[prost(string, tag = "1")]
    #[serde(deserialize_with = "or_default")]
    pub(super) name: String,
    #[prost(string, tag = "2")]
    #[serde(deserialize_with = "or_default")]
    pub(super) version: String,
    #[prost(message, repeated, tag = "3")]
    #[serde(deserialize_with = "or_default")]
    pub(super) attributes: Vec<Attribute>,
}

/// A metric with its data points: one of the fields from `gauge` on is set.
#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct Metric {
    #[prost(string, tag = "1")]
    #[serde(deserialize_with = "or_default")]
    pub(super) name: String,
    #[prost(string, tag = "2")]
    #[serde(deserialize_with = "or_default")]
    pub(super) description: String,
    #[prost(string, tag = "3")]
    #[serde(deserialize_with = "or_default")]
    pub(super) unit: String,
    #[prost(message, optional, tag = "5")]
    pub(super) gauge: Option<Gauge>,
    #[prost(message, optional, tag = "7")]
    pub(super) sum: Option<Sum>,
    #[prost(message, optional, tag = "9")]
    pub(super) histogram: Option<ExplicitHistogram>,
    #[prost(message, optional, tag = "10")]
    #[serde(alias = "exponential_histogram")]
    pub(super) exponential_histogram: Option<ExponentialHistogram>,
    #[prost(message, optional, tag = "11")]
    pub(super) summary: Option<Summary>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct Gauge {
    #[prost(message, repeated, tag = "1")]
    #[serde(alias = "data_points", deserialize_with = "or_default")]
    pub(super) data_points: Vec<NumberPoint>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct Sum {
    #[prost(message, repeated, tag = "1")]
    #[serde(alias = "data_points", deserialize_with = "or_default")]
    pub(super) data_points: Vec<NumberPoint>,
    #[prost(int32, tag = "2")]
    #[serde(alias = "aggregation_temporality", deserialize_with = "temporality")]
    pub(super) aggregation_temporality: i32,
    #[prost(bool, tag = "3")]
    #[serde(alias = "is_monotonic", deserialize_with = "or_default")]
    pub(super) is_monotonic: bool,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct ExplicitHistogram {
    #[prost(message, repeated, tag = "1")]
    #[serde(alias = "data_points", deserialize_with = "or_default")]
    pub(super) data_points: Vec<ExplicitPoint>,
    #[prost(int32, tag = "2")]
    #[serde(alias = "aggregation_temporality", deserialize_with = "temporality")]
    pub(super) aggregation_temporality: i32,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct ExponentialHistogram {
    #[prost(message, repeated, tag = "1")]
    #[serde(alias = "data_points", deserialize_with = "or_default")]
    pub(super) data_points: Vec<ExponentialPoint>,
    #[prost(int32, tag = "2")]
    #[serde(alias = "aggregation_temporality", deserialize_with = "temporality")]
    pub(super) aggregation_temporality: i32,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct Summary {
    #[prost(message, repeated, tag = "1")]
    #[serde(alias = "data_points", deserialize_with = "or_default")]
    pub(super) data_points: Vec<SummaryPoint>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct NumberPoint {
    #[prost(message, repeated, tag = "7")]
    #[serde(deserialize_with = "or_default")]
    pub(super) attributes: Vec<Attribute>,
    #[prost(fixed64, tag = "2")]
    #[serde(alias = "start_time_unix_nano", deserialize_with = "number")]
    pub(super) start_time_unix_nano: u64,
    #[prost(fixed64, tag = "3")]
    #[serde(alias = "time_unix_nano", deserialize_with = "number")]
    pub(super) time_unix_nano: u64,
    #[prost(double, optional, tag = "4")]
    #[serde(alias = "as_double", deserialize_with = "optional_number")]
    pub(super) as_double: Option<f64>,
    #[prost(sfixed64, optional, tag = "6")]
    #[serde(alias = "as_int", deserialize_with = "optional_number")]
    pub(super) as_int: Option<i64>,
    #[prost(message, repeated, tag = "5")]
    #[serde(deserialize_with = "or_default")]
    pub(super) exemplars: Vec<PointExemplar>,
    #[prost(uint32, tag = "8")]
    #[serde(deserialize_with = "number")]
    pub(super) flags: u32,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct ExplicitPoint {
    #[prost(message, repeated, tag = "9")]
    #[serde(deserialize_with = "or_default")]
    pub(super) attributes: Vec<Attribute>,
    #[prost(fixed64, tag = "2")]
    #[serde(alias = "start_time_unix_nano", deserialize_with = "number")]
    pub(super) start_time_unix_nano: u64,
    #[prost(fixed64, tag = "3")]
    #[serde(alias = "time_unix_nano", deserialize_with = "number")]
    pub(super) time_unix_nano: u64,
    #[prost(fixed64, tag = "4")]
    #[serde(deserialize_with = "number")]
    pub(super) count: u64,
    #[prost(double, optional, tag = "5")]
    #[serde(deserialize_with = "optional_number")]
    pub(super) sum: Option<f64>,
    #[prost(fixed64, repeated, tag = "6")]
    #[serde(alias = "bucket_counts", deserialize_with = "numbers")]
    pub(super) bucket_counts: Vec<u64>,
    #[prost(double, repeated, tag = "7")]
    #[serde(alias = "explicit_bounds", deserialize_with = "numbers")]
    pub(super) explicit_bounds: Vec<f64>,
    #[prost(message, repeated, tag = "8")]
    #[serde(deserialize_with = "or_default")]
    pub(super) exemplars: Vec<PointExemplar>,
    #[prost(uint32, tag = "10")]
    #[serde(deserialize_with = "number")]
    pub(super) flags: u32,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct ExponentialPoint {
    #[prost(message, repeated, tag = "1")]
    #[serde(deserialize_with = "or_default")]
    pub(super) attributes: Vec<Attribute>,
    #[prost(fixed64, tag = "2")]
    #[serde(alias = "start_time_unix_nano", deserialize_with = "number")]
    pub(super) start_time_unix_nano: u64,
    #[prost(fixed64, tag = "3")]
    #[serde(alias = "time_unix_nano", deserialize_with = "number")]
    pub(super) time_unix_nano: u64,
    #[prost(fixed64, tag = "4")]
    #[serde(deserialize_with = "number")]
    pub(super) count: u64,
    #[prost(double, optional, tag = "5")]
    #[serde(deserialize_with = "optional_number")]
    pub(super) sum: Option<f64>,
    #[prost(sint32, tag = "6")]
    #[serde(deserialize_with = "number")]
    pub(super) scale: i32,
    #[prost(fixed64, tag = "7")]
    #[serde(alias = "zero_count", deserialize_with = "number")]
    pub(super) zero_count: u64,
    #[prost(message, optional, tag = "8")]
    pub(super) positive: Option<Buckets>,
    #[prost(message, optional, tag = "9")]
    pub(super) negative: Option<Buckets>,
    #[prost(uint32, tag = "10")]
    #[serde(deserialize_with = "number")]
    pub(super) flags: u32,
    #[prost(message, repeated, tag = "11")]
    #[serde(deserialize_with = "or_default")]
    pub(super) exemplars: Vec<PointExemplar>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct Buckets {
    #[prost(sint32, tag = "1")]
    #[serde(deserialize_with = "number")]
    pub(super) offset: i32,
    #[prost(uint64, repeated, tag = "2")]
    #[serde(alias = "bucket_counts", deserialize_with = "numbers")]
    pub(super) bucket_counts: Vec<u64>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct SummaryPoint {
    #[prost(message, repeated, tag = "7")]
    #[serde(deserialize_with = "or_default")]
    pub(super) attributes: Vec<Attribute>,
    #[prost(fixed64, tag = "2")]
    #[serde(alias = "start_time_unix_nano", deserialize_with = "number")]
    pub(super) start_time_unix_nano: u64,
    #[prost(fixed64, tag = "3")]
    #[serde(alias = "time_unix_nano", deserialize_with = "number")]
    pub(super) time_unix_nano: u64,
    #[prost(fixed64, tag = "4")]
    #[serde(deserialize_with = "number")]
    pub(super) count: u64,
    #[prost(double, tag = "5")]
    #[serde(deserialize_with = "number")]
    pub(super) sum: f64,
    #[prost(message, repeated, tag = "6")]
    #[serde(alias = "quantile_values", deserialize_with = "or_default")]
    pub(super) quantile_values: Vec<QuantileValue>,
    #[prost(uint32, tag = "8")]
    #[serde(deserialize_with = "number")]
    pub(super) flags: u32,
}

#[derive(Clone, Copy, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default)]
pub(super) struct QuantileValue {
    #[prost(double, tag = "1")]
    #[serde(deserialize_with = "number")]
    pub(super) quantile: f64,
    #[prost(double, tag = "2")]
    #[serde(deserialize_with = "number")]
    pub(super) value: f64,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct PointExemplar {
    #[prost(message, repeated, tag = "7")]
    #[serde(alias = "filtered_attributes", deserialize_with = "or_default")]
    pub(super) filtered_attributes: Vec<Attribute>,
    #[prost(fixed64, tag = "2")]
    #[serde(alias = "time_unix_nano", deserialize_with = "number")]
    pub(super) time_unix_nano: u64,
    #[prost(double, optional, tag = "3")]
    #[serde(alias = "as_double", deserialize_with = "optional_number")]
    pub(super) as_double: Option<f64>,
    #[prost(sfixed64, optional, tag = "6")]
    #[serde(alias = "as_int", deserialize_with = "optional_number")]
    pub(super) as_int: Option<i64>,
    #[prost(bytes = "vec", tag = "4")]
    #[serde(alias = "span_id", deserialize_with = "hex_bytes")]
    pub(super) span_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "5")]
    #[serde(alias = "trace_id", deserialize_with = "hex_bytes")]
    pub(super) trace_id: Vec<u8>,
}

/// An attribute of a resource, a scope or a data point.
#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default)]
pub(super) struct Attribute {
    #[prost(string, tag = "1")]
    #[serde(deserialize_with = "or_default")]
    pub(super) key: String,
    #[prost(message, optional, tag = "2")]
    pub(super) value: Option<AnyValue>,
}

/// A value: one of the fields is set.
#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default, rename_all = "camelCase")]
pub(super) struct AnyValue {
    #[prost(string, optional, tag = "1")]
    #[serde(alias = "string_value")]
    pub(super) string_value: Option<String>,
    #[prost(bool, optional, tag = "2")]
    #[serde(alias = "bool_value")]
    pub(super) bool_value: Option<bool>,
    #[prost(int64, optional, tag = "3")]
    #[serde(alias = "int_value", deserialize_with = "optional_number")]
    pub(super) int_value: Option<i64>,
    #[prost(double, optional, tag = "4")]
    #[serde(alias = "double_value", deserialize_with = "optional_number")]
    pub(super) double_value: Option<f64>,
    #[prost(message, optional, tag = "5")]
    #[serde(alias = "array_value")]
    pub(super) array_value: Option<ArrayValue>,
    #[prost(message, optional, tag = "6")]
    #[serde(alias = "kvlist_value")]
    pub(super) kvlist_value: Option<KeyValueList>,
    #[prost(bytes = "vec", optional, tag = "7")]
    #[serde(alias = "bytes_value", deserialize_with = "base64_bytes")]
    pub(super) bytes_value: Option<Vec<u8>>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default)]
pub(super) struct ArrayValue {
    #[prost(message, repeated, tag = "1")]
    #[serde(deserialize_with = "or_default")]
    pub(super) values: Vec<AnyValue>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(remote = "Self", default)]
pub(super) struct KeyValueList {
    #[prost(message, repeated, tag = "1")]
    #[serde(deserialize_with = "or_default")]
    pub(super) values: Vec<Attribute>,
}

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

        impl $name {
            /// Its time in ms.
            pub(super) fn time_ms(&self) -> i64 {
                to_ms(self.time_unix_nano)
            }

            /// Its start timestamp in ms; 0: unknown.
            pub(super) fn start_ms(&self) -> i64 {
                to_ms(self.start_time_unix_nano)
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
