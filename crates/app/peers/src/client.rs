//! The client.

use api::{RuleGroups, TargetMetadata, TargetStates, Targets};
use bytes::Bytes;
use discovery::Polled;
use futures::future::BoxFuture;
use http::uri::Scheme;
use model::{RingName, TenantId};
use proto::peer::peer_client::PeerClient;
use proto::peer::read_request::Subject;
use proto::peer::{self, EvaluateRequest, ReadReply, ReadRequest};
use ruler::Offer;
use stdx::Clock;
use tonic::{Request, Response, Status};
use transport::{Client, ErrorKind, RpcError, WebPort};

use crate::api_client::{ANSWER_BYTES, ApiClient, LIMIT, url_of};
use crate::error::PeerError;
use crate::membership::INCARNATION;
use crate::over_http::{HttpCall, HttpFallback};
use crate::wire::Wire;

/// Stands for the rings behind a gateway, so that they share one connection. No ring can have this name, so the certificate must be one
/// that may act for every ring.
const EDGE_RINGS: &str = "all edge rings";

/// The client for other processes. Cheap to clone.
#[derive(Clone)]
pub struct Peers {
    port: WebPort,
    fallback: HttpFallback,
    clock: Clock,
}

/// The process that is called.
#[derive(Clone, Debug)]
pub struct Callee {
    /// The ring in which it holds a lease. Its certificate must allow that.
    pub ring: RingName,
    /// The address in that lease.
    pub address: String,
}

/// How a call goes on.
enum Attempt<'a, T> {
    Answered(T),
    OverHttp(HttpCall<'a>),
}

impl Peers {
    /// `http` is for processes that take no gRPC calls of this one.
    pub fn new(port: WebPort, http: ApiClient, clock: Clock) -> Self {
        Self { port, fallback: HttpFallback::new(http, clock.clone()), clock }
    }

