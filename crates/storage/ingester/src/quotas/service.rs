//! The gRPC service for the limits of tenants.

use std::sync::Arc;

use model::ShardId;
use proto::quota;
use proto::quota::quotas_server::Quotas;
use tonic::{Request, Response, Status};
use transport::{RECEIVERS, check_writer};

use super::rate::Samples;
use super::{round, steps};
use crate::replicas::Replicas;
use crate::slots;

/// The service.
pub(crate) struct QuotaService(pub(crate) Arc<Replicas>);

#[tonic::async_trait]
impl Quotas for QuotaService {
    async fn divide_limits(
        &self,
        request: Request<quota::DivideRequest>,
    ) -> Result<Response<quota::DivideReply>, Status> {
        let request = request.into_inner();
        slots::led(&self.0, ShardId(request.shard))?;
        round::run(self.0.quotas(), &steps::tenant_of(&request.tenant)?).await?;
        Ok(Response::new(quota::DivideReply {}))
    }

    async fn collect_quota(
        &self,
        request: Request<quota::CollectRequest>,
    ) -> Result<Response<quota::CollectReply>, Status> {
        Ok(Response::new(steps::collect(&self.0, request.into_inner()).await?))
    }

    async fn grant_quota(&self, request: Request<quota::GrantRequest>) -> Result<Response<quota::GrantReply>, Status> {
        steps::grant(&self.0, request.into_inner()).await?;
        Ok(Response::new(quota::GrantReply {}))
    }

    async fn continued_series(
        &self,
        request: Request<quota::ContinuedRequest>,
    ) -> Result<Response<quota::ContinuedReply>, Status> {
        Ok(Response::new(quota::ContinuedReply { series: steps::continued(&self.0, request.into_inner()).await? }))
    }

    async fn take_rate(&self, request: Request<quota::RateRequest>) -> Result<Response<quota::RateReply>, Status> {
        let (_, sender, request) = request.into_parts();
        check_writer(&sender, RECEIVERS, &request.tenant)?;
        slots::led(&self.0, ShardId(request.shard))?;
        let samples =
            if request.are_stored { Samples::Scraped(request.samples) } else { Samples::Pushed(request.samples) };
        let wait = self.0.quotas().take_rate(&steps::tenant_of(&request.tenant)?, samples);
        Ok(Response::new(quota::RateReply { wait_ms: wait.as_millis() as u64 }))
    }

    async fn reached_limits(
        &self,
        request: Request<quota::ReachedRequest>,
    ) -> Result<Response<quota::ReachedReply>, Status> {
        Ok(Response::new(quota::ReachedReply { refusals: steps::reached(&self.0, request.into_inner()).await? }))
    }
}
