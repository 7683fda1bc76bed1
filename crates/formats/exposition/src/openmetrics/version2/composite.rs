//! The values of histograms and summaries.

use std::borrow::Cow;
use std::sync::Arc;

use go_compat::{format_float_g, quote};
use model::{
    BUCKET_LABEL, ClassicHistogram, ClassicHistogramError, CounterReset, Histogram, HistogramError, MetricType,
    QUANTILE_LABEL, Span, Value,
};

use crate::float::{FloatError, parse_float};
use crate::parser::Options;

/// The fields of a composite value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Field {
    Count,
    GaugeCount,
    Sum,
    GaugeSum,
    Schema,
    ZeroThreshold,
    ZeroCount,
    NegativeSpans,
    NegativeBuckets,
    PositiveSpans,
    PositiveBuckets,
    Bucket,
    Quantile,
}

use Field::{
    Bucket, Count, GaugeCount, GaugeSum, NegativeBuckets, NegativeSpans, PositiveBuckets, PositiveSpans, Quantile,
    Schema, Sum, ZeroCount, ZeroThreshold,
};

impl Field {
    pub(crate) const ALL: [Self; 13] = [
        Count,
        GaugeCount,
        Sum,
        GaugeSum,
        Schema,
        ZeroThreshold,
        ZeroCount,
        NegativeSpans,
        NegativeBuckets,
        PositiveSpans,
        PositiveBuckets,
        Bucket,
        Quantile,
    ];

    /// The name in pages.
    pub(crate) fn name(self) -> &'static str {
        self.names().0
    }

    /// The name of the token in Prometheus' messages.
    pub(crate) fn token(self) -> &'static str {
        self.names().1
    }

    fn names(self) -> (&'static str, &'static str) {
        match self {
            Count => ("count", "COMPCOUNT"),
            GaugeCount => ("gcount", "COMPGCOUNT"),
            Sum => ("sum", "COMPSUM"),
            GaugeSum => ("gsum", "COMPGSUM"),
            Schema => ("schema", "COMPSCHEMA"),
            ZeroThreshold => ("zero_threshold", "COMPZEROTHRESHOLD"),
            ZeroCount => ("zero_count", "COMPZEROCOUNT"),
            NegativeSpans => ("negative_spans", "COMPNEGSPANS"),
            NegativeBuckets => ("negative_buckets", "COMPNEGBUCKETS"),
            PositiveSpans => ("positive_spans", "COMPPOSSPANS"),
            PositiveBuckets => ("positive_buckets", "COMPPOSBUCKETS"),
            Bucket => ("bucket", "COMPBUCKET"),
            Quantile => ("quantile", "COMPQUANTILE"),
        }
    }
}

const SUMMARY: &[Field] = &[Count, Sum, Quantile];
const HISTOGRAM: &[Field] = &[
    Count,
    Sum,
    Schema,
    ZeroThreshold,
    ZeroCount,
    NegativeSpans,
    NegativeBuckets,
    PositiveSpans,
    PositiveBuckets,
    Bucket,
];
const GAUGE_HISTOGRAM: &[Field] = &[
    GaugeCount,
    GaugeSum,
    Schema,
    ZeroThreshold,
    ZeroCount,
    NegativeSpans,
    NegativeBuckets,
    PositiveSpans,
    PositiveBuckets,
    Bucket,
];

