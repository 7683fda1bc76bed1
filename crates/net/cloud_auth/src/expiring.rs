//! The cache for temporary credentials.

use std::time::Duration;

use stdx::{Clock, Instant};
use tokio::sync::Mutex;

use crate::AuthError;

/// A secret that is valid for a limited time.
pub(crate) struct Expiring<T> {
    pub(crate) secret: T,
    pub(crate) lifetime: Duration,
}

/// Keeps a secret for half of its lifetime, so that it does not expire during a series of requests.
pub(crate) struct Cache<T>(Mutex<Option<Cached<T>>>);

struct Cached<T> {
    value: Expiring<T>,
    requested: Instant,
}

impl<T: Clone> Cache<T> {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(None))
    }

    /// The cached secret, or the one that `renew` returns. Concurrent callers share one renewal.
    pub(crate) async fn get(
        &self,
        clock: &Clock,
        renew: impl Future<Output = Result<Expiring<T>, AuthError>>,
    ) -> Result<T, AuthError> {
        let mut cached = self.0.lock().await;
        let now = clock.now();
        if let Some(Cached { value, requested }) = &*cached
            && now - *requested < value.lifetime / 2
        {
            return Ok(value.secret.clone());
        }
        let value = renew.await?;
        Ok(cached.insert(Cached { value, requested: now }).value.secret.clone())
    }
}
