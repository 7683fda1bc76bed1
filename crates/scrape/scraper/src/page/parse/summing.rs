//! Decides which samples of a page are inputs of sums.

use exposition::Sample;
use model::{Labels, LabelsBuilder, QUANTILE_LABEL, Value};
use series_filter::{INSTANCE, Operation, SUMMED_VALUE};

use super::Reading;
use crate::page::cost::SUM_INPUT_BYTES;
use crate::page::sum_plan::{Planned, SumResult};
use crate::page::{Page, PageError};

const PROCESS_START: &str = "process_start_time_seconds";

impl Reading<'_> {
    pub(super) fn note_process_start(&mut self, sample: &Sample<'_>, labels: &Labels) {
        if let (Some(_), Value::Float(seconds)) = (self.filter, &sample.value)
            && labels.metric() == PROCESS_START
        {
            // A page that federates several processes is only as new as the oldest of them.
            let (known, start_ms) = (&mut self.sums.plan.process_start_ms, (seconds * 1000.0) as i64);
            *known = Some(known.map_or(start_ms, |known_ms| known_ms.min(start_ms)));
        }
    }

    /// The result into which a sample is combined; `None` if the sample is stored as it is.
    pub(super) fn result_of(&mut self, sample: &Sample<'_>, labels: &Labels) -> Option<SumResult> {
        let it = self.filter?;
        let Page { job, target, .. } = self.page;
        let mut entries = it.filter.sums_for(labels.borrowed(), &it.context(&target.tenant));
        let is_shared = entries.iter().any(|entry| entry.spans_targets());
        // An own result keeps the labels that tell its target from others, because each target has its own totals.
        let of_target = |name: &str| target.labels.get(name).or_else(|| job.external_labels.get(name));
        let is_removed = |name: &&String| {
            let value = labels.get(name);
            value.is_some() && ***name != *it.site_label && (is_shared || value != of_target(name))
        };
        entries.retain(|entry| entry.spans_targets() || entry.without.iter().any(|name| is_removed(&name)));
        let (first, metric) = (entries.first()?.id, labels.metric());
        let chosen = entries.iter().find_map(|entry| entry.operations.get(metric).copied());
        let operation = match (chosen, &sample.value) {
            (Some(Operation::Max | Operation::Min), Value::Histogram(_)) => {
                Err("has histograms, which have no maximum or minimum".to_owned())
            }
            (Some(operation), _) => Ok(operation),
            (None, _) => {
                let type_of = |family: &str| Some(self.parsed.families[*self.families.get(family)?].1.metric_type);
                // The type belongs to the name on the page, which relabelling may have changed.
                let (scraped, has_quantile) = (sample.series.labels(), labels.get(QUANTILE_LABEL).is_some());
                Operation::of_metric(scraped.metric(), has_quantile, type_of).map_err(|doubt| doubt.to_string())
            }
        };
        let operation = operation.inspect_err(|why| {
            let omission = || format!("entry {first} needs an operation for {metric}, which {why}");
            self.sums.plan.omission.get_or_insert_with(omission);
        });
        let operation = operation.ok()?;
        let mut result = LabelsBuilder::from(labels);
        for entry in entries {
            self.sums.count_for(entry.id);
            entry.without.iter().filter(is_removed).for_each(|name| _ = result.set(name, SUMMED_VALUE));
        }
        // With `honor_labels`, a series may lack `instance`. All shared results get the same one, so they must not differ in it.
        if is_shared {
            result.set(INSTANCE, SUMMED_VALUE);
        }
        Some(SumResult { labels: result.build(), operation, is_shared })
    }

    /// Makes a sample an input of a result.
    pub(super) fn add_input(
        &mut self,
        sample: &Sample<'_>,
        number: u32,
        labels: Labels,
        result: SumResult,
    ) -> Result<(), PageError> {
        self.check_histogram(number)?;
        sample.check_histogram().map_err(|error| PageError::Histogram(error.to_string()))?;
        self.parsed.cost.samples += SUM_INPUT_BYTES;
        if let Value::Histogram(histogram) = &sample.value {
            self.parsed.cost.samples += histogram.size_bytes();
        }
        match self.sums.add(number, &labels, result.clone(), self.earlier_sums.watched_after(&labels)) {
            Planned::NewResult => {
                self.parsed.counts.post_relabel += 1;
                self.parsed.cost.add_series(&result.labels);
                self.count_stored();
            }
            Planned::KnownResult => {}
            Planned::Duplicate => {
                self.parsed.counts.duplicates += 1;
                self.parsed.repeated.get_or_insert(labels);
            }
        }
        Ok(())
    }
}
