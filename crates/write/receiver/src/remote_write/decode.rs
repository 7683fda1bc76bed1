//! Converts the messages of both versions to series.

use bytes::Bytes;
use foldhash::HashSet;
use model::{Exemplar, Labels, LabelsRef, METRIC_NAME, Metadata, MetricType, Timestamp};
use prompb::{
    FloatSample, HistogramSample, PlainExemplar, PlainLabel, PlainMetadata, SymbolMetadata, SymbolRequest, SymbolSeries,
};
use prost::Message;

use super::messages::{METADATA_FIELD, PlainSeries, SERIES_FIELD, decode, read_usual, usual_footprint};
use crate::received::{InvalidLabels, Timed, UnusableHistogram, normal, series_labels};
use crate::wire::{InvalidMessage, read_fields, take_short_field};
use crate::{Received, Refusal, RequestMemory};

/// The names of the labels for type and unit.
const TYPE_LABEL: &str = "__type__";
const UNIT_LABEL: &str = "__unit__";

/// The size of a small series in a request of version 1.
const USUAL_SERIES_BYTES: usize = 128;
/// Usual series are read up to this footprint before their memory is charged. That is a request of 20,000 samples.
const UNCHARGED_BYTES: u64 = 32 << 20;

/// Pairs of names and values.
type Pairs<'a> = Vec<(&'a str, &'a str)>;

/// Why a series is left out.
#[derive(Debug, thiserror::Error)]
enum InvalidSeries {
    #[error("the labels of a series are not valid UTF-8")]
    Encoding(#[from] std::str::Utf8Error),
    #[error("parsing labels for series {refs:?}: {source}")]
    Symbols { refs: Vec<u32>, source: InvalidRefs },
    #[error(transparent)]
    Labels(#[from] InvalidLabels),
}

/// Why numbers do not refer to symbols.
#[derive(Debug, thiserror::Error)]
enum InvalidRefs {
    #[error("invalid labelRefs length {0}")]
    OddCount(usize),
    #[error("symbol {0} is not valid UTF-8")]
    Encoding(u32),
    #[error("symbol {at} is outside of the symbols table (size {count})")]
    OutOfRange { at: u32, count: usize },
}

/// Reads the usual series at the start of a request of version 1, which are all in most requests, and removes them from it. Returns
/// their footprint, for which they then need no pass of their own.
pub(super) fn take_usual_v1(message: &mut &[u8], received: &mut Received) -> u64 {
    let mut labels = Vec::new();
    let mut scratch = Vec::new();
    let mut footprint = 0;
    let mut rest = *message;
    received.series.reserve(message.len() / USUAL_SERIES_BYTES, message.len());
    while footprint < UNCHARGED_BYTES
        && let Some(series) = take_short_field(&mut rest, SERIES_FIELD)
        && let Some(float) = read_usual(series, &mut labels)
        && let Some(set) = LabelsRef::from_usual_pairs(&labels, &mut scratch)
        && received.add_float(set, &float)
    {
        footprint += usual_footprint(labels.len());
        *message = rest;
    }
    footprint
}

/// Reads a request of version 1. As in Prometheus, series with invalid labels are left out without an error for the sender.
///
/// # Errors
/// If it is no such message.
pub(super) fn v1(message: &[u8], received: &mut Received, memory: &mut RequestMemory) -> Result<(), InvalidMessage> {
    let mut series = PlainSeries::default();
    let mut pairs = Vec::new();
    let mut scratch = Vec::new();
    read_fields(message, |number, content| {
        memory.keep_up(received);
        match number {
            SERIES_FIELD => series.read(content).map(|()| add_plain(&series, &mut pairs, &mut scratch, received)),
            METADATA_FIELD => decode(content).map(|metadata| describe_plain(&metadata, received)),
            _ => Ok(()),
        }
    })
}

fn add_plain<'a>(series: &PlainSeries<'a>, pairs: &mut Pairs<'a>, scratch: &mut Vec<u8>, received: &mut Received) {
    if let ([float], [], []) = (&*series.samples, &*series.histograms, &*series.exemplars)
        && let Some(labels) = LabelsRef::from_usual_pairs(&series.labels, scratch)
        && received.add_float(labels, float)
    {
        return;
    }
    match plain_labels(series, pairs) {
        Ok(labels) => {
            let exemplars = series.exemplars.iter().filter_map(plain_exemplar).collect();
            add(received, labels, &series.samples, &series.histograms, exemplars);
        }
        Err(fault) => {
            tracing::debug!(%fault, "a series of a remote write request is left out");
            received.rejected += (series.samples.len() + series.histograms.len()) as u64;
        }
    }
}

fn describe_plain(sent: &PlainMetadata, received: &mut Received) {
    let [name, help, unit] = [&sent.family, &sent.help, &sent.unit].map(|text| String::from_utf8_lossy(text));
    let metric_type = metric_type(sent.metric_type);
    received.describe(&name, Metadata { metric_type, help: help.into(), unit: unit.into() });
}

fn plain_labels<'a>(series: &PlainSeries<'a>, pairs: &mut Pairs<'a>) -> Result<Labels, InvalidSeries> {
    pairs.clear();
    for [name, value] in &series.labels {
        pairs.push((std::str::from_utf8(name)?, std::str::from_utf8(value)?));
    }
    series_labels(pairs).map_err(InvalidSeries::Labels)
}

