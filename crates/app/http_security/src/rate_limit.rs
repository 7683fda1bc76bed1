//! A limit for the rate of requests.

use config::web::RateLimitSettings;
use parking_lot::Mutex;
use stdx::{Clock, LeakyBucket};

/// Allows a burst of requests, and then one request in each interval.
pub(crate) struct RateLimit {
    per_second: f64,
    burst: f64,
    requests: Mutex<LeakyBucket>,
    clock: Clock,
}

impl RateLimit {
    /// `None` without an interval.
    pub(crate) fn new(settings: &RateLimitSettings, clock: Clock) -> Option<Self> {
        (!settings.interval.is_zero()).then(|| Self {
            per_second: settings.interval.as_secs_f64().recip(),
            burst: settings.burst as f64,
            requests: Mutex::new(LeakyBucket::new(clock.now())),
            clock,
        })
    }

    /// Whether a request may be served now.
    pub(crate) fn allows(&self) -> bool {
        let mut requests = self.requests.lock();
        let is_allowed = requests.drain(self.per_second, self.clock.now()) + 1.0 <= self.burst;
        if is_allowed {
            requests.add(1.0);
        }
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_burst_is_allowed_and_then_one_request_in_each_interval() {
        let settings = RateLimitSettings { burst: 2, interval: Duration::from_secs(1) };
        let limit = RateLimit::new(&settings, Clock::system()).unwrap();
        assert_eq!([limit.allows(), limit.allows(), limit.allows()], [true, true, false]);
        tokio::time::advance(Duration::from_millis(1500)).await;
        assert_eq!([limit.allows(), limit.allows()], [true, false]);
        assert!(RateLimit::new(&RateLimitSettings::default(), Clock::system()).is_none());
    }
}
