//! The ring in which queriers share the slices of long queries.

use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use cluster_state::Client;
use frontend::{Member, Queriers, SendError};
use futures::TryFutureExt;
use futures::future::BoxFuture;
use membership::{Backlogs, Identity, Leaving, RingMember, WorkerRing};
use model::TenantId;
use peers::{Callee, Peers};

use crate::addresses::{http_address, member_name};
use crate::process::Process;

/// How long a querier that stops waits for the others. If they still send it slices afterwards, they repeat these.
const LEAVE_LIMIT: Duration = Duration::from_secs(5);

/// This querier as a member of the ring.
pub(crate) struct QuerierRing {
    own: Member,
    /// The id in its lease. A process without a certificate names it to end a query of this querier.
    pub(crate) incarnation: u64,
    client: Client,
    peers: Peers,
    /// Set once it has joined.
    leaving: OnceLock<Leaving>,
}

impl QuerierRing {
    /// Joins the ring as soon as the state of the cluster is known.
    pub(super) fn start(process: &Process, client: &Client) -> Arc<Self> {
        let flags = &process.flags;
        let clock = process.clock.clone();
        let tasks = process.tasks.clone();
        let own = Member { name: member_name(flags), address: http_address(flags) };
        let Member { name, address } = own.clone();
        // The hash has a key from the operating system. The process' generator is predictable from the ids of queries.
        let incarnation = RandomState::new().hash_one(&name);
        let identity = Identity { ring: WorkerRing::Queriers.name(), name, incarnation, address };
        let ring = Arc::new(Self {
            own,
            incarnation,
            client: client.clone(),
            peers: process.peers.clone(),
            leaving: OnceLock::new(),
        });
        let joining = ring.clone();
        process.tasks.spawn_until_stopped("querier-ring", async move {
            let client = joining.client.clone();
            if client.watch().wait_for(|state| state.version > 0).await.is_err() {
                return;
            }
            let mut member = RingMember::join(identity, Backlogs::Ignore, Arc::new(client), clock, &tasks);
            joining.leaving.get_or_init(|| member.leaving());
            // Slices belong to no member between queries. A member that leaves waits until the others have seen that.
            loop {
                member.changed().await;
                let assignment = member.assign(&[]);
                member.begun(&[], &assignment);
            }
        });
        ring
    }

    /// Leaves the ring, within `limit`.
    pub(crate) async fn leave(&self, limit: Duration) {
        if let Some(leaving) = self.leaving.get() {
            leaving.leave(limit.min(LEAVE_LIMIT)).await;
        }
    }
}

impl Queriers for QuerierRing {
    fn members(&self) -> Vec<Member> {
        let state = self.client.state();
        let members = state.scrapers.ring(&WorkerRing::Queriers.name()).into_iter().flat_map(|ring| &ring.members);
        let others = members.filter(|(name, member)| **name != self.own.name && !member.is_leaving);
        let others = others.map(|(name, member)| Member { name: name.clone(), address: member.address.clone() });
        std::iter::once(self.own.clone()).chain(others).collect()
    }

    fn send<'a>(
        &'a self,
        address: &'a str,
        tenant: &'a TenantId,
        request: Bytes,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Bytes, SendError>> {
        let querier = Callee { ring: WorkerRing::Queriers.name(), address: address.to_owned() };
        Box::pin(self.peers.evaluate(querier, tenant, request, max_bytes).err_into())
    }
}

impl fmt::Debug for QuerierRing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.members()).finish()
    }
}
