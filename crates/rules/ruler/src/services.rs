//! What the groups of one tenant share, and keep apart from other tenants.

use std::sync::Arc;
use std::time::Duration;

use model::TenantId;
use parking_lot::Mutex;
use simd::xxhash::xxh3_64_with_seed;
use stdx::Clock;
use tokio::sync::Semaphore;

use crate::config::{Config, Environment};
use crate::metrics::Metrics;
use crate::output::notifications::Notifications;
use crate::output::results::ResultWriter;
use crate::output::saved::AlertStore;
use crate::output::unrecorded::Unrecorded;
use crate::reading::storage::Storage;
use crate::sites::KnownSites;
use crate::waits::backlog::BacklogWait;
use crate::waits::import_wait::{ImportProgress, ImportWait};
use crate::waits::outage::Outage;
use crate::waits::permits::{Permits, TenantPermits};
use crate::waits::receivers::{ReceiverWait, Receivers};

/// The services of a tenant. Code that needs only one of them takes that one.
pub(crate) struct Services {
    pub(crate) clock: Clock,
    pub(crate) storage: Storage,
    pub(crate) writer: ResultWriter,
    pub(crate) unrecorded: Unrecorded,
    pub(crate) notifications: Notifications,
    pub(crate) alert_store: AlertStore,
    pub(crate) import: ImportWait,
    pub(crate) receivers: ReceiverWait,
    pub(crate) sites: Arc<KnownSites>,
    pub(crate) permits: TenantPermits,
    pub(crate) metrics: Metrics,
    /// How far back missed evaluations are made up for; zero: not at all.
    pub(crate) max_catch_up: Duration,
}

/// What the tenants of a ruler have in common.
pub(crate) struct Common {
    pub(crate) config: Config,
    pub(crate) environment: Environment,
    pub(crate) metrics: Metrics,
    /// For the last results of the rules of all tenants.
    results: series::Budget,
    /// For the present ticks of all tenants but that of the ruler.
    permits: Arc<Semaphore>,
    /// For times that have passed, of all tenants.
    late_permits: Arc<Semaphore>,
    receivers: Arc<Receivers>,
}

impl Common {
    pub(crate) fn new(config: Config, environment: Environment) -> Self {
        Self {
            metrics: Metrics::register(&environment.registry, &environment.clock),
            results: series::Budget::new(environment.result_memory.bytes()),
            permits: Arc::new(Semaphore::new(config.max_total_concurrency.clamp(1, Semaphore::MAX_PERMITS))),
            late_permits: Arc::new(Semaphore::new(config.late_concurrency())),
            receivers: Arc::new(Receivers::new(environment.receivers_missing.clone(), environment.clock.clone())),
            config,
            environment,
        }
    }

    pub(crate) fn services_of(&self, tenant: &TenantId, backlog: BacklogWait) -> Services {
        let Self { config, environment, .. } = self;
        let is_own = *tenant == config.tenant;
        let storage = self.storage_of(tenant, backlog);
        Services {
            clock: environment.clock.clone(),
            writer: ResultWriter {
                name: config.name.clone(),
                process: xxh3_64_with_seed(config.name.as_bytes(), config.incarnation).max(1),
                tenant: tenant.clone(),
                site_label: config.site_label.clone(),
                sink: environment.sink.clone(),
                outage: storage.outage.clone(),
                clock: environment.clock.clone(),
            },
            unrecorded: Unrecorded::default(),
            import: ImportWait::new(
                if is_own { environment.import.clone() } else { ImportProgress::default() },
                storage.lookback(),
            ),
            receivers: ReceiverWait::new(self.receivers.clone()),
            notifications: Notifications {
                tenant: tenant.clone(),
                has_other_tenants: config.has_other_tenants,
                notifiers: environment.notifiers.clone(),
                resend_delay: config.resend_delay,
                context: Mutex::default(),
                sites: storage.sites.clone(),
            },
            alert_store: AlertStore {
                state: environment.state.clone(),
                tenant: tenant.clone(),
                outage_tolerance: config.outage_tolerance,
                grace_period: config.grace_period,
            },
            sites: storage.sites.clone(),
            permits: TenantPermits {
                present: Permits::new(config.max_concurrency.max(1), (!is_own).then_some(&self.permits)),
                late: Permits::new(if is_own { config.late_concurrency() } else { 1 }, Some(&self.late_permits)),
                backfill: Semaphore::new(1),
            },
            metrics: if is_own { self.metrics.clone() } else { self.metrics.for_tenant(tenant) },
            max_catch_up: config.max_catch_up,
            storage,
        }
    }

    fn storage_of(&self, tenant: &TenantId, backlog: BacklogWait) -> Storage {
        let Self { config, environment, .. } = self;
        Storage {
            tenant: tenant.clone(),
            engine: (environment.engine)(tenant),
            memory: environment.query_memory,
            past_days: environment.past_days.clone(),
            results: self.results.limited_part(self.results.limit() / 4 * 3),
            settings: environment.settings.clone(),
            max_results: config.max_results,
            series: environment.storage.clone(),
            query_log: environment.query_log.clone(),
            outage: Arc::new(Outage::new(backlog)),
            isolates_templates: config.has_other_tenants,
            recorded_centrally: Mutex::default(),
            site_labeled: Mutex::default(),
            sites: Arc::new(KnownSites::new(&config.site_label, config.late_site_limit, &config.never_waited_for)),
        }
    }
}
