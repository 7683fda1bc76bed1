//! Parses a page completely.

mod summing;

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use exposition::{Item, Parser, Sample};
use foldhash::fast::RandomState;
use model::{Histogram, Labels, Metadata, MetricType, Timestamp, Value};
use ring::SiteLabel;
use row_writer::{NumberedExemplar, Numbers, Several};
use series_filter::{EntryId, INSTANCE, Verdict};

use super::attach::{attach, overridden};
use super::cost::{Cost, DROPPED_SAMPLE_BYTES, TRACKED_SERIES_BYTES};
use super::sum_plan::{SumPlan, SumPlanner};
use super::sums::Sums;
use super::{Counts, Page, PageError, buckets};
use crate::filters::TargetFilter;
use crate::memory::Charge;
use crate::status::{Merging, Overrides};

/// The most buckets, spans and bounds of a histogram, in total: the limit of a shard.
pub(crate) const MAX_HISTOGRAM_CELLS: usize = 16_384;

/// A parsed page.
#[derive(Debug, Default)]
pub(super) struct Parsed {
    /// The series to store and the numbers of their first samples, in the order of the page, without duplicates.
    pub(super) series: Vec<(Labels, u32)>,
    /// The metadata of the page's metric families.
    pub(super) families: Vec<(Box<str>, Metadata)>,
    pub(super) counts: Counts,
    pub(super) overrides: Overrides,
    /// The samples that are dropped as duplicates.
    pub(super) duplicates: Vec<u32>,
    /// The series of the first of these samples.
    pub(super) repeated: Option<Labels>,
    pub(super) cost: Cost,
    /// The samples that get a synthetic start timestamp, ascending.
    pub(super) cumulative: Vec<u32>,
    pub(super) values: Vec<f64>,
    pub(super) timestamps: Vec<Option<Timestamp>>,
    pub(super) histograms: Vec<Option<Arc<Histogram>>>,
    pub(super) starts: Vec<Option<Timestamp>>,
    exemplars: Vec<NumberedExemplar>,
    /// Series with several samples, by the number of the first one.
    pub(super) several: BTreeMap<u32, Several>,
    /// The samples that the filter of the tenant drops, each with the entry that does so.
    pub(super) dropped: Vec<(u32, EntryId)>,
    /// The samples that the filter adds up. Their results are among `series`.
    pub(super) sums: SumPlan,
    /// The first series whose `instance` the relabelling of the tenant has changed.
    pub(super) merging: Option<Merging>,
}

impl Parsed {
    pub(super) fn numbers(&self) -> Numbers<'_> {
        Numbers {
            values: &self.values,
            timestamps: &self.timestamps,
            histograms: &self.histograms,
            starts: Some(&self.starts),
            exemplars: &self.exemplars,
            several: Some(&self.several),
            ..Numbers::default()
        }
    }

    fn push_numbers(&mut self, sample: &Sample<'_>, honor_timestamps: bool) {
        let number = self.values.len() as u32;
        let (value, histogram) = match &sample.value {
            Value::Float(value) => (*value, None),
            Value::Histogram(histogram) => (0.0, Some(histogram.clone())),
        };
        self.values.push(value);
        push_sparse(&mut self.timestamps, number, sample.timestamp.filter(|_| honor_timestamps));
        push_sparse(&mut self.starts, number, sample.start_timestamp);
        let is_histogram = histogram.is_some();
        push_sparse(&mut self.histograms, number, histogram);
        // Exemplars of a native histogram without a timestamp are dropped, because repeated ones can't be detected.
        let exemplars = sample.exemplars().filter(|exemplar| exemplar.timestamp.is_some() || !is_histogram);
        let exemplars = exemplars.filter(|exemplar| !exemplar.has_repeated_name());
        self.exemplars.extend(exemplars.map(|exemplar| NumberedExemplar {
            sample: number,
            labels: exemplar.labels(),
            value: exemplar.value,
            timestamp: exemplar.timestamp,
        }));
    }
}

/// Stores an item at an index of a list, which stays empty until the first item.
fn push_sparse<T: Clone>(list: &mut Vec<Option<T>>, number: u32, item: Option<T>) {
    if item.is_some() || !list.is_empty() {
        list.resize(number as usize, None);
        list.push(item);
    }
}

