//! What the groups of one tenant share, and keep apart from other tenants: permits, an engine, and the notice of outages.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use engine::Engine;
use frontend::PastDays;
use model::{RingName, TenantId};
use notifier::Notifiers;
use parking_lot::Mutex;
use row_writer::Sink;
use rules::{Group, SiteLabeled};
use series::{Consistency, Queryable};
use shared_state::SharedState;
use stdx::{ByteSize, Clock};
use tenant_settings::{Activity, Tenants};
use tokio::sync::{Semaphore, SemaphorePermit, watch};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::backlog::BacklogWait;
use crate::group_loop::Shared;
use crate::metrics::Metrics;
use crate::outage::Outage;
use crate::queries::EngineQueries;
use crate::query_log::{GroupLog, QueryLog};
use crate::ruler::Config;
use crate::site_labels::SiteLabels;
use crate::sites::{SiteWatch, Sites};

/// The metrics that a batch of queries is known to select. `None`: each query needs the consistency by itself.
pub(crate) type Batch = Option<BTreeSet<String>>;
/// Returns the series of a tenant for a consistency. If the queries are a batch, which needs the consistency only as of its first
/// query, it also gets the metrics that they are known to select.
pub type SeriesOf = Arc<dyn Fn(&TenantId, Consistency, Batch) -> Arc<dyn Queryable> + Send + Sync>;
/// Returns the engine for a tenant. It is called once while the tenant has rules.
pub type EngineOf = Box<dyn Fn(&TenantId) -> Engine + Send + Sync>;

/// What the tenants of a ruler have in common.
pub(crate) struct Common {
    pub(crate) config: Config,
    pub(crate) ring: RingName,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) state: SharedState,
    pub(crate) engine: EngineOf,
    pub(crate) query_memory: ByteSize,
    pub(crate) past_days: Option<PastDays>,
    pub(crate) query_log: watch::Receiver<Option<QueryLog>>,
    /// For the last results of the rules of all tenants.
    pub(crate) results: series::Budget,
    pub(crate) settings: Tenants,
    pub(crate) series: SeriesOf,
    pub(crate) notifiers: Notifiers,
    pub(crate) metrics: Metrics,
    pub(crate) clock: Clock,
    /// For the present ticks of all tenants but that of the ruler.
    pub(crate) permits: Arc<Semaphore>,
    /// For times that have passed, of all tenants.
    pub(crate) late_permits: Arc<Semaphore>,
}

impl Common {
    pub(crate) fn shared_of(&self, tenant: &TenantId, backlog: BacklogWait) -> Shared {
        let config = &self.config;
        let outage = Arc::new(Outage::new(backlog));
        let is_own = *tenant == config.tenant;
        let max_concurrency = config.max_concurrency.max(1);
        let sites = SiteWatch::default();
        Shared {
            writer: xxh3_64_with_seed(config.name.as_bytes(), config.incarnation).max(1),
            name: config.name.clone(),
            ring: self.ring.clone(),
            tenant: tenant.clone(),
            sink: self.sink.clone(),
            state: self.state.clone(),
            storage: Storage {
                tenant: tenant.clone(),
                engine: (self.engine)(tenant),
                memory: self.query_memory,
                past_days: self.past_days.clone(),
                results: self.results.limited_part(self.results.limit() / 4 * 3),
                settings: self.settings.clone(),
                max_results: config.max_results,
                series: self.series.clone(),
                query_log: self.query_log.clone(),
                outage: outage.clone(),
                isolates_templates: config.has_other_tenants,
                recorded_centrally: parking_lot::Mutex::default(),
                site_labeled: Mutex::default(),
                sites: sites.subscribe(),
            },
            outage,
            notifiers: self.notifiers.clone(),
            metrics: if is_own { self.metrics.clone() } else { self.metrics.of_tenant(tenant) },
            permits: Permits { own: Semaphore::new(max_concurrency), common: (!is_own).then(|| self.permits.clone()) },
            max_concurrency,
            has_other_tenants: config.has_other_tenants,
            late_permits: Permits {
                own: Semaphore::new(if is_own { config.late_concurrency() } else { 1 }),
                common: Some(self.late_permits.clone()),
            },
            backfill_permit: Semaphore::new(1),
            max_catch_up: config.max_catch_up,
            resend_delay: config.resend_delay,
            outage_tolerance: config.outage_tolerance,
            grace_period: config.grace_period,
            optional_metrics: config.optional_metrics.clone(),
            optional_metrics_in: config.optional_metrics_in.clone(),
            context: Mutex::default(),
            site_label: config.site_label.clone(),
            late_site_limit: config.late_site_limit,
            sites,
            clock: self.clock.clone(),
        }
    }
}

