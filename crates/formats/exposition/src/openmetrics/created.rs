//! Lines whose names end with `_created`, which hold the start timestamps of series.

use model::{BUCKET_LABEL, MetricType, QUANTILE_LABEL, Timestamp};

use super::{Exemplars, Reader, milliseconds};
use crate::entry::{Entry, SampleParts};

const SUFFIX: &[u8] = b"_created";

/// Start timestamps of series, found by looking ahead in the page.
///
/// As in Prometheus, the start timestamp of a series is on the next `_created` line before the next metadata line, if that line
/// has the same family and labels; it is kept for the following series with the same ones.
#[derive(Default)]
pub(super) struct StartTimes {
    /// The last series with a start timestamp.
    known: Option<StartTime>,
    ahead: Ahead,
    scratch: SampleParts,
}

/// A `_created` line.
#[derive(Clone)]
struct StartTime {
    key: Vec<u8>,
    time: Timestamp,
}

/// The next `_created` line, if any. It is the same for all lines before it, so that each line is read ahead once.
#[derive(Default)]
struct Ahead {
    /// The position in the page where the look-ahead ended.
    until: usize,
    found: Option<StartTime>,
}

impl StartTimes {
    /// The start timestamp of the series that `reader` has just read into `sample`.
    pub(super) fn of(&mut self, sample: &SampleParts, reader: &Reader<'_>) -> Option<Timestamp> {
        if !has_start_timestamp(reader.family.metric_type) {
            self.known = None;
            return None;
        }
        let name = sample.name.clone().unwrap_or_default();
        let family = name.start..name.start + reader.family.name_length;
        let family = reader.page().get(family).unwrap_or_default();
        let key = key(sample, reader, family);
        if self.known.as_ref().is_none_or(|known| known.key != key) {
            if self.ahead.until <= reader.lexer.cursor.at() {
                self.look_ahead(reader.clone());
            }
            self.known = self.ahead.found.clone().filter(|found| found.key == key);
        }
        self.known.as_ref().map(|known| known.time).filter(|time| *time != Timestamp(0))
    }

    fn look_ahead(&mut self, mut reader: Reader<'_>) {
        self.ahead.found = None;
        loop {
            let entry = reader.advance(&mut self.scratch, Exemplars::Skip);
            // From the start of this line, the next look-ahead finds what follows it.
            self.ahead.until = reader.lexer.cursor.at();
            if !matches!(entry, Ok(Some(Entry::Sample))) {
                return;
            }
            let name = self.scratch.name.clone().unwrap_or_default();
            if let Some(family) = reader.page()[name].strip_suffix(SUFFIX) {
                self.ahead.found = Some(StartTime {
                    key: key(&self.scratch, &reader, family),
                    time: milliseconds(self.scratch.value),
                });
                return;
            }
        }
    }
}

impl Reader<'_> {
    /// Whether the sample is a `_created` line.
    pub(super) fn is_start_time(&self, sample: &SampleParts) -> bool {
        let name = sample.name.clone().unwrap_or_default();
        has_start_timestamp(self.family.metric_type) && self.page()[name].ends_with(SUFFIX)
    }
}

fn has_start_timestamp(metric_type: MetricType) -> bool {
    matches!(metric_type, MetricType::Counter | MetricType::Summary | MetricType::Histogram)
}

/// The key that the lines of one series share: the labels except bucket and quantile, in the page's order, and the family's
/// name.
fn key(sample: &SampleParts, reader: &Reader<'_>, family: &[u8]) -> Vec<u8> {
    let page = reader.page();
    let left_out = match reader.family.metric_type {
        MetricType::Summary => QUANTILE_LABEL.as_bytes(),
        MetricType::Histogram => BUCKET_LABEL.as_bytes(),
        _ => b"",
    };
    let mut key = Vec::new();
    for label in &sample.labels {
        let name = &page[label.name.clone()];
        if name != left_out {
            key.extend_from_slice(name);
            key.extend_from_slice(&page[label.value.clone()]);
        }
    }
    key.extend_from_slice(family);
    key
}
