//! Requests of Pushgateway's API: groups, and the metrics that are pushed to them.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap, HashSet};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use exposition::{Format, Item, Options, Parser};
use go_compat::{format_float_label, parse_float, quote};
use model::{
    BUCKET_LABEL, Labels, LabelsBuilder, METRIC_NAME, MetricType, QUANTILE_LABEL, Value, is_legacy_label_name,
};

use crate::{Refusal, RequestMemory};

/// Ends the name of a label whose value is in base64.
const BASE64: &str = "@base64";
/// The most that the labels of all series of a group may have together. Each series has those of its group, so a short push can have
/// far more than its own size.
const MAX_LABEL_BYTES: usize = 48 << 20;

/// The approximate memory of a series apart from its labels and buckets, in the lists and sets that it passes until it is stored.
const SERIES_BYTES: usize = 160;
/// The same for a family, apart from its texts.
const FAMILY_BYTES: usize = 400;

/// The time of the last successful push to a group, which is stored with its metrics.
const PUSH_TIME: &str = "push_time_seconds";
/// The time of the last failed push to a group.
const FAILURE_TIME: &str = "push_failure_time_seconds";

/// The labels that identify a group, `job` among them. All its metrics get them; one with an empty value removes the label.
pub type GroupLabels = BTreeMap<String, String>;

/// A metric family as it was pushed.
#[derive(Clone, Debug)]
pub struct PushedFamily {
    /// Its name.
    pub name: String,
    /// Its type.
    pub metric_type: MetricType,
    /// Its help text.
    pub help: String,
    /// Its series with their values. Labels include those of the group.
    pub series: Vec<(Labels, Value)>,
}

/// A group with its last values.
#[derive(Clone, Debug, Default)]
pub struct PushedGroup {
    /// The labels that identify it.
    pub labels: GroupLabels,
    /// When metrics were pushed last, in ms; 0: never.
    pub pushed_ms: i64,
    /// When a push failed last, in ms; 0: never.
    pub failed_ms: i64,
    /// When it was deleted, in ms; `None` if it exists.
    pub deleted_ms: Option<i64>,
    /// Its metrics.
    pub families: Vec<PushedFamily>,
}

/// Why nothing of a push is stored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPush {
    /// It can't be parsed. As in Pushgateway, that leaves no trace in its group.
    #[error("{0}")]
    Syntax(String),
    /// Its metrics are not allowed. The group shows the time of the failure.
    #[error("{0}")]
    Metrics(String),
    /// Its series can't be in one group. The group shows the time of the failure.
    #[error(transparent)]
    Group(#[from] InvalidGroup),
}

/// Why series can't be in one group.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidGroup {
    /// The labels of this many series exceed the limit.
    #[error(
        "the labels of all series of a group may have {mib} MiB together, counting those of the group for each series; \
         the first {0} series of this group have more",
        mib = MAX_LABEL_BYTES >> 20
    )]
    TooLarge(usize),
    /// This series occurs twice.
    #[error("pushed metrics are invalid or inconsistent: {0} was collected before")]
    RepeatedSeries(Labels),
}

/// A change of a group.
#[derive(Clone, Debug)]
pub enum GroupChange {
    /// It has these metrics only.
    Replace(Vec<PushedFamily>),
    /// It has these metrics, and others with other names.
    Merge(Vec<PushedFamily>),
    /// A push failed. The metrics stay.
    Fail,
    /// It is deleted.
    Delete,
}

impl PushedGroup {
    /// The group after a change at a time in ms.
    ///
    /// # Errors
    /// If it would have a series twice, or be too large.
    pub fn changed(self, change: &GroupChange, now_ms: i64) -> Result<Self, InvalidGroup> {
        Ok(match change {
            GroupChange::Replace(families) => {
                Self { families: families.clone(), pushed_ms: now_ms, deleted_ms: None, ..self }
            }
            GroupChange::Merge(pushed) => {
                Self { families: merge(self.families, pushed)?, pushed_ms: now_ms, deleted_ms: None, ..self }
            }
            GroupChange::Fail => Self { failed_ms: now_ms, deleted_ms: None, ..self },
            GroupChange::Delete => Self { labels: self.labels, deleted_ms: Some(now_ms), ..Self::default() },
        })
    }

