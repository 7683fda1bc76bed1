//! Converts the scrape responses ("pages") of a target to rows of values.
//!
//! Apart from its numbers, a page seldom changes. The full parser reads it once: after relabelling and limits, that gives the
//! layout, which is the ordered series of the target, and the position of each series' value on the page. While the shape of
//! the page stays the same, only its numbers are read. When some lines change, only those are parsed.

mod attach;
mod buckets;
mod cost;
mod known;
mod parse;
mod report;
mod sum_plan;
mod sums;
mod synthesis;

use std::collections::BTreeMap;
use std::sync::Arc;

use distributor::PushedSeries;
use exposition::{Format, PageReader, ParseError};
use model::{Labels, Selector};
use ring::SiteLabel;
use row_writer::{KnownFamilies, Numbers, PartRow, ResultSeries, Scratch, Stamp, TargetRows};
use series_filter::EntryId;

pub(crate) use parse::{MAX_HISTOGRAM_CELLS, cells};
pub(crate) use report::Report;
pub(crate) use sums::{Share, Summed, combine, no_increase};

use crate::filters::{SeriesByEntry, TargetFilter, changed_series};
use crate::job::Job;
use crate::memory::{Charge, MemoryError};
use crate::status::{Health, Merging, Overrides};
use crate::target::Target;
use known::{Known, exemplars_of, numbers_of};
use parse::{Parsed, parse};
use report::report_series;
use sum_plan::SumPlan;
use sums::Sums;

/// The largest buffer that is kept for the next page. New memory costs about as much as filling it.
const KEPT_BUFFER_BYTES: usize = 4 << 20;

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
    #[error(transparent)]
    Memory(#[from] MemoryError),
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
    pub(crate) examples: Examples,
    synthesis: synthesis::Synthesis,
    /// The label by which the cluster names sites.
    site_label: SiteLabel,
    /// The filter of the target's tenant.
    pub(crate) filter: Option<TargetFilter>,
    /// How many series of the last valid page each entry of that filter has dropped or summed.
    pub(crate) filtered_series: SeriesByEntry,
    /// Why an entry leaves some series of the last valid page as they are.
    pub(crate) omission: Option<String>,
    /// A series of the last page that was parsed as a whole, which other targets may write, too.
    pub(crate) merging: Option<Merging>,
    sums: Sums,
    /// The memory of the metadata of the last valid page, in bytes.
    families_bytes: usize,
}

/// Series of the last page that messages about rejected samples name.
#[derive(Debug, Default)]
pub(crate) struct Examples {
    /// A series with a sample that was dropped as a duplicate.
    pub(crate) repeated: Option<Labels>,
    /// A series with a sample that was dropped because it is far in the future.
    pub(crate) in_future: Option<Labels>,
    /// The series with the oldest sample of a part. It is searched only for the parts that are keys of this map.
    pub(crate) oldest: BTreeMap<u32, Option<Labels>>,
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