fn plain_pair(label: &PlainLabel) -> Option<(&str, &str)> {
    Some((std::str::from_utf8(&label.name).ok()?, std::str::from_utf8(&label.value).ok()?))
}

/// An exemplar; `None` if its labels are not valid UTF-8.
fn plain_exemplar(exemplar: &PlainExemplar) -> Option<Exemplar> {
    let pairs: Option<Pairs<'_>> = exemplar.labels.iter().map(plain_pair).collect();
    Some(exemplar_of(Labels::from_pairs(pairs?), exemplar.value, exemplar.timestamp))
}

/// Reads a request of version 2. With `adds_types`, the type and the unit of a series become labels.
///
/// # Errors
/// If it is no such message, or if there is no memory for its labels.
pub(super) fn v2(
    message: Bytes,
    adds_types: bool,
    received: &mut Received,
    memory: &mut RequestMemory,
) -> Result<(), Refusal> {
    let request = SymbolRequest::decode(message).map_err(InvalidMessage::Content).map_err(Refusal::invalid)?;
    let symbols: Vec<Option<&str>> = request.symbols.iter().map(|symbol| std::str::from_utf8(symbol).ok()).collect();
    let size_of = |at: &u32| request.symbols.get(*at as usize).map_or(0, |symbol| symbol.len() as u64);
    let exemplars = request.series.iter().flat_map(|series| &series.exemplars);
    received.text_bytes += exemplars.flat_map(|exemplar| &exemplar.labels).map(size_of).sum::<u64>();
    let label_bytes: u64 = request.series.iter().flat_map(|series| &series.labels).map(size_of).sum();
    // A single series can repeat a long symbol in all its labels, so labels are charged in advance.
    memory.cover_texts(received.text_bytes + label_bytes)?;
    let mut pairs = Vec::new();
    let (mut texts, mut scratch) = (Vec::new(), Vec::new());
    let mut described = HashSet::default();
    let mut last_described = None;
    let mut describe_once = |metric, series: &SymbolSeries, received: &mut Received| {
        let Some(both @ (_, metadata)) = series.metadata.map(|metadata| (metric, metadata)) else { return };
        if last_described.replace(both) != Some(both) && described.insert(both) {
            describe(&symbols, metric, metadata, received);
        }
    };
    for series in &request.series {
        if received.is_too_large() {
            break;
        }
        memory.keep_up(received);
        if !adds_types && let Some(metric) = add_usual(&symbols, series, &mut texts, &mut scratch, received) {
            describe_once(metric, series, received);
            continue;
        }
        let count = series.samples.len() + series.histograms.len();
        match symbol_labels(&symbols, series, adds_types, &mut pairs) {
            // Prometheus sends exemplars in series of their own, although its receiver refuses these.
            Ok(labels) if count == 0 && series.exemplars.is_empty() => received
                .reject(0, format!("TimeSeries must contain at least one sample or histogram for series {labels}")),
            Ok(labels) => {
                if let Some((_, metric)) = pairs.iter().find(|(name, _)| *name == METRIC_NAME) {
                    describe_once(metric, series, received);
                }
                let exemplars = symbol_exemplars(&symbols, series, &labels, received);
                add(received, labels, &series.samples, &series.histograms, exemplars);
            }
            Err(fault) => received.reject(count, fault.to_string()),
        }
        pairs.clear();
    }
    Ok(())
}

/// Adds a series of version 2 with one float and usual labels, without allocations, and returns its metric name. `None`: it is another one.
fn add_usual<'a>(
    symbols: &[Option<&'a str>],
    series: &SymbolSeries,
    texts: &mut Vec<[&'a [u8]; 2]>,
    scratch: &mut Vec<u8>,
    received: &mut Received,
) -> Option<&'a str> {
    let ([float], [], [], (pairs, [])) =
        (&*series.samples, &*series.histograms, &*series.exemplars, series.labels.as_chunks())
    else {
        return None;
    };
    let text = |at: u32| *symbols.get(at as usize)?;
    let mut metric = None;
    texts.clear();
    for &[name, value] in pairs {
        let (name, value) = (text(name)?, text(value)?);
        metric = metric.or((name == METRIC_NAME).then_some(value));
        texts.push([name.as_bytes(), value.as_bytes()]);
    }
    metric
        .filter(|_| LabelsRef::from_usual_pairs(texts, scratch).is_some_and(|labels| received.add_float(labels, float)))
}