    /// The times of the last pushes as series.
    pub fn times(&self) -> [(Labels, Value); 2] {
        [(PUSH_TIME, self.pushed_ms), (FAILURE_TIME, self.failed_ms)].map(|(name, time_ms)| {
            let labels = with_group(&Labels::from_pairs([(METRIC_NAME, name)]), &self.labels);
            (labels, Value::Float(time_ms as f64 / 1000.0))
        })
    }

    /// The series that are stored in every interval; none if it is deleted.
    pub fn series(&self) -> Vec<(Labels, Value)> {
        if self.deleted_ms.is_some() {
            return Vec::new();
        }
        self.families.iter().flat_map(|family| family.series.iter().cloned()).chain(self.times()).collect()
    }
}

/// The pushed families, and those with other names.
fn merge(mut families: Vec<PushedFamily>, pushed: &[PushedFamily]) -> Result<Vec<PushedFamily>, InvalidGroup> {
    let names: HashSet<&str> = pushed.iter().map(|family| family.name.as_str()).collect();
    families.retain(|family| !names.contains(family.name.as_str()));
    // Earlier releases have kept series such as `x_total` in the family `x`.
    for family in families.iter_mut().filter(|family| parts_of(family.metric_type).is_empty()) {
        family.series.retain(|(labels, _)| !names.contains(labels.metric()));
    }
    families.retain(|family| !family.series.is_empty());
    families.extend(pushed.iter().cloned());
    let mut seen = Seen::default();
    families.iter().flat_map(|family| &family.series).try_for_each(|(labels, _)| seen.add(labels))?;
    Ok(families)
}

/// The series of a group.
#[derive(Default)]
struct Seen {
    series: HashSet<Labels>,
    label_bytes: usize,
}

impl Seen {
    fn add(&mut self, labels: &Labels) -> Result<(), InvalidGroup> {
        self.label_bytes += labels.size_bytes();
        if self.label_bytes > MAX_LABEL_BYTES {
            return Err(InvalidGroup::TooLarge(self.series.len() + 1));
        }
        if !self.series.insert(labels.clone()) {
            return Err(InvalidGroup::RepeatedSeries(labels.clone()));
        }
        Ok(())
    }
}

/// Reads the path of a group behind `/metrics/`: `job/<job>{/<label>/<value>}`.
///
/// # Errors
/// What is wrong, in the words of Pushgateway.
pub fn read_group(path: &str) -> Result<GroupLabels, Refusal> {
    let mut components: Vec<&str> = path.split('/').collect();
    if let [_, _, ""] = components[..] {
        components.pop();
    }
    if !components.len().is_multiple_of(2) {
        return Err(Refusal::Invalid(format!("odd number of components in label string {}", quote(path))));
    }
    let mut labels = GroupLabels::new();
    for (at, &[name, value]) in components.as_chunks().0.iter().enumerate() {
        let plain = name.strip_suffix(BASE64).unwrap_or(name);
        if at == 0 && plain != "job" || !is_legacy_label_name(plain) || plain.starts_with("__") {
            return Err(Refusal::Invalid(format!("improper label name {}", quote(plain))));
        }
        let value = if plain == name { value.to_owned() } else { decode(plain, value)? };
        // The first job counts, and the last value of another label.
        if at == 0 || plain != "job" {
            labels.insert(plain.to_owned(), value);
        }
    }
    if labels["job"].is_empty() {
        return Err(Refusal::Invalid("job name is required".to_owned()));
    }
    Ok(labels)
}

