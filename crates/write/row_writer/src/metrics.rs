//! Metrics of the delivery of scrapes.

use proto::entry::{Outcome, RecordAnswer};
use telemetry::{Counter, Family, Gauge, Registry};

use crate::shipment::Shipped;

/// One label with a constant value.
type FixedLabel = [(&'static str, &'static str); 1];

/// What shards have rejected of scrapes, and the state of the disk buffer. Writers of computed series count their own outcomes.
#[derive(Clone, Debug)]
pub struct DeliveryMetrics {
    /// Samples with the time of another sample of their series. A scraper adds those that it drops itself.
    pub duplicate_timestamp: Counter,
    /// Samples that are too old, or too far in the future. A scraper adds those that it drops itself.
    pub out_of_bounds: Counter,
    out_of_order: Counter,
    refused_series: Counter,
    pub(crate) disk_buffer_bytes: Gauge,
    disk_buffer_capacity_bytes: Gauge,
    dropped_by_disk_buffer: Family<FixedLabel, Counter>,
    pub(crate) damaged_buffer_files: Counter,
}

impl DeliveryMetrics {
    /// Registers the metrics, under the names of a scraper's.
    pub fn register(registry: &Registry) -> Self {
        let counter = |name, help| registry.register(name, help, Counter::default());
        let gauge = |name, help| registry.register(name, help, Gauge::default());
        Self {
            duplicate_timestamp: counter(
                "target_scrapes_sample_duplicate_timestamp",
                "Total number of samples rejected due to duplicate timestamps",
            ),
            out_of_order: counter(
                "target_scrapes_sample_out_of_order",
                "Total number of samples rejected because they are out of order",
            ),
            out_of_bounds: counter(
                "target_scrapes_sample_out_of_bounds",
                "Total number of samples rejected because their timestamp is too old or too far in the future",
            ),
            refused_series: counter("target_scrapes_refused_series", "Total number of series rejected by a shard"),
            disk_buffer_bytes: gauge("scraper_disk_buffer_bytes", "Size of the scrapes that are kept on disk"),
            disk_buffer_capacity_bytes: gauge(
                "scraper_disk_buffer_capacity_bytes",
                "Maximum size of the scrapes that are kept on disk; 0 without a disk buffer",
            ),
            dropped_by_disk_buffer: registry.register_family(
                "scraper_disk_buffer_dropped_samples",
                "Total number of samples that the disk buffer dropped, by reason: it was full, or writing failed",
                ["reason"],
                Family::default(),
            ),
            damaged_buffer_files: counter(
                "scraper_disk_buffer_damaged_files",
                "Total number of damaged files in the disk buffer, whose samples are lost",
            ),
        }
    }

    pub(crate) fn set_disk_buffer_capacity(&self, bytes: u64) {
        self.disk_buffer_capacity_bytes.set(i64::try_from(bytes).unwrap_or(i64::MAX));
    }

    /// Counts samples that the disk buffer could not keep.
    pub(crate) fn count_not_kept(&self, reason: &'static str, samples: u64) {
        self.dropped_by_disk_buffer.get_or_create(&[("reason", reason)]).inc_by(samples);
    }

    /// Counts what shards say of the parts of a scrape. Dropped samples are counted where they are dropped.
    pub(crate) fn count_answers(&self, shipped: &[Shipped]) {
        let answers = shipped.iter().filter_map(|shipped| shipped.delivery.as_ref()?.as_ref().ok());
        answers.for_each(|answer| self.count_answer(answer));
    }

    /// Counts what a shard says of a record.
    pub fn count_answer(&self, answer: &RecordAnswer) {
        self.out_of_order.inc_by(answer.out_of_order.into());
        self.duplicate_timestamp.inc_by(answer.duplicate_timestamp.into());
        self.out_of_bounds.inc_by(answer.too_old.into());
        // Ingesters count what the limits of tenants refuse.
        if answer.limit.is_empty() && answer.reason != record::WAITS_FOR_ROOM {
            self.refused_series.inc_by(answer.refused_series.into());
        }
        if answer.outcome() == Outcome::Malformed {
            tracing::error!(reason = answer.reason, "shard refused a row");
        }
    }
}
