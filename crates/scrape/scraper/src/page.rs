//! Converts the scrape responses ("pages") of a target to rows of values.
//!
//! Apart from its numbers, a page seldom changes. The full parser reads it once: after relabelling and limits, that gives the
//! layout, which is the ordered series of the target, and the position of each series' value on the page. While the shape of
//! the page stays the same, only its numbers are read.

mod attach;
mod buckets;
mod definition;
mod handshake;
mod parse;
mod part;
mod report;
mod row;
mod several;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use distributor::PushedSeries;
use exposition::{Format, PageReader, ParseError, Shape};
use model::{Labels, Timestamp, Value};
use xxhash_rust::xxh3::Xxh3;

pub(crate) use definition::{Definition, LayoutState};
pub(crate) use handshake::{Exchange, Reply};
pub(crate) use part::Part;
pub(crate) use report::{Report, Stamp};
pub(crate) use row::{Extras, PartRow, RowStarts, Scratch};

use crate::job::Job;
use crate::status::{Families, Health};
use crate::target::Target;
use parse::{Parsed, parse};
use report::Beside;
use several::Several;

/// A part of a target with more series than this is split.
const MAX_PART_SERIES: usize = 8192;
/// Samples that are further in the future than this are dropped.
const MAX_AHEAD_MS: i64 = 10 * 60 * 1000;

/// The reader and the buffers for pages, which can be reused for other targets.
#[derive(Debug)]
pub(crate) struct Tools {
    reader: PageReader,
    scratch: row::Scratch,
}

/// The sample counts of a page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    /// On the page.
    pub(crate) scraped: u32,
    /// After relabelling.
    pub(crate) post_relabel: u32,
    /// Of series that were not on the last valid page.
    pub(crate) added: u32,
    /// Dropped because their series has a sample already, and they have no timestamp of their own.
    pub(crate) duplicates: u32,
    /// Dropped because they are far in the future.
    pub(crate) out_of_bounds: u32,
}

/// Why a page is rejected. The messages are those of Prometheus.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PageError {
    #[error("{0}")]
    Parse(#[from] ParseError),
    #[error("missing metric name (__name__ label)")]
    NoName,
    #[error("invalid metric name or label names: {0}")]
    InvalidNames(Labels),
    #[error("label name \"{0}\" is not unique: invalid sample")]
    RepeatedLabel(String),
    #[error("{0}")]
    LabelLimit(String),
    #[error("sample limit exceeded")]
    SampleLimit,
    #[error("histogram bucket limit exceeded")]
    BucketLimit,
    #[error("{0}")]
    Histogram(String),
}

/// The numeric data of a page, by sample number. Slices are empty if no sample has such data.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Numbers<'a> {
    /// Arbitrary for histograms.
    values: &'a [f64],
    timestamps: &'a [Option<Timestamp>],
    histograms: &'a [Option<Arc<model::Histogram>>],
    /// Start timestamps; `None`: as on the previous page, because skimming does not read them.
    starts: Option<&'a [Option<Timestamp>]>,
    exemplars: &'a [NumberedExemplar],
    /// Series with several samples, by the number of the first one.
    several: Option<&'a BTreeMap<u32, Several>>,
}

/// An exemplar and the number of its sample.
#[derive(Clone, Debug)]
struct NumberedExemplar {
    sample: u32,
    labels: Labels,
    value: f64,
    timestamp: Option<Timestamp>,
}

/// The data to store for a page.
#[derive(Debug)]
pub(crate) struct PageRows {
    /// One row for each part of the target.
    pub(crate) parts: Vec<PartRow>,
    /// Samples that do not fit into a row, which has only one for each series.
    pub(crate) separate: Vec<PushedSeries>,
    pub(crate) counts: Counts,
    pub(crate) result: Result<(), PageError>,
}

