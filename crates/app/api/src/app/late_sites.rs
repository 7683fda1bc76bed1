//! Remembers which sites are late, so that queries need not ask the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::{TenantId, Timestamp};
use parking_lot::Mutex;
use stdx::{Clock, Driven, Instant};
use tokio::sync::watch;

use crate::backend::{Backend, SenderState, SiteSender};

/// A query starts a new request for the reports of its tenants if the last request is older than this.
const REFRESH_AFTER: Duration = Duration::from_secs(1);
/// With many tenants, that age is this long for each of them, because each request costs the leader of meta a whole status.
const REFRESH_PER_TENANT: Duration = Duration::from_millis(200);
/// A query waits for no request while the last answer is at most this much overdue, so the queries of a busy tenant never wait.
const GRACE: Duration = Duration::from_secs(2);
/// How long after the start of a request queries wait for it. They must not depend on the leader of meta.
const LONGEST_WAIT: Duration = Duration::from_millis(250);
/// The last answer is used for this long while newer requests fail or are slow.
const KEPT_FOR: Duration = Duration::from_secs(60);

/// The late senders of the tenants that were queried lately.
#[derive(Default)]
pub(crate) struct LateSites(Mutex<BTreeMap<Vec<TenantId>, Entry>>);

/// A sender that is late or silent.
pub(crate) struct LateSender {
    pub(crate) sender: SiteSender,
    /// The time up to which it has delivered; `None` if that is not known.
    pub(crate) delivered: Option<Timestamp>,
}

/// The late senders for one query, which may be on their way while the query is evaluated.
pub(crate) struct Lookup {
    asked_at: Instant,
    refresh_after: Duration,
    known: watch::Receiver<Known>,
}

struct Entry {
    asked_at: Instant,
    known: watch::Sender<Known>,
    /// Ends with the entry.
    _request: Driven<()>,
}

#[derive(Default)]
struct Known {
    is_asking: bool,
    /// The last answer, and when it came.
    answer: Option<(Arc<[LateSender]>, Instant)>,
}

impl LateSites {
    /// Begins to look up the late senders of some tenants.
    pub(crate) fn look_up(&self, tenants: Vec<TenantId>, backend: &Arc<dyn Backend>, clock: &Clock) -> Lookup {
        let now = clock.now();
        let mut entries = self.0.lock();
        let tenant_count = u32::try_from(entries.len()).unwrap_or(u32::MAX);
        let refresh_after = (REFRESH_PER_TENANT * tenant_count).clamp(REFRESH_AFTER, KEPT_FOR / 2);
        let known = match entries.get(&tenants) {
            Some(entry) if now < entry.asked_at + refresh_after || entry.known.borrow().is_asking => {
                return Lookup { asked_at: entry.asked_at, refresh_after, known: entry.known.subscribe() };
            }
            Some(entry) => entry.known.clone(),
            None => watch::Sender::default(),
        };
        known.send_modify(|known| known.is_asking = true);
        let lookup = Lookup { asked_at: now, refresh_after, known: known.subscribe() };
        let request = Driven::new(ask(backend.clone(), tenants.clone(), known.clone(), clock.clone()));
        entries.retain(|_, entry| now < entry.asked_at + KEPT_FOR);
        entries.insert(tenants, Entry { asked_at: now, known, _request: request });
        lookup
    }
}

impl Lookup {
    /// The late senders, as far as they are known in time. Some may have no tenant.
    pub(crate) async fn senders(mut self, clock: &Clock) -> Option<Arc<[LateSender]>> {
        let younger_than = |known: &Known, age| {
            let (senders, answered_at) = known.answer.as_ref()?;
            (clock.now() < *answered_at + age).then(|| senders.clone())
        };
        let current_for = self.refresh_after + GRACE;
        let is_settled = |known: &Known| !known.is_asking || younger_than(known, current_for).is_some();
        tokio::select! {
            biased;
            _ = self.known.wait_for(is_settled) => {}
            () = clock.sleep_until(self.asked_at + LONGEST_WAIT) => {}
        }
        younger_than(&self.known.borrow(), KEPT_FOR)
    }
}

async fn ask(backend: Arc<dyn Backend>, tenants: Vec<TenantId>, known: watch::Sender<Known>, clock: Clock) {
    let reports = backend.site_reports(tenants.clone()).await;
    let now = Timestamp(clock.wall_ms());
    let is_wanted = |sender: &SiteSender| {
        sender.state != SenderState::OnTime && sender.tenant.as_ref().is_none_or(|tenant| tenants.contains(tenant))
    };
    let late = |sender: SiteSender| LateSender { delivered: sender.lateness.map(|by| now.saturating_sub(by)), sender };
    known.send_modify(|known| {
        known.is_asking = false;
        match reports {
            Ok(reports) => {
                known.answer = Some((reports.senders.into_iter().filter(is_wanted).map(late).collect(), clock.now()));
            }
            // The query is right without its note, and the doctor reports a cluster without a leader.
            Err(error) => tracing::debug!(%error, "can't find out which sites are late"),
        }
    });
}