/// Parses a whole page, and charges the memory for that line by line.
///
/// # Errors
/// If the page is rejected. The counts are those up to the error.
pub(super) fn parse(
    page: Page<'_>,
    filter: Option<&TargetFilter>,
    site_label: &SiteLabel,
    earlier_sums: &Sums,
    charge: &mut Charge,
) -> Result<Parsed, (Counts, PageError)> {
    let mut reading = Reading {
        page,
        filter,
        site_label,
        earlier_sums,
        sums: SumPlanner::default(),
        parsed: Parsed::default(),
        families: HashMap::new(),
        last_family: None,
        exceeded: None,
        stored: 0,
        cells: 0,
    };
    let mut seen: HashMap<Labels, u32, RandomState> = HashMap::default();
    let mut parser = Parser::new(page.body, page.format, page.target.options);
    loop {
        let item = match parser.next() {
            Ok(Some(item)) => item,
            Ok(None) => break,
            Err(error) => return Err((reading.parsed.counts, error.into())),
        };
        let read = match item {
            Item::Sample(mut sample) => {
                if page.job.type_and_unit_labels {
                    sample.series.tell_type_and_unit();
                }
                reading.sample(&sample, &mut seen)
            }
            Item::Comment(text) => {
                reading.parsed.cost.add_comment(text.len());
                Ok(())
            }
            metadata => {
                reading.metadata(metadata);
                Ok(())
            }
        };
        if let Err(error) = read {
            return Err((reading.parsed.counts, error));
        }
        if let Err(error) = charge.set_series(reading.parsed.cost.total()) {
            let error = reading.exceeded.unwrap_or_else(|| error.with_metric_of_series(&reading.parsed.series).into());
            return Err((reading.parsed.counts, error));
        }
    }
    match reading.exceeded {
        None => Ok(reading.finish()),
        Some(error) => Err((reading.parsed.counts, error)),
    }
}

struct Reading<'a> {
    page: Page<'a>,
    filter: Option<&'a TargetFilter>,
    site_label: &'a SiteLabel,
    earlier_sums: &'a Sums,
    sums: SumPlanner,
    parsed: Parsed,
    /// Indices of families by name.
    families: HashMap<Box<str>, usize>,
    /// The index of the family that was described last.
    last_family: Option<usize>,
    /// The limit that was exceeded. The rest of the page is still parsed to report its size.
    exceeded: Option<PageError>,
    /// The number of samples that count for the sample limit.
    stored: u64,
    /// The buckets, spans and bounds of all histograms.
    cells: usize,
}