/// The state of a target's pages.
#[derive(Debug, Default)]
pub(crate) struct Pages {
    /// The shape of the last valid page, if pages with it can be skimmed.
    shape: Option<(Format, Shape)>,
    counts: Counts,
    /// Hashes of that page's series and their positions, and of its metric families.
    series_hash: u128,
    families_hash: u128,
    /// The metric families of the last page that had any metadata.
    families: Families,
    /// How the last page was read: the label value of a metric.
    read_method: &'static str,
    parts: Vec<Part>,
    /// The minimum number of parts, as reported by shards.
    known_parts: u32,
    /// Whether layouts have missing series that now belong to other parts, which only one row of each layout may have.
    has_missing_series: bool,
    most: MaxPartSeries,
}

/// The most series of a part, above which it is split.
#[derive(Clone, Copy, Debug)]
struct MaxPartSeries(usize);

impl Default for MaxPartSeries {
    fn default() -> Self {
        Self(MAX_PART_SERIES)
    }
}

impl Tools {
    /// Tools with the same seed can use each other's shapes.
    pub(crate) fn new(seed: u64) -> Self {
        Self { reader: PageReader::new(seed), scratch: row::Scratch::default() }
    }
}

/// A page, and how to read it.
#[derive(Clone, Copy)]
pub(crate) struct Page<'a> {
    pub(crate) body: &'a [u8],
    pub(crate) format: Format,
    pub(crate) job: &'a Job,
    pub(crate) target: &'a Target,
}

impl Pages {
    /// Limits the number of series of a part.
    #[cfg(test)]
    pub(crate) fn with_part_series(most: usize) -> Self {
        Self { most: MaxPartSeries(most), ..Self::default() }
    }

    /// Makes the next page be parsed fully, because the configuration or the parts have changed.
    pub(crate) fn forget_shape(&mut self) {
        self.shape = None;
    }

    /// The metric families of the last page that had any metadata.
    pub(crate) fn families(&self) -> &Families {
        &self.families
    }