    /// Frees the buffers that a large page has left, because no scrape is charged for them any more.
    pub(crate) fn release_large_buffers(&mut self) {
        if self.buffer.capacity() > KEPT_BUFFER_BYTES {
            self.buffer = Vec::new();
        }
        if self.reader.size_bytes() > KEPT_BUFFER_BYTES {
            self.reader.release_buffers();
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
    /// The state of a target that no scraper has had before its discovery at a time in ms.
    pub(crate) fn of_new_target(discovered_ms: i64) -> Self {
        Self { sums: Sums::of_new_target(discovered_ms), ..Self::default() }
    }

    /// Whether the last valid page had sums that are stored with the target's other series.
    pub(crate) fn has_own_sums(&self) -> bool {
        self.sums.has_own_results
    }

    /// Whether the last valid page had a share in sums over several targets.
    pub(crate) fn has_shared_sums(&self) -> bool {
        self.sums.has_shared_results
    }

    /// That share, unless it was taken before.
    pub(crate) fn take_share(&mut self) -> Option<Share> {
        self.sums.share.take()
    }

    /// Follows a change of the configuration, which may also have changed the labels of the report series.
    pub(crate) fn reconfigure(&mut self) {
        self.forget_shape();
        self.has_report_series = false;
        self.sums.note_new_settings(Selector::default());
    }

    /// Sets the label that names sites for the next page.
    pub(crate) fn set_site_label(&mut self, label: SiteLabel) {
        if self.site_label != label {
            self.site_label = label;
            self.reconfigure();
        }
    }

    /// Sets the filter for the next page.
    pub(crate) fn set_filter(&mut self, filter: Option<TargetFilter>) {
        let is_as_before = match (&filter, &self.filter) {
            (Some(new), Some(earlier)) => new.decides_like(earlier),
            (new, earlier) => new.is_none() && earlier.is_none(),
        };
        if !is_as_before {
            self.forget_shape();
            self.has_report_series = false;
            changed_series(self.filter.as_ref(), filter.as_ref())
                .for_each(|series| self.sums.note_new_settings(series));
        }
        self.filter = filter;
    }

    /// Makes the next page be parsed fully.
    pub(crate) fn forget_shape(&mut self) {
        self.known = None;
    }

    /// The memory that the target keeps between scrapes, in bytes.
    pub(crate) fn size_bytes(&self) -> usize {
        let of_lines = self.known.as_ref().map_or(0, Known::size_bytes) + self.sums.size_bytes();
        // The targets with the same metadata share one copy. The status of each target has another reference to the copy.
        let sharing_targets = (Arc::strong_count(self.layouts.families()) / 2).max(1);
        self.layouts.size_bytes() + of_lines + self.synthesis.size_bytes() + self.families_bytes / sharing_targets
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
        charge: &mut Charge,
        report: impl FnOnce(Counts, Health) -> Report,
    ) -> PageRows {
        if page.body.is_empty() {
            self.read_method = ReadMethod::Empty;
            self.sums.note_empty_page();
            // The counts of a filter are those of the last page that was parsed or changed.
            if !std::mem::take(&mut self.filtered_series).is_empty() {
                self.forget_shape();
            }
            let counts = Counts::default();
            let report = report(counts, Health::Up);
            let parts = self.empty_rows(page.job, page.target, &report, tools);
            return PageRows { parts, separate: Vec::new(), counts, result: Ok(()) };
        }
        let Tools { reader, scratch, families: known_families, .. } = tools;
        if let Some(counts) = self.skim(page, reader, known_families, charge) {
            self.examples.repeated = self.known.as_ref().and_then(|known| known.repeated.clone());
            let columns = reader.columns(page.body);
            let numbers = Numbers { exemplars: &exemplars_of(columns), ..numbers_of(columns, page.job) };
            let plan = self.known.as_ref().map(|known| &known.sums);
            let summed = plan.and_then(|plan| self.sums.add_up(plan, &numbers, stamp.tick_ms, page.target.interval));
            let numbers = summed.as_ref().map_or(numbers, |summed| summed.extend(numbers));
            return self.full_rows(page.job, numbers, counts, stamp, &report(counts, Health::Up), scratch);
        }
        match self.parse(page, charge) {
            Ok(mut parsed) => {
                self.read_method = ReadMethod::Parsed;
                self.synthesis.apply(&mut parsed, page.job, stamp.timestamp_ms);
                self.known = Known::of(page, self.filter.as_ref(), &self.site_label, &parsed, reader);
                self.filtered_series = series_by_entry(&parsed.dropped, &parsed.sums);
                self.overrides.clone_from(&parsed.overrides);
                self.omission.clone_from(&parsed.sums.omission);
                self.merging = parsed.merging.take();
                let series = &parsed.series;
                let families = &parsed.families;
                let added = self.layouts.set_series(ResultSeries {
                    series,
                    families,
                    report: &report_series(page.job, page.target, self.filter.as_ref()),
                });
                self.has_report_series = true;
                self.note_families();
                self.examples.repeated = parsed.repeated.take();
                self.layouts.share_families(known_families);
                let mut counts = Counts { added, ..parsed.counts };
                let numbers = parsed.numbers();
                let summed = self.sums.add_up(&parsed.sums, &numbers, stamp.tick_ms, page.target.interval);
                let numbers = summed.as_ref().map_or(numbers, |summed| summed.extend(numbers));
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

    /// Parses a whole page, and reserves the memory for its layouts.
    fn parse(&self, page: Page<'_>, charge: &mut Charge) -> Result<Parsed, (Counts, PageError)> {
        let parsed = parse(page, self.filter.as_ref(), &self.site_label, &self.sums, charge)?;
        match charge.set_series(parsed.cost.in_parts(self.layouts.parts_for(parsed.series.len()))) {
            Ok(()) => Ok(parsed),
            Err(error) => Err((parsed.counts, error.with_metric_of_series(&parsed.series).into())),
        }
    }

    fn note_families(&mut self) {
        let families = self.layouts.families();
        let texts = families.iter().map(|(name, metadata)| name.len() + metadata.help.len() + metadata.unit.len());
        self.families_bytes = size_of_val(&**families) + texts.sum::<usize>();
    }

    /// Reads the numbers of a page into `reader`, and follows changes of its series. `None` if it needs the full parser, which also
    /// reports a lack of memory.
    fn skim(
        &mut self,
        page: Page<'_>,
        reader: &mut PageReader,
        families: &mut KnownFamilies,
        charge: &mut Charge,
    ) -> Option<Counts> {
        let known =
            self.known.as_mut().filter(|known| known.format == page.format && self.layouts.has_placed_series())?;
        // Skimming needs less. But the usual size of a target must cover the full parser, which any of its pages may need.
        charge.set_series(known.cost.in_parts(self.layouts.part_count() as usize)).ok()?;
        // A page that has just changed is likely to do so again, and would then be read twice.
        if self.read_method == ReadMethod::Changed || reader.read(page.body, &known.shape).is_none() {
            let (changes, columns) = reader.read_changed(page.body, &known.shape, known.lines.as_ref()?)?;
            if changes.shape != known.shape {
                // A result depends on lines that have not changed, and on earlier pages. So only the full parser can plan sums.
                if !known.sums.is_empty() {
                    return None;
                }
                let added = known.follow(page, changes, columns, &mut self.layouts, &mut self.overrides, charge)?;
                let counts = Counts { added, ..known.counts };
                self.filtered_series = series_by_entry(&known.dropped, &known.sums);
                self.note_families();
                self.layouts.share_families(families);
                self.read_method = ReadMethod::Changed;
                return Some(counts);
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
        self.examples.repeated = None;
        self.examples.in_future = None;
        if !std::mem::replace(&mut self.has_report_series, true) {
            self.layouts.set_series(ResultSeries {
                report: &report_series(job, target, self.filter.as_ref()),
                ..ResultSeries::default()
            });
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
        self.examples.in_future =
            if counts.out_of_bounds > 0 { self.layouts.series_in_future(&numbers, stamp) } else { None };
        for (part, series) in &mut self.examples.oldest {
            *series = self.layouts.oldest_series(*part, &numbers, stamp);
        }
        PageRows { parts, separate: Vec::new(), counts, result: Ok(()) }
    }
}

fn series_by_entry(dropped: &[(u32, EntryId)], sums: &SumPlan) -> SeriesByEntry {
    let mut counts = sums.inputs_by_entry.clone();
    dropped.iter().for_each(|(_, entry)| *counts.entry(*entry).or_default() += 1);
    counts
}

#[cfg(test)]
mod tests;
