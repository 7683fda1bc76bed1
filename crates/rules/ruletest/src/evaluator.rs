//! Evaluates rule groups over series in memory.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use engine::{Engine, EngineOptions, Features, PushDown, QueryRequest, Value};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{Labels, STALE_NAN};
use rules::{Alerts, At, Context, Group, Queries, QueryFailure, Rule};
use series::Budget;
use stdx::{Clock, CpuPool};
use template::Sample;

use crate::error::TestError;
use crate::storage::Storage;

/// The maximum number of samples that a query may hold at once: the limit of promtool.
const MAX_SAMPLES: u64 = 10_000;
/// The maximum memory of a query. Samples are counted only after they are computed, which takes much memory in a long subquery.
const MAX_QUERY_BYTES: u64 = 1 << 30;

/// The engine over series in memory.
pub(crate) struct Database {
    engine: Engine,
    storage: Arc<Storage>,
}

/// Rule groups, with what remains from one evaluation to the next.
pub(crate) struct Evaluator<'a> {
    rules: Vec<RuleState<'a>>,
    context: Context,
}

struct RuleState<'a> {
    group: &'a Group,
    rule: &'a Rule,
    alerts: Alerts,
    /// The series that the last evaluation has stored.
    series: BTreeSet<Labels>,
}

impl Database {
    /// An empty database. `interval` is the default step of subqueries.
    pub(crate) fn new(features: Features, interval: Duration) -> Self {
        let options = EngineOptions {
            max_samples: MAX_SAMPLES,
            subquery_step: interval.into(),
            features,
            ..EngineOptions::default()
        };
        Self { engine: Engine::new(options, Clock::system(), CpuPool::inline()), storage: Arc::default() }
    }

    /// The stored series.
    pub(crate) fn storage(&mut self) -> &mut Storage {
        Arc::make_mut(&mut self.storage)
    }

    /// The stored series, without the engine.
    pub(crate) fn into_storage(self) -> Arc<Storage> {
        self.storage
    }

    async fn evaluate(&self, expression: &str, time_ms: i64) -> Result<Vec<Sample>, QueryFailure> {
        let mut request = QueryRequest::instant(expression, time_ms);
        request.push_down = PushDown::Never;
        request.budget = Budget::new(MAX_QUERY_BYTES);
        let query = self.engine.prepare(request)?;
        let result = self.engine.run(query, self.storage.clone()).await?;
        match result.value {
            Value::Vector(samples) => {
                Ok(samples.into_iter().map(|sample| Sample { labels: sample.labels, value: sample.value }).collect())
            }
            Value::Scalar(value) => Ok(vec![Sample { labels: Labels::empty(), value: model::Value::Float(value) }]),
            Value::String(_) | Value::Matrix(_) => Err(TestError::ResultType.into()),
        }
    }
}

impl Queries for Database {
    fn query<'a>(&'a self, expression: &'a str, time_ms: i64) -> BoxFuture<'a, Result<Vec<Sample>, QueryFailure>> {
        self.evaluate(expression, time_ms).boxed()
    }
}

impl<'a> Evaluator<'a> {
    /// Prepares groups that are evaluated in this order.
    pub(crate) fn new(groups: &'a [Group], context: Context) -> Self {
        let rules = groups.iter().flat_map(|group| group.rules.iter().map(move |rule| (group, rule)));
        let state = |(group, rule)| RuleState { group, rule, alerts: Alerts::default(), series: BTreeSet::new() };
        Self { rules: rules.map(state).collect(), context }
    }

    /// Evaluates all rules at a time, and stores their results. Returns the rules that failed, and why.
    pub(crate) async fn evaluate(&mut self, tick_ms: i64, database: &mut Database) -> Vec<(&'a Rule, TestError)> {
        let mut failures = Vec::new();
        for state in &mut self.rules {
            if let Err(why) = state.evaluate(tick_ms, &self.context, database).await {
                failures.push((state.rule, why));
            }
        }
        failures
    }

    /// The alerts of all rules with a name.
    pub(crate) fn alerts(&self, name: &str) -> impl Iterator<Item = &rules::Alert> {
        let named = self.rules.iter().filter(move |state| state.rule.alerting().is_some() && state.rule.name == name);
        named.flat_map(|state| state.alerts.active())
    }
}

impl RuleState<'_> {
    async fn evaluate(&mut self, tick_ms: i64, context: &Context, database: &mut Database) -> Result<(), TestError> {
        let at = At { tick_ms, time_ms: tick_ms - self.group.query_offset.as_millis() as i64 };
        let results = self.rule.evaluate(at, self.group.limit, &mut self.alerts, context, database).await?;
        let mut stored = BTreeSet::new();
        let mut outcome = Ok(());
        for (labels, value) in results {
            match database.storage().append(&labels, at.time_ms, value) {
                Ok(()) => drop(stored.insert(labels)),
                Err(source) => outcome = Err(TestError::ResultRefused { labels, source }),
            }
        }
        for labels in self.series.difference(&stored) {
            // The series may go on as the result of another rule, which is then newer.
            let _ = database.storage().append(labels, at.time_ms, model::Value::Float(STALE_NAN));
        }
        self.series = stored;
        outcome
    }
}
