//! The gRPC service for join tokens and the certificates of edge clusters.

use join::{Applicant, Authority, JoinError, Registry};
use model::RingName;
use proto::join::join_server::{Join, JoinServer};
use proto::join::revoke_request::Subject;
use proto::join::{CertifyReply, CertifyRequest, InviteReply, InviteRequest, RevokeReply, RevokeRequest};
use proto::state::SwapRequest;
use proto::state::change::Change;
use shared_state::{Space, compress};
use tonic::{Request, Response, Status};
use transport::{ErrorKind, RpcError};

use super::{MetaService, audit};
use crate::machine::edge_rings::{registry_key, registry_of};

struct JoinService {
    meta: MetaService,
    authority: Option<Authority>,
}

/// Whether meta has a ring.
type Exists<'a> = &'a dyn Fn(&RingName) -> bool;

impl MetaService {
    /// The service for edge clusters, to be added to a server. Without an authority, it only revokes.
    pub(super) fn join_server(&self, authority: Option<Authority>) -> JoinServer<impl Join + use<>> {
        JoinServer::new(JoinService { meta: self.clone(), authority })
    }

    /// Records whether the silence of a ring that has joined is intended.
    pub(super) async fn set_retired(&self, ring: &str, is_retired: bool) -> Result<(), RpcError> {
        let changed = self.change_registry(|registry, _, _| {
            registry.set_retired(ring, is_retired);
            Ok(())
        });
        changed.await
    }

    /// Calls `edit` with the registry and the cluster's time in ms, and returns its result once its changes are committed.
    async fn change_registry<T>(
        &self,
        edit: impl FnOnce(&mut Registry, i64, Exists<'_>) -> Result<T, JoinError>,
    ) -> Result<T, RpcError> {
        let replica = self.leading().await?;
        let _changing = self.0.changing_registry.lock().await;
        let view = replica.group.view().await.1;
        let state = view.state().clone();
        let unavailable = |why| RpcError::new(ErrorKind::Unavailable, why);
        state.check_live()?;
        let table = view.into_shared_state().filter(|table| !table.is_pending(Space::EdgeClusters));
        let table = table.ok_or_else(|| unavailable("the edge clusters are being taken over from the bucket"))?;
        let (expected_version, before) = registry_of(&table)?;
        let mut registry = before.clone();
        let result =
            edit(&mut registry, replica.leader.time_for_shared_state(), &|ring| state.scrapers.ring(ring).is_some())?;
        if registry != before {
            let value = compress(&registry.encode());
            let swap = SwapRequest { key: Some(registry_key().to_proto()), expected_version, value, keep_for_ms: 0 };
            if replica.leader.change_shared_state(Change::Swap(swap)).await?.is_conflict {
                return Err(unavailable("another request has changed the edge clusters"));
            }
        }
        Ok(result)
    }
}

impl JoinService {
    fn authority(&self) -> Result<&Authority, JoinError> {
        self.authority.as_ref().ok_or(JoinError::NoAuthority)
    }

    /// Protects the central cluster's own ring, which is listed among the edge clusters.
    async fn check_removable(&self, ring: &str) -> Result<(), RpcError> {
        let replica = self.meta.leading().await?;
        let state = replica.group.view().await.1.into_state();
        if state.edge_rings.joined.contains_key(ring) {
            return Ok(());
        }
        let leases = replica.leader.leases();
        let direct = leases.iter().find(|(id, lease)| {
            id.ring.as_str() == ring && !lease.request.behind_gateway && state.scrapers.get(id).is_some()
        });
        direct.map_or(Ok(()), |(id, _)| Err(JoinError::CentralRing(id.ring.clone()).into()))
    }
}

#[tonic::async_trait]
impl Join for JoinService {
    async fn invite(&self, request: Request<InviteRequest>) -> Result<Response<InviteReply>, Status> {
        let (_, client, request) = request.into_parts();
        self.meta.leading_for_order().await?;
        let terms = request.terms.clone().unwrap_or_default();
        if terms.replaces_key {
            self.check_removable(&terms.rings).await?;
        }
        let invited = self.meta.change_registry(|registry, now_ms, _| {
            let authorities = self.authority()?.pins_for(&terms.rings.parse()?, now_ms)?;
            Ok(InviteReply { authorities, expires_ms: registry.invite(&request, now_ms)? })
        });
        let reply = invited.await?;
        let purpose = if terms.replaces_key { " that replaces its key" } else { "" };
        audit(&client, &format!("a join token for {}{purpose}", terms.rings));
        Ok(Response::new(reply))
    }

    async fn certify(&self, request: Request<CertifyRequest>) -> Result<Response<CertifyReply>, Status> {
        let (_, client, request) = request.into_parts();
        let applicant = Applicant::new(&request).map_err(RpcError::from)?;
        let certified = self.meta.change_registry(|registry, now_ms, exists| {
            let authority = self.authority()?;
            let applicant = authority.examine(applicant, &request.certificate);
            registry.admit(&applicant, now_ms, exists)?;
            authority.issue(&applicant, now_ms)
        });
        let reply = certified.await?;
        audit(&client, &format!("a certificate for ring {} and tenant {}", request.ring, request.tenant));
        Ok(Response::new(reply))
    }

    async fn revoke(&self, request: Request<RevokeRequest>) -> Result<Response<RevokeReply>, Status> {
        let (_, client, request) = request.into_parts();
        match request
            .subject
            .ok_or_else(|| RpcError::new(ErrorKind::Rejected, "the request names nothing to revoke"))?
        {
            Subject::Ring(ring) => {
                self.check_removable(&ring).await?;
                self.meta.change_registry(|registry, _, exists| registry.revoke_ring(&ring, exists)).await?;
                audit(&client, &format!("revoke ring {ring}"));
            }
            Subject::TokenHash(hash) => {
                self.meta.change_registry(|registry, now_ms, _| registry.revoke_token(&hash, now_ms)).await?;
                audit(&client, "revoke a join token");
            }
        }
        Ok(Response::new(RevokeReply {}))
    }
}
