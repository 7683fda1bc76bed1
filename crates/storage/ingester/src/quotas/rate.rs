//! The rate limits of the tenants whose home shard this node leads.

use std::collections::BTreeMap;
use std::time::Duration;

use model::TenantId;
use parking_lot::Mutex;
use stdx::LeakyBucket;
use tenant_settings::Settings;
use tokio::time::Instant;

/// Without a burst size, a tenant may push the samples of this many seconds at once.
const BURST_SECONDS: f64 = 10.0;
/// The longest wait that is reported.
const LONGEST_WAIT: Duration = Duration::from_secs(3600);
/// Scraped samples beyond the burst count up to those of this many seconds, or to [`LEAST_DEBT`] if that is more. Scrapers deliver
/// the backlog of an outage at once, and the newest samples must not wait for as long again.
const DEBT_SECONDS: f64 = 60.0;
const LEAST_DEBT: f64 = 100_000.0;

/// For each tenant, how many samples it has sent above its rate.
#[derive(Default)]
pub(super) struct Rates(Mutex<BTreeMap<TenantId, LeakyBucket>>);

/// Samples for a rate limit.
#[derive(Clone, Copy)]
pub(crate) enum Samples {
    /// Pushed samples, which are refused while the tenant is above its rate.
    Pushed(u64),
    /// Scraped samples, which are stored already.
    Scraped(u64),
}

impl Rates {
    /// Counts samples, and returns how long the tenant has used its burst up. A push that is larger than the rest of the burst
    /// passes, and delays the next ones. So none waits forever.
    pub(super) fn take(&self, tenant: &TenantId, settings: &Settings, samples: Samples, now: Instant) -> Duration {
        let rate = settings.ingestion_rate;
        let mut all = self.0.lock();
        if rate <= 0.0 {
            all.remove(tenant);
            return Duration::ZERO;
        }
        let burst =
            if settings.ingestion_burst_size > 0 { settings.ingestion_burst_size as f64 } else { rate * BURST_SECONDS };
        let bucket = all.entry(tenant.clone()).or_insert(LeakyBucket::new(now));
        let excess = bucket.drain(rate, now);
        match samples {
            Samples::Scraped(count) => {
                let most = burst + LEAST_DEBT.max(rate * DEBT_SECONDS);
                bucket.add((count as f64).min(most - excess).max(0.0));
            }
            Samples::Pushed(count) if excess < burst => {
                bucket.add(count as f64);
                return Duration::ZERO;
            }
            Samples::Pushed(_) => {}
        }
        bucket.time_until(burst, rate).map_or(Duration::ZERO, |wait| wait.clamp(Duration::from_millis(1), LONGEST_WAIT))
    }

    /// Forgets the other tenants.
    pub(super) fn retain(&self, keep: impl Fn(&str) -> bool) {
        self.0.lock().retain(|tenant, _| keep(tenant.as_str()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backlog_of_large_requests_passes_at_the_rate() {
        let settings = Settings { ingestion_rate: 100.0, ingestion_burst_size: 500, ..Settings::default() };
        let rates = Rates::default();
        let tenant = TenantId::default();
        let start = stdx::Clock::system().now();
        let mut now = start;
        let mut passed = 0;
        while passed < 10 {
            let wait = rates.take(&tenant, &settings, Samples::Pushed(1000), now);
            passed += u32::from(wait.is_zero());
            now += wait;
        }
        assert_eq!((now - start).as_secs(), (9 * 1000 - 500) / 100);
        assert_eq!(rates.take(&TenantId::new("other").unwrap(), &settings, Samples::Pushed(1000), now), Duration::ZERO);
    }

    #[test]
    fn scraped_samples_delay_pushes_and_a_backlog_does_for_a_minute() {
        let settings = Settings { ingestion_rate: 10_000.0, ..Settings::default() };
        let rates = Rates::default();
        let tenant = TenantId::default();
        let now = stdx::Clock::system().now();
        let samples =
            [Samples::Scraped(90_000), Samples::Scraped(30_000), Samples::Pushed(1), Samples::Scraped(1 << 40)];
        assert_eq!(samples.map(|samples| rates.take(&tenant, &settings, samples, now).as_secs()), [0, 2, 2, 60]);
    }
}
