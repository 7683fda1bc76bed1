//! The backend of the HTTP API. Each subject has a module that implements its trait.

mod lifecycle;
mod query;
mod removed_rings;
mod rules;
mod sites;
mod status;
mod stored_rules;
mod targets;
mod write;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bucket::Bucket;
use cluster_state::ScraperId;
use futures::TryFutureExt;
use futures::future::join_all;
use gateway::Gateway;
use ingester::Ingester;
use membership::WorkerRing;
use model::Timestamp;
use peers::{Callee, PeerError, Peers};
use pushgateway::Pushgateway;
use querier::Querier;
use telemetry::Registry;

pub(crate) use self::query::links::Links;
pub(crate) use self::query::snapshots::Snapshots;
pub(crate) use self::stored_rules::StoredRules;
use crate::external_url::ExternalUrl;
use crate::flags::ServerFlags;
use crate::prometheus_import::ImportNotice;
use crate::queries::ActiveQueries;
use crate::reload::Settings;

/// What the HTTP API reads and changes in this process. Roles that it does not have are `None`.
pub(crate) struct ProcessBackend {
    pub(crate) flags: ServerFlags,
    pub(crate) settings: Arc<Settings>,
    pub(crate) agreed_settings: tokio::sync::watch::Receiver<ownership::Settings>,
    pub(crate) standing: tokio::sync::watch::Receiver<ownership::Standing>,
    pub(crate) client: cluster_state::Client,
    pub(crate) shared_state: shared_state::SharedState,
    pub(crate) tenants: tenant_settings::Tenants,
    pub(crate) ingester: Option<Arc<Ingester>>,
    pub(crate) import: ImportNotice,
    pub(crate) querier: Option<Querier>,
    pub(crate) gateway: Option<Arc<Gateway>>,
    /// Delivers samples that clients write.
    pub(crate) writer: Option<Arc<push_writer::Writer>>,
    /// Why pushes are refused, while the disk of a single process is full.
    pub(crate) refusal_of_samples: tokio::sync::watch::Receiver<Option<String>>,
    pub(crate) pushing_sites: crate::pushing_sites::PushingSites,
    /// Keeps the metrics of batch jobs.
    pub(crate) pushgateway: Option<Arc<Pushgateway>>,
    pub(crate) bucket: Bucket,
    pub(crate) links: Links,
    pub(crate) peers: Peers,
    pub(crate) external_url: ExternalUrl,
    pub(crate) active_queries: Option<ActiveQueries>,
    pub(crate) usage: Option<usage::Usage>,
    pub(crate) snapshots: Option<Snapshots>,
    pub(crate) stored_rules: StoredRules,
    /// The scraper of this process, if it has one.
    pub(crate) scraper: ScraperId,
    pub(crate) registry: Registry,
    pub(crate) profiler: diagnostics::Profiler,
    pub(crate) clock: stdx::Clock,
    pub(crate) started: Timestamp,
    /// Whether the process is shutting down.
    pub(crate) is_stopping: Arc<AtomicBool>,
    pub(crate) cut_off: crate::cut_off::CutOff,
    pub(crate) was_ready: AtomicBool,
}

impl ProcessBackend {
    /// Queries other scrapers, rulers or queriers. Returns the answers, and which did not answer and why.
    async fn ask_others<T, F>(
        &self,
        is_other: impl Fn(&ScraperId) -> bool,
        ask: impl Fn(Callee) -> F,
    ) -> (Vec<T>, Vec<String>)
    where
        F: Future<Output = Result<T, PeerError>>,
    {
        self.ask_members(is_other, |callee, _| ask(callee)).await
    }

    /// Like [`Self::ask_others`], for calls that need the incarnation in the lease of the callee.
    async fn ask_members<T, F>(
        &self,
        is_other: impl Fn(&ScraperId) -> bool,
        ask: impl Fn(Callee, u64) -> F,
    ) -> (Vec<T>, Vec<String>)
    where
        F: Future<Output = Result<T, PeerError>>,
    {
        let state = self.client.state();
        let others = state.scrapers.iter().filter(|(id, _)| is_other(id)).map(|(id, member)| {
            let what = match WorkerRing::of(id.ring.as_str()) {
                Some(WorkerRing::Rulers) => format!("ruler {}", id.name),
                Some(WorkerRing::Queriers) => format!("querier {}", id.name),
                _ => format!("scraper {id}"),
            };
            let silent = move |error| format!("{what} at {} did not answer: {error}", member.address);
            ask(Callee { ring: id.ring.clone(), address: member.address.clone() }, member.incarnation).map_err(silent)
        });
        let mut answers = Vec::new();
        let mut silent = Vec::new();
        for answer in join_all(others).await {
            match answer {
                Ok(answer) => answers.push(answer),
                Err(why) => silent.push(why),
            }
        }
        (answers, silent)
    }
}
