//! State shared by all requests.

pub(crate) mod gate;
pub(crate) mod late_sites;
pub(crate) mod metrics;
pub(crate) mod receiving;
pub(crate) mod running;

use std::sync::Arc;

use engine::Engine;
use frontend::Frontend;
use model::{Matcher, Timestamp};
use promql::{Expr, ParseError, ParseOptions};
use series::QueryError;
use stdx::{Clock, CpuPool};
use usage::Usage;

use self::gate::Gate;
use self::late_sites::LateSites;
use self::metrics::{EngineMetrics, Metrics};
use self::receiving::Receiving;
use self::running::Queries;
use crate::backend::{Backend, NotReady};
use crate::config::ApiConfig;
use crate::description::Endpoint;

/// State shared by all requests.
pub(crate) struct App {
    pub(crate) config: ApiConfig,
    /// The descriptions of all routes, including those that are not enabled.
    pub(crate) endpoints: Vec<Endpoint>,
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) engine: Engine,
    /// Evaluates queries with the engine, the long ones in slices.
    pub(crate) frontend: Frontend,
    pub(crate) clock: Clock,
    /// For CPU-bound work that would delay other requests.
    pub(crate) pool: CpuPool,
    pub(crate) gate: Gate,
    /// Limits slices for other queriers separately: queries that fill the gates of two processes would wait for each other.
    pub(crate) slice_gate: Gate,
    /// Limits remote reads separately, since slow clients must not delay queries.
    pub(crate) read_gate: Gate,
    /// Limits lists of targets, rules and metadata, which wait for other processes, ...
    pub(crate) list_gate: Gate,
    /// ... and separately those of this process alone, for which others wait.
    pub(crate) own_list_gate: Gate,
    pub(crate) queries: Queries,
    pub(crate) usage: Usage,
    pub(crate) late_sites: LateSites,
    pub(crate) receiving: Receiving,
    pub(crate) metrics: Metrics,
    pub(crate) engine_metrics: EngineMetrics,
}

impl App {
    /// Runs storage requests with the timeout of a query.
    pub(crate) async fn in_time<T>(&self, work: impl Future<Output = Result<T, QueryError>>) -> Result<T, QueryError> {
        let limit = self.engine.options().timeout;
        let result = self.clock.timeout(limit, work).await;
        result.unwrap_or(Err(QueryError::Timeout { during: "query execution", limit }))
    }

    /// Whether the process serves requests, which a degraded one does.
    pub(crate) fn serves(&self) -> Result<(), NotReady> {
        self.backend.readiness().or_else(|why| if matches!(why, NotReady::Degraded(_)) { Ok(()) } else { Err(why) })
    }

    /// The syntax that is enabled for expressions and selectors.
    pub(crate) fn syntax(&self) -> &ParseOptions {
        &self.engine.options().features.parse
    }

    /// Parses texts of a client. Large regular expressions are compiled in the pool, where they delay no other request.
    async fn parse<T: Send + 'static>(&self, texts: Vec<String>, parse: fn(&[String], &ParseOptions) -> T) -> T {
        let syntax = *self.syntax();
        self.pool.run_unless(re2::is_quick_to_compile(&texts.concat()), move || parse(&texts, &syntax)).await
    }

    /// Parses an expression that is not evaluated.
    pub(crate) async fn parse_expression(&self, text: &str) -> Result<Expr, ParseError> {
        self.parse(vec![text.to_owned()], |texts, syntax| promql::parse(&texts[0], syntax)).await
    }

    /// Parses a selector.
    pub(crate) async fn parse_selector(&self, text: &str) -> Result<Vec<Matcher>, ParseError> {
        self.parse(vec![text.to_owned()], |texts, syntax| promql::parse_selector(&texts[0], syntax)).await
    }

    /// Parses selectors.
    pub(crate) async fn parse_selectors(&self, texts: Vec<String>) -> Result<Vec<Vec<Matcher>>, ParseError> {
        self.parse(texts, |texts, syntax| promql::parse_selectors(texts.iter().map(String::as_str), syntax)).await
    }

    /// The default time of requests.
    pub(crate) fn now(&self) -> Timestamp {
        Timestamp(self.clock.wall_ms())
    }
}
