//! What the rules of a tenant read.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use engine::Engine;
use frontend::PastDays;
use model::TenantId;
use parking_lot::Mutex;
use rules::{Group, SiteLabeled};
use series::{Consistency, Queryable};
use stdx::ByteSize;
use tenant_settings::{Activity, Tenants};
use tokio::sync::watch;

use super::queries::EngineQueries;
use super::query_log::{GroupLog, QueryLog};
use super::site_labels::SiteLabels;
use crate::sites::KnownSites;
use crate::waits::outage::Outage;

/// The metrics that a batch of queries is known to select. `None`: each query needs the consistency by itself.
pub(crate) type Batch = Option<BTreeSet<String>>;
/// Returns the series of a tenant for a consistency. If the queries are a batch, which needs the consistency only as of its first
/// query, it also gets the metrics that they are known to select.
pub type SeriesOf = Arc<dyn Fn(&TenantId, Consistency, Batch) -> Arc<dyn Queryable> + Send + Sync>;

/// An engine, and the series of a tenant.
pub(crate) struct Storage {
    pub(crate) tenant: TenantId,
    pub(crate) engine: Engine,
    pub(crate) memory: ByteSize,
    pub(crate) past_days: Option<PastDays>,
    pub(crate) results: series::Budget,
    pub(crate) settings: Tenants,
    pub(crate) max_results: usize,
    pub(crate) series: SeriesOf,
    pub(crate) query_log: watch::Receiver<Option<QueryLog>>,
    pub(crate) outage: Arc<Outage>,
    pub(crate) isolates_templates: bool,
    pub(crate) recorded_centrally: Mutex<Arc<series::PartlyLabeled>>,
    pub(crate) site_labeled: Mutex<Arc<SiteLabeled>>,
    pub(crate) sites: Arc<KnownSites>,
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

    /// The queries for one evaluation of rules that select these metrics.
    pub(crate) fn queries_for(&self, consistency: Consistency, metrics: BTreeSet<String>) -> EngineQueries {
        self.engine_queries(consistency, Some(metrics))
    }

    /// The queries for one evaluation of a group that selects these metrics. They are reported to the query log.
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
            site_labels: SiteLabels { labeled: self.site_labeled.lock().clone(), sites: self.sites.now() },
            pushed_recordings: self.sites.pushed_recordings.borrow().clone(),
        }
    }
}
