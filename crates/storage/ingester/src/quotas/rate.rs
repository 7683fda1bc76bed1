//! The rate limits of the tenants whose home shard this node leads.

use std::collections::BTreeMap;
use std::time::Duration;

use model::TenantId;
use parking_lot::Mutex;
use tenant_settings::Settings;
use tokio::time::Instant;

/// Without a burst size, a tenant may push the samples of this many seconds at once.
const BURST_SECONDS: f64 = 10.0;
/// The longest wait that is reported.
const LONGEST_WAIT: Duration = Duration::from_secs(3600);

/// For each tenant, how many samples it has pushed above its rate, and when.
#[derive(Default)]
pub(super) struct Rates(Mutex<BTreeMap<TenantId, (f64, Instant)>>);

impl Rates {
    /// Counts samples, unless the tenant has used its burst up: then it returns how long that lasts. A request that is larger than
    /// the rest of the burst passes, and delays the next ones. So none waits forever.
    pub(super) fn take(&self, tenant: &TenantId, settings: &Settings, samples: u64, now: Instant) -> Duration {
        let (rate, mut all) = (settings.ingestion_rate, self.0.lock());
        if rate <= 0.0 {
            all.remove(tenant);
            return Duration::ZERO;
        }
        let burst =
            if settings.ingestion_burst_size > 0 { settings.ingestion_burst_size as f64 } else { rate * BURST_SECONDS };
        let (excess, since) = all.entry(tenant.clone()).or_insert((0.0, now));
        *excess = (*excess - rate * now.duration_since(*since).as_secs_f64()).max(0.0);
        *since = now;
        if *excess >= burst {
            let wait = Duration::try_from_secs_f64((*excess - burst) / rate).unwrap_or(LONGEST_WAIT);
            return wait.clamp(Duration::from_millis(1), LONGEST_WAIT);
        }
        *excess += samples as f64;
        Duration::ZERO
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backlog_of_large_requests_passes_at_the_rate() {
        let settings = Settings { ingestion_rate: 100.0, ingestion_burst_size: 500, ..Settings::default() };
        let (rates, tenant, start) = (Rates::default(), TenantId::default(), stdx::Clock::system().now());
        let (mut now, mut passed) = (start, 0);
        while passed < 10 {
            let wait = rates.take(&tenant, &settings, 1000, now);
            passed += u32::from(wait.is_zero());
            now += wait;
        }
        assert_eq!((now - start).as_secs(), (9 * 1000 - 500) / 100);
        assert_eq!(rates.take(&TenantId::new("other").unwrap(), &settings, 1000, now), Duration::ZERO);
    }
}
