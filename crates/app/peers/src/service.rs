//! The server.

use std::sync::Arc;

use api::endpoint::Control;
use api::{Backend, NotReady, PoolSource, QueryLists, Scope, Slices, TargetStates};
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use gateway::{AnswerPage, ScraperPages};
use model::{RingName, TenantId};
use proto::gateway::{PageReply, PageRequest};
use proto::peer::peer_server::{Peer, PeerServer};
use proto::peer::read_request::Subject;
use proto::peer::{EvaluateReply, EvaluateRequest, QueriesReply, QueriesRequest, ReadReply, ReadRequest};
use ruler::Offering;
use tenant_settings::Activity;
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use transport::{ErrorKind, RpcError, check_reader};

use crate::membership::is_from_cluster;
use crate::over_http::{self, HttpPages};
use crate::wire::Wire;

/// The largest request: more than the longest query that the HTTP API accepts.
const REQUEST_BYTES: usize = 16 << 20;

/// Answers the calls of other processes.
#[derive(Clone)]
pub struct PeerService {
    /// Has the targets and the rule groups of this process.
    pub backend: Arc<dyn Backend>,
    /// Evaluates slices and key ranges.
    pub slices: Slices,
    /// The queries of this process.
    pub queries: QueryLists,
    /// The incarnation in its lease among the queriers, if it has one.
    pub querier_incarnation: Option<u64>,
    /// The ring of its scraper.
    pub ring: RingName,
    /// The PrometheusRule objects of that ring.
    pub offering: Arc<Offering>,
    /// Has the polls of clouds that its scraper has made.
    pub discovery: discovery::Context,
    /// The scrapers behind this process, if it is a gateway.
    pub scrapers: Option<ScraperPages>,
}

impl PeerService {
    /// The routes for a gRPC server.
    pub fn into_routes(self) -> Routes {
        Routes::new(PeerServer::new(self).max_decoding_message_size(REQUEST_BYTES))
    }

    /// Answers the requests that the gateway of this scraper has checked and passes on.
    pub fn behind_gateway(self, pages: HttpPages) -> AnswerPage {
        let pages = Arc::new(pages);
        Arc::new(move |request: PageRequest| {
            let service = self.clone();
            let pages = pages.clone();
            async move {
                let Some(read) = request.read else { return over_http::page(&pages, request.path).await };
                match service.read_here(read).await {
                    Ok(reply) => PageReply { read: Some(reply), ..PageReply::default() },
                    Err(error) => PageReply { error: error.message, ..PageReply::default() },
                }
            }
            .boxed()
        })
    }

    async fn read_here(&self, request: ReadRequest) -> Result<ReadReply, RpcError> {
        self.check_readiness()?;
        let mut reply = ReadReply::default();
        match request.subject.ok_or_else(|| rejected("the subject of the request is unknown"))? {
            Subject::Targets(asked) => {
                let tenant = tenant_of(&request.tenant)?;
                let states = TargetStates::from_wire(asked.states)
                    .ok_or_else(|| rejected("the state of the targets is unknown"))?;
                let targets = self.backend.targets(&tenant, states, None, Scope::Process);
                reply.targets = Some(self.charge(&tenant, targets).await.map_err(unavailable)?.into_wire());
            }
            Subject::TargetMetadata(asked) => {
                let tenant = tenant_of(&request.tenant)?;
                let metadata = self.backend.target_metadata(&tenant, asked.metric.as_deref(), Scope::Process);
                reply.target_metadata = self.charge(&tenant, metadata).await.map_err(unavailable)?.into_wire();
            }
            Subject::ScrapePool(name) => {
                let tenant = (!request.tenant.is_empty()).then(|| tenant_of(&request.tenant)).transpose()?;
                let pool = self.backend.scrape_pool(tenant.as_ref(), &name, PoolSource::Process).await;
                reply.scrape_pool = pool.map_err(unavailable)?.map(|pool| pool.yaml);
            }
            Subject::RuleGroups(_) => {
                let tenant = tenant_of(&request.tenant)?;
                let groups = self.backend.rule_groups(&tenant, Scope::Process);
                reply.rule_groups = Some(self.charge(&tenant, groups).await.map_err(unavailable)?.into_wire());
            }
            Subject::Polled(key) => {
                reply.polled = self.discovery.sharing.own(key, self.discovery.clock.now()).map(Wire::into_wire)
            }
            Subject::RuleObjects(asked) => {
                reply.rule_objects = Some(self.offering.offer_for(&asked.known_hash).into_wire())
            }
        }
        Ok(reply)
    }