fn decode(name: &str, value: &str) -> Result<String, Refusal> {
    let invalid =
        |why: String| Refusal::Invalid(format!("invalid base64 encoding for label {name}={}: {why}", quote(value)));
    let bytes = URL_SAFE_NO_PAD.decode(value.trim_end_matches('=')).map_err(|error| invalid(error.to_string()))?;
    String::from_utf8(bytes).map_err(|error| invalid(error.to_string()))
}

/// Charges the memory that [`read_pushed`] and storing its result will take. Each series gets the labels of its group, so a short page
/// can need a hundred megabytes.
///
/// # Errors
/// If the request needs too much memory, always or at the moment.
pub fn charge_pushed(
    page: &[u8],
    content_type: &str,
    group: &GroupLabels,
    memory: &mut RequestMemory,
) -> Result<(), Refusal> {
    // The parser reads a copy of a text page. Without room for that copy, the page is still measured, for the right refusal.
    memory.try_grow(page.len() as u64);
    let (format, page) = parsable(page, content_type);
    let mut parser = parser_of(&page, format);
    let group_bytes = with_group(&Labels::default(), group).size_bytes();
    let (mut label_bytes, mut other_bytes) = (0, 0);
    let mut declared_type = MetricType::Unknown;
    // What the previous series has in common with the others of its family, or of its histogram or summary.
    let mut previous = None;
    // `read_pushed` stops at too many bytes of labels and at a syntax error too, and reports them.
    while label_bytes <= MAX_LABEL_BYTES
        && let Ok(Some(item)) = parser.next()
    {
        match item {
            Item::Type { family, metric_type } => {
                (declared_type, previous) = (metric_type, None);
                other_bytes += FAMILY_BYTES + 2 * family.len();
            }
            Item::Help { family, help } => other_bytes += FAMILY_BYTES + 2 * (family.len() + help.len()),
            Item::Sample(sample) => {
                let labels = sample.series.labels();
                let series_bytes = labels.size_bytes() + group_bytes;
                label_bytes += series_bytes;
                other_bytes += SERIES_BYTES;
                if let Value::Histogram(histogram) = &sample.value {
                    other_bytes += histogram.size_bytes();
                }
                let (common, bytes_if_new) = match bound_label(declared_type) {
                    // Each histogram or summary may be completed by up to three series.
                    Some(bound) => (labels.without(&[METRIC_NAME, bound]), 3 * (SERIES_BYTES + 2 * series_bytes)),
                    None => (Labels::from_pairs([(METRIC_NAME, labels.metric())]), FAMILY_BYTES),
                };
                if previous.as_ref() != Some(&common) {
                    other_bytes += bytes_if_new;
                }
                previous = Some(common);
            }
            Item::Unit { .. } | Item::Comment(_) => {}
        }
    }
    // The labels are in memory once as series, and once encoded.
    memory.grow((2 * label_bytes + other_bytes) as u64)
}

/// The format of a push, and its page as the parser for scrapes takes it.
fn parsable<'a>(page: &'a [u8], content_type: &str) -> (Format, Cow<'a, [u8]>) {
    let is_protobuf = content_type.trim_start().to_ascii_lowercase().starts_with("application/vnd.google.protobuf");
    if is_protobuf { (Format::Protobuf, page.into()) } else { (Format::Text, strict(page).into()) }
}

fn parser_of(page: &[u8], format: Format) -> Parser<'_> {
    Parser::new(page, format, Options { keep_classic_histograms: true, ..Options::default() })
}

