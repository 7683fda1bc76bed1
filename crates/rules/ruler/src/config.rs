//! The settings of a ruler, and the services that it uses.

use std::sync::Arc;
use std::time::Duration;

use engine::Engine;
use frontend::PastDays;
use membership::Cluster;
use model::{Matcher, Selector, TenantId};
use notifier::Notifiers;
use row_writer::Sink;
use shared_state::SharedState;
use stdx::{ByteSize, Clock, Tasks};
use telemetry::Registry;
use tokio::sync::watch;

use crate::reading::query_log::QueryLog;
use crate::reading::storage::SeriesOf;
use crate::waits::import_wait::ImportProgress;
use crate::waits::receivers::ReceiversMissing;

/// Returns the engine for a tenant. It is called once while the tenant has rules.
pub type EngineOf = Box<dyn Fn(&TenantId) -> Engine + Send + Sync>;

/// The identity and settings of a ruler.
#[derive(Clone, Debug)]
pub struct Config {
    /// The name of the ruler, the same after a restart.
    pub name: String,
    /// A number that is unique among all processes with that name.
    pub incarnation: u64,
    /// The address of its HTTP server.
    pub address: String,
    /// The ruler's own tenant. The rulers of that tenant share the groups of all tenants that they are given.
    pub tenant: TenantId,
    /// How many expressions of one tenant are evaluated at once.
    pub max_concurrency: usize,
    /// How many expressions are evaluated at once for all tenants together, apart from the ruler's own tenant.
    pub max_total_concurrency: usize,
    /// Whether it may get the rules of other tenants. Then those of its own must not delay them, or pass for theirs.
    pub has_other_tenants: bool,
    /// The most series in the result of a rule; 0: no limit.
    pub max_results: usize,
    /// How far back missed evaluations are made up for; zero: not at all.
    pub max_catch_up: Duration,
    /// How long an alert that still fires is not sent again.
    pub resend_delay: Duration,
    /// How long an outage may last for alerts to be restored.
    pub outage_tolerance: Duration,
    /// How long restored alerts are pending at least after an outage, if their `for` is longer.
    pub grace_period: Duration,
    /// Matches the names of metrics that rules may select although they have no series.
    pub optional_metrics: Option<Matcher>,
    /// Matches the paths of the files in which that holds for all metrics.
    pub optional_metrics_in: Option<Matcher>,
    /// The label that names the site of a series; empty: groups are not divided, and never wait for a ring.
    pub site_label: String,
    /// How long the rules of a site that delivers nothing wait for its samples.
    pub late_site_limit: Duration,
    /// Select the series `up` of the pushed targets that rules do not wait for.
    pub never_waited_for: Vec<Selector>,
}

impl Config {
    /// How many expressions are evaluated at once for times that have passed: half as many as for the present, which must not be late.
    pub(crate) fn late_concurrency(&self) -> usize {
        (self.max_concurrency / 2).max(1)
    }
}

/// The services that a ruler uses.
pub struct Environment {
    /// The connection to meta, which has the membership.
    pub cluster: Arc<dyn Cluster>,
    /// The destination of results.
    pub sink: Arc<dyn Sink>,
    /// Has the states of alerts.
    pub state: SharedState,
    /// Evaluates expressions.
    pub engine: EngineOf,
    /// The memory limit of an expression.
    pub query_memory: ByteSize,
    /// Keeps what rules have read of long ranges; `None`: they read all of it each time.
    pub past_days: Option<PastDays>,
    /// The query log, while there is one.
    pub query_log: watch::Receiver<Option<QueryLog>>,
    /// The limit for the labels and annotations of the last results of all rules.
    pub result_memory: ByteSize,
    /// The limits of tenants for their queries, and their accounts.
    pub settings: tenant_settings::Tenants,
    /// Has the series.
    pub storage: SeriesOf,
    /// The import into its own tenant for which rules wait, if this process runs one.
    pub import: ImportProgress,
    /// Tells whether pushing sites are late because no receiver runs.
    pub receivers_missing: ReceiversMissing,
    /// Send alerts.
    pub notifiers: Notifiers,
    /// The clock.
    pub clock: Clock,
    /// The metrics registry.
    pub registry: Registry,
    /// The tasks of this process.
    pub tasks: Tasks,
}
