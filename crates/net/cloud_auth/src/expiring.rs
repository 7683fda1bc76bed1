//! The cache for temporary credentials.

use std::time::Duration;

use stdx::{Clock, Instant};
use tokio::sync::Mutex;

use crate::AuthError;

/// How long an early renewal may delay requests, and the pause after one has failed.
const EARLY_LIMIT: Duration = Duration::from_secs(3);
const EARLY_PAUSE: Duration = Duration::from_secs(30);
/// A secret is not used for the last part of its lifetime, so that it does not expire in a request.
const UNUSED_PART: u32 = 20;
/// Keeps the times of a secret within the range of the clock.
const LONGEST_LIFETIME: Duration = Duration::from_secs(365 * 86_400);

/// A secret that is valid for a limited time.
pub(crate) struct Expiring<T> {
    pub(crate) secret: T,
    pub(crate) lifetime: Duration,
}

/// Keeps a secret for half of its lifetime, so that it does not expire during a series of requests.
pub(crate) struct Cache<T>(Mutex<Option<Cached<T>>>);

struct Cached<T> {
    secret: T,
    renew_at: Instant,
    usable_until: Instant,
}

impl<T: Clone> Cache<T> {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(None))
    }

    /// The cached secret, or the one that `renew` returns. Concurrent callers share one renewal. If that fails, the
    /// cached one is used while it is valid.
    pub(crate) async fn get(
        &self,
        clock: &Clock,
        renew: impl Future<Output = Result<Expiring<T>, AuthError>>,
    ) -> Result<T, AuthError> {
        let mut cached = self.0.lock().await;
        let now = clock.now();
        let value = match cached.as_mut().filter(|known| now < known.usable_until) {
            None => renew.await?,
            Some(known) if now < known.renew_at => return Ok(known.secret.clone()),
            Some(known) => match clock.timeout(EARLY_LIMIT, renew).await {
                Some(Ok(value)) => value,
                failed => {
                    let error = failed
                        .and_then(Result::err)
                        .map_or_else(|| "no answer".to_owned(), |error| stdx::error_chain(&error));
                    tracing::warn!(error, "can't renew cloud credentials early; using the present ones");
                    known.renew_at = clock.now() + EARLY_PAUSE;
                    return Ok(known.secret.clone());
                }
            },
        };
        let Expiring { secret, lifetime } = value;
        let lifetime = lifetime.min(LONGEST_LIFETIME);
        *cached = Some(Cached {
            secret: secret.clone(),
            renew_at: now + lifetime / 2,
            usable_until: now + (lifetime - lifetime / UNUSED_PART),
        });
        Ok(secret)
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_valid_secret_outlasts_failed_renewals() {
        let (clock, cache) = (Clock::system(), Cache::new());
        let minutes = |count: u64| Duration::from_secs(60 * count);
        let new = |secret| ready(Ok(Expiring { secret, lifetime: minutes(60) }));
        let failing = || ready(Err(AuthError::NoRegion));
        assert_eq!(cache.get(&clock, new(1)).await.unwrap(), 1);
        clock.sleep(minutes(31)).await;
        assert_eq!(cache.get(&clock, failing()).await.unwrap(), 1);
        assert_eq!(cache.get(&clock, new(2)).await.unwrap(), 1, "the next attempt waits");
        clock.sleep(minutes(1)).await;
        assert_eq!(cache.get(&clock, pending()).await.unwrap(), 1);
        clock.sleep(minutes(1)).await;
        assert_eq!(cache.get(&clock, new(2)).await.unwrap(), 2);
        clock.sleep(minutes(58)).await;
        cache.get(&clock, failing()).await.unwrap_err();
    }
}