    /// The targets that a scraper has for a tenant.
    pub fn targets<'a>(
        &'a self,
        scraper: Callee,
        tenant: &'a TenantId,
        states: TargetStates,
    ) -> BoxFuture<'a, Result<Targets, PeerError>> {
        Box::pin(async move {
            let subject = Subject::Targets(peer::TargetsRequest { states: states.into_wire() });
            match self.read(&scraper, tenant.as_str(), subject).await? {
                Attempt::Answered(reply) => reply.targets.and_then(Wire::from_wire).ok_or(PeerError::Malformed),
                Attempt::OverHttp(call) => call.targets(tenant, states).await,
            }
        })
    }

    /// The metadata of one metric or of all, from the targets of a scraper.
    pub fn target_metadata<'a>(
        &'a self,
        scraper: Callee,
        tenant: &'a TenantId,
        metric: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Vec<TargetMetadata>, PeerError>> {
        Box::pin(async move {
            let subject = Subject::TargetMetadata(peer::TargetMetadataRequest { metric: metric.map(str::to_owned) });
            match self.read(&scraper, tenant.as_str(), subject).await? {
                Attempt::Answered(reply) => Wire::from_wire(reply.target_metadata).ok_or(PeerError::Malformed),
                Attempt::OverHttp(call) => call.target_metadata(tenant, metric).await,
            }
        })
    }

    /// The configuration of a scraper's pool as YAML; `None` if the scraper has no such pool that the tenant may see. Without a
    /// tenant, all pools may be seen.
    pub fn scrape_pool<'a>(
        &'a self,
        scraper: Callee,
        tenant: Option<&'a TenantId>,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Option<String>, PeerError>> {
        Box::pin(async move {
            let tenant = tenant.map_or("", TenantId::as_str);
            match self.read(&scraper, tenant, Subject::ScrapePool(name.to_owned())).await? {
                Attempt::Answered(reply) => Ok(reply.scrape_pool),
                Attempt::OverHttp(_) => Err(PeerError::NoGrpc),
            }
        })
    }

    /// The rule groups that a ruler has for a tenant.
    pub fn rule_groups<'a>(
        &'a self,
        ruler: Callee,
        tenant: &'a TenantId,
    ) -> BoxFuture<'a, Result<RuleGroups, PeerError>> {
        Box::pin(async move {
            match self.read(&ruler, tenant.as_str(), Subject::RuleGroups(peer::RuleGroupsRequest {})).await? {
                Attempt::Answered(reply) => reply.rule_groups.and_then(Wire::from_wire).ok_or(PeerError::Malformed),
                Attempt::OverHttp(call) => call.rule_groups(tenant).await,
            }
        })
    }

    /// The PrometheusRule objects that a scraper offers, unless they have the hash `known`.
    pub fn rule_objects<'a>(&'a self, scraper: Callee, known: &'a str) -> BoxFuture<'a, Result<Offer, PeerError>> {
        Box::pin(async move {
            let subject = Subject::RuleObjects(peer::RuleObjectsRequest { known_hash: known.to_owned() });
            match self.read(&scraper, "", subject).await? {
                Attempt::Answered(reply) => reply.rule_objects.and_then(Wire::from_wire).ok_or(PeerError::Malformed),
                Attempt::OverHttp(call) => call.rule_objects(known).await,
            }
        })
    }

    /// What a scraper has lately found in a cloud, by the key of the mechanism. The HTTP API does not have that.
    pub fn polled(&self, scraper: Callee, key: u64) -> BoxFuture<'_, Result<Option<Polled>, PeerError>> {
        Box::pin(async move {
            match self.read(&scraper, "", Subject::Polled(key)).await? {
                Attempt::Answered(reply) => {
                    reply.polled.map(|it| Wire::from_wire(it).ok_or(PeerError::Malformed)).transpose()
                }
                Attempt::OverHttp(_) => Ok(None),
            }
        })
    }

    /// The reply of a querier to the request for a slice or a key range, up to `max_bytes`. The evaluation has no timeout.
    pub fn evaluate<'a>(
        &'a self,
        querier: Callee,
        tenant: &'a TenantId,
        request: Bytes,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Bytes, PeerError>> {
        Box::pin(async move {
            let max_bytes = usize::try_from(max_bytes).unwrap_or(usize::MAX);
            let message = EvaluateRequest { tenant: tenant.to_string(), request: request.clone() };
            let call = |client: PeerClient<Client>| async move {
                client.max_decoding_message_size(max_bytes).evaluate(message).await
            };
            let mut replies = match self.attempt(&querier, call).await? {
                Attempt::Answered(replies) => replies,
                Attempt::OverHttp(call) => return call.evaluate(tenant, request, max_bytes).await,
            };
            let message = replies.message().await.map_err(RpcError::from)?.ok_or(PeerError::Malformed)?;
            // A stream that is dropped before its end is reset, and HTTP/2 limits the resets of a connection.
            replies.trailers().await.map_err(RpcError::from)?;
            Ok(message.reply)
        })
    }

    /// Lists the queries of a querier, or cancels one. The HTTP API can't do that for another user.
    ///
    /// `incarnation` is that in the lease of the querier. It shows that a caller without a certificate belongs to the cluster.
    pub fn queries(
        &self,
        querier: Callee,
        incarnation: u64,
        request: peer::QueriesRequest,
    ) -> BoxFuture<'_, Result<peer::QueriesReply, PeerError>> {
        Box::pin(async move {
            let mut request = Request::new(request);
            request.metadata_mut().insert(INCARNATION, incarnation.into());
            let call = |client: PeerClient<Client>| async move {
                client.max_decoding_message_size(ANSWER_BYTES).queries(request).await
            };
            match self.attempt(&querier, call).await? {
                Attempt::Answered(reply) => Ok(reply),
                Attempt::OverHttp(_) => Err(PeerError::NoGrpc),
            }
        })
    }

    async fn read<'a>(
        &'a self,
        callee: &'a Callee,
        tenant: &str,
        subject: Subject,
    ) -> Result<Attempt<'a, ReadReply>, PeerError> {
        let scraper_key = gateway::scraper_key(&callee.address).map(str::to_owned);
        let request = ReadRequest { scraper_key, tenant: tenant.to_owned(), subject: Some(subject) };
        self.attempt(callee, |client| async move { client.max_decoding_message_size(ANSWER_BYTES).read(request).await })
            .await
    }

    /// Makes a gRPC call. One that does not reach the service, or that the certificate of this process does not allow, is left to
    /// the HTTP API, which has its own authentication.
    async fn attempt<'a, T, F>(
        &'a self,
        callee: &'a Callee,
        call: impl FnOnce(PeerClient<Client>) -> F,
    ) -> Result<Attempt<'a, T>, PeerError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let url = url_of(&callee.address, "")?;
        let is_https = url.scheme() == Some(&Scheme::HTTPS);
        // Without a certificate, gRPC would be plain text to a server that HTTPS authenticates.
        if (is_https && !self.port.has_tls()) || self.fallback.is_preferred(&callee.address) {
            return Ok(Attempt::OverHttp(self.fallback.call(&callee.address, LIMIT, None)));
        }
        let port = url.port_u16().unwrap_or(if is_https { 443 } else { 80 });
        let ring = if gateway::scraper_key(&callee.address).is_some() { EDGE_RINGS } else { callee.ring.as_str() };
        let client = self.port.client(&format!("{}:{port}", url.host().unwrap_or_default()), ring);
        let deadline = self.clock.now() + LIMIT;
        let status = match self.clock.timeout(LIMIT, call(PeerClient::new(client))).await {
            Some(Ok(reply)) => return Ok(Attempt::Answered(reply.into_inner())),
            Some(Err(status)) => status,
            None => return Err(RpcError::new(ErrorKind::Unknown, format!("no reply within {LIMIT:?}")).into()),
        };
        let error = RpcError::from(status);
        if error.kind != ErrorKind::Unknown {
            return Err(error.into());
        }
        let limit = deadline.saturating_duration_since(self.clock.now());
        Ok(Attempt::OverHttp(self.fallback.call(&callee.address, limit, Some(error))))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use futures::future::{join, join_all};
    use transport::{MemoryNet, Net, Nodes, RequestIdentity};

    use super::*;

    /// How many connections calls for three rings open to one port.
    async fn connections(path: &str) -> usize {
        let net: Arc<dyn Net> = Arc::new(MemoryNet::default());
        let clock = Clock::system();
        let mut listener = net.listen("host:9090").await.unwrap();
        let port = WebPort::new(net.clone(), &Nodes::new(net, RequestIdentity::new()), clock.clone());
        let peers = Peers::new(port, ApiClient::new(None, clock.clone()).unwrap(), clock.clone());
        let callee = |ring| Callee { ring: RingName::new(ring).unwrap(), address: format!("http://host:9090{path}") };
        let calls = join_all(["east", "north", "west"].map(|ring| peers.rule_objects(callee(ring), "")));
        let mut accepted = Vec::new();
        let accepting = async {
            while let Ok(connection) = listener.accept().await {
                accepted.push(connection);
            }
        };
        assert!(clock.timeout(Duration::from_secs(1), join(calls, accepting)).await.is_none());
        accepted.len()
    }

    #[tokio::test(start_paused = true)]
    async fn the_rings_behind_a_gateway_share_one_connection() {
        assert!(RingName::new(EDGE_RINGS).is_none());
        assert_eq!(connections("/gateway/0123456789abcdef").await, 1);
        assert_eq!(connections("").await, 3);
    }
}
