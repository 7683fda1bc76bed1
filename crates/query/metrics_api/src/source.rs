//! Reads the series of this cluster.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use engine::{Engine, QueryRequest, Value};
use model::{Labels, METRIC_NAME, Matcher, TimeRange, Timestamp};
use series::{LabelQuery, QueryError, Queryable, Restricted, Texts, Trace};
use stdx::{ByteSize, Clock};
use tokio::sync::Semaphore;

use crate::query_template::{Arguments, RuleTemplate};
use crate::selector::Condition;
use crate::status::Status;
use crate::{ClusterSeries, Environment};

/// A metric is listed if it has had a sample within this time.
const MAX_AGE: Duration = Duration::from_secs(600);
/// How many queries run at once. The others wait.
const QUERIES_AT_ONCE: usize = 8;
/// How many objects one query names. Further ones get further queries.
const OBJECTS_PER_QUERY: usize = 250;

/// The engine over the series of this cluster.
pub(crate) struct Source {
    series: Arc<dyn ClusterSeries>,
    engine: Engine,
    memory: ByteSize,
    clock: Clock,
    places: Semaphore,
}

impl Source {
    pub(crate) fn new(environment: &Environment, memory: ByteSize) -> Self {
        let Environment { series, engine, clock, .. } = environment;
        let places = Semaphore::new(QUERIES_AT_ONCE);
        Self { series: series.clone(), engine: engine.clone(), memory, clock: clock.clone(), places }
    }

    /// A query can't get around the matchers of the cluster, whatever its text is.
    fn storage(&self) -> Arc<dyn Queryable> {
        Arc::new(Restricted::new(self.series.storage(), self.series.matchers().into()))
    }

    fn label_query(&self, matchers: Vec<Matcher>) -> LabelQuery {
        let now = Timestamp(self.clock.wall_ms());
        let range = TimeRange::inclusive(now.saturating_sub(MAX_AGE), now);
        LabelQuery {
            matchers: matchers.into(),
            range,
            limit: 0,
            budget: self.engine.budget(self.memory.bytes(), Trace::default()),
        }
    }

    /// The label names of recent series.
    pub(crate) async fn label_names(&self, matchers: Vec<Matcher>) -> Result<Texts, QueryError> {
        self.storage().label_names(self.label_query(matchers)).await
    }

    /// The names of recent series.
    pub(crate) async fn series_names(&self, matchers: Vec<Matcher>) -> Result<Texts, QueryError> {
        self.storage().label_values(METRIC_NAME, self.label_query(matchers)).await
    }

    /// The present result of a rule's query.
    pub(crate) async fn evaluate(
        &self,
        template: &RuleTemplate,
        arguments: &Arguments<'_>,
    ) -> Result<Vec<(Labels, f64)>, Status> {
        let text = template.query(arguments).map_err(|error| Status::internal(error.to_string()))?;
        let _place = self.places.acquire().await.expect("the semaphore is never closed");
        tracing::debug!(query = text, "evaluating a query of the metrics APIs");
        let mut request = QueryRequest::instant(&text, self.clock.wall_ms());
        request.budget = self.engine.budget(self.memory.bytes(), Trace::default());
        let failed = |why: &dyn std::fmt::Display| format!("the query {text:.300} failed: {why}");
        let query = self.engine.prepare(request).map_err(|error| Status::internal(failed(&error)))?;
        let result = self.engine.run(query, self.storage()).await.map_err(|error| match error {
            QueryError::Unavailable(_) | QueryError::Timeout { .. } => Status::unavailable(failed(&error)),
            _ => Status::internal(failed(&error)),
        })?;
        let no_number = || Status::internal(failed(&"its result is not made of numbers"));
        match result.value {
            Value::Scalar(value) => Ok(vec![(Labels::empty(), value)]),
            Value::Vector(samples) => samples
                .into_iter()
                .map(|sample| match sample.value {
                    model::Value::Float(value) => Ok((sample.labels, value)),
                    model::Value::Histogram(_) => Err(no_number()),
                })
                .collect(),
            Value::String(_) | Value::Matrix(_) => Err(no_number()),
        }
    }

    /// The same for objects, whose names are in the first label of `arguments.group_by`. Results for other objects are left out.
    pub(crate) async fn evaluate_for(
        &self,
        template: &RuleTemplate,
        arguments: &Arguments<'_>,
        names: &[String],
    ) -> Result<Vec<(Labels, f64)>, Status> {
        let label = arguments.group_by[0];
        let mut all = Vec::new();
        for names in names.chunks(OBJECTS_PER_QUERY) {
            let conditions = [arguments.conditions, &[Condition::one_of(label, names)]].concat();
            let found = self.evaluate(template, &Arguments { conditions: &conditions, ..*arguments }).await?;
            let names: BTreeSet<&str> = names.iter().map(String::as_str).collect();
            all.extend(found.into_iter().filter(|(labels, _)| names.contains(labels.value(label))));
        }
        let mut seen = BTreeSet::new();
        match all.iter().map(|(labels, _)| labels.only(arguments.group_by)).find(|key| !seen.insert(key.clone())) {
            Some(key) => Err(Status::internal(format!("the rule has several values for {key}: group by <<.GroupBy>>"))),
            None => Ok(all),
        }
    }
}