/// Reads pushed metrics, and gives them the labels of their group.
///
/// # Errors
/// What is wrong: nothing of the push is valid then.
pub fn read_pushed(page: &[u8], content_type: &str, group: &GroupLabels) -> Result<Vec<PushedFamily>, InvalidPush> {
    let (format, page) = parsable(page, content_type);
    let mut parser = parser_of(&page, format);
    let mut families = Families::default();
    let mut seen = Seen::default();
    while let Some(item) = parser.next().map_err(|error| InvalidPush::Syntax(error.to_string()))? {
        match item {
            Item::Type { family, metric_type } => families.named(&family).metric_type = metric_type,
            Item::Help { family, help } => families.named(&family).help = help.into_owned(),
            Item::Sample(sample) => {
                let metric = sample.series.metric().into_owned();
                if metric.is_empty() {
                    return Err(InvalidPush::Syntax(format!("{} has no metric name", sample.series.labels())));
                }
                if let Some(name) = sample.series.repeated_label() {
                    return Err(InvalidPush::Syntax(format!("{metric}: label {name} is repeated")));
                }
                if sample.timestamp.is_some() {
                    return Err(InvalidPush::Metrics(format!("pushed metrics must not have timestamps: {metric}")));
                }
                // The group has its own values for these.
                if [PUSH_TIME, FAILURE_TIME].contains(&metric.as_str()) {
                    continue;
                }
                sample.check_histogram().map_err(|error| InvalidPush::Metrics(format!("{metric}: {error}")))?;
                let family = families.of_sample(&metric);
                let labels = with_group(&with_usual_bound(sample.series.labels(), family.metric_type)?, group);
                seen.add(&labels)?;
                family.series.push((labels, sample.value));
            }
            Item::Unit { .. } | Item::Comment(_) => {}
        }
    }
    for family in families.all.iter_mut().filter(|family| !parts_of(family.metric_type).is_empty()) {
        complete(family, &mut seen)?;
    }
    Ok(families.all.into_iter().filter(|family| !family.series.is_empty()).collect())
}

/// The label in which the series of one histogram or summary differ.
fn bound_label(metric_type: MetricType) -> Option<&'static str> {
    match metric_type {
        MetricType::Histogram | MetricType::GaugeHistogram => Some(BUCKET_LABEL),
        MetricType::Summary => Some(QUANTILE_LABEL),
        _ => None,
    }
}

/// Writes the bound of a bucket or a quantile as a scrape does. The parser does that only directly after the type of the family.
fn with_usual_bound(labels: Labels, metric_type: MetricType) -> Result<Labels, InvalidPush> {
    let Some((name, text)) = bound_label(metric_type).and_then(|name| Some((name, labels.get(name)?))) else {
        return Ok(labels);
    };
    let invalid = |_| InvalidPush::Syntax(format!("{}: {name} is not a number: {}", labels.metric(), quote(text)));
    let usual = format_float_label(parse_float(text).map_err(invalid)?);
    Ok(LabelsBuilder::from(&labels).set(name, &usual).build())
}

/// Text as the parser for scrapes takes it. Pushgateway also takes indented lines, types in capitals, and comments that end early.
fn strict(page: &[u8]) -> Vec<u8> {
    let mut text = Vec::with_capacity(page.len() + 1);
    for line in stdx::without_byte_order_mark(page).split(|byte| *byte == b'\n') {
        let line = line.strip_suffix(b"\r").unwrap_or(line).trim_ascii_start();
        match line.strip_prefix(b"#").map(<[u8]>::trim_ascii) {
            Some(comment) => text.extend(strict_comment(comment)),
            None => text.extend_from_slice(line),
        }
        text.push(b'\n');
    }
    text
}

/// The line for a comment without its `#`; empty unless it has a help text or a type.
fn strict_comment(comment: &[u8]) -> Vec<u8> {
    let mut words = comment.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    match (words.next(), words.nth(1)) {
        (Some(b"HELP"), Some(_)) => [b"# ", comment].concat(),
        (Some(b"TYPE"), Some(_)) => {
            let (name, metric_type) = comment.split_at(comment.iter().rposition(u8::is_ascii_whitespace).unwrap_or(0));
            [b"# ", name.trim_ascii_end(), b" ", &metric_type[1..].to_ascii_lowercase()].concat()
        }
        _ => Vec::new(),
    }
}

