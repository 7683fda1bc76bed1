//! The gRPC service for the events of the cluster.

use prost::Message;
use proto::health::event_log_server::{EventLog, EventLogServer};
use proto::health::{AddReply, Events, ListRequest};
use stdx::event;
use tonic::{Request, Response, Status};
use transport::{ErrorKind, RpcError, is_ingester_or_operator};

use super::MetaService;

/// Processes send less than this.
const MAX_EVENTS: usize = 1000;
const MAX_EVENT_BYTES: usize = 2048;

impl MetaService {
    /// The service for events, to be added to a server.
    pub(super) fn event_server(&self) -> EventLogServer<Self> {
        EventLogServer::new(self.clone())
    }
}

#[tonic::async_trait]
impl EventLog for MetaService {
    async fn add(&self, request: Request<Events>) -> Result<Response<AddReply>, Status> {
        let (_, client, Events { events }) = request.into_parts();
        let rejected = |why: String| Err(RpcError::new(ErrorKind::Rejected, why).into());
        if events.len() > MAX_EVENTS || events.iter().any(|it| it.encoded_len() > MAX_EVENT_BYTES) {
            return rejected(format!("a request may have {MAX_EVENTS} events of {MAX_EVENT_BYTES} bytes"));
        }
        let of_operators = [event::CHANGE, event::BACKUP, event::REMOVAL].map(event::kind);
        if !is_ingester_or_operator(&client) && events.iter().any(|it| of_operators.contains(&&*it.kind)) {
            return rejected("these events need the certificate of an ingester or an operator".to_owned());
        }
        self.leading().await?.leader.add_events(events).await?;
        Ok(Response::new(AddReply {}))
    }

    async fn list(&self, _: Request<ListRequest>) -> Result<Response<Events>, Status> {
        let leader = &self.leading().await?.leader;
        let mut events = Vec::new();
        for kind in event::kinds() {
            events.extend(leader.events(kind).await);
        }
        events.sort_by_key(|event| event.time_ms);
        Ok(Response::new(Events { events }))
    }
}