    /// How the last valid page was read: the label value of a metric.
    pub(crate) fn last_read_method(&self) -> &'static str {
        self.read_method
    }

    /// The known number of parts of the target; 0 before the first scrape.
    pub(crate) fn part_count(&self) -> u32 {
        if self.parts.is_empty() { 0 } else { self.known_parts.max(self.parts.len() as u32) }
    }

    /// The series of the layouts: those of the last valid page, the report series, and possibly some of earlier pages.
    pub(crate) fn series(&self) -> Vec<Labels> {
        self.parts.iter().flat_map(Part::series).collect()
    }

    /// Whether all parts of a tick may be sent at once, because the tick can't have been stored in fewer parts.
    pub(crate) fn parts_are_confirmed(&self, tick_ms: i64) -> bool {
        let parts = self.parts.len();
        // The parts from which others were split off.
        self.parts[..parts / 2]
            .iter()
            .all(|part| part.reported_parts().is_some_and(|reported| reported.keeps(parts as u32, tick_ms)))
    }

    /// Updates the state with the reply to one part of a scrape.
    pub(crate) fn on_reply(&mut self, part: u32, reply: &Reply) {
        if let Some(part) = self.parts.get_mut(part as usize) {
            part.on_reply(reply);
        }
        self.known_parts = self.known_parts.max(reply.reported_parts.map_or(0, |reported| reported.parts));
        if self.known_parts as usize > self.parts.len() {
            // The series of the next page have to be assigned to parts again.
            self.forget_shape();
        }
    }

    /// The rows of a scrape, also if its page is empty or invalid. `report` is called after the page is read, and returns the
    /// values of the report series.
    pub(crate) fn rows(
        &mut self,
        page: Page<'_>,
        stamp: Stamp,
        tools: &mut Tools,
        report: impl FnOnce(Counts, Health) -> Report,
    ) -> PageRows {
        if page.body.is_empty() {
            self.read_method = "empty";
            let counts = Counts::default();
            let report = report(counts, Health::Up);
            let parts = self.empty_rows(page.job, page.target, &report, tools);
            return PageRows { parts, separate: Vec::new(), counts, result: Ok(()) };
        }
        let Tools { reader, scratch } = tools;
        if let Some((_, shape)) = self.shape.filter(|(format, _)| *format == page.format)
            && let Some(columns) = reader.read(page.body, &shape)
        {
            let exemplars = columns.exemplars().filter(|(_, exemplar)| !exemplar.has_repeated_name());
            let exemplars = exemplars.map(|(sample, exemplar)| NumberedExemplar {
                sample: sample as u32,
                labels: exemplar.labels(),
                value: exemplar.value,
                timestamp: exemplar.timestamp,
            });
            let exemplars: Vec<_> = exemplars.collect();
            let timestamps = if page.job.honor_timestamps { columns.timestamps() } else { &[] };
            let numbers = Numbers { values: columns.values(), timestamps, exemplars: &exemplars, ..Numbers::default() };
            self.read_method = "skimmed";
            let counts = self.counts;
            let report = report(counts, Health::Up);
            return self.full_rows(page.job, numbers, counts, stamp, &report, scratch);
        }
        match parse(page) {
            Ok(parsed) => {
                self.read_method = "parsed";
                // Only the parser assigns several samples to one series.
                self.shape = if parsed.several.is_empty() { shape_of(reader, page) } else { None };
                let mut counts = self.learn(Beside::Report(page.job, page.target), &parsed);
                let numbers = parsed.numbers();
                let (separate, out_of_bounds) = several::separate(&numbers, stamp);
                counts.out_of_bounds += out_of_bounds;
                let report = report(counts, Health::Up);
                let rows = self.full_rows(page.job, numbers, counts, stamp, &report, scratch);
                PageRows { separate, ..rows }
            }
            Err((counts, error)) => {
                let report = report(counts, Health::Down);
                let parts = self.empty_rows(page.job, page.target, &report, tools);
                PageRows { parts, separate: Vec::new(), counts, result: Err(error) }
            }
        }
    }

    /// The rows of a scrape that has only report series.
    pub(crate) fn empty_rows(
        &mut self,
        job: &Job,
        target: &Target,
        report: &Report,
        tools: &mut Tools,
    ) -> Vec<PartRow> {
        if self.parts.is_empty() {
            self.place(Beside::Report(job, target), &Parsed::default());
        }
        self.parts.iter_mut().map(|part| part.empty_row(report, &mut tools.scratch)).collect()
    }

    /// The rows of computed series, whose histograms are valid.
    pub(crate) fn computed_rows(
        &mut self,
        series: Vec<(Labels, Value)>,
        stamp: Stamp,
        scratch: &mut Scratch,
    ) -> Vec<PartRow> {
        let parsed = Parsed::computed(series);
        self.learn(Beside::Nothing, &parsed);
        let (numbers, report) = (parsed.numbers(), Report::default());
        self.parts.iter_mut().map(|part| part.full_row(&numbers, &report, stamp, false, scratch).0).collect()
    }

    fn full_rows(
        &mut self,
        job: &Job,
        numbers: Numbers<'_>,
        mut counts: Counts,
        stamp: Stamp,
        report: &Report,
        scratch: &mut row::Scratch,
    ) -> PageRows {
        let track = job.track_timestamps_staleness;
        let mut parts = Vec::with_capacity(self.parts.len());
        for part in &mut self.parts {
            let (row, out_of_bounds) = part.full_row(&numbers, report, stamp, track, scratch);
            counts.out_of_bounds += out_of_bounds;
            parts.push(row);
        }
        PageRows { parts, separate: Vec::new(), counts, result: Ok(()) }
    }

    /// Updates series and metadata from a parsed page.
    fn learn(&mut self, beside: Beside<'_>, parsed: &Parsed) -> Counts {
        let hash = series_hash(beside, parsed);
        // Pages that can't be skimmed mostly have the same series as before, too.
        let is_placed = !self.parts.is_empty() && !self.has_grown() && !self.has_missing_series;
        let is_as_before = hash == self.series_hash && is_placed;
        let added = if is_as_before { 0 } else { self.place(beside, parsed) };
        self.series_hash = hash;
        self.counts = Counts { added: 0, ..parsed.counts };
        Counts { added, ..self.counts }
    }

    fn has_grown(&self) -> bool {
        self.parts.len() < self.known_parts as usize
    }

    /// Assigns each series to a part and a slot. Returns how many were not on the last page.
    fn place(&mut self, beside: Beside<'_>, parsed: &Parsed) -> u32 {
        let report = beside.series();
        let count = parsed.series.len() + report.len();
        let old_parts = self.parts.len();
        let mut parts = old_parts.max(self.known_parts as usize).max(1);
        while count > parts * self.most.0 {
            parts *= 2;
        }
        let was_split = old_parts > 0 && parts > old_parts;
        let had_missing_series = std::mem::take(&mut self.has_missing_series);
        let last: Vec<Vec<Labels>> =
            if was_split { self.parts.iter().map(Part::on_page).collect() } else { Vec::new() };
        // If shards reported the split, another scraper has already written the staleness markers for it.
        let is_first = !self.has_grown();
        self.parts.resize_with(parts, Part::default);
        let families_hash = definition::families_hash(&parsed.families);
        let has_new_families = families_hash != self.families_hash && !parsed.series.is_empty();
        if has_new_families {
            self.families_hash = families_hash;
            self.families = parsed.families.as_slice().into();
        }
        let mut placed: Vec<part::Placing<'_>> =
            vec![part::Placing { is_exact: was_split || had_missing_series, ..part::Placing::default() }; parts];
        for (labels, sample) in &parsed.series {
            placed[ring::part_of(labels, parts as u32) as usize].page.push((labels, *sample));
        }
        for (series, labels) in &report {
            placed[ring::part_of(labels, parts as u32) as usize].report.push((labels, *series));
        }
        let now: HashSet<&Labels> =
            if was_split { parsed.series.iter().map(|(labels, _)| labels).collect() } else { HashSet::new() };
        for (placing, last) in placed.iter_mut().zip(&last).filter(|_| is_first) {
            placing.gone = last.iter().filter(|labels| !now.contains(labels)).collect();
            self.has_missing_series |= !placing.gone.is_empty();
        }
        if self.has_missing_series {
            self.forget_shape();
        }
        let families = &parsed.families;
        let placing = self.parts.iter_mut().zip(placed);
        let added = placing.map(|(part, placing)| part.place(&placing, families, has_new_families)).sum();
        if was_split {
            // Series that moved to another part are not new.
            let before: HashSet<&Labels> = last.iter().flatten().collect();
            return parsed.series.iter().filter(|(labels, _)| !before.contains(labels)).count() as u32;
        }
        added
    }
}

/// The shape of a page, if pages with it can be skimmed.
fn shape_of(reader: &mut PageReader, page: Page<'_>) -> Option<(Format, Shape)> {
    // The page is valid, because it was parsed before.
    let shape = reader.shape(page.body, page.format, page.target.options).ok().flatten();
    shape.map(|shape| (page.format, shape))
}

/// A hash of everything that the slots of a target depend on.
fn series_hash(beside: Beside<'_>, parsed: &Parsed) -> u128 {
    let mut hash = Xxh3::new();
    hash.update(&[u8::from(beside.has_extra())]);
    hash.update(&definition::families_hash(&parsed.families).to_le_bytes());
    for (labels, sample) in &parsed.series {
        hash.update(&sample.to_le_bytes());
        hash.update(&(labels.size_bytes() as u64).to_le_bytes());
        hash.update(labels.canonical_bytes());
    }
    hash.digest128()
}

/// The value of a float sample; 0 for a histogram.
fn float_of(value: &Value) -> f64 {
    match value {
        Value::Float(value) => *value,
        Value::Histogram(_) => 0.0,
    }
}

#[cfg(test)]
mod tests;
