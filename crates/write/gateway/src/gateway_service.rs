//! The methods that only a gateway has.

use proto::gateway::gateway_server::Gateway;
use proto::gateway::{ProbeReply, ProbeRequest, ScraperMessage};
use tonic::{Request, Response, Status, Streaming};

use crate::pages::{Requests, ScraperPages};
use crate::reach::Reach;
use crate::streams::Streams;

pub(crate) struct GatewayService {
    pub(crate) id: u64,
    pub(crate) pages: ScraperPages,
    pub(crate) reach: Reach,
    pub(crate) watches: Streams,
    pub(crate) appends: Streams,
}

#[tonic::async_trait]
impl Gateway for GatewayService {
    type ServeStream = Requests;

    async fn serve(&self, request: Request<Streaming<ScraperMessage>>) -> Result<Response<Requests>, Status> {
        self.pages.serve(request).await
    }

    async fn probe(&self, request: Request<ProbeRequest>) -> Result<Response<ProbeReply>, Status> {
        let (least_faults, most_faults) = self.reach.faults();
        Ok(Response::new(ProbeReply {
            padding: request.into_inner().padding,
            gateway_id: self.id,
            watch_count: self.watches.count(),
            append_count: self.appends.count(),
            least_faults,
            most_faults,
        }))
    }
}
