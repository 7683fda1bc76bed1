//! The entries of a page.

use std::borrow::Cow;
use std::ops::Range;

use go_compat::format_float_label;
use model::{BUCKET_LABEL, HistogramError, Labels, METRIC_NAME, MetricType, QUANTILE_LABEL, Timestamp, Value};

use crate::float::parse_float;

/// The label for a family's type, if type and unit labels are enabled.
const TYPE_LABEL: &str = "__type__";
/// The label for a family's unit, if type and unit labels are enabled.
const UNIT_LABEL: &str = "__unit__";

/// One entry of a page. Invalid UTF-8 is replaced by replacement characters.
#[derive(Debug)]
pub enum Item<'p> {
    /// The type of a family.
    Type {
        /// The family's name, as it is written: escapes in quoted names stay.
        family: Cow<'p, str>,
        /// The type.
        metric_type: MetricType,
    },
    /// The help text of a family.
    Help {
        /// The family's name, as it is written.
        family: Cow<'p, str>,
        /// The text.
        help: Cow<'p, str>,
    },
    /// The unit of a family.
    Unit {
        /// The family's name, as it is written.
        family: Cow<'p, str>,
        /// The unit; may be empty.
        unit: Cow<'p, str>,
    },
    /// A comment, with its number sign.
    Comment(Cow<'p, str>),
    /// A sample of a series.
    Sample(Sample<'p>),
}

/// A sample of a series.
#[derive(Debug)]
pub struct Sample<'p> {
    /// The series.
    pub series: Series<'p>,
    /// The value; a NaN is [`model::NORMAL_NAN`].
    pub value: Value,
    /// Whether the counts of a histogram were given as integers, so that they add up without rounding.
    pub(crate) has_integers: bool,
    /// The timestamp that the target gave the sample.
    pub timestamp: Option<Timestamp>,
    /// The start timestamp that the target gave the sample. Only if requested; see [`Options`](crate::Options).
    pub start_timestamp: Option<Timestamp>,
    pub(crate) exemplars: &'p [RawExemplar],
    pub(crate) exemplar_labels: &'p [RawLabel],
}

impl<'p> Sample<'p> {
    /// Checks a native histogram as Prometheus does when it stores one. Floats are always fine.
    ///
    /// # Errors
    /// If the histogram is invalid.
    pub fn check_histogram(&self) -> Result<(), HistogramError> {
        match &self.value {
            Value::Float(_) => Ok(()),
            Value::Histogram(histogram) if self.has_integers => histogram.validate_integers(),
            Value::Histogram(histogram) => histogram.validate(),
        }
    }

    /// The exemplars, in the page's order: at most one, except for native histograms.
    pub fn exemplars(&self) -> impl Iterator<Item = Exemplar<'p>> {
        let page = self.series.page;
        let labels = self.exemplar_labels;
        let escaped = self.series.escaped;
        self.exemplars.iter().map(move |raw| Exemplar::new(page, raw, labels, escaped))
    }
}

/// An exemplar: one observation with its own labels, such as a trace ID.
#[derive(Debug)]
pub struct Exemplar<'p> {
    /// The observed value.
    pub value: f64,
    /// When it was observed, if given.
    pub timestamp: Option<Timestamp>,
    page: &'p [u8],
    labels: &'p [RawLabel],
    /// Whether texts have escapes.
    escaped: bool,
}

impl<'p> Exemplar<'p> {
    /// An exemplar, with its part of these labels.
    pub(crate) fn new(page: &'p [u8], raw: &RawExemplar, labels: &'p [RawLabel], escaped: bool) -> Self {
        Self {
            value: raw.value,
            timestamp: raw.timestamp,
            page,
            labels: labels.get(raw.labels.clone()).unwrap_or_default(),
            escaped,
        }
    }

    /// Whether a label name is repeated. Prometheus does not store such an exemplar.
    pub fn has_repeated_name(&self) -> bool {
        let mut names: Vec<_> = self.labels.iter().map(|label| label.texts(self.page, self.escaped).0).collect();
        names.sort_unstable();
        names.windows(2).any(|pair| pair[0] == pair[1])
    }

    /// The labels.
    pub fn labels(&self) -> Labels {
        let pairs: Vec<_> = self.labels.iter().map(|label| label.texts(self.page, self.escaped)).collect();
        Labels::from_pairs(pairs.iter().map(|(name, value)| (&**name, &**value)))
    }
}

/// The name and labels of a sample, decoded on demand.
#[derive(Debug)]
pub struct Series<'p> {
    pub(crate) page: &'p [u8],
    pub(crate) name: Range<usize>,
    /// The suffix of the name, if the sample is one of several in a protobuf metric.
    pub(crate) name_suffix: &'static str,
    pub(crate) labels: &'p [RawLabel],
    /// Whether texts have escapes.
    pub(crate) escaped: bool,
    /// The bucket or quantile, if the sample is one of several in a protobuf metric.
    pub(crate) bound: Option<(&'static str, &'p str)>,
    /// The type of the family, or of the one before if the sample's own has no metadata.
    pub(crate) family_type: MetricType,
    pub(crate) unit: Cow<'p, str>,
    /// Whether the type and the unit are added as labels.
    pub(crate) tells_type_and_unit: bool,
}

