//! While no receiver runs, the undivided rules that read pushing sites wait.
//!
//! An undivided rule does not wait for a late site, because one site must not delay the results of all others. But without receivers,
//! the fault is the centre's own, as in an outage of storage: every pushing site is cut off, and will deliver what it has kept. So
//! these rules fail in the same way, their alerts are kept, and their ticks are made up for. All other rules go on.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use model::Timestamp;
use stdx::{Clock, Instant};
use tokio::sync::{Mutex, Notify};

use super::backlog;
use crate::sites::{LateRings, Pace, Sites};
use crate::time::wall_time;

/// Asks meta whether the cluster has had receivers, and none of them runs any more. The answer is false if meta does not tell.
pub type ReceiversMissing = Arc<dyn Fn() -> BoxFuture<'static, bool> + Send + Sync>;

/// For how long an answer of meta is used.
const ANSWER_REUSE: Duration = Duration::from_secs(5);

/// What a ruler knows about the receivers, for all its tenants.
pub(crate) struct Receivers {
    ask: ReceiversMissing,
    clock: Clock,
    known: Mutex<Known>,
}

#[derive(Clone, Copy, Default)]
struct Known {
    asked_at: Option<Instant>,
    are_missing: bool,
    /// When they were last found missing.
    missed_at: Option<Timestamp>,
}

/// The wait of one tenant.
pub(crate) struct ReceiverWait {
    receivers: Arc<Receivers>,
    /// Is notified when a rule waits.
    pub(crate) has_held_rule: Notify,
}

/// A pushing site for which undivided rules wait.
pub(crate) struct AwaitedSite {
    pub(crate) name: Arc<str>,
    pub(crate) missing_since: Timestamp,
    /// When the site had delivered its backlog; `None` while it is late.
    pub(crate) returned_at: Option<Timestamp>,
}

impl Receivers {
    pub(crate) fn new(ask: ReceiversMissing, clock: Clock) -> Self {
        Self { ask, clock, known: Mutex::default() }
    }

    async fn known(&self) -> Known {
        let mut known = self.known.lock().await;
        if known.asked_at.is_none_or(|asked_at| self.clock.now() >= asked_at + ANSWER_REUSE) {
            let are_missing = (self.ask)().await;
            let missed_at = if are_missing { Some(wall_time(&self.clock)) } else { known.missed_at };
            *known = Known { asked_at: Some(self.clock.now()), are_missing, missed_at };
        }
        *known
    }
}

impl ReceiverWait {
    pub(crate) fn new(receivers: Arc<Receivers>) -> Self {
        Self { receivers, has_held_rule: Notify::new() }
    }

    /// Whether a pushing site is late, and no receiver runs.
    pub(crate) async fn lacks_receivers(&self, sites: &Sites) -> bool {
        pushing_sites(sites).any(|(_, rings)| !rings.awaited.is_empty()) && self.receivers.known().await.are_missing
    }

    /// The pushing sites that were late while no receiver ran. Once a receiver has returned, each site has a minute to send again, and
    /// is then awaited for as long as it catches up.
    pub(crate) async fn awaited_sites(&self, sites: &Sites) -> Vec<AwaitedSite> {
        let known = match pushing_sites(sites).any(|(_, rings)| !rings.awaited.is_empty()) {
            true => self.receivers.known().await,
            false => *self.receivers.known.lock().await,
        };
        let Some(missed_at) = known.missed_at else { return Vec::new() };
        let may_return = wall_time(&self.receivers.clock) < missed_at.saturating_add(backlog::LIMIT);
        let awaited = pushing_sites(sites).filter_map(|(name, rings)| {
            let (missing_since, returned_at) = match (rings.slowest_awaited(), rings.ended) {
                (Some(late), _) if may_return || late.pace == Pace::CatchingUp => (late.missing_since, None),
                (None, Some(ended)) => (Timestamp(ended.since_ms), Some(Timestamp(ended.until_ms))),
                _ => return None,
            };
            Some(AwaitedSite { name: name.clone(), missing_since, returned_at })
        });
        awaited.filter(|site| site.missing_since <= missed_at).collect()
    }
}

/// The pushing sites that are late or have just been, unless a ring of scrapers has replaced them.
fn pushing_sites(sites: &Sites) -> impl Iterator<Item = (&Arc<str>, &LateRings)> {
    sites.late.iter().filter(|(site, _)| sites.pushing.contains(*site) && sites.labels_of(site).is_none())
}
