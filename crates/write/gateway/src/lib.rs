//! One address for scrapers of other networks.
//!
//! To a scraper, a [`Gateway`] looks like a cluster of one node that leads all shards. It forwards records to the shard leaders and
//! leases to meta, relays the replies, and sends the part of the cluster's state that the scraper needs. It keeps nothing and
//! acknowledges nothing by itself, so any gateway can continue for another one. Scrapers choose among them: see [`Choice`].
//!
//! Processes of the cluster can't connect to such scrapers. They read their pages through the gateway: see [`ScraperPages`].

mod append;
mod choice;
mod gateway_service;
mod isolation;
mod joining;
mod leases;
mod meta_service;
mod pages;
mod reach;
mod standing;
mod streams;
mod windows;

use std::sync::Arc;

use cluster_state::{Client, GATEWAY};
use distributor::Relay;
use proto::gateway::gateway_server::GatewayServer;
use proto::ingest::ingest_server::IngestServer;
use proto::join::join_server::JoinServer;
use proto::meta::meta_server::MetaServer;
use stdx::{Clock, Rng, Tasks};
use tonic::service::Routes;
use transport::{Listener, Nodes, RequestIdentity};

pub use choice::Choice;
pub use pages::{AnswerPage, PageError, ScraperPages, scraper_key, serve_pages};

use append::AppendService;
use gateway_service::GatewayService;
use isolation::Isolation;
use joining::JoinService;
use leases::Leases;
use meta_service::MetaService;
use reach::Reach;
use streams::Streams;
use windows::Windows;

/// The largest message: a batch of records, or the targets of a scraper.
const MESSAGE_BYTES: usize = 64 << 20;

/// The environment of a gateway.
pub struct Environment {
    /// The client that follows the cluster.
    pub client: Client,
    /// The connections of this process.
    pub nodes: Nodes,
    /// The clock.
    pub clock: Clock,
    /// The random number generator.
    pub rng: Rng,
    /// The tasks of this process.
    pub tasks: Tasks,
}

/// A running gateway.
pub struct Gateway {
    pages: ScraperPages,
    client: Client,
    isolation: Isolation,
}

impl Gateway {
    /// Serves scrapers on `listener`. Other processes reach the HTTP server of this one at `http_address`.
    pub fn start(http_address: String, environment: Environment, listener: Box<dyn Listener>) -> Self {
        let Environment { client, nodes, clock, rng, tasks } = environment;
        let pages = ScraperPages::new(clock.clone(), tasks.clone());
        let (reach, watches, appends) = (Reach::unknown(), Streams::default(), Streams::default());
        let own = GatewayService {
            id: rng.u64(),
            pages: pages.clone(),
            reach: reach.clone(),
            watches: watches.clone(),
            appends: appends.clone(),
        };
        let relay = Relay::new(nodes.clone(), Arc::new(client.clone()), clock.clone(), rng, &tasks);
        let meta = MetaService {
            client: client.clone(),
            leases: Leases::start(client.clone(), &tasks),
            http_address,
            watches,
            clock: clock.clone(),
            tasks: tasks.clone(),
        };
        let append = AppendService {
            relay,
            windows: Windows::default(),
            streams: appends,
            clock: clock.clone(),
            tasks: tasks.clone(),
        };
        let routes = Routes::new(MetaServer::new(meta).max_decoding_message_size(MESSAGE_BYTES))
            .add_service(IngestServer::new(append).max_decoding_message_size(MESSAGE_BYTES))
            .add_service(
                JoinServer::new(JoinService::new(client.clone())).max_decoding_message_size(joining::REQUEST_BYTES),
            )
            .add_service(GatewayServer::new(own).max_decoding_message_size(MESSAGE_BYTES));
        let identity = RequestIdentity::new();
        let isolation = Isolation::default();
        tasks
            .spawn_until_stopped("gateway-reach", reach.watch(isolation.clone(), client.clone(), nodes, clock.clone()));
        transport::serve_other_networks(isolation.guard(listener), routes, identity.clone(), &clock, &tasks);
        client.follow_successors();
        let mut states = client.watch();
        tasks.spawn_until_stopped("gateway-identity", async move {
            // Requests are refused until it is known for which cluster they are.
            let mut known = 0;
            while let Ok(id) = states.wait_for(|it| ![0, known].contains(&it.cluster_id)).await.map(|it| it.cluster_id)
            {
                identity.set(id, Some(GATEWAY));
                known = id;
            }
        });
        Self { pages, client, isolation }
    }

    /// Whether no ingester has answered for some seconds.
    pub fn is_cut_off(&self) -> bool {
        self.isolation.is_cut_off() && !self.client.is_current()
    }

    /// The pages of the scrapers that are connected to this gateway.
    pub fn pages(&self) -> &ScraperPages {
        &self.pages
    }
}

/// A refusal, because only processes in the cluster's network may ask this.
fn refuse<T>() -> Result<tonic::Response<T>, tonic::Status> {
    Err(tonic::Status::permission_denied("a gateway does not accept this request: connect to an ingester"))
}

/// Methods that a gateway refuses.
macro_rules! refused {
    ($($method:ident: $request:ty => $reply:ty;)*) => {
        $(
            fn $method<'life, 'future>(
                &'life self,
                _: tonic::Request<$request>,
            ) -> futures::future::BoxFuture<'future, Result<tonic::Response<$reply>, tonic::Status>>
            where
                'life: 'future,
                Self: 'future,
            {
                Box::pin(async { crate::refuse() })
            }
        )*
    };
}
pub(crate) use refused;
