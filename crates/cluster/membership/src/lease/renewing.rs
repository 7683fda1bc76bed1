//! Sends the renewals of a lease when they are due.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use proto::meta::{LeaseReply, LeaseRequest};
use stdx::Clock;
use tokio::time::Instant;
use transport::{RpcError, Uplink};

use super::{LeaseKeeper, RENEWAL, RENEWAL_LIMIT, REPORT_DELAY};
use crate::cluster::Cluster;
use crate::deliveries::Backlog;
use crate::worker::LeaseEvent;

/// How long a lease lasts without an extension.
const USUAL_LEASE: Duration = Duration::from_secs(2);
/// How much later than asked for [`Clock::sleep_about`] may end.
const SLEEP_ERROR: Duration = Duration::from_millis(500);

/// The longest extension for a scraper. Its lease lasts at most a third of its shortest interval, so that another scraper has its
/// targets before their next scrape.
pub(super) fn longest_extension(shortest_interval: Duration) -> Duration {
    (shortest_interval / 3).saturating_sub(USUAL_LEASE).min(Uplink::LONGEST_EXTENSION)
}

/// A request for the lease, and its outcome.
struct Renewal {
    sent: Instant,
    /// The same by the wall clock.
    sent_ms: i64,
    asks_for_backlog: bool,
    reply: Result<LeaseReply, RpcError>,
}

impl Renewal {
    async fn ask(cluster: Arc<dyn Cluster>, request: LeaseRequest, clock: &Clock) -> Self {
        let sent = clock.now();
        let sent_ms = clock.wall_ms();
        let asks_for_backlog = request.asks_for_backlog;
        let reply = cluster.lease(request, RENEWAL_LIMIT).await;
        Self { sent, sent_ms, asks_for_backlog, reply }
    }
}

/// Why a pause between two renewals has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wake {
    Due,
    /// The membership or the worker's plans have changed. The worker may not have applied that yet.
    Changed,
}

impl LeaseKeeper {
    /// Behind a gateway, a renewal does not wait for the one before: a round trip may take as long as the lease lasts.
    pub(super) async fn renew(&mut self) {
        let clock = self.clock.clone();
        let mut under_way = FuturesUnordered::new();
        let mut newest_answered = clock.now();
        let mut wake = Wake::Due;
        loop {
            let epoch = self.known_since.0;
            let mut request = self.request();
            request.idle_ms.take_if(|_| wake == Wake::Changed);
            let mut awaits_extension = request.idle_ms.is_some();
            let waits_for_reply = !request.behind_gateway;
            under_way.push(Renewal::ask(self.cluster.clone(), request, &clock));
            if waits_for_reply && let Some(renewal) = self.meanwhile(under_way.next()).await {
                self.take_renewal(renewal, &mut newest_answered);
            }
            let usual = clock.now() + RENEWAL;
            let mut pause = match awaits_extension {
                true => clock.sleep_until(usual).map(|()| Wake::Due).boxed(),
                false => clock.sleep_about(RENEWAL).map(|()| Wake::Due).boxed(),
            };
            wake = loop {
                let next = async {
                    tokio::select! {
                        biased;
                        Some(renewal) = under_way.next() => Ok(renewal),
                        wake = &mut pause => Err(wake),
                    }
                };
                let renewal = match self.meanwhile(next).await {
                    Ok(renewal) => renewal,
                    Err(wake) => break wake,
                };
                let due = self.take_renewal(renewal, &mut newest_answered);
                if let Some(due) = due.filter(|due| awaits_extension && *due > usual) {
                    awaits_extension = false;
                    // A reply may ask for the worker's items.
                    let due = if self.items_sent.is_some() { usual } else { due };
                    pause = self.extended_pause(usual, due, epoch);
                }
            };
        }
    }

    /// Ends by `due`, or after a change, but then not before `usual`. The last request was for the membership version `epoch`.
    fn extended_pause(&self, usual: Instant, due: Instant, epoch: u64) -> BoxFuture<'static, Wake> {
        let clock = self.clock.clone();
        let worker = self.worker.clone();
        let ring = self.identity.ring.clone();
        let mut states = self.state.clone();
        Box::pin(async move {
            let has_other_members = async { states.wait_for(|it| it.scrapers.epoch_of(&ring) != epoch).await.is_ok() };
            let until_due = due.saturating_duration_since(clock.now()).saturating_sub(SLEEP_ERROR);
            let wake = tokio::select! {
                biased;
                true = has_other_members => Wake::Changed,
                () = worker.plans_changed() => Wake::Changed,
                () = clock.sleep_about(until_due) => Wake::Due,
            };
            clock.sleep_until(usual).await;
            wake
        })
    }

    /// `newest_answered` is when the newest renewal that has a reply was sent. The outcomes of older ones are outdated.
    ///
    /// Returns when the next renewal is due, if this one has succeeded.
    fn take_renewal(&mut self, renewal: Renewal, newest_answered: &mut Instant) -> Option<Instant> {
        if renewal.sent < *newest_answered {
            return None;
        }
        let reply = match renewal.reply {
            Ok(reply) => reply,
            Err(error) => {
                self.worker.observe(LeaseEvent::RenewalFailed);
                tracing::debug!(%error, "cannot renew the lease");
                return None;
            }
        };
        *newest_answered = renewal.sent;
        self.worker.observe(LeaseEvent::Renewed);
        self.take(&reply, renewal.sent_ms);
        let due = renewal.sent + RENEWAL + Duration::from_millis(reply.extension_ms.into());
        if renewal.asks_for_backlog {
            let backlog = match reply.backlog_is_pending {
                _ if self.is_returning(REPORT_DELAY) => Backlog::Returning,
                true if reply.backlog_is_of_sites => Backlog::PendingAtSites,
                true => Backlog::Pending,
                false => Backlog::Delivered,
            };
            self.deliveries.publish_rings(reply);
            self.deliveries.publish_backlog(backlog);
        }
        Some(due)
    }
}
