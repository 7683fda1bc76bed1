//! The data model: basic types of the domain.
//!
//! All crates share these types: label sets, samples and native histograms, matchers, timestamps and time ranges, and the
//! identifiers of tenants, targets, shards and nodes. No I/O, no serialisation: wire and disk formats have their own types.

mod compensated;
mod duration;
mod exemplar;
mod histogram;
mod id;
mod labels;
mod matcher;
mod metadata;
mod names;
mod sample;
mod selector;
mod time;

pub use compensated::{CompensatedSum, add_compensated};
pub use duration::{ParseDurationError, format_duration, parse_duration};
pub use exemplar::Exemplar;
pub use histogram::{
    Bucket, CUSTOM_BUCKETS_SCHEMA, ClassicHistogram, ClassicHistogramError, CounterReset, EXPONENTIAL_SCHEMAS,
    Histogram, HistogramError, HistogramSum, IncompatibleSchemas, Merged, NanObservations, Quantile, Span,
};
pub use id::{BlockId, LayoutHash, NodeId, RingName, SLOT_COUNT, SeriesHash, ShardId, Slot, TargetId, TenantId};
pub use labels::{
    BUCKET_LABEL, LabelFilter, Labels, LabelsBuilder, LabelsList, LabelsRef, METRIC_NAME, PairDictionary,
    QUANTILE_LABEL, prometheus_hash,
};
pub use matcher::{MatchOp, Matcher};
pub use metadata::{Metadata, MetricType};
pub use names::{NameScheme, is_legacy_label_name, is_legacy_metric_name};
pub use sample::{NORMAL_NAN, STALE_NAN, Sample, Value, is_stale};
pub use selector::Selector;
pub use time::{TimeRange, Timestamp};