/// Adds what classic histograms and summaries lack, as Pushgateway does: a sum and a count of 0, and a bucket for `+Inf` with the count.
fn complete(family: &mut PushedFamily, seen: &mut Seen) -> Result<(), InvalidGroup> {
    let [sum, count, bucket] = ["sum", "count", "bucket"].map(|part| format!("{}_{part}", family.name));
    let dropped: Vec<&str> = bound_label(family.metric_type).into_iter().chain([METRIC_NAME]).collect();
    let mut counts: BTreeMap<Labels, f64> = BTreeMap::new();
    for (labels, value) in &family.series {
        if let Value::Float(value) = value {
            *counts.entry(labels.without(&dropped)).or_default() += if labels.metric() == count { *value } else { 0.0 };
        }
    }
    for (common, total) in counts {
        let part = |name: &str| LabelsBuilder::from(&common).set(METRIC_NAME, name).build();
        let last = || (LabelsBuilder::from(part(&bucket)).set(BUCKET_LABEL, "+Inf").build(), total);
        let last = (family.metric_type != MetricType::Summary).then(last);
        for (labels, value) in [(part(&sum), 0.0), (part(&count), 0.0)].into_iter().chain(last) {
            if !seen.series.contains(&labels) {
                seen.add(&labels)?;
                family.series.push((labels, Value::Float(value)));
            }
        }
    }
    Ok(())
}

/// The labels of a series of a group.
fn with_group(labels: &Labels, group: &GroupLabels) -> Labels {
    let mut builder = LabelsBuilder::from(labels.clone());
    for (name, value) in group {
        builder.set(name, value);
    }
    builder.build()
}

/// The families of a push, in their order.
#[derive(Default)]
struct Families {
    all: Vec<PushedFamily>,
    positions: HashMap<String, usize>,
}

impl Families {
    /// The family with a name. It is added if there is none.
    fn named(&mut self, name: &str) -> &mut PushedFamily {
        let at = self.positions.get(name).copied().unwrap_or_else(|| {
            let metric_type = MetricType::Unknown;
            let help = String::new();
            self.positions.insert(name.to_owned(), self.all.len());
            self.all.push(PushedFamily { name: name.to_owned(), metric_type, help, series: Vec::new() });
            self.all.len() - 1
        });
        &mut self.all[at]
    }

    /// The family of a sample: the one with its name, or else the histogram or summary that it is a part of.
    fn of_sample(&mut self, metric: &str) -> &mut PushedFamily {
        let whole = metric.rsplit_once('_').filter(|(name, suffix)| {
            self.positions.get(*name).is_some_and(|at| parts_of(self.all[*at].metric_type).contains(suffix))
        });
        self.named(whole.filter(|_| !self.positions.contains_key(metric)).map_or(metric, |(name, _)| name))
    }
}