/// Why a composite value is invalid. The messages are those of Prometheus.
#[derive(Debug, thiserror::Error)]
pub(super) enum ValueError {
    #[error("missing required field: {}", .0.name())]
    Missing(Field),
    /// A list lacks its brackets, or an item its colon.
    #[error("{0}")]
    Syntax(String),
    /// A number is out of range.
    #[error("{0}")]
    Range(String),
    #[error("{list} must be sorted in increasing order: {}", quote(.item))]
    Unsorted { list: &'static str, item: String },
    #[error("classic histogram buckets must include a +Inf threshold")]
    NoInfinity,
    #[error("strconv.ParseInt: parsing {}: {reason}", quote(.text))]
    Integer { text: String, reason: &'static str },
    #[error(transparent)]
    Float(#[from] FloatError),
    #[error(transparent)]
    Classic(#[from] ClassicHistogramError),
    #[error(transparent)]
    Native(HistogramError),
    #[error("invalid {part}: {source}")]
    Within { part: String, source: Box<ValueError> },
    #[error("error parsing {kind} composite: {source}")]
    Composite { kind: &'static str, source: Box<ValueError> },
}

impl ValueError {
    fn within(self, part: &str) -> Self {
        Self::Within { part: part.to_owned(), source: Box::new(self) }
    }

    fn within_item(self, what: &str, text: &str) -> Self {
        self.within(&format!("{what} {}", quote(text)))
    }
}

/// The fields of one value, as they are written.
#[derive(Default)]
pub(super) struct Fields<'a>([Option<&'a [u8]>; Field::ALL.len()]);

impl<'a> Fields<'a> {
    /// The fields that a type may have; `None` if its values are single numbers.
    pub(super) fn allowed(metric_type: MetricType) -> Option<&'static [Field]> {
        match metric_type {
            MetricType::Summary => Some(SUMMARY),
            MetricType::Histogram => Some(HISTOGRAM),
            MetricType::GaugeHistogram => Some(GAUGE_HISTOGRAM),
            _ => None,
        }
    }

    /// Checks that all required fields of the type are present.
    pub(super) fn check_required(&self, metric_type: MetricType) -> Result<(), ValueError> {
        let (count, sum) = totals(metric_type);
        let others: &[Field] = match metric_type {
            MetricType::Summary => &[Quantile],
            _ if self.has(Schema) => &[ZeroThreshold, ZeroCount],
            _ => &[Bucket],
        };
        match [count, sum].iter().chain(others).find(|field| !self.has(**field)) {
            Some(missing) => Err(ValueError::Missing(*missing)),
            None => Ok(()),
        }
    }

    pub(super) fn has(&self, field: Field) -> bool {
        self.0[field as usize].is_some()
    }

    pub(super) fn set(&mut self, field: Field, value: &'a [u8]) {
        self.0[field as usize] = Some(value);
    }

    fn text(&self, field: Field) -> Cow<'a, str> {
        String::from_utf8_lossy(self.0[field as usize].unwrap_or_default())
    }

    fn number(&self, field: Field) -> Result<f64, ValueError> {
        number(&self.text(field)).map_err(|error| error.within(field.name()))
    }

    /// A number that is not negative.
    fn count(&self, field: Field) -> Result<f64, ValueError> {
        let count = self.number(field)?;
        if count < 0.0 {
            return Err(ValueError::Range(format!(
                "{} must not be negative, got {}",
                field.name(),
                format_float_g(count)
            )));
        }
        Ok(count)
    }

    /// The items of a list in brackets; none if the field is missing. `what` names the list in errors.
    fn items(&self, field: Field, what: &str) -> Result<Vec<String>, ValueError> {
        let text = self.text(field);
        if text.is_empty() {
            return Ok(Vec::new());
        }
        let inner = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        let inner =
            inner.ok_or_else(|| ValueError::Syntax(format!("{what} must be wrapped in []: {}", quote(&text))))?;
        Ok(inner.split(',').filter(|item| !item.is_empty()).map(str::to_owned).collect())
    }
}

/// One sample of a line.
#[derive(Debug)]
pub(super) struct Part {
    /// The suffix after the family's name.
    pub(super) suffix: &'static str,
    /// The label that a bucket or quantile has, and its value.
    pub(super) bound: Option<(&'static str, f64)>,
    pub(super) value: Value,
    /// Whether the counts of a histogram were given as integers.
    pub(super) has_integers: bool,
    /// Whether it has all exemplars of the line. Those of a bucket are selected by their values.
    pub(super) has_exemplars: bool,
}

impl Part {
    /// The only sample of its line.
    pub(super) fn single(value: Value) -> Self {
        Self { suffix: "", bound: None, value, has_integers: false, has_exemplars: true }
    }

