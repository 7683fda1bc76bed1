//! Lets one scraper of a ring poll a cloud for all, so that the requests do not grow with the ring.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use stdx::Instant;

use crate::group::TargetGroup;

/// How long after the next poll was due its result is asked for.
pub(crate) const MARGIN: Duration = Duration::from_secs(1);
/// For how many intervals a poll is offered while the next ones fail. After that the fault may be that of this scraper alone.
const FAILING_INTERVALS: u32 = 10;

/// The result of a poll.
#[derive(Clone, Debug)]
pub struct Polled {
    /// All groups of the mechanism.
    pub groups: Vec<TargetGroup>,
    /// How long ago the poll has ended.
    pub age: Duration,
}

/// Asks the scraper that polls for the ring about a mechanism, by its key. `None` if that is this one, or it has no result.
pub type AskPoller = Arc<dyn Fn(u64) -> BoxFuture<'static, Option<Polled>> + Send + Sync>;

/// The polls of this process, and the way to those of its ring. Cheap to clone. The default shares nothing.
#[derive(Clone, Default)]
pub struct Sharing {
    own: Arc<Mutex<HashMap<u64, OwnPoll>>>,
    ask: Option<AskPoller>,
    /// Identifies one mechanism among the scrapers of a ring.
    pub(crate) key: u64,
}

struct OwnPoll {
    groups: Vec<TargetGroup>,
    ended: Instant,
    expires: Instant,
}

impl Sharing {
    /// The same polls, for mechanisms that ask their ring first.
    pub fn asking(&self, ask: AskPoller) -> Self {
        Self { ask: Some(ask), ..self.clone() }
    }

    /// The last poll of this process for a key, unless the next one is overdue.
    pub fn own(&self, key: u64, now: Instant) -> Option<Polled> {
        let all = self.own.lock();
        let poll = all.get(&key).filter(|poll| now < poll.expires)?;
        Some(Polled { groups: poll.groups.clone(), age: now - poll.ended })
    }

    pub(crate) async fn of_ring(&self) -> Option<Polled> {
        self.ask.as_ref()?(self.key).await
    }

    /// Keeps offering the last poll after a failure: a cloud whose quota has run out must not get the polls of the whole ring.
    pub(crate) fn note_failure(&self, interval: Duration) {
        if let Some(poll) = self.own.lock().get_mut(&self.key) {
            poll.expires = poll.ended + FAILING_INTERVALS * interval;
        }
    }

    pub(crate) fn offer(&self, groups: &[TargetGroup], now: Instant, interval: Duration) {
        let mut all = self.own.lock();
        all.retain(|_, poll| now < poll.expires);
        all.insert(self.key, OwnPoll { groups: groups.to_vec(), ended: now, expires: now + 2 * interval + MARGIN });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_poll_is_offered_for_longer_while_the_next_ones_fail() {
        let sharing = Sharing::default();
        let now = stdx::Clock::system().now();
        let minute = Duration::from_secs(60);
        sharing.offer(&[], now, minute);
        let offered = || [2, 9, 10].map(|minutes| sharing.own(0, now + minutes * minute).is_some());
        assert_eq!(offered(), [true, false, false]);
        sharing.note_failure(minute);
        assert_eq!(offered(), [true, true, false]);
    }
}