/// The endings of the names of the series that a metric of a type consists of.
fn parts_of(metric_type: MetricType) -> &'static [&'static str] {
    match metric_type {
        MetricType::Histogram | MetricType::GaugeHistogram => &["bucket", "sum", "count"],
        MetricType::Summary => &["sum", "count"],
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_name_groups() {
        let read = |path: &str| read_group(path).map(|labels| format!("{labels:?}"));
        assert_eq!(read("job/a/instance/b").unwrap(), r#"{"instance": "b", "job": "a"}"#);
        assert_eq!(read("job@base64/L3Zhci90bXA/x@base64/=").unwrap(), r#"{"job": "/var/tmp", "x": ""}"#);
        assert_eq!([read("job/a/"), read("job/a/job/b")].map(Result::unwrap), [r#"{"job": "a"}"#; 2]);
        for (path, fault) in [
            ("job", "odd number of components in label string \"job\""),
            ("job/a/b", "odd number of components"),
            ("x/a", "improper label name \"x\""),
            ("job/a/__x/b", "improper label name \"__x\""),
            ("job/a/b-c/d", "improper label name \"b-c\""),
            ("job/", "job name is required"),
            ("job@base64/!", "invalid base64 encoding for label job=\"!\""),
        ] {
            let error = read(path).unwrap_err().to_string();
            assert!(error.contains(fault), "{path}: {error}");
        }
    }

    #[test]
    fn pushed_metrics_have_the_labels_of_their_group() {
        let group = read_group("job/a/instance@base64/=").unwrap();
        let page = "# TYPE h histogram\n# HELP h Help.\nh_bucket{le=\"1\"} 2\nh_bucket{le=\"+Inf\"} 3\nh_sum 1\nh_count 3\n\
                    x{job=\"b\",instance=\"i\"} 1\nh_other 1\n";
        let families = read_pushed(page.as_bytes(), "text/plain", &group).unwrap();
        let shown: Vec<String> = families
            .iter()
            .map(|family| {
                let series: Vec<String> = family.series.iter().map(|(labels, _)| labels.to_string()).collect();
                format!("{} {} {}: {}", family.name, family.metric_type, family.help, series.join(" "))
            })
            .collect();
        assert_eq!(
            shown,
            [
                "h histogram Help.: h_bucket{job=\"a\", le=\"1.0\"} h_bucket{job=\"a\", le=\"+Inf\"} h_sum{job=\"a\"} h_count{job=\"a\"}",
                "x unknown : x{job=\"a\"}",
                "h_other unknown : h_other{job=\"a\"}",
            ]
        );
        for (page, fault) in [
            ("x 1 5\n", "pushed metrics must not have timestamps: x"),
            ("# TYPE h histogram\nh_bucket{le=\"x\"} 1\n", "h_bucket: le is not a number"),
            ("x{job=\"1\"} 1\nx{job=\"2\"} 1\n", "x{job=\"a\"} was collected before"),
            ("x{\n", "x{"),
        ] {
            let error = read_pushed(page.as_bytes(), "", &group).unwrap_err().to_string();
            assert!(error.contains(fault), "{page}: {error}");
        }
    }

    #[test]
    fn text_is_read_as_leniently_as_by_pushgateway() {
        let page = "\u{feff}  #TYPE h HISTOGRAM\r\n\th_bucket{le=\"1\"} 2\r\n  h_count 3\n   x {a=\"b\"} 1\n    ";
        let families = read_pushed(page.as_bytes(), "", &GroupLabels::new()).unwrap();
        let series: Vec<String> =
            families.iter().flat_map(|it| &it.series).map(|(labels, _)| labels.to_string()).collect();
        assert_eq!(series, ["h_bucket{le=\"1.0\"}", "h_count", "h_sum", "h_bucket{le=\"+Inf\"}", "x{a=\"b\"}"]);
    }

    #[test]
    fn a_post_replaces_only_the_families_with_its_names() {
        let labels = read_group("job/a").unwrap();
        let post = |group: PushedGroup, page: &str| {
            group.changed(&GroupChange::Merge(read_pushed(page.as_bytes(), "", &labels).unwrap()), 1)
        };
        let page = "# TYPE x gauge\nx 1\nx_total 1\nx_count 1\n# TYPE s summary\ns_sum 1\ns_count 1\ns_bucket 1\n";
        let group = post(post(PushedGroup::default(), page).unwrap(), "x 2\n# TYPE s summary\ns_count 2\n").unwrap();
        let metrics: Vec<String> = group.series().iter().map(|(labels, _)| labels.metric().to_owned()).collect();
        assert_eq!(metrics[..6], ["x_total", "x_count", "s_bucket", "x", "s_count", "s_sum"]);
        let error = post(group, "s_count 3\n").unwrap_err().to_string();
        assert!(error.ends_with("s_count{job=\"a\"} was collected before"), "{error}");
    }

    #[test]
    fn the_labels_of_the_group_count_for_each_series() {
        let labels = read_group(&format!("job/{}", "x".repeat(1 << 20))).unwrap();
        let page: String = (0..100).map(|number| format!("m{number} 1\n")).collect();
        let error = read_pushed(page.as_bytes(), "", &labels).unwrap_err().to_string();
        assert!(error.contains("may have 48 MiB") && error.contains("the first 48 series"), "{error}");
    }
}