impl Series<'_> {
    /// The metric name.
    pub fn metric(&self) -> Cow<'_, str> {
        let name = decoded(self.page, &self.name, self.escaped);
        if self.name_suffix.is_empty() { name } else { Cow::Owned(name.into_owned() + self.name_suffix) }
    }

    /// The labels, with the metric name among them; `le` of histograms and `quantile` of summaries in canonical form.
    ///
    /// Of labels with the same name the last one wins; [`Series::repeated_label`] returns such a name.
    pub fn labels(&self) -> Labels {
        let pairs = self.pairs();
        Labels::from_pairs(pairs.iter().map(|(name, value)| (&**name, &**value)))
    }

    /// Adds the type and the unit of the family as the labels `__type__` and `__unit__`, if known. Labels with these names, or
    /// with that of the metric, in the page itself are then ignored.
    ///
    /// A family without metadata gets those of the previous family, as in Prometheus.
    pub fn tell_type_and_unit(&mut self) {
        self.tells_type_and_unit = true;
    }

    /// Whether the series has this label in the page, even with an empty value.
    pub fn names_label(&self, name: &str) -> bool {
        self.pairs().iter().any(|(named, _)| named == name)
    }

    /// A label name that the series has twice, which makes the series invalid.
    pub fn repeated_label(&self) -> Option<String> {
        let mut names: Vec<_> = self.pairs().into_iter().map(|(name, _)| name).collect();
        names.sort_unstable();
        let repeated = names.windows(2).find(|pair| pair[0] == pair[1])?;
        Some(repeated[0].to_string())
    }

    /// All labels in the page's order, the name first.
    fn pairs(&self) -> Vec<(Cow<'_, str>, Cow<'_, str>)> {
        let mut pairs = Vec::with_capacity(self.labels.len() + 4);
        pairs.push((METRIC_NAME.into(), self.metric()));
        if self.tells_type_and_unit {
            let metric_type = Some(self.family_type).filter(|known| *known != MetricType::Unknown);
            pairs.extend(metric_type.map(|known| (TYPE_LABEL.into(), known.as_str().into())));
            pairs.extend(Some((UNIT_LABEL.into(), self.unit.clone())).filter(|(_, unit)| !unit.is_empty()));
        }
        let added = if self.tells_type_and_unit { pairs.len() } else { 0 };
        for label in self.labels {
            let (name, value) = label.texts(self.page, self.escaped);
            if pairs[..added].iter().any(|(added, known)| *added == name && !known.is_empty()) {
                continue;
            }
            let value = self.canonical_bound(&name, &value).map_or(value, Cow::Owned);
            pairs.push((name, value));
        }
        pairs.extend(self.bound.map(|(name, value)| (name.into(), value.into())));
        pairs
    }

    /// The canonical form of a bucket's bound or a quantile, if this label is one.
    fn canonical_bound(&self, name: &str, value: &str) -> Option<String> {
        let bound_label = match self.family_type {
            MetricType::Histogram => BUCKET_LABEL,
            MetricType::Summary => QUANTILE_LABEL,
            _ => return None,
        };
        if name != bound_label || !self.escaped {
            return None;
        }
        parse_float(value.as_bytes()).ok().map(format_float_label)
    }
}

/// The position of a label in the page.
#[derive(Clone, Debug)]
pub(crate) struct RawLabel {
    pub(crate) name: Range<usize>,
    pub(crate) value: Range<usize>,
}

impl RawLabel {
    fn texts<'p>(&self, page: &'p [u8], escaped: bool) -> (Cow<'p, str>, Cow<'p, str>) {
        (decoded(page, &self.name, escaped), decoded(page, &self.value, escaped))
    }
}

/// An exemplar, and the range of its labels among the collected ones.
#[derive(Clone, Debug)]
pub(crate) struct RawExemplar {
    pub(crate) labels: Range<usize>,
    pub(crate) value: f64,
    pub(crate) timestamp: Option<Timestamp>,
}

pub(crate) fn text<'p>(page: &'p [u8], range: &Range<usize>) -> Cow<'p, str> {
    String::from_utf8_lossy(page.get(range.clone()).unwrap_or_default())
}

fn decoded<'p>(page: &'p [u8], range: &Range<usize>, escaped: bool) -> Cow<'p, str> {
    let text = text(page, range);
    if escaped { unescape(text, Escapes::WithQuotes) } else { text }
}

/// The characters that can be escaped with a backslash.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Escapes {
    /// Backslash and `n`.
    Plain,
    /// Also quotes.
    WithQuotes,
}

/// Replaces escapes; a backslash before any other character is kept.
pub(crate) fn unescape(text: Cow<'_, str>, escapes: Escapes) -> Cow<'_, str> {
    if memchr::memchr(b'\\', text.as_bytes()).is_none() {
        return text;
    }
    let mut out = String::with_capacity(text.len());
    let mut rest = &*text;
    while let Some((before, after)) = rest.split_once('\\') {
        out.push_str(before);
        let replacement = match after.as_bytes().first() {
            Some(b'\\') => Some('\\'),
            Some(b'n') => Some('\n'),
            Some(b'"') if escapes == Escapes::WithQuotes => Some('"'),
            _ => None,
        };
        out.push(replacement.unwrap_or('\\'));
        rest = if replacement.is_some() { &after[1..] } else { after };
    }
    out.push_str(rest);
    Cow::Owned(out)
}
