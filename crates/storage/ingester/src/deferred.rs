//! gRPC services that are registered before the node belongs to a cluster, and answer only once it does.

use std::sync::{Arc, OnceLock};

use proto::compaction::compaction_server::Compaction;
use proto::ingest::ingest_server::Ingest;
use proto::quota::quotas_server::Quotas;
use proto::select::select_server::Select;
use proto::{compaction, ingest, quota, select};
use tonic::{Request, Response, Status, Streaming};
use transport::{ErrorKind, RpcError};

use crate::compaction::CompactionService;
use crate::ingest_service::IngestService;
use crate::quotas::QuotaService;
use crate::select_service::SelectService;

/// The services, once they are set.
#[derive(Clone)]
pub(crate) struct DeferredServices {
    ingest: DeferredService<IngestService>,
    quotas: DeferredService<QuotaService>,
    select: DeferredService<SelectService>,
    compaction: DeferredService<CompactionService>,
}

/// A service that is set after its server has started. Until then, its calls fail as unavailable.
pub(crate) struct DeferredService<S>(Arc<OnceLock<S>>);

impl<S> Clone for DeferredService<S> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl DeferredServices {
    pub(crate) fn new() -> Self {
        Self {
            ingest: DeferredService(Arc::default()),
            quotas: DeferredService(Arc::default()),
            select: DeferredService(Arc::default()),
            compaction: DeferredService(Arc::default()),
        }
    }

    pub(crate) fn ingest(&self) -> DeferredService<IngestService> {
        self.ingest.clone()
    }

    pub(crate) fn quotas(&self) -> DeferredService<QuotaService> {
        self.quotas.clone()
    }

    pub(crate) fn select(&self) -> DeferredService<SelectService> {
        self.select.clone()
    }

    pub(crate) fn compaction(&self) -> DeferredService<CompactionService> {
        self.compaction.clone()
    }

    /// Sets the services, which answer requests from then on.
    pub(crate) fn set(&self, ingest: IngestService, select: SelectService, compaction: CompactionService) {
        let first = self.quotas.0.set(QuotaService(ingest.0.clone())).is_ok()
            && self.ingest.0.set(ingest).is_ok()
            && self.select.0.set(select).is_ok()
            && self.compaction.0.set(compaction).is_ok();
        debug_assert!(first, "the services of a node are set once");
    }
}

impl<S> DeferredService<S> {
    fn get(&self) -> Result<&S, RpcError> {
        let early = || RpcError::new(ErrorKind::Unavailable, "this node does not belong to a cluster yet");
        self.0.get().ok_or_else(early)
    }
}

#[tonic::async_trait]
impl Ingest for DeferredService<IngestService> {
    type AppendStream = <IngestService as Ingest>::AppendStream;

    async fn append(
        &self,
        request: Request<Streaming<ingest::AppendRequest>>,
    ) -> Result<Response<Self::AppendStream>, Status> {
        self.get()?.append(request).await
    }

    async fn read_index(
        &self,
        request: Request<ingest::ReadIndexRequest>,
    ) -> Result<Response<ingest::ReadIndexReply>, Status> {
        self.get()?.read_index(request).await
    }

    async fn change_replicas(
        &self,
        request: Request<ingest::ChangeReplicasRequest>,
    ) -> Result<Response<ingest::ChangeReplicasReply>, Status> {
        self.get()?.change_replicas(request).await
    }

    async fn transfer_leader(
        &self,
        request: Request<ingest::TransferLeaderRequest>,
    ) -> Result<Response<ingest::TransferLeaderReply>, Status> {
        self.get()?.transfer_leader(request).await
    }

    async fn give_slot(
        &self,
        request: Request<ingest::GiveSlotRequest>,
    ) -> Result<Response<ingest::GiveSlotReply>, Status> {
        self.get()?.give_slot(request).await
    }

    async fn adopt_slot(
        &self,
        request: Request<ingest::AdoptSlotRequest>,
    ) -> Result<Response<ingest::AdoptSlotReply>, Status> {
        self.get()?.adopt_slot(request).await
    }

    async fn give_tenant(
        &self,
        request: Request<ingest::GiveTenantRequest>,
    ) -> Result<Response<ingest::GiveTenantReply>, Status> {
        self.get()?.give_tenant(request).await
    }

    async fn adopt_tenant(
        &self,
        request: Request<ingest::AdoptTenantRequest>,
    ) -> Result<Response<ingest::AdoptTenantReply>, Status> {
        self.get()?.adopt_tenant(request).await
    }
}

#[tonic::async_trait]
impl Quotas for DeferredService<QuotaService> {
    async fn divide_limits(
        &self,
        request: Request<quota::DivideRequest>,
    ) -> Result<Response<quota::DivideReply>, Status> {
        self.get()?.divide_limits(request).await
    }

    async fn collect_quota(
        &self,
        request: Request<quota::CollectRequest>,
    ) -> Result<Response<quota::CollectReply>, Status> {
        self.get()?.collect_quota(request).await
    }

    async fn grant_quota(&self, request: Request<quota::GrantRequest>) -> Result<Response<quota::GrantReply>, Status> {
        self.get()?.grant_quota(request).await
    }

    async fn continued_series(
        &self,
        request: Request<quota::ContinuedRequest>,
    ) -> Result<Response<quota::ContinuedReply>, Status> {
        self.get()?.continued_series(request).await
    }

    async fn take_rate(&self, request: Request<quota::RateRequest>) -> Result<Response<quota::RateReply>, Status> {
        self.get()?.take_rate(request).await
    }

    async fn reached_limits(
        &self,
        request: Request<quota::ReachedRequest>,
    ) -> Result<Response<quota::ReachedReply>, Status> {
        self.get()?.reached_limits(request).await
    }
}

#[tonic::async_trait]
impl Select for DeferredService<SelectService> {
    type SelectStream = <SelectService as Select>::SelectStream;

    async fn select(&self, request: Request<select::SelectRequest>) -> Result<Response<Self::SelectStream>, Status> {
        self.get()?.select(request).await
    }

    async fn label_names(
        &self,
        request: Request<select::LabelsRequest>,
    ) -> Result<Response<select::LabelsReply>, Status> {
        self.get()?.label_names(request).await
    }

    async fn label_values(
        &self,
        request: Request<select::LabelsRequest>,
    ) -> Result<Response<select::LabelsReply>, Status> {
        self.get()?.label_values(request).await
    }

    async fn metadata(
        &self,
        request: Request<select::MetadataRequest>,
    ) -> Result<Response<select::MetadataReply>, Status> {
        self.get()?.metadata(request).await
    }

    async fn exemplars(
        &self,
        request: Request<select::ExemplarsRequest>,
    ) -> Result<Response<select::ExemplarsReply>, Status> {
        self.get()?.exemplars(request).await
    }
}

#[tonic::async_trait]
impl Compaction for DeferredService<CompactionService> {
    async fn work(&self, request: Request<compaction::WorkRequest>) -> Result<Response<compaction::WorkReply>, Status> {
        Ok(Response::new(self.get()?.work(request.into_inner()).await?))
    }

    async fn status(&self, _: Request<compaction::StatusRequest>) -> Result<Response<compaction::StatusReply>, Status> {
        Ok(Response::new(self.get()?.status().await?))
    }

    async fn storage(
        &self,
        request: Request<compaction::StorageRequest>,
    ) -> Result<Response<compaction::StorageReply>, Status> {
        Ok(Response::new(self.get()?.storage(request.into_inner()).await?))
    }
}
