//! Whether the bucket answers the regular requests of meta's leader.

use std::time::Duration;

use bucket::BucketError;
use parking_lot::Mutex;
use stdx::{Clock, Instant, error_chain};

/// Longer than the pause between two requests, so that one failure is no outage.
const OUTAGE_AFTER: Duration = Duration::from_secs(15);

/// The requests of one kind since the last success.
#[derive(Default)]
pub(crate) struct Contact(Mutex<Option<Waiting>>);

struct Waiting {
    since: Instant,
    /// The text of the last failure; `None` while the first request runs.
    cause: Option<String>,
}

impl Contact {
    pub(crate) async fn observe<T>(
        &self,
        clock: &Clock,
        request: impl Future<Output = Result<T, BucketError>>,
    ) -> Result<T, BucketError> {
        let since = self.0.lock().get_or_insert(Waiting { since: clock.now(), cause: None }).since;
        let outcome = request.await;
        let waiting = outcome.as_ref().err().map(|error| Waiting { since, cause: Some(error_chain(error)) });
        let before = std::mem::replace(&mut *self.0.lock(), waiting);
        if outcome.is_ok() && before.is_some_and(|it| it.cause.is_some()) {
            tracing::info!("the bucket accepts the requests of its owner again");
        }
        outcome
    }

    /// For when no further requests are made.
    pub(crate) fn reset(&self) {
        *self.0.lock() = None;
    }

    /// A sentence about the outage, if there is one.
    pub(crate) fn outage(&self, now: Instant) -> Option<String> {
        let waiting = self.0.lock();
        let Waiting { cause, .. } = waiting.as_ref().filter(|it| now >= it.since + OUTAGE_AFTER)?;
        Some(format!("the leader of meta can't use the bucket: {}", cause.as_deref().unwrap_or("it does not answer")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_request_that_hangs_is_an_outage_until_one_succeeds() {
        let clock = Clock::system();
        let contact = Contact::default();
        for expected in [None, Some("the leader of meta can't use the bucket: it does not answer")] {
            clock.timeout(Duration::from_secs(10), contact.observe::<()>(&clock, std::future::pending())).await;
            assert_eq!(contact.outage(clock.now()).as_deref(), expected);
        }
        contact.observe(&clock, async { Ok(()) }).await.unwrap();
        assert_eq!(contact.outage(clock.now()), None);
    }
}