fn symbol_labels<'a>(
    symbols: &[Option<&'a str>],
    series: &SymbolSeries,
    adds_types: bool,
    pairs: &mut Pairs<'a>,
) -> Result<Labels, InvalidSeries> {
    let in_series = |source| InvalidSeries::Symbols { refs: series.labels.clone(), source };
    add_pairs(symbols, &series.labels, pairs).map_err(in_series)?;
    if let Some(metadata) = series.metadata.as_ref().filter(|_| adds_types) {
        let metric_type = metric_type(metadata.metric_type);
        let unit = symbol(symbols, metadata.unit).map_err(in_series)?;
        if metric_type != MetricType::Unknown || !unit.is_empty() {
            pairs.retain(|(name, _)| *name != TYPE_LABEL && *name != UNIT_LABEL);
            let has_type = metric_type != MetricType::Unknown;
            pairs.extend(has_type.then_some((TYPE_LABEL, metric_type.as_str())));
            pairs.push((UNIT_LABEL, unit));
        }
    }
    series_labels(pairs).map_err(InvalidSeries::Labels)
}

/// Adds the metadata of a series for its family.
fn describe(symbols: &[Option<&str>], metric: &str, sent: SymbolMetadata, received: &mut Received) {
    let metric_type = metric_type(sent.metric_type);
    let suffixes: &[&str] = match metric_type {
        MetricType::Histogram | MetricType::Summary => &["_bucket", "_count", "_sum"],
        MetricType::GaugeHistogram => &["_bucket", "_gcount", "_gsum"],
        _ => &[],
    };
    let family = suffixes.iter().find_map(|suffix| metric.strip_suffix(suffix)).unwrap_or(metric);
    match (symbol(symbols, sent.help), symbol(symbols, sent.unit)) {
        (Ok(help), Ok(unit)) => {
            received.describe(family, Metadata { metric_type, help: help.into(), unit: unit.into() })
        }
        (Err(fault), _) | (_, Err(fault)) => {
            received.reject(0, format!("parsing metadata for metric {metric}: {fault}"))
        }
    }
}

fn metric_type(number: i32) -> MetricType {
    match number {
        1 => MetricType::Counter,
        2 => MetricType::Gauge,
        3 => MetricType::Histogram,
        4 => MetricType::GaugeHistogram,
        5 => MetricType::Summary,
        6 => MetricType::Info,
        7 => MetricType::StateSet,
        _ => MetricType::Unknown,
    }
}

/// The exemplars of a series, without invalid ones.
fn symbol_exemplars(
    symbols: &[Option<&str>],
    series: &SymbolSeries,
    labels: &Labels,
    received: &mut Received,
) -> Vec<Exemplar> {
    let mut exemplars = Vec::with_capacity(series.exemplars.len());
    for exemplar in &series.exemplars {
        let mut pairs = Vec::new();
        match add_pairs(symbols, &exemplar.labels, &mut pairs) {
            Ok(()) => exemplars.push(exemplar_of(Labels::from_pairs(pairs), exemplar.value, exemplar.timestamp)),
            Err(_) if received.is_too_large() => break,
            Err(fault) => received.reject(0, format!("parsing exemplar for series {labels}: {fault}")),
        }
    }
    exemplars
}

/// Adds the names and values to which numbers refer.
fn add_pairs<'a>(symbols: &[Option<&'a str>], refs: &[u32], pairs: &mut Pairs<'a>) -> Result<(), InvalidRefs> {
    if !refs.len().is_multiple_of(2) {
        return Err(InvalidRefs::OddCount(refs.len()));
    }
    for &[name, value] in refs.as_chunks().0 {
        pairs.push((symbol(symbols, name)?, symbol(symbols, value)?));
    }
    Ok(())
}

fn symbol<'a>(symbols: &[Option<&'a str>], at: u32) -> Result<&'a str, InvalidRefs> {
    match symbols.get(at as usize) {
        Some(Some(symbol)) => Ok(symbol),
        Some(None) => Err(InvalidRefs::Encoding(at)),
        None if at == 0 => Ok(""),
        None => Err(InvalidRefs::OutOfRange { at, count: symbols.len() }),
    }
}

fn add(
    received: &mut Received,
    labels: Labels,
    floats: &[FloatSample],
    histograms: &[HistogramSample],
    mut exemplars: Vec<Exemplar>,
) {
    if let ([float], [], []) = (floats, histograms, &*exemplars)
        && received.add_float(labels.borrowed(), float)
    {
        return;
    }
    // An exemplar without a timestamp has that of the newest sample.
    let times =
        floats.iter().map(|float| float.timestamp).chain(histograms.iter().map(|histogram| histogram.timestamp));
    if let Some(newest) = times.max().filter(|_| !exemplars.is_empty()) {
        let untimed = exemplars.iter_mut().filter(|exemplar| exemplar.timestamp == Timestamp(0));
        untimed.for_each(|exemplar| exemplar.timestamp = Timestamp(newest));
    }
    let floats = floats.iter().map(|float| {
        let FloatSample { value, timestamp, start_timestamp } = *float;
        Timed { time: timestamp, value, start: start_timestamp }
    });
    let histograms = histograms.iter().map(|histogram| Timed {
        time: histogram.timestamp,
        value: histogram.to_histogram().map_err(UnusableHistogram::Invalid),
        start: histogram.start_timestamp,
    });
    received.add(labels, floats, histograms, exemplars);
}

fn exemplar_of(labels: Labels, value: f64, timestamp_ms: i64) -> Exemplar {
    Exemplar { labels, value: normal(value), timestamp: Timestamp(timestamp_ms) }
}
