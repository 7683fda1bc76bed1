//! Reads OpenMetrics with timestamps, as `promtool tsdb create-blocks-from openmetrics` does, but in any order of samples.

use exposition::{Format, Item, Parser};
use foldhash::HashMap;
use model::{Labels, Sample, TimeRange};
use series::Samples;

use super::{LineError, Lines};
use crate::error::SourceError;
use crate::unit::{ReadError, Reader, Select};

const END: &[u8] = b"# EOF";
/// Lines are parsed in pages of this size.
const PAGE_BYTES: usize = if cfg!(test) { 50 } else { 1 << 20 };
/// This many bytes of samples and labels are collected by series, and then returned.
const COLLECTED_BYTES: usize = if cfg!(test) { 500 } else { 64 << 20 };

/// Reads a file in OpenMetrics.
pub(super) struct OpenMetrics {
    lines: Lines,
    plausible: TimeRange,
    /// The last `# TYPE`, with its number. Each page begins with it, because it decides how `le` and `quantile` are written.
    type_line: Option<(Vec<u8>, u64)>,
    has_ended: bool,
    collected: HashMap<Labels, Samples>,
    collected_bytes: usize,
    returned: std::collections::hash_map::IntoIter<Labels, Samples>,
}

impl OpenMetrics {
    pub(super) fn new(lines: Lines, plausible: TimeRange) -> Self {
        Self {
            lines,
            plausible,
            type_line: None,
            has_ended: false,
            collected: HashMap::default(),
            collected_bytes: 0,
            returned: Default::default(),
        }
    }

    /// The next lines as a page, and the number of each in the file.
    fn read_page(&mut self) -> Result<(Vec<u8>, Vec<u64>), SourceError> {
        let mut page = Vec::new();
        let mut numbers = Vec::new();
        if let Some((line, number)) = &self.type_line {
            page.extend(line.iter().chain(b"\n"));
            numbers.push(*number);
        }
        let full = page.len() + PAGE_BYTES;
        while page.len() < full {
            let Some(line) = self.lines.next()? else {
                self.parse(&[&page[..], END].concat(), &numbers)?;
                return Err(self.lines.error(self.lines.number(), LineError::NoEof));
            };
            if line == END {
                if self.lines.next()?.is_some() {
                    return Err(self.lines.error(self.lines.number(), LineError::AfterEof));
                }
                self.has_ended = true;
                break;
            }
            let type_line = line.starts_with(b"# TYPE ").then(|| line.to_vec());
            page.extend_from_slice(line);
            page.push(b'\n');
            numbers.push(self.lines.number());
            if let Some(line) = type_line {
                self.type_line = Some((line, self.lines.number()));
            }
        }
        page.extend_from_slice(END);
        Ok((page, numbers))
    }

    fn parse(&mut self, page: &[u8], numbers: &[u64]) -> Result<(), SourceError> {
        let error =
            |at: usize, reason| self.lines.error(numbers.get(at).copied().unwrap_or(self.lines.number()), reason);
        let mut parser = Parser::new(page, Format::OpenMetrics, exposition::Options::default());
        // Each line is one item.
        for at in 0.. {
            let sample =
                match parser.next().map_err(|invalid| error(invalid.line() - 1, LineError::OpenMetrics(invalid)))? {
                    Some(Item::Sample(sample)) => sample,
                    Some(_) => continue,
                    None => break,
                };
            let timestamp = sample.timestamp.ok_or_else(|| error(at, LineError::NoTimestamp))?;
            if !self.plausible.contains(timestamp) {
                return Err(error(at, LineError::NotSeconds { time_ms: timestamp.as_ms() }));
            }
            if let Some(name) = sample.series.repeated_label() {
                return Err(error(at, LineError::RepeatedLabel(name)));
            }
            let samples = self.collected.entry(sample.series.labels()).or_insert_with_key(|labels| {
                self.collected_bytes += labels.size_bytes() + size_of::<Samples>();
                Samples::new()
            });
            samples.push(&Sample { timestamp, value: sample.value }, 0);
            self.collected_bytes += 16;
        }
        Ok(())
    }
}

impl Reader for OpenMetrics {
    fn next(&mut self, select: &Select<'_>, samples: &mut Samples) -> Result<Option<Labels>, ReadError> {
        loop {
            if let Some((labels, own)) = self.returned.find_map(|(labels, own)| Some((select(labels)?, own))) {
                *samples = own;
                return Ok(Some(labels));
            }
            if self.has_ended {
                return Ok(None);
            }
            self.collected_bytes = 0;
            while !self.has_ended && self.collected_bytes < COLLECTED_BYTES {
                self.read_page().and_then(|(page, numbers)| self.parse(&page, &numbers)).map_err(ReadError::Failed)?;
            }
            self.returned = std::mem::take(&mut self.collected).into_iter();
        }
    }

    fn progress(&self) -> f64 {
        self.lines.progress()
    }
}
