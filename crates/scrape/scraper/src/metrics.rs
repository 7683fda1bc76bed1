//! Metrics of a scraper. Metrics that Prometheus also has are named alike.

use std::time::Duration;

use membership::LeaseEvent;
use model::format_duration;
use row_writer::DeliveryMetrics;
use stdx::Clock;
use telemetry::metrics::histogram::exponential_buckets;
use telemetry::{Counter, Family, FloatGauge, Gauge, Histogram, Registry, Summary, latency_histogram};

/// One label with a value from the configuration.
type Label = [(&'static str, String); 1];
/// One label with a constant value.
type FixedLabel = [(&'static str, &'static str); 1];

/// The metrics of a scraper.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    pub(crate) pools: Gauge,
    pool_targets: Family<Label, Gauge>,
    pool_owned_targets: Family<Label, Gauge>,
    pool_syncs: Family<Label, Counter>,
    sync_failed: Family<Label, Counter>,
    interval_length: Family<Label, Histogram>,
    interval_quantiles: Summary,
    sync_length: Summary,
    pub(crate) exceeded_target_limit: Counter,
    pub(crate) exceeded_label_limits: Counter,
    pub(crate) exceeded_body_size_limit: Counter,
    pub(crate) exceeded_memory_limit: Counter,
    pub(crate) exceeded_sample_limit: Counter,
    pub(crate) exceeded_bucket_limit: Counter,
    pub(crate) delivery: DeliveryMetrics,
    pub(crate) scrape_duration: Histogram,
    pages: Family<FixedLabel, Counter>,
    pub(crate) samples: Counter,
    pub(crate) missed_scrapes: Counter,
    pub(crate) withheld_failures: Counter,
    pub(crate) unapplied_entries: Counter,
    clock_offset_seconds: FloatGauge,
    lease_held: Gauge,
    membership_epoch: Gauge,
    stand_in_targets: Gauge,
    lease_renewals: Family<FixedLabel, Counter>,
}

fn interval_histogram() -> Histogram {
    // From a tenth of a second to nearly an hour.
    Histogram::new(exponential_buckets(0.1, 2.0, 16))
}

impl Metrics {
    pub(crate) fn register(registry: &Registry, clock: &Clock) -> Self {
        let counter = |name, help| registry.register(name, help, Counter::default());
        let gauge = |name, help| registry.register(name, help, Gauge::default());
        let of_jobs = |name, help| registry.register_family(name, help, ["scrape_job"], Family::default());
        let by_jobs = |name, help| registry.register_family(name, help, ["scrape_job"], Family::default());
        let by_kind = |name, help, label| registry.register_family(name, help, [label], Family::default());
        let by_interval = Family::new_with_constructor(interval_histogram as fn() -> Histogram);
        let summary = |name, help, label| registry.of_prometheus().register_summary(name, help, Some(label), clock);
        Self {
            interval_quantiles: summary(
                "target_interval_length_seconds",
                "Actual intervals between scrapes",
                "interval",
            ),
            sync_length: summary(
                "target_sync_length_seconds",
                "Time to apply the discovered targets of a scrape pool",
                "scrape_job",
            ),
            pools: gauge("target_scrape_pools", "Current number of scrape pools"),
            pool_targets: of_jobs(
                "target_scrape_pool_targets",
                "Current number of targets in this scrape pool, of all scrapers",
            ),
            pool_owned_targets: of_jobs(
                "target_scrape_pool_owned_targets",
                "Current number of targets in this scrape pool that this scraper owns",
            ),
            pool_syncs: by_jobs("target_scrape_pool_sync", "Total number of syncs that were executed on a scrape pool"),
            sync_failed: by_jobs("target_sync_failed", "Total number of target sync failures"),
            interval_length: registry.register_family(
                "target_interval_length_seconds",
                "Actual intervals between scrapes",
                ["interval"],
                by_interval,
            ),
            exceeded_target_limit: counter(
                "target_scrape_pool_exceeded_target_limit",
                "Total number of times scrape pools hit the target limit",
            ),
            exceeded_label_limits: counter(
                "target_scrape_pool_exceeded_label_limits",
                "Total number of scrapes that hit the label limits",
            ),
            exceeded_body_size_limit: counter(
                "target_scrapes_exceeded_body_size_limit",
                "Total number of scrapes that hit the body size limit",
            ),
            exceeded_memory_limit: counter(
                "target_scrapes_exceeded_memory_limit",
                "Total number of scrapes that failed because the scraper had no memory for their page and its series",
            ),
            exceeded_sample_limit: counter(
                "target_scrapes_exceeded_sample_limit",
                "Total number of scrapes that hit the sample limit",
            ),
            exceeded_bucket_limit: counter(
                "target_scrapes_exceeded_native_histogram_bucket_limit",
                "Total number of scrapes that hit the native histogram bucket limit",
            ),
            delivery: DeliveryMetrics::register(registry),
            scrape_duration: registry.register(
                "target_scrape_duration_seconds",
                "Time from the start of a scrape until its samples are being sent, in seconds",
                latency_histogram(),
            ),
            pages: by_kind("scraper_pages", "Total number of scrape responses, by how they were read", "how"),
            samples: counter("scraper_samples", "Total number of samples sent, including report samples such as up"),
            missed_scrapes: counter(
                "scraper_missed_scrapes",
                "Total number of scrapes missed because the previous scrape of the target took too long",
            ),
            withheld_failures: counter(
                "scraper_withheld_failures",
                "Total number of failed scrapes reported late, because the target's former owner may still succeed",
            ),
            unapplied_entries: counter(
                "scraper_scrapes_with_unapplied_entries",
                "Total number of scrapes with series that an entry of drop_series should have dropped or summed, and has not",
            ),
            clock_offset_seconds: registry.register(
                "scraper_clock_offset_seconds",
                "Wall clock of this scraper minus the cluster's time, in seconds",
                FloatGauge::default(),
            ),
            lease_held: gauge("scraper_lease_held", "Whether this scraper holds a lease and may scrape (1) or not (0)"),
            membership_epoch: gauge("scraper_membership_epoch", "Current version of the scraper membership"),
            stand_in_targets: gauge(
                "scraper_stand_in_targets",
                "Current number of targets scraped in place of their owner, which has not discovered them",
            ),
            lease_renewals: by_kind("scraper_lease_renewals", "Total number of lease renewals by result", "result"),
        }
    }

    pub(crate) fn count_sync(&self, job: &str, targets: usize, failed: usize) {
        let label = [("scrape_job", job.to_owned())];
        self.pool_targets.get_or_create(&label).set(targets as i64);
        self.pool_syncs.get_or_create(&label).inc();
        self.sync_failed.get_or_create(&label).inc_by(failed as u64);
    }

    pub(crate) fn observe_sync(&self, job: &str, length: Duration) {
        self.sync_length.observe(job, length);
    }

    pub(crate) fn set_owned(&self, job: &str, targets: usize) {
        self.pool_owned_targets.get_or_create(&[("scrape_job", job.to_owned())]).set(targets as i64);
    }

    pub(crate) fn forget_job(&self, job: &str) {
        let label = [("scrape_job", job.to_owned())];
        self.pool_targets.remove(&label);
        self.pool_owned_targets.remove(&label);
        self.pool_syncs.remove(&label);
        self.sync_failed.remove(&label);
        self.sync_length.remove(job);
    }

    pub(crate) fn observe_interval(&self, interval_ms: i64, length: Duration) {
        let interval = format_duration(interval_ms);
        self.interval_quantiles.observe(&interval, length);
        self.interval_length.get_or_create(&[("interval", interval)]).observe(length.as_secs_f64());
    }

    pub(crate) fn count_page(&self, how: &'static str) {
        self.pages.get_or_create(&[("how", how)]).inc();
    }

    pub(crate) fn observe_lease(&self, event: LeaseEvent) {
        match event {
            LeaseEvent::Renewed => self.count_renewal("renewed"),
            LeaseEvent::RenewalFailed => self.count_renewal("failed"),
            LeaseEvent::Held(is_held) => {
                self.lease_held.set(is_held.into());
            }
            LeaseEvent::Epoch(epoch) => {
                self.membership_epoch.set(epoch as i64);
            }
            LeaseEvent::ClockSkew(skew_ms) => {
                self.clock_offset_seconds.set(-skew_ms as f64 / 1000.0);
            }
            LeaseEvent::StandIn(targets) => {
                self.stand_in_targets.set(targets as i64);
            }
        }
    }

    fn count_renewal(&self, result: &'static str) {
        self.lease_renewals.get_or_create(&[("result", result)]).inc();
    }
}
