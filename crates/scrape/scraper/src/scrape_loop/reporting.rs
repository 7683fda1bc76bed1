//! Shows the results of scrapes in the status of their target, and counts them.

use std::time::Duration;

use proto::entry::RecordAnswer;
use row_writer::Shipped;

use super::ScrapeLoop;
use crate::fetch::ScrapeError;
use crate::job::Job;
use crate::page::{Counts, PageError};
use crate::shared_sums::Member;
use crate::status::{FilteredSeries, Health, Rejecter, StoredRow, rejected_count};

/// The error of a target keeps this many bytes of its beginning, and as many of its end.
const KEPT_ERROR_BYTES: usize = 1024;

/// Shortens an error that quotes a huge line of a page. The end stays too, because the cause often follows the quotation.
fn without_middle(error: String) -> String {
    if error.len() <= 2 * KEPT_ERROR_BYTES {
        return error;
    }
    let start = error.floor_char_boundary(KEPT_ERROR_BYTES);
    let end = error.ceil_char_boundary(error.len() - KEPT_ERROR_BYTES);
    format!("{}[... {} bytes ...]{}", &error[..start], end - start, &error[end..])
}

impl ScrapeLoop {
    /// Notes a scrape that began at `wall_ms`.
    pub(super) fn report(
        &mut self,
        job: &Job,
        counts: &Counts,
        error: Option<&ScrapeError>,
        wall_ms: i64,
        duration: Duration,
    ) {
        let mut status = self.status.lock();
        status.health = if error.is_some() { Health::Down } else { Health::Up };
        status.last_error =
            error.map_or_else(String::new, |error| without_middle(stdx::without_url_secrets(&error.to_string())));
        status.lacks_memory = matches!(error, Some(ScrapeError::Memory(_)));
        status.last_scrape_ms = Some(wall_ms);
        status.last_duration = duration;
        status.has_samples = counts.post_relabel > 0;
        status.families = self.pages.layouts.families().clone();
        status.overrides.clone_from(&self.pages.overrides);
        let filter = self.pages.filter.as_ref().map(|it| &it.filter);
        // The counts of an earlier page stay while scrapes fail, but their entries may be gone.
        let described = self.pages.filtered_series.iter().filter_map(|(entry, count)| {
            Some(FilteredSeries { entry: *entry, description: filter?.describe(*entry)?, count: *count })
        });
        status.filtered_series = described.collect();
        match error {
            None => self.dropped_count.set(&self.pages.filtered_series),
            Some(_) => self.dropped_count.clear(),
        }
        let examples = &self.pages.examples;
        let is_relabelled = !job.metric_relabel_rules.is_empty();
        let of_tenant = filter.filter(|it| it.changes_labels()).map(|it| it.relabelling());
        status.rejected_samples.note_page(
            examples.repeated.as_ref(),
            examples.in_future.as_ref(),
            is_relabelled,
            of_tenant,
        );
        status.rejected_samples.set(Rejecter::SharedSums, self.sum_member.as_ref().and_then(Member::problem));
        status.merging = self.pages.merging.clone().filter(|_| error.is_none());
        status.unapplied_entry = self.shared.filters.fault().map(str::to_owned).or_else(|| self.pages.omission.clone());
        if error.is_none() && status.unapplied_entry.is_some() {
            self.shared.metrics.unapplied_entries.inc();
        }
        drop(status);
        let metrics = &self.shared.metrics;
        metrics.delivery.duplicate_timestamp.inc_by(counts.duplicates.into());
        metrics.delivery.out_of_bounds.inc_by(counts.out_of_bounds.into());
        match error {
            Some(ScrapeError::BodySize) => metrics.exceeded_body_size_limit.inc(),
            Some(ScrapeError::Memory(_)) => metrics.exceeded_memory_limit.inc(),
            Some(ScrapeError::Page(PageError::SampleLimit)) => metrics.exceeded_sample_limit.inc(),
            Some(ScrapeError::Page(PageError::BucketLimit)) => metrics.exceeded_bucket_limit.inc(),
            Some(ScrapeError::Page(PageError::LabelLimit(_))) => metrics.exceeded_label_limits.inc(),
            _ => return,
        };
    }

    /// Notes the answer to a row that its shard has stored.
    pub(super) fn note_stored(&mut self, shipped: &Shipped, answer: &RecordAnswer) {
        let Shipped { part, samples, stamp, .. } = *shipped;
        let oldest_by_part = &mut self.pages.examples.oldest;
        // A shard names no series if it rejects the whole row. The next page then supplies one.
        let oldest = if rejected_count(answer) > 0 && answer.rejected_series.is_empty() {
            oldest_by_part.entry(part).or_default().as_ref()
        } else {
            oldest_by_part.remove(&part);
            None
        };
        let row = StoredRow { part, samples, has_whole_layout: shipped.has_whole_layout() };
        let mut status = self.status.lock();
        status.note_stored(row, answer, oldest, self.shared.clock.wall_ms() - stamp.wall_ms);
        self.refused_count.set(status.refused_series.count());
    }
}
