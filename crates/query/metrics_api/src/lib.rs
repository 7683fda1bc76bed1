//! The custom, external and resource metrics APIs of Kubernetes, which autoscalers and `kubectl top` read.
//!
//! The API server passes requests on to a TLS port of this crate. A request goes through these modules:
//!
//! 1. `authentication` checks that it comes from the API server, and reads for which user.
//! 2. `path` reads what it asks for, and `authorization` asks the API server whether the user may have that.
//! 3. `custom`, `external` or `usage` finds the rule for it, in the `catalog` of metrics or in the `rules` themselves.
//! 4. `query_template` makes PromQL of the rule and the request, and `source` evaluates that over the series of this cluster.
//!
//! Rules have the format of prometheus-adapter.
//!
//! Only the API server is trusted, and no query sees the series of another site.

mod authentication;
mod authorization;
mod catalog;
mod custom;
mod external;
mod path;
mod quantity;
mod query_template;
mod resources;
mod rules;
mod selector;
mod server;
mod service;
mod source;
mod status;
mod usage;

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use engine::Engine;
use kubernetes::{ApiServer, ConnectError, Kubernetes};
use model::Matcher;
use series::Queryable;
use stdx::{ByteSize, Classified, Clock, ErrorClass, Tasks};
use telemetry::Registry;
use tokio::sync::watch;
use transport::Listener;

use crate::authentication::Authenticator;
pub use crate::path::{Api, UnknownApi};
use crate::rules::Rules;
use crate::server::Server;
use crate::service::Service;

/// What is served.
#[derive(Clone, Debug)]
pub struct Config {
    /// The APIs.
    pub apis: Vec<Api>,
    /// The file with the certificates of the port. It is read for each connection.
    pub certificate: PathBuf,
    /// The file with their key.
    pub key: PathBuf,
    /// The file with rules. It is read whenever the metrics are listed.
    pub rules: Option<PathBuf>,
    /// Whether custom and external metrics have the default rules, too.
    pub has_default_rules: bool,
    /// The range of rates in the default rules. A change applies when the metrics are listed.
    pub rate_window: watch::Receiver<Duration>,
    /// How often the metrics are listed.
    pub relist_interval: Duration,
    /// The memory limit of a query.
    pub query_memory: ByteSize,
    /// The API server of the cluster.
    pub server: ApiServer,
}

/// The series that requests may read.
pub trait ClusterSeries: Send + Sync + 'static {
    /// The storage of the cluster's tenant.
    fn storage(&self) -> Arc<dyn Queryable>;

    /// What tells the series of this cluster from the other ones in that storage. It is added to every selector.
    fn matchers(&self) -> Vec<Matcher>;
}

/// The services of the process that the APIs use.
pub struct Environment {
    /// The series.
    pub series: Arc<dyn ClusterSeries>,
    /// The query engine.
    pub engine: Engine,
    /// The connections to Kubernetes.
    pub kubernetes: Kubernetes,
    /// The clock.
    pub clock: Clock,
    /// The task group in which everything runs.
    pub tasks: Tasks,
}

/// Why the APIs can't be served.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The file with rules is missing or invalid.
    #[error(transparent)]
    Rules(Box<dyn Error + Send + Sync>),
    /// The certificate or its key is missing or invalid.
    #[error(transparent)]
    Certificate(Box<dyn Error + Send + Sync>),
    /// The settings for the API server can never work.
    #[error(transparent)]
    Kubernetes(#[from] ConnectError),
}

impl Classified for StartError {
    fn class(&self) -> ErrorClass {
        ErrorClass::Setup
    }
}

/// Serves the APIs on the connections of `listener`, until the tasks are stopped.
///
/// # Errors
/// If a file or a setting is invalid. An API server or a storage that is away is no error.
pub fn start(
    config: Config,
    listener: Box<dyn Listener>,
    environment: &Environment,
    registry: &Registry,
) -> Result<(), StartError> {
    let rules = Rules::load(&config).map_err(|error| StartError::Rules(error.into()))?;
    server::check_certificate(&config).map_err(|error| StartError::Certificate(error.into()))?;
    let authenticator = Authenticator::start(&config.server, environment)?;
    let service = Arc::new(Service::new(config, rules, environment)?);
    let tasks = &environment.tasks;
    tasks.spawn_until_stopped("metrics-api-catalog", catalog::keep(service.clone()));
    let server = Arc::new(Server::new(service, authenticator, tasks.clone(), registry));
    tasks.spawn_until_stopped("metrics-api", server.accept(listener));
    Ok(())
}