/// Limits the concurrent expressions of a tenant, and those of several tenants together.
pub(crate) struct Permits {
    own: Semaphore,
    common: Option<Arc<Semaphore>>,
}

impl Permits {
    /// Only expressions with a permit of their tenant queue for a common one, so that tenants take turns.
    pub(crate) async fn acquire(&self) -> (SemaphorePermit<'_>, Option<SemaphorePermit<'_>>) {
        let own = self.own.acquire().await.expect("the semaphore is never closed");
        match &self.common {
            Some(common) => (own, Some(common.acquire().await.expect("the semaphore is never closed"))),
            None => (own, None),
        }
    }
}

/// An engine, and the series of a tenant.
pub(crate) struct Storage {
    tenant: TenantId,
    engine: Engine,
    memory: ByteSize,
    past_days: Option<PastDays>,
    pub(crate) results: series::Budget,
    settings: Tenants,
    max_results: usize,
    series: SeriesOf,
    query_log: watch::Receiver<Option<QueryLog>>,
    outage: Arc<Outage>,
    isolates_templates: bool,
    pub(crate) recorded_centrally: parking_lot::Mutex<Arc<series::PartlyLabeled>>,
    pub(crate) site_labeled: Mutex<Arc<SiteLabeled>>,
    sites: watch::Receiver<Option<Arc<Sites>>>,
}

impl Storage {
    /// For how long a sample counts as present.
    pub(crate) fn lookback(&self) -> Duration {
        self.engine.options().lookback
    }

    /// The engine over the series of the tenant.
    pub(crate) fn queries(&self, consistency: Consistency) -> EngineQueries {
        self.engine_queries(consistency, None)
    }

    /// The same for one evaluation of rules that select these metrics.
    pub(crate) fn queries_for(&self, consistency: Consistency, metrics: BTreeSet<String>) -> EngineQueries {
        self.engine_queries(consistency, Some(metrics))
    }

    /// The same with lines in the query log.
    pub(crate) fn queries_of_group(
        &self,
        group: &Arc<Group>,
        consistency: Consistency,
        metrics: BTreeSet<String>,
    ) -> EngineQueries {
        let write = self.query_log.borrow().clone();
        let log = write.map(|write| GroupLog { write, tenant: self.tenant.clone(), group: group.clone() });
        EngineQueries { log, ..self.queries_for(consistency, metrics) }
    }

    fn engine_queries(&self, consistency: Consistency, batch: Batch) -> EngineQueries {
        EngineQueries {
            engine: self.engine.clone(),
            storage: (self.series)(&self.tenant, consistency, batch),
            memory: self.memory,
            past_days: self.past_days.clone(),
            results: self.results.clone(),
            settings: self.settings.of(&self.tenant),
            account: self.settings.accounts().of(&self.tenant, Activity::Rules),
            max_results: self.max_results,
            outage: self.outage.clone(),
            is_spared: false,
            isolates_templates: self.isolates_templates,
            operands: None,
            log: None,
            recorded_centrally: self.recorded_centrally.lock().clone(),
            site_labels: SiteLabels {
                labeled: self.site_labeled.lock().clone(),
                sites: self.sites.borrow().clone().unwrap_or_default(),
            },
        }
    }
}
