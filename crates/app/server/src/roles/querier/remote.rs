//! `remote_write` and `remote_read` of the active configuration.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use cluster_state::{Client, NO_SHARD};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{Labels, TenantId, TimeRange, Timestamp};
use parking_lot::Mutex;
use querier::Querier;
use remote_read::Reader;
use remote_write::{Families, Sender};
use series::{Consistency, QueryError, Queryable};
use stdx::{Clock, CpuPool};

use crate::process::Process;

/// The remote storage of a querier.
pub(crate) struct Remote {
    pub(crate) sender: Sender,
    reader: Reader,
    sources: Mutex<Sources>,
    /// The tenant of endpoints that name none.
    tenant: TenantId,
    local: Arc<Local>,
    /// A ring with a name stores its external labels with the series, and they are not those of other rings' series.
    adds_external_labels: bool,
    clock: Clock,
}

/// The endpoints of `remote_read` for each tenant that has some.
type Sources = BTreeMap<TenantId, remote_read::Endpoints>;

/// The endpoints of a configuration that is not active yet.
pub(crate) struct Prepared(remote_write::Endpoints, Sources);

/// The data in this cluster.
struct Local {
    querier: Querier,
    client: Client,
}

impl Remote {
    pub(crate) fn start(process: &Process, client: &Client, querier: &Querier, config: remote_write::Config) -> Self {
        let local = Arc::new(Local { querier: querier.clone(), client: client.clone() });
        let clock = process.clock.clone();
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let environment = remote_write::Environment {
            storage: local.clone(),
            state: process.shared_state(client),
            // Catching up after an outage leaves cores for queries.
            cpu: CpuPool::new(cores.div_ceil(2)),
            clock: clock.clone(),
            rng: process.rng.fork(),
        };
        Self {
            tenant: config.tenant.clone(),
            sender: Sender::start(config, environment, Arc::new(client.clone()), &process.registry, &process.tasks),
            reader: Reader::new(clock.clone(), CpuPool::new(cores), &process.registry),
            sources: Mutex::default(),
            local,
            adds_external_labels: !process.flags.scrape.ring.is_named(),
            clock,
        }
    }

    /// # Errors
    /// If the settings of an endpoint can't be used.
    pub(crate) fn prepare(&self, config: &config::Config) -> Result<Prepared> {
        let labels = if self.adds_external_labels { config.global.external_labels() } else { Labels::empty() };
        let sources = self.reader.endpoints(&config.remote_read, &labels, &self.tenant)?;
        Ok(Prepared(self.sender.prepare(config, &labels)?, sources))
    }

    pub(crate) fn apply(&self, Prepared(destinations, sources): Prepared) {
        self.sender.apply(destinations);
        *self.sources.lock() = sources;
    }

    /// Adds the series of `remote_read` to the storage of a tenant.
    pub(crate) fn beside(&self, tenant: &TenantId, local: Arc<dyn Queryable>) -> Arc<dyn Queryable> {
        let Some(sources) = self.sources.lock().get(tenant).cloned() else { return local };
        sources.beside(local, || {
            // Prometheus' rule: two block durations after the start of the oldest block, or after now.
            let state = self.local.client.state();
            let oldest = state.blocks.overlapping(tenant, TimeRange::ALL).filter(|(_, block)| block.shard != NO_SHARD);
            let oldest = oldest.min_by_key(|(id, _)| *id);
            let oldest =
                oldest.map(|(_, block)| block.range.start()).into_iter().chain(state.runs.first_shipped(tenant));
            let start_ms = oldest.min().map_or(self.clock.wall_ms(), Timestamp::as_ms);
            Timestamp(start_ms + 2 * state.params.as_ref().map_or(0, |params| params.block_window_ms))
        })
    }
}

impl remote_write::Storage for Local {
    fn series(&self, tenant: &TenantId) -> Arc<dyn Queryable> {
        self.querier.storage(tenant, Consistency::Strong)
    }

    fn metadata<'a>(&'a self, tenant: &'a TenantId) -> BoxFuture<'a, Result<Families, QueryError>> {
        self.querier.metadata(tenant, None).boxed()
    }

    fn cluster_id(&self) -> Option<u128> {
        Some(self.client.state().cluster_id).filter(|id| *id != 0)
    }
}