impl Reading<'_> {
    /// Adds a sample. `seen` has the number of each series' first sample.
    fn sample(&mut self, sample: &Sample<'_>, seen: &mut HashMap<Labels, u32, RandomState>) -> Result<(), PageError> {
        let Page { job, target, .. } = self.page;
        let number = self.parsed.values.len() as u32;
        self.parsed.counts.scraped += 1;
        if self.exceeded == Some(PageError::SampleLimit) {
            // Nothing of the page will be stored, so its other samples are only counted and take no memory.
            let labels = attach(&sample.series, job, target, self.site_label)?;
            self.parsed.counts.post_relabel += u32::from(labels.is_some_and(|labels| self.filtered(&labels).is_ok()));
            return Ok(());
        }
        self.parsed.cost.add_sample(sample);
        self.parsed.push_numbers(sample, job.honor_timestamps);
        let Some(labels) = attach(&sample.series, job, target, self.site_label)? else { return Ok(()) };
        self.note_process_start(sample, &labels);
        let labels = match self.filtered(&labels) {
            Ok(None) => labels,
            Ok(Some(changed)) => {
                self.note_relabelled(&labels, &changed);
                changed
            }
            Err(entry) => {
                self.parsed.dropped.push((number, entry));
                self.parsed.cost.samples += DROPPED_SAMPLE_BYTES;
                return Ok(());
            }
        };
        if let Some(result) = self.result_of(sample, &labels) {
            return self.add_input(sample, number, labels, result);
        }
        self.parsed.counts.post_relabel += 1;
        for (label, _) in overridden(&labels, job, target) {
            self.parsed.overrides.add(labels.metric(), label);
        }
        let first = match seen.entry(labels.clone()) {
            Entry::Occupied(entry) => Some(*entry.get()),
            Entry::Vacant(entry) => {
                entry.insert(number);
                self.parsed.cost.add_series(&labels);
                None
            }
        };
        if first.is_some() && (sample.timestamp.is_none() || !job.honor_timestamps) {
            self.parsed.counts.duplicates += 1;
            self.parsed.duplicates.push(number);
            self.parsed.repeated.get_or_insert(labels);
            return Ok(());
        }
        self.check_histogram(number)?;
        sample.check_histogram().map_err(|error| PageError::Histogram(error.to_string()))?;
        self.count_stored();
        if job.synthesizes_starts && sample.start_timestamp.is_none() && self.is_cumulative(labels.metric()) {
            self.parsed.cumulative.push(number);
            self.parsed.cost.samples += TRACKED_SERIES_BYTES;
        }
        match first {
            Some(first) => {
                self.parsed.cost.samples += TRACKED_SERIES_BYTES + labels.size_bytes();
                self.parsed.several.entry(first).or_insert_with(|| Several::new(labels)).push(number);
            }
            None => self.parsed.series.push((labels, number)),
        }
        Ok(())
    }

    /// Counts a sample for the sample limit.
    fn count_stored(&mut self) {
        self.stored += 1;
        if (1..self.stored).contains(&self.page.job.limits.samples) {
            // This error takes precedence over that of a single histogram.
            self.exceeded = Some(PageError::SampleLimit);
        }
    }

    /// The labels of a series, if the relabelling of its tenant changes them. The error is the entry that drops the series.
    fn filtered(&self, labels: &Labels) -> Result<Option<Labels>, EntryId> {
        let Some(it) = self.filter else { return Ok(None) };
        match it.filter.decide(labels.borrowed(), &it.context(&self.page.target.tenant)) {
            Verdict::Keep => Ok(None),
            Verdict::Relabel(labels) => Ok(Some(labels)),
            Verdict::Drop(entry) => Err(entry),
        }
    }

    /// Keeps an example of a series that other targets may write, too.
    fn note_relabelled(&mut self, before: &Labels, after: &Labels) {
        let is_first = self.parsed.merging.is_none() && before.get(INSTANCE) != after.get(INSTANCE);
        if let Some(it) = self.filter.filter(|_| is_first) {
            self.parsed.merging = Some(Merging::new(it.filter.relabelling(), before, after));
        }
    }

    fn finish(self) -> Parsed {
        let mut parsed = self.parsed;
        let (sums, repeated) = self.sums.finish(&mut parsed.series, parsed.values.len() as u32);
        for (labels, sample) in repeated {
            parsed.several.remove(&sample);
            parsed.counts.duplicates += 1;
            parsed.repeated.get_or_insert(labels);
        }
        Parsed { sums, ..parsed }
    }

    /// Whether a metric is of the present family, and only increases by the type of that.
    fn is_cumulative(&self, metric: &str) -> bool {
        let Some((family, metadata)) = self.last_family.map(|at| &self.parsed.families[at]) else { return false };
        let suffixes: &[&str] = match metadata.metric_type {
            MetricType::Counter => &["", "_total"],
            MetricType::Histogram => &["", "_bucket", "_count", "_sum"],
            MetricType::Summary => &["_count", "_sum"],
            _ => &[],
        };
        metric.strip_prefix(&**family).is_some_and(|suffix| suffixes.contains(&suffix))
    }

    /// Reduces the buckets of a histogram to the limits of the job, and rejects one that is too large for a shard.
    fn check_histogram(&mut self, number: u32) -> Result<(), PageError> {
        let job = self.page.job;
        let Some(Some(histogram)) = self.parsed.histograms.get_mut(number as usize) else { return Ok(()) };
        let finest = buckets::finest_schema(job.histograms.min_bucket_factor);
        let limit = job.limits.histogram_buckets;
        let count = (histogram.positive_buckets.len() + histogram.negative_buckets.len()) as u64;
        if histogram.schema > finest {
            buckets::coarsen(Arc::make_mut(histogram), finest);
        }
        if limit > 0 && count > limit && !buckets::limit(Arc::make_mut(histogram), limit) {
            self.exceeded.get_or_insert(PageError::BucketLimit);
        }
        self.cells += cells(histogram);
        if cells(histogram) > MAX_HISTOGRAM_CELLS || self.cells > chunk::histograms::MAX_CELLS {
            return Err(PageError::Histogram(format!("histograms with {} buckets are too large", self.cells)));
        }
        let checked = chunk::histograms::encode(&[&**histogram], &mut Vec::new());
        checked.map_err(|error| PageError::Histogram(error.to_string()))
    }

    fn metadata(&mut self, item: Item<'_>) {
        self.parsed.cost.add_metadata(match &item {
            Item::Type { family, .. } => family.len(),
            Item::Help { family, help: text } | Item::Unit { family, unit: text } => family.len() + text.len(),
            Item::Comment(_) | Item::Sample(_) => 0,
        });
        match item {
            Item::Type { family, metric_type } => self.family(&family).metric_type = metric_type,
            Item::Help { family, help } => self.family(&family).help = (*help).into(),
            Item::Unit { family, unit } => self.family(&family).unit = (*unit).into(),
            Item::Comment(_) | Item::Sample(_) => {}
        }
    }

    fn family(&mut self, name: &str) -> &mut Metadata {
        let families = &mut self.parsed.families;
        let at = match self.families.get(name) {
            Some(at) => *at,
            None => {
                families.push((name.into(), Metadata::default()));
                self.families.insert(name.into(), families.len() - 1);
                families.len() - 1
            }
        };
        self.last_family = Some(at);
        &mut families[at].1
    }
}

pub(crate) fn cells(histogram: &Histogram) -> usize {
    let spans = histogram.positive_spans.len() + histogram.negative_spans.len();
    let buckets = histogram.positive_buckets.len() + histogram.negative_buckets.len();
    spans + buckets + histogram.custom_values.len()
}
