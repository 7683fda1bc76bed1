//! Converts the scrape responses ("pages") of a target to rows of values.
//!
//! Apart from its numbers, a page seldom changes. The full parser reads it once: after relabelling and limits, that gives the
//! layout, which is the ordered series of the target, and the position of each series' value on the page. While the shape of
//! the page stays the same, only its numbers are read. When some lines change, only those are parsed.

mod attach;
mod buckets;
mod known;
mod parse;
mod report;
mod synthesis;

use distributor::PushedSeries;
use exposition::{Format, PageReader, ParseError};
use model::Labels;
use row_writer::{KnownFamilies, Numbers, PartRow, ResultSeries, Scratch, Stamp, TargetRows};

pub(crate) use report::Report;

use crate::job::Job;
use crate::status::{Health, Overrides};
use crate::target::Target;
use known::{Known, exemplars_of, numbers_of};
use parse::parse;
use report::report_series;

/// The reader and the buffers for pages, which can be reused for other targets.
#[derive(Debug)]
pub(crate) struct Tools {
    reader: PageReader,
    scratch: Scratch,
    families: KnownFamilies,
    /// For decompressing a page.
    pub(crate) buffer: Vec<u8>,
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

/// How a page was read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum ReadMethod {
    #[default]
    Empty,
    /// Only its numbers.
    Skimmed,
    /// Its numbers and its new lines.
    Changed,
    Parsed,
}

/// The state of a target's pages.
#[derive(Debug, Default)]
pub(crate) struct Pages {
    known: Option<Known>,
    /// That of the last valid page.
    read_method: ReadMethod,
    /// Whether the layouts have the report series of the present configuration.
    has_report_series: bool,
    /// The layouts of the target's series. They have those of the last valid page.
    pub(crate) layouts: TargetRows,
    pub(crate) overrides: Overrides,
    synthesis: synthesis::Synthesis,
}

impl Tools {
    /// Tools with the same seed can use each other's shapes.
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            reader: PageReader::new(seed),
            scratch: Scratch::default(),
            families: KnownFamilies::default(),
            buffer: Vec::new(),
        }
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
    /// Follows a change of the configuration, which may also have changed the labels of the report series.
    pub(crate) fn reconfigure(&mut self) {
        self.forget_shape();
        self.has_report_series = false;
    }

    /// Makes the next page be parsed fully.
    pub(crate) fn forget_shape(&mut self) {
        self.known = None;
    }

    /// How the last valid page was read: the label value of a metric.
    pub(crate) fn last_read_method(&self) -> &'static str {
        match self.read_method {
            ReadMethod::Empty => "empty",
            ReadMethod::Skimmed => "skimmed",
            ReadMethod::Changed => "changed",
            ReadMethod::Parsed => "parsed",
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
            self.read_method = ReadMethod::Empty;
            let counts = Counts::default();
            let report = report(counts, Health::Up);
            let parts = self.empty_rows(page.job, page.target, &report, tools);
            return PageRows { parts, separate: Vec::new(), counts, result: Ok(()) };
        }
        let Tools { reader, scratch, families: known_families, .. } = tools;
        if let Some(counts) = self.skim(page, reader, known_families) {
            let columns = reader.columns(page.body);
            let numbers = Numbers { exemplars: &exemplars_of(columns), ..numbers_of(columns, page.job) };
            return self.full_rows(page.job, numbers, counts, stamp, &report(counts, Health::Up), scratch);
        }
        match parse(page) {
            Ok(mut parsed) => {
                self.read_method = ReadMethod::Parsed;
                self.synthesis.apply(&mut parsed, page.job, stamp.timestamp_ms);
                self.known = Known::of(page, &parsed, reader);
                self.overrides.clone_from(&parsed.overrides);
                let series = &parsed.series;
                let families = &parsed.families;
                let added = self.layouts.set_series(ResultSeries {
                    series,
                    families,
                    report: &report_series(page.job, page.target),
                });
                self.has_report_series = true;
                self.layouts.share_families(known_families);
                let mut counts = Counts { added, ..parsed.counts };
                let numbers = parsed.numbers();
                let (separate, out_of_bounds) = numbers.separate(stamp);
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

    /// Reads the numbers of a page into `reader`, and follows changes of its series. `None` if it needs the full parser.
    fn skim(&mut self, page: Page<'_>, reader: &mut PageReader, families: &mut KnownFamilies) -> Option<Counts> {
        let known =
            self.known.as_mut().filter(|known| known.format == page.format && self.layouts.has_placed_series())?;
        // A page that has just changed is likely to do so again, and would then be read twice.
        if self.read_method == ReadMethod::Changed || reader.read(page.body, &known.shape).is_none() {
            let (changes, columns) = reader.read_changed(page.body, &known.shape, known.lines.as_ref()?)?;
            if changes.shape != known.shape {
                let added = known.follow(page, changes, columns, &mut self.layouts, &mut self.overrides)?;
                self.layouts.share_families(families);
                self.read_method = ReadMethod::Changed;
                return Some(Counts { added, ..known.counts });
            }
        }
        self.read_method = ReadMethod::Skimmed;
        Some(known.counts)
    }

    /// The rows of a scrape that has only report series.
    pub(crate) fn empty_rows(
        &mut self,
        job: &Job,
        target: &Target,
        report: &Report,
        tools: &mut Tools,
    ) -> Vec<PartRow> {
        if !std::mem::replace(&mut self.has_report_series, true) {
            self.layouts.set_series(ResultSeries { report: &report_series(job, target), ..ResultSeries::default() });
        }
        self.layouts.report_rows(&report.values(), &mut tools.scratch)
    }

    fn full_rows(
        &mut self,
        job: &Job,
        numbers: Numbers<'_>,
        mut counts: Counts,
        stamp: Stamp,
        report: &Report,
        scratch: &mut Scratch,
    ) -> PageRows {
        let track_timestamps_staleness = job.track_timestamps_staleness;
        let numbers = Numbers {
            track_timestamps_staleness,
            out_of_order_ms: job.out_of_order_ms,
            start_use: job.start_use,
            report: &report.values(),
            ..numbers
        };
        let (parts, out_of_bounds) = self.layouts.rows(&numbers, stamp, scratch);
        counts.out_of_bounds += out_of_bounds;
        PageRows { parts, separate: Vec::new(), counts, result: Ok(()) }
    }
}

#[cfg(test)]
mod tests;
