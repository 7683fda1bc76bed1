//! Finds the metric that makes a page too large, by a few samples of its lines or series.

use std::collections::BTreeMap;

use model::Labels;

use crate::memory::MemoryError;

/// How many lines or series are looked at.
const SAMPLES: usize = 256;
/// A metric is named if it has at least this fraction of them.
const LEAST_FRACTION: usize = 4;
/// The most bytes that are searched for the start of a line.
const LONGEST_LINE_BYTES: usize = 16 << 10;
/// Metrics with longer names are not named.
const LONGEST_NAME_BYTES: usize = 200;

impl MemoryError {
    /// Names the metric with the most text in a page, or in its beginning. A page that is not text leaves the error as it is.
    pub(crate) fn with_metric_of_text(self, page: &[u8]) -> Self {
        let names = (0..SAMPLES).filter_map(|index| name_of_next_line(&page[page.len() / SAMPLES * index..]));
        self.with_most_common(names)
    }

    /// Names the metric with the most series.
    pub(crate) fn with_metric_of_series(self, series: &[(Labels, u32)]) -> Self {
        let names = (0..SAMPLES).filter_map(|index| Some(series.get(series.len() * index / SAMPLES)?.0.metric()));
        self.with_most_common(names.filter(|name| name.len() <= LONGEST_NAME_BYTES))
    }

    fn with_most_common<'a>(mut self, names: impl Iterator<Item = &'a str>) -> Self {
        let mut counts = BTreeMap::<&str, usize>::new();
        names.for_each(|name| *counts.entry(name).or_default() += 1);
        if let Self::TooLarge { metric, .. } = &mut self
            && let Some((name, count)) = counts.into_iter().max_by_key(|(_, count)| *count)
            && count >= SAMPLES / LEAST_FRACTION
        {
            *metric = Some(name.to_owned());
        }
        self
    }
}

fn name_of_next_line(text: &[u8]) -> Option<&str> {
    let line = &text[text.iter().take(LONGEST_LINE_BYTES).position(|byte| *byte == b'\n')? + 1..];
    let is_of_name = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b':');
    let length = line.iter().take(LONGEST_NAME_BYTES + 1).position(|byte| !is_of_name(byte))?;
    if length == 0 || !matches!(line[length], b'{' | b' ') {
        return None;
    }
    std::str::from_utf8(&line[..length]).ok()
}