    fn of(suffix: &'static str, bound: Option<(&'static str, f64)>, value: f64) -> Self {
        Self { suffix, bound, value: Value::Float(value), has_integers: false, has_exemplars: false }
    }
}

/// The samples of a summary.
pub(super) fn summary_parts(fields: &Fields<'_>) -> Result<Vec<Part>, ValueError> {
    let fail = |error| ValueError::Composite { kind: "summary", source: Box::new(error) };
    let read = || {
        let mut parts =
            vec![Part::of("_count", None, fields.number(Count)?), Part::of("_sum", None, fields.number(Sum)?)];
        let quantiles = quantiles(fields).map_err(|error| error.within("quantile"))?;
        parts.extend(
            quantiles.into_iter().map(|(quantile, value)| Part::of("", Some((QUANTILE_LABEL, quantile)), value)),
        );
        Ok(parts)
    };
    read().map_err(fail)
}

/// The samples of a histogram: a native one, its classic buckets, or both, depending on the options.
pub(super) fn histogram_parts(
    fields: &Fields<'_>,
    metric_type: MetricType,
    options: Options,
) -> Result<Vec<Part>, ValueError> {
    let fail = |error| ValueError::Composite { kind: "classic histogram", source: Box::new(error) };
    let is_native = fields.has(Schema);
    let mut parts = Vec::new();
    let keeps_classic = if is_native && !options.ignore_native_histograms {
        let read = native(fields, metric_type);
        let (histogram, has_integers) =
            read.map_err(|error| ValueError::Composite { kind: "native histogram", source: Box::new(error) })?;
        parts.push(Part { has_integers, ..Part::single(Value::Histogram(Arc::new(histogram))) });
        options.keep_classic_histograms && fields.has(Bucket)
    } else if options.convert_classic_histograms {
        let histogram = converted(fields, metric_type).map_err(fail)?;
        parts.push(Part::single(Value::Histogram(Arc::new(histogram))));
        options.keep_classic_histograms
    } else {
        true
    };
    if keeps_classic {
        parts.extend(classic(fields, metric_type).map_err(fail)?);
    }
    Ok(parts)
}

/// The fields for the number and the sum of all observations.
fn totals(metric_type: MetricType) -> (Field, Field) {
    if metric_type == MetricType::GaugeHistogram { (GaugeCount, GaugeSum) } else { (Count, Sum) }
}

fn classic(fields: &Fields<'_>, metric_type: MetricType) -> Result<Vec<Part>, ValueError> {
    let is_gauge = metric_type == MetricType::GaugeHistogram;
    let (count, sum) = totals(metric_type);
    let count = fields.number(count)?;
    let sum = fields.number(sum)?;
    let (count_suffix, sum_suffix) = if is_gauge { ("_gcount", "_gsum") } else { ("_count", "_sum") };
    let mut parts = vec![Part::of(count_suffix, None, count), Part::of(sum_suffix, None, sum)];
    for (bound, cumulative) in buckets(fields)?.unwrap_or_else(|| vec![(f64::INFINITY, count)]) {
        if cumulative < 0.0 && !is_gauge {
            let count = format_float_g(cumulative);
            return Err(ValueError::Range(format!("invalid bucket: value must not be negative, got {count}")));
        }
        parts.push(Part::of("_bucket", Some((BUCKET_LABEL, bound)), cumulative));
    }
    Ok(parts)
}

/// A classic histogram in native form.
fn converted(fields: &Fields<'_>, metric_type: MetricType) -> Result<Histogram, ValueError> {
    let (count, sum) = totals(metric_type);
    let mut classic = ClassicHistogram::default();
    classic.set_count(fields.number(count)?);
    classic.set_sum(fields.number(sum)?);
    for (bound, cumulative) in buckets(fields)?.unwrap_or_default() {
        classic.set_bucket(bound, cumulative);
    }
    let mut histogram = classic.to_native()?;
    histogram.counter_reset = counter_reset(metric_type);
    Ok(histogram)
}

/// The upper bounds of the classic buckets, ascending, with their cumulative counts; `None` if there are no such buckets.
fn buckets(fields: &Fields<'_>) -> Result<Option<Vec<(f64, f64)>>, ValueError> {
    if !fields.has(Bucket) {
        return Ok(None);
    }
    let buckets = read_buckets(fields).map_err(|error| error.within("bucket"))?;
    if buckets.last().is_none_or(|(bound, _)| *bound != f64::INFINITY) {
        return Err(ValueError::NoInfinity);
    }
    Ok(Some(buckets))
}

fn read_buckets(fields: &Fields<'_>) -> Result<Vec<(f64, f64)>, ValueError> {
    let mut buckets: Vec<(f64, f64)> = Vec::new();
    for item in fields.items(Bucket, "bucket")? {
        let (bound, count) =
            item.rsplit_once(':').ok_or_else(|| ValueError::Syntax(format!("bucket missing ':': {}", quote(&item))))?;
        let count = number(count).map_err(|error| error.within_item("bucket count", count))?;
        let bound = number(bound).map_err(|error| error.within_item("bucket threshold", bound))?;
        if bound.is_nan() {
            return Err(ValueError::Range(format!("bucket threshold must not be NaN: {}", quote(&item))));
        }
        if buckets.last().is_some_and(|(last, _)| bound <= *last) {
            return Err(ValueError::Unsorted { list: "classic histogram buckets", item });
        }
        buckets.push((bound, count));
    }
    Ok(buckets)
}

fn quantiles(fields: &Fields<'_>) -> Result<Vec<(f64, f64)>, ValueError> {
    let mut quantiles: Vec<(f64, f64)> = Vec::new();
    for item in fields.items(Quantile, "quantile")? {
        let (text, value) = item
            .split_once(':')
            .ok_or_else(|| ValueError::Syntax(format!("quantile missing ':': {}", quote(&item))))?;
        let value = number(value).map_err(|error| error.within_item("quantile value", value))?;
        let quantile = number(text).map_err(|error| error.within_item("quantile", text))?;
        if quantile.is_nan() {
            return Err(ValueError::Range(format!("quantile must not be NaN: {}", quote(&item))));
        }
        if !(0.0..=1.0).contains(&quantile) {
            return Err(ValueError::Range(format!("quantile must be between 0.0 and 1.0, got {}", quote(text))));
        }
        if quantiles.last().is_some_and(|(last, _)| quantile <= *last) {
            return Err(ValueError::Unsorted { list: "quantiles", item });
        }
        quantiles.push((quantile, value));
    }
    Ok(quantiles)
}

/// A native histogram, and whether its counts are integers.
fn native(fields: &Fields<'_>, metric_type: MetricType) -> Result<(Histogram, bool), ValueError> {
    let schema = integer::<i64>(&fields.text(Schema)).map_err(|error| error.within("schema"))?;
    let schema = i8::try_from(schema)
        .ok()
        .filter(|schema| (-4..=8).contains(schema))
        .ok_or_else(|| ValueError::Range(format!("schema must be between -4 and 8, got {schema}")))?;
    let (count, sum) = totals(metric_type);
    let count = fields.count(count)?;
    let sum = fields.number(sum)?;
    let zero_threshold = fields.number(ZeroThreshold)?;
    if !zero_threshold.is_finite() || zero_threshold < 0.0 {
        let threshold = format_float_g(zero_threshold);
        return Err(ValueError::Range(format!(
            "zero_threshold must be a non-negative, finite number, got {threshold}"
        )));
    }
    let zero_count = fields.count(ZeroCount)?;
    let has_fraction = |field| fields.text(field).contains(['.', 'e', 'E']);
    let is_integer = |count: f64| count.fract() == 0.0 && count < u64::MAX as f64;
    let has_integers =
        is_integer(count) && is_integer(zero_count) && !has_fraction(PositiveBuckets) && !has_fraction(NegativeBuckets);
    let histogram = Histogram {
        schema,
        counter_reset: counter_reset(metric_type),
        zero_threshold,
        zero_count,
        count,
        sum,
        positive_spans: spans(fields, PositiveSpans)?,
        negative_spans: spans(fields, NegativeSpans)?,
        positive_buckets: counts(fields, PositiveBuckets, has_integers)?,
        negative_buckets: counts(fields, NegativeBuckets, has_integers)?,
        custom_values: Vec::new(),
    };
    let checked = if has_integers { histogram.validate_integers() } else { histogram.validate() };
    let kind = if has_integers { "histogram" } else { "float histogram" };
    checked.map_err(|error| ValueError::Native(error).within(kind))?;
    Ok((histogram, has_integers))
}

fn counter_reset(metric_type: MetricType) -> CounterReset {
    if metric_type == MetricType::GaugeHistogram { CounterReset::Gauge } else { CounterReset::Unknown }
}

fn spans(fields: &Fields<'_>, field: Field) -> Result<Vec<Span>, ValueError> {
    let span = |item: &String| {
        let (offset, length) =
            item.split_once(':').ok_or_else(|| ValueError::Syntax(format!("span missing ':': {}", quote(item))))?;
        Ok(Span {
            offset: integer(offset).map_err(|error| error.within_item("span offset", offset))?,
            length: integer(length).map_err(|error| error.within_item("span length", length))?,
        })
    };
    let read = fields.items(field, "spans").and_then(|items| items.iter().map(span).collect());
    read.map_err(|error| error.within(field.name()))
}

/// The counts of native buckets.
fn counts(fields: &Fields<'_>, field: Field, are_integers: bool) -> Result<Vec<f64>, ValueError> {
    let what = if are_integers { "bucket" } else { "float bucket" };
    let count = |item: &String| {
        let count = if are_integers { integer::<i64>(item).map(|count| count as f64) } else { number(item) };
        count.map_err(|error| error.within_item(what, item))
    };
    let read = fields.items(field, &format!("{what}s")).and_then(|items| items.iter().map(count).collect());
    read.map_err(|error| error.within(field.name()))
}

fn number(text: &str) -> Result<f64, ValueError> {
    Ok(parse_float(text.as_bytes())?)
}

/// An integer, with the errors of Go.
fn integer<T: std::str::FromStr<Err = std::num::ParseIntError>>(text: &str) -> Result<T, ValueError> {
    use std::num::IntErrorKind::{NegOverflow, PosOverflow};
    text.parse().map_err(|error: std::num::ParseIntError| {
        let reason =
            if matches!(error.kind(), PosOverflow | NegOverflow) { "value out of range" } else { "invalid syntax" };
        ValueError::Integer { text: text.to_owned(), reason }
    })
}
