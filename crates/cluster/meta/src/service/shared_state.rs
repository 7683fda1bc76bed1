//! The gRPC service for the state that several processes change.

use proto::state::change::Change;
use proto::state::shared_state_server::{SharedState, SharedStateServer};
use proto::state::{GetReply, GetRequest, ListReply, ListRequest, SwapReply, SwapRequest};
use shared_state::{MESSAGE_BYTES, Space, Table, purpose, rewrite_value, ring_of};
use tonic::{Extensions, Request, Response, Status};
use transport::{ErrorKind, QUERIERS, RECEIVERS, RpcError, is_ingester_or_operator, may_share_state};

use super::{MetaService, Replica, audit};

/// The name of the value in the space of alerts that has the pushing sites of a tenant. Queriers may read it, to show late sites.
pub const PUSHING_SITES: &str = "pushing";

/// Reduces a document with the settings of tenants to what a receiver needs. It is told which tenants the receiver may write.
pub(super) type SettingsFilter = fn(&[u8], &dyn Fn(&str) -> bool) -> Vec<u8>;

struct StateService {
    meta: MetaService,
    for_receiver: SettingsFilter,
}

impl MetaService {
    /// The service for shared state, to be added to a server.
    pub(super) fn shared_state_server(
        &self,
        for_receiver: SettingsFilter,
    ) -> SharedStateServer<impl SharedState + use<>> {
        SharedStateServer::new(StateService { meta: self.clone(), for_receiver })
            .max_decoding_message_size(MESSAGE_BYTES)
    }

    /// The leader and its table, if the client may use a space for a tenant, and the space is ready.
    async fn table(&self, client: &Extensions, space: Space, tenant: &str) -> Result<(&Replica, Table), RpcError> {
        let what = purpose(space);
        if !may_read(client, space, tenant) {
            let message = match ring_of(space) {
                Some(ring) => format!("the {what} need a certificate for the ring {ring} and the tenant {tenant:?}"),
                None if space != Space::TenantSettings => {
                    format!("the {what} need the certificate of a querier or an operator")
                }
                None => format!("the {what} need the certificate of a querier or a receiver"),
            };
            return Err(RpcError::new(ErrorKind::Rejected, message));
        }
        self.ready_table(space).await
    }

    /// The leader and its table, if a space is ready.
    async fn ready_table(&self, space: Space) -> Result<(&Replica, Table), RpcError> {
        let what = purpose(space);
        let replica = self.leading().await?;
        let view = replica.group.view().await.1;
        view.state().check_live()?;
        let table = view.into_shared_state().filter(|table| !table.is_pending(space));
        let pending =
            || RpcError::new(ErrorKind::Unavailable, format!("the {what} are being taken over from the bucket"));
        Ok((replica, table.ok_or_else(pending)?))
    }
}

fn may_read(client: &Extensions, space: Space, tenant: &str) -> bool {
    match ring_of(space) {
        Some(ring) => may_share_state(client, ring, tenant),
        // Queriers make backups.
        None if space != Space::TenantSettings => may_share_state(client, QUERIERS, ""),
        None => [QUERIERS, RECEIVERS].iter().any(|ring| may_share_state(client, ring, "")),
    }
}

#[tonic::async_trait]
impl SharedState for StateService {
    async fn get(&self, request: Request<GetRequest>) -> Result<Response<GetReply>, Status> {
        let (_, client, request) = request.into_parts();
        let is_for_queriers = request.space() == Space::Alerts && request.names == [PUSHING_SITES];
        let (replica, table) = if is_for_queriers && may_share_state(&client, QUERIERS, "") {
            self.meta.ready_table(request.space()).await?
        } else {
            self.meta.table(&client, request.space(), &request.tenant).await?
        };
        let mut reply = table.get(&request, replica.leader.time_for_shared_state());
        if request.space() == Space::TenantSettings && !may_share_state(&client, QUERIERS, "") {
            let may_write = |tenant: &str| may_share_state(&client, RECEIVERS, tenant);
            for entry in &mut reply.entries {
                entry.value = rewrite_value(&entry.value, |document| (self.for_receiver)(document, &may_write));
            }
        }
        Ok(Response::new(reply))
    }

    async fn list(&self, request: Request<ListRequest>) -> Result<Response<ListReply>, Status> {
        let (_, client, request) = request.into_parts();
        let (_, table) = self.meta.table(&client, request.space(), &request.tenant).await?;
        Ok(Response::new(table.list(&request, |tenant| may_read(&client, request.space(), tenant))))
    }

    async fn swap(&self, request: Request<SwapRequest>) -> Result<Response<SwapReply>, Status> {
        let (_, client, request) = request.into_parts();
        let key = request.key.clone().unwrap_or_default();
        if ring_of(key.space()).is_none() && !is_ingester_or_operator(&client) {
            let message = format!("changing the {} needs the certificate of an operator", purpose(key.space()));
            return Err(RpcError::new(ErrorKind::Rejected, message).into());
        }
        let (replica, table) = self.meta.table(&client, key.space(), &key.tenant).await?;
        // What would be refused does not take room in the log. The state machine checks again.
        let checked = table.check(&request).map_err(RpcError::from)?;
        if checked.version != request.expected_version {
            return Ok(Response::new(checked));
        }
        if key.space() == Space::TenantSettings {
            audit(&client, &format!("the settings of tenants from {}", key.name));
        }
        Ok(Response::new(replica.leader.change_shared_state(Change::Swap(request)).await?))
    }
}
