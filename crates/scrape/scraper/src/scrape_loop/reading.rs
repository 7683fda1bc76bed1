//! Converts the response of a scrape to rows.

use std::sync::Arc;
use std::time::Duration;

use distributor::PushedSeries;
use model::Timestamp;
use row_writer::{PartRow, Stamp};
use tokio::time::Instant;

use super::{ScrapeLoop, Settings, Shared};
use crate::fetch::{Fetched, ScrapeError, decode};
use crate::memory::Charge;
use crate::page::{Counts, Page, PageError, Pages, Report, Tools};
use crate::status::Health;

/// A body counts as much larger than the last one if it has twice its size and this many bytes more.
const BODY_GROWTH_BYTES: usize = 64 << 10;

/// The result of a scrape.
pub(super) struct Outcomes {
    pub(super) pages: Pages,
    pub(super) rows: Vec<PartRow>,
    pub(super) separate: Vec<PushedSeries>,
    pub(super) counts: Counts,
    pub(super) error: Option<ScrapeError>,
    pub(super) duration: Duration,
    pub(super) charge: Charge,
}

impl ScrapeLoop {
    /// Converts a fetched page to rows in a CPU pool, and updates the memory of the target. The result has the loop's `pages`.
    pub(super) async fn read(
        &mut self,
        settings: Arc<Settings>,
        fetched: Fetched,
        stamp: Stamp,
        start: Instant,
    ) -> Outcomes {
        let shared = self.shared.clone();
        let interval = settings.target.interval;
        let body_bytes = fetched.response.as_ref().map_or(0, |response| response.body.len());
        // When many pages explode at once, the pages of other targets must not queue behind them.
        let has_grown = body_bytes > 2 * self.last_body_bytes + BODY_GROWTH_BYTES;
        let own_pool = has_grown.then(|| self.shared.cpu.sibling("grown pages"));
        let pages = std::mem::take(&mut self.pages);
        let cpu = own_pool.as_ref().unwrap_or(&self.shared.cpu);
        let mut outcomes = cpu.run(move || shared.read(pages, &settings, fetched, stamp, start)).await;
        match &mut outcomes.error {
            None => {
                self.memory.note_success(&outcomes.charge, outcomes.pages.size_bytes() as u64);
                self.last_body_bytes = body_bytes;
            }
            Some(ScrapeError::Memory(error)) => {
                *error = self.memory.note_failure(&outcomes.charge, error.clone(), interval);
            }
            Some(_) => {}
        }
        outcomes
    }
}

impl Shared {
    /// Converts a fetched page to rows. CPU-bound.
    pub(super) fn read(
        &self,
        mut pages: Pages,
        settings: &Settings,
        fetched: Fetched,
        stamp: Stamp,
        start: Instant,
    ) -> Outcomes {
        let Settings { job, target, .. } = settings;
        let Fetched { response, mut charge } = fetched;
        pages.set_site_label(self.filters.site_label());
        pages.set_filter(self.filters.of_tenant(&target.tenant, Timestamp(stamp.wall_ms)));
        let taken = self.tools.lock().pop();
        let mut tools = taken.unwrap_or_else(|| Tools::new(self.seed));
        let mut duration = Duration::ZERO;
        let mut report = |counts, body_size, health| {
            duration = self.clock.now().duration_since(start);
            Report {
                health,
                duration_seconds: duration.as_secs_f64(),
                counts,
                timeout_seconds: target.timeout.as_secs_f64(),
                sample_limit: job.limits.samples,
                body_size,
            }
        };
        let mut buffer = std::mem::take(&mut tools.buffer);
        let body = response.as_ref().map_err(Clone::clone);
        let body = body.and_then(|response| decode(response, job, &mut buffer, &mut charge));
        let mut separate = Vec::new();
        let (rows, counts, error) = match body {
            Ok((body, Ok(format))) => {
                let size = body.len() as i64;
                let page = Page { body, format, job, target };
                let rows =
                    pages.rows(page, stamp, &mut tools, &mut charge, |counts, health| report(counts, size, health));
                separate = rows.separate;
                let error = rows.result.err().map(|error| match error {
                    PageError::Memory(error) => ScrapeError::Memory(error.with_metric_of_text(body)),
                    error => ScrapeError::Page(error),
                });
                (rows.parts, rows.counts, error)
            }
            Ok((body, Err(error))) => {
                let report = report(Counts::default(), body.len() as i64, Health::Down);
                (pages.empty_rows(job, target, &report, &mut tools), Counts::default(), Some(error.into()))
            }
            Err(error) => {
                let size = if matches!(error, ScrapeError::BodySize | ScrapeError::Memory(_)) { -1 } else { 0 };
                let report = report(Counts::default(), size, Health::Down);
                (pages.empty_rows(job, target, &report, &mut tools), Counts::default(), Some(error))
            }
        };
        tools.buffer = buffer;
        tools.release_large_buffers();
        self.tools.lock().push(tools);
        Outcomes { pages, rows, separate, counts, error, duration, charge }
    }

    pub(super) fn count_page(&self, pages: &Pages, rows: &[PartRow], separate: &[PushedSeries], has_failed: bool) {
        self.metrics.count_page(if has_failed { "failed" } else { pages.last_read_method() });
        let in_rows: u64 = rows.iter().map(|row| u64::from(row.samples)).sum();
        self.metrics.samples.inc_by(in_rows + separate.iter().map(|series| series.samples.len() as u64).sum::<u64>());
    }
}
