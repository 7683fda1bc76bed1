//! Sends slices and key ranges to other queriers.

use std::collections::BTreeMap;
use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, Either, select};
use model::TenantId;
use parking_lot::Mutex;
use stdx::{Clock, Instant};
use tokio::sync::Semaphore;

use crate::error::{SendError, SharingError};
use crate::messages::{Reply, SliceRequest};
use crate::metrics::Metrics;

/// How long a querier gets no slices after it has failed: longer than the lease of one that has died.
const PAUSE: Duration = Duration::from_secs(30);
/// How often a request checks whether its querier is still a member.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The most requests that run at one other querier: fewer than its default queue runs.
pub(crate) const MAX_REQUESTS: usize = 16;
/// The most requests that all others together send to a querier. Over HTTP each takes a connection, which stays open afterwards.
const MAX_RECEIVED: usize = 128;

/// The queriers of a cluster that take slices.
pub trait Queriers: fmt::Debug + Send + Sync {
    /// This process, and then the others.
    fn members(&self) -> Vec<Member>;

    /// Sends a request of a tenant, and returns the reply of [`Frontend::serve`](crate::Frontend::serve) there.
    ///
    /// # Errors
    /// If the querier does not accept the request within seconds, or the reply is incomplete or exceeds `max_bytes`.
    fn send<'a>(
        &'a self,
        address: &'a str,
        tenant: &'a TenantId,
        request: Bytes,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Bytes, SendError>>;
}

/// A querier.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its name, which decides the days that it gets.
    pub name: String,
    /// The address of its HTTP server.
    pub address: String,
}

/// The other queriers, and which of them have failed. Clones share that.
#[derive(Clone, Debug)]
pub(crate) struct Sharing {
    queriers: Arc<dyn Queriers>,
    /// The addresses that get no slices, and until when.
    paused: Arc<Mutex<BTreeMap<String, Instant>>>,
    turns: Arc<Mutex<Turns>>,
    clock: Clock,
    metrics: Metrics,
}

/// The permits of all queries of this process for requests, by address. They are replaced when the members change.
#[derive(Debug, Default)]
struct Turns {
    members: Vec<Member>,
    permits: BTreeMap<String, Arc<Semaphore>>,
}

impl Sharing {
    pub(crate) fn new(queriers: Arc<dyn Queriers>, clock: Clock, metrics: Metrics) -> Self {
        Self { queriers, paused: Arc::default(), turns: Arc::default(), clock, metrics }
    }

    /// This process, and then the others that are not paused.
    pub(crate) fn members(&self) -> Vec<Member> {
        let now = self.clock.now();
        self.paused.lock().retain(|_, until| *until > now);
        let members = self.queriers.members();
        let mut turns = self.turns.lock();
        if turns.members != members {
            *turns = Turns { members: members.clone(), permits: BTreeMap::new() };
        }
        let members = members.into_iter().enumerate();
        members.filter(|(at, member)| *at == 0 || !self.is_paused(member)).map(|(_, member)| member).collect()
    }

    /// Asks another querier. `None` if it is paused, fails or declines.
    pub(crate) async fn ask(
        &self,
        member: &Member,
        tenant: &TenantId,
        request: &SliceRequest,
        max_bytes: u64,
    ) -> Option<Reply> {
        let permits = self.permits_of(member);
        let _turn = permits.acquire().await.expect("the semaphore is never closed");
        if self.is_paused(member) {
            return None;
        }
        let sending = self.queriers.send(&member.address, tenant, request.to_bytes(), max_bytes);
        let reply = match select(sending, pin!(self.until_gone(member))).await {
            Either::Left((reply, _)) => {
                reply.map_err(SharingError::Send).and_then(|bytes| Reply::from_bytes(&bytes, request))
            }
            Either::Right(_) => Err(SharingError::LeaseLost),
        };
        reply.inspect_err(|error| self.pause(member, error)).ok()
    }

    fn permits_of(&self, member: &Member) -> Arc<Semaphore> {
        let mut turns = self.turns.lock();
        let count = (MAX_RECEIVED / turns.members.len().max(1)).clamp(1, MAX_REQUESTS);
        turns.permits.entry(member.address.clone()).or_insert_with(|| Arc::new(Semaphore::new(count))).clone()
    }

    fn is_paused(&self, member: &Member) -> bool {
        self.paused.lock().contains_key(&member.address)
    }

    fn pause(&self, member: &Member, error: &SharingError) {
        self.metrics.sharing_failures.inc();
        if self.paused.lock().insert(member.address.clone(), self.clock.now() + PAUSE).is_none() {
            tracing::warn!(querier = member.name, %error, pause = ?PAUSE, "a querier did not evaluate its part of a query; others take its parts");
        }
    }

    /// A querier that hangs, or whose machine is gone, does not close its connections.
    async fn until_gone(&self, member: &Member) {
        loop {
            self.clock.sleep(CHECK_INTERVAL).await;
            if !self.queriers.members().contains(member) {
                return;
            }
        }
    }
}
