//! A limit for the rate of requests.

use std::time::Duration;

use config::web::RateLimitSettings;
use parking_lot::Mutex;
use stdx::Clock;
use tokio::time::Instant;

/// A token bucket: a token is added after each interval, up to the burst, and a request takes one.
pub(crate) struct RateLimit {
    interval: Duration,
    burst: f64,
    /// The tokens, and when they were counted.
    tokens: Mutex<(f64, Instant)>,
    clock: Clock,
}

impl RateLimit {
    /// `None` without an interval.
    pub(crate) fn new(settings: &RateLimitSettings, clock: Clock) -> Option<Self> {
        let burst = settings.burst as f64;
        let tokens = Mutex::new((burst, clock.now()));
        (!settings.interval.is_zero()).then_some(Self { interval: settings.interval, burst, tokens, clock })
    }

    /// Whether a request may be served now.
    pub(crate) fn allows(&self) -> bool {
        let now = self.clock.now();
        let mut tokens = self.tokens.lock();
        let added = now.duration_since(tokens.1).as_secs_f64() / self.interval.as_secs_f64();
        let available = (tokens.0 + added).min(self.burst);
        let is_allowed = available >= 1.0;
        *tokens = (if is_allowed { available - 1.0 } else { available }, now);
        is_allowed
    }
}

#[cfg(test)]
mod tests {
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