    /// Charges the CPU time of some work to a tenant.
    fn charge<F: Future>(&self, tenant: &TenantId, work: F) -> impl Future<Output = F::Output> + use<F> {
        self.backend.account(tenant, Activity::Queries).run(work)
    }

    fn check_readiness(&self) -> Result<(), RpcError> {
        match self.backend.readiness() {
            Ok(()) | Err(NotReady::Degraded(_)) => Ok(()),
            Err(why) => Err(unavailable(why)),
        }
    }
}

#[tonic::async_trait]
impl Peer for PeerService {
    type EvaluateStream = BoxStream<'static, Result<EvaluateReply, Status>>;

    async fn read(&self, request: Request<ReadRequest>) -> Result<Response<ReadReply>, Status> {
        let (_, sender, mut request) = request.into_parts();
        let is_about_targets =
            matches!(request.subject, Some(Subject::Targets(_) | Subject::TargetMetadata(_) | Subject::Polled(_)));
        let Some(key) = request.scraper_key.take() else {
            check_reader(&sender, is_about_targets.then_some(self.ring.as_str()), &request.tenant)?;
            return Ok(Response::new(self.read_here(request).await?));
        };
        let scrapers = self.scrapers.as_ref().ok_or_else(|| rejected("this process is no gateway"))?;
        let ring = scrapers.ring_of(&key).map_err(unavailable)?;
        check_reader(&sender, is_about_targets.then_some(ring.as_str()), &request.tenant)?;
        Ok(Response::new(scrapers.read(&key, request).await.map_err(unavailable)?))
    }

    async fn queries(&self, request: Request<QueriesRequest>) -> Result<Response<QueriesReply>, Status> {
        let may_cancel = self.queries.anyone_may_cancel() || is_from_cluster(&request, self.querier_incarnation);
        if request.get_ref().cancel.is_some() && !may_cancel {
            let flag = Control::EndingQueries.flag();
            return Err(rejected(&format!("a caller outside of the cluster may end queries only with {flag}")).into());
        }
        Ok(Response::new(self.queries.answer(request.get_ref())))
    }

    async fn evaluate(&self, request: Request<EvaluateRequest>) -> Result<Response<Self::EvaluateStream>, Status> {
        self.check_readiness()?;
        let EvaluateRequest { tenant, request } = request.into_inner();
        let tenant = tenant_of(&tenant)?;
        let evaluation = self.slices.evaluate(tenant.clone(), &request);
        let evaluation = evaluation.ok_or_else(|| rejected("the request is not for a part of a valid query"))?;
        let evaluation = telemetry::Span::child("evaluate a part of a query").run(self.charge(&tenant, evaluation));
        let reply = async move { Ok(EvaluateReply { reply: evaluation.await.map_err(unavailable)? }) };
        Ok(Response::new(reply.into_stream().boxed()))
    }
}

fn tenant_of(name: &str) -> Result<TenantId, RpcError> {
    TenantId::new(name).ok_or_else(|| rejected(&format!("{name:?} is no tenant")))
}

fn rejected(why: &str) -> RpcError {
    RpcError::new(ErrorKind::Rejected, why)
}

fn unavailable(why: impl ToString) -> RpcError {
    RpcError::new(ErrorKind::Unavailable, why.to_string())
}
