//! Reads a page by what is known of the last one.

use exposition::{Changes, Columns, Format, Lines, PageReader, Shape};
use model::Labels;
use ring::SiteLabel;
use row_writer::{NumberedExemplar, Numbers, TargetRows};
use series_filter::EntryId;

use super::cost::Cost;
use super::parse::{Parsed, parse};
use super::sum_plan::SumPlan;
use super::sums::Sums;
use super::{Counts, Page};
use crate::filters::TargetFilter;
use crate::job::Job;
use crate::memory::Charge;
use crate::status::Overrides;

/// The last valid page.
#[derive(Debug)]
pub(super) struct Known {
    pub(super) format: Format,
    pub(super) shape: Shape,
    /// Its counts, without added series.
    pub(super) counts: Counts,
    /// Duplicates are left out: such a line is stored as soon as it is the first of its series.
    pub(super) lines: Option<Lines>,
    /// One of the series that the page repeats.
    pub(super) repeated: Option<Labels>,
    /// The memory that the full parser would need for the page.
    pub(super) cost: Cost,
    /// The label that named sites when the page was read.
    site_label: SiteLabel,
    /// The filter of the tenant by which the page was read.
    filter: Option<TargetFilter>,
    /// The samples that this filter drops, each with the entry that does so.
    pub(super) dropped: Vec<(u32, EntryId)>,
    /// The samples that this filter adds up.
    pub(super) sums: SumPlan,
}

impl Known {
    /// `None` if pages like this one need the full parser.
    pub(super) fn of(
        page: Page<'_>,
        filter: Option<&TargetFilter>,
        site_label: &SiteLabel,
        parsed: &Parsed,
        reader: &mut PageReader,
    ) -> Option<Self> {
        // Only the parser assigns several samples to one series, and knows the type of each sample.
        if !parsed.several.is_empty() || page.job.synthesizes_starts {
            return None;
        }
        // The page is valid, because it was parsed before.
        let shape = reader.shape(page.body, page.format, page.target.options).ok()??;
        let lines = reader.lines(page.body, &shape).map(|lines| without(lines, &parsed.duplicates));
        Some(Self {
            format: page.format,
            shape,
            counts: parsed.counts,
            lines,
            repeated: parsed.repeated.clone(),
            cost: parsed.cost,
            site_label: site_label.clone(),
            filter: filter.cloned(),
            dropped: parsed.dropped.clone(),
            sums: parsed.sums.clone(),
        })
    }

    /// The memory that is kept between scrapes, in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        let of_filter = size_of_val(&self.dropped[..]) + self.sums.size_bytes();
        self.lines.as_ref().map_or(0, Lines::size_bytes) + of_filter
    }

    /// Parses the new lines of a page, and changes the series of `layouts` by them. Returns how many were added. `None`, without any
    /// change, if the page needs the full parser, which also reports all errors.
    pub(super) fn follow(
        &mut self,
        page: Page<'_>,
        changes: Changes,
        columns: Columns<'_>,
        layouts: &mut TargetRows,
        known_overrides: &mut Overrides,
        charge: &mut Charge,
    ) -> Option<u32> {
        let Changes { shape, lines, moved, new_samples, excerpt } = changes;
        let Parsed {
            mut series, mut duplicates, families, several, overrides, repeated, mut cost, dropped, sums, ..
        } = parse(Page { body: &excerpt, ..page }, self.filter.as_ref(), &self.site_label, &Sums::default(), charge)
            .ok()?;
        if !sums.is_empty() {
            return None;
        }
        let continued_count = (shape.sample_count() - new_samples.len()) as u64;
        cost.samples += (self.cost.samples as u64 * continued_count / self.shape.sample_count().max(1) as u64) as usize;
        charge.set_series(cost.in_parts(layouts.part_count() as usize)).ok()?;
        for number in series.iter_mut().map(|(_, number)| number).chain(&mut duplicates) {
            *number = new_samples[*number as usize];
        }
        let change = layouts.plan(&moved, &series)?;
        duplicates.extend(change.duplicates());
        let timestamps = numbers_of(columns, page.job).timestamps;
        let is_timed = |number: &u32| timestamps.get(*number as usize).is_some_and(Option::is_some);
        let stored = change.series_count();
        let exceeds_limit = (1..stored as u64).contains(&page.job.limits.samples);
        if !several.is_empty() || duplicates.iter().any(is_timed) || exceeds_limit {
            return None;
        }
        overrides.iter().for_each(|(metric, label)| known_overrides.add(metric, label));
        let continued = self.dropped.iter().filter_map(|(sample, entry)| Some((moved[*sample as usize]?, *entry)));
        self.dropped = continued.chain(dropped.iter().map(|(at, entry)| (new_samples[*at as usize], *entry))).collect();
        self.shape = shape;
        self.cost = cost;
        self.repeated = repeated.or_else(|| change.repeated_series().cloned());
        self.lines = Some(without(lines, &duplicates));
        self.counts = Counts {
            scraped: shape.sample_count() as u32,
            post_relabel: (stored + duplicates.len()) as u32,
            duplicates: duplicates.len() as u32,
            ..Counts::default()
        };
        Some(layouts.change_series(change, &families))
    }
}

fn without(mut lines: Lines, samples: &[u32]) -> Lines {
    samples.iter().for_each(|sample| lines.forget(*sample));
    lines
}

/// The values and timestamps of a skimmed page.
pub(super) fn numbers_of<'a>(columns: Columns<'a>, job: &Job) -> Numbers<'a> {
    let timestamps = if job.honor_timestamps { columns.timestamps() } else { &[] };
    Numbers { values: columns.values(), timestamps, ..Numbers::default() }
}

/// The valid exemplars of a skimmed page.
pub(super) fn exemplars_of(columns: Columns<'_>) -> Vec<NumberedExemplar> {
    let exemplars = columns.exemplars().filter(|(_, exemplar)| !exemplar.has_repeated_name());
    let exemplars = exemplars.map(|(sample, exemplar)| NumberedExemplar {
        sample: sample as u32,
        labels: exemplar.labels(),
        value: exemplar.value,
        timestamp: exemplar.timestamp,
    });
    exemplars.collect()
}
