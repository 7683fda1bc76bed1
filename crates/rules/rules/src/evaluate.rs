//! Evaluates rules.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::BoxFuture;
use model::{Labels, LabelsBuilder, METRIC_NAME, Value};
use template::{Answers, Environment, Expansion, Sample, Template};

use crate::alerts::{ALERTNAME, Alert, Alerts, Found};
use crate::group::{AlertingRule, Rule, RuleKind};
use crate::site_changes::SEVERITY;

/// The error of an implementation of [`Queries`].
pub type QueryFailure = Box<dyn std::error::Error + Send + Sync>;

/// Answers the queries of rules and of their templates.
pub trait Queries: Send + Sync {
    /// The result of an expression at a time in ms: a vector, or a scalar as a sample without labels.
    ///
    /// # Errors
    /// If the query fails.
    fn query<'a>(&'a self, expression: &'a str, time_ms: i64) -> BoxFuture<'a, Result<Vec<Sample>, QueryFailure>>;

    /// Makes sure that the results of the rule may have this many bytes in all.
    ///
    /// # Errors
    /// If there is no memory for them.
    fn reserve(&self, _bytes: usize) -> Result<(), QueryFailure> {
        Ok(())
    }
}

/// The labels and annotations of a rule's alerts may have this many bytes, and that many more for each alert, up to a maximum.
const TEXT_BYTES: usize = 8 << 20;
const TEXT_BYTES_PER_ALERT: usize = 16 << 10;
const MOST_TEXT_BYTES: usize = 256 << 20;

/// Later expansions reuse the answers to the queries of templates while these have less than this many bytes, ...
const KEPT_ANSWER_BYTES: usize = 8 << 20;
/// ... and one expansion sends no further query once they have this many.
const MOST_ANSWER_BYTES: usize = 32 << 20;

/// The answers to the queries of one template are too large.
#[derive(Debug, thiserror::Error)]
#[error("the answers to the earlier queries of this template have more than {MOST_ANSWER_BYTES} bytes")]
struct TooManyAnswers;

/// The time of an evaluation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct At {
    /// The time of the tick, in ms, by which the states of alerts change.
    pub tick_ms: i64,
    /// The time of the query and of its results, in ms: the tick without the query offset.
    pub time_ms: i64,
}

/// What the templates of alerts can use, besides their results.
#[derive(Clone, Debug, Default)]
pub struct Context {
    /// The external labels.
    pub external_labels: Labels,
    /// The external URL, without a slash at its end.
    pub external_url: String,
}

/// Why an evaluation failed. The messages are those of Prometheus.
#[derive(Debug, thiserror::Error)]
pub enum RuleError {
    /// A query failed.
    #[error(transparent)]
    Query(QueryFailure),
    /// Two recorded series have the same labels.
    #[error("vector contains metrics with the same labelset after applying rule labels")]
    RepeatedSeries,
    /// Two alerts have the same labels.
    #[error("vector contains metrics with the same labelset after applying alert labels")]
    RepeatedAlert,
    /// The templates of the alerts have expanded to too much text.
    #[error("the labels and annotations of the alerts have more than {limit_bytes} bytes")]
    TooMuchText {
        /// The limit for this number of alerts.
        limit_bytes: usize,
    },
    /// A series or an alert is outside of the rule's restriction.
    #[error("the result {result} does not match {matcher}, which binds the user who has stored this group")]
    NotAllowed {
        /// Its labels.
        result: String,
        /// The first matcher that refuses it.
        matcher: String,
    },
    /// This matcher of the rule's restriction would refuse every result.
    #[error(
        "no result can match {0}, which binds the user who has stored this group: keep that label with `by`, or set it in `labels`"
    )]
    NeverAllowed(String),
    /// The rule has too many series.
    #[error("exceeded limit of {limit} with {count} series")]
    TooManySeries {
        /// The limit of its group.
        limit: usize,
        /// How many it has.
        count: usize,
    },
    /// The rule has too many active alerts.
    #[error("exceeded limit of {limit} with {count} alerts")]
    TooManyAlerts {
        /// The limit of its group.
        limit: usize,
        /// How many it has.
        count: usize,
    },
}

impl Rule {
    /// Evaluates the rule at one time. Returns the series to store at [`At::time_ms`], and updates the alerts.
    ///
    /// # Errors
    /// See [`RuleError`]. Nothing is to be stored then: the series of the last evaluation go on.
    pub async fn evaluate(
        &self,
        at: At,
        limit: usize,
        alerts: &mut Alerts,
        context: &Context,
        queries: &dyn Queries,
    ) -> Result<Vec<(Labels, Value)>, RuleError> {
        self.check_restriction()?;
        let results = queries.query(&self.query, at.time_ms).await.map_err(RuleError::Query)?;
        match &self.kind {
            RuleKind::Recording => self.record(results, limit, queries),
            RuleKind::Alerting(alerting) => {
                let mut expander = Expander::new(at, context, queries);
                let mut found = self.found(alerting, results, alerts, &mut expander).await?;
                if let Some(comparison) = &alerting.comparison
                    && let missing = alerts.missing(&found)
                    && !missing.is_empty()
                {
                    let mut values = BTreeMap::new();
                    for sample in queries.query(&comparison.query, at.time_ms).await.map_err(RuleError::Query)? {
                        values.insert(self.labels_of(alerting, &sample, &mut expander).await?, number(&sample));
                    }
                    found.extend(alerts.explain(missing, &values, comparison, at.tick_ms));
                }
                alerts.update(self, alerting, found, at, limit)
            }
        }
    }

    /// Gives restored alerts the annotations and values that they had at an earlier time.
    ///
    /// # Errors
    /// If the rule can't be evaluated at that time.
    pub async fn describe(
        &self,
        at: At,
        alerts: &mut Alerts,
        context: &Context,
        queries: &dyn Queries,
    ) -> Result<(), RuleError> {
        let Some(alerting) = self.alerting() else { return Ok(()) };
        let results = queries.query(&self.query, at.time_ms).await.map_err(RuleError::Query)?;
        let found = self.found(alerting, results, alerts, &mut Expander::new(at, context, queries)).await?;
        alerts.describe(found);
        Ok(())
    }

    /// The series that a recording rule stores for the results of its expression at one time.
    ///
    /// # Errors
    /// If one is not allowed, two have the same labels, or there are more than `limit`, unless that is 0.
    pub fn record(
        &self,
        results: Vec<Sample>,
        limit: usize,
        queries: &dyn Queries,
    ) -> Result<Vec<(Labels, Value)>, RuleError> {
        let own_bytes =
            self.name.len() + self.labels.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
        let bytes = results.iter().map(|sample| sample.labels.size_bytes() + own_bytes).sum();
        queries.reserve(bytes).map_err(RuleError::Query)?;
        let series: Vec<_> =
            results.into_iter().map(|sample| (self.recorded_labels(sample.labels), sample.value)).collect();
        series.iter().try_for_each(|(labels, _)| self.restriction.check(labels))?;
        let count = series.len();
        let different: BTreeSet<&Labels> = series.iter().map(|(labels, _)| labels).collect();
        if different.len() < count {
            return Err(RuleError::RepeatedSeries);
        }
        if limit > 0 && count > limit {
            return Err(RuleError::TooManySeries { limit, count });
        }
        Ok(series)
    }

    /// The labels of the series that a recording rule stores for a result of its expression.
    pub fn recorded_labels(&self, result: Labels) -> Labels {
        let mut labels = LabelsBuilder::from(result);
        labels.set(METRIC_NAME, &self.name);
        self.exported.enforce(&mut labels);
        for (name, value) in &self.labels {
            labels.set(name, value);
        }
        self.restriction.complete(&mut labels);
        labels.build()
    }

    /// The alerts for the results of the expression.
    async fn found(
        &self,
        alerting: &AlertingRule,
        results: Vec<Sample>,
        known: &Alerts,
        expander: &mut Expander<'_>,
    ) -> Result<Vec<Found>, RuleError> {
        let mut found = Vec::with_capacity(results.len());
        // Resolved alerts stay for a while beside the new ones.
        let resolved = known.iter().filter(|alert| alert.resolved_at_ms.is_some());
        let resolved_bytes: usize = resolved.map(Alert::text_bytes).sum();
        let mut text_bytes = 0;
        let limit_bytes = (TEXT_BYTES + results.len() * TEXT_BYTES_PER_ALERT).min(MOST_TEXT_BYTES);
        for sample in results {
            let labels = self.labels_of(alerting, &sample, expander).await?;
            if alerting.site_changes.of(&labels).is_some_and(|change| change.is_disabled) {
                continue;
            }
            self.restriction.check(&labels)?;
            let mut annotations = BTreeMap::new();
            text_bytes += labels.size_bytes();
            for (name, template) in &alerting.annotation_templates {
                let text = expander.expand(template, &sample).await;
                text_bytes += name.len() + text.len();
                if text_bytes > limit_bytes {
                    break;
                }
                annotations.insert(name.clone(), text);
            }
            if text_bytes > limit_bytes {
                return Err(RuleError::TooMuchText { limit_bytes });
            }
            expander.queries.reserve(resolved_bytes + text_bytes).map_err(RuleError::Query)?;
            found.push(Found { labels, annotations, value: number(&sample) });
        }
        let different: BTreeSet<&Labels> = found.iter().map(|alert| &alert.labels).collect();
        if different.len() < found.len() { Err(RuleError::RepeatedAlert) } else { Ok(found) }
    }

    /// The labels of the alert for a result.
    async fn labels_of(
        &self,
        alerting: &AlertingRule,
        sample: &Sample,
        expander: &mut Expander<'_>,
    ) -> Result<Labels, RuleError> {
        let mut labels = LabelsBuilder::from(&sample.labels);
        labels.remove(METRIC_NAME);
        self.exported.enforce(&mut labels);
        let mut text_bytes = 0;
        for (name, template) in &alerting.label_templates {
            let text = expander.expand(template, sample).await;
            text_bytes += text.len();
            if text_bytes > TEXT_BYTES {
                return Err(RuleError::TooMuchText { limit_bytes: TEXT_BYTES });
            }
            labels.set(name, &text);
        }
        self.restriction.complete(&mut labels);
        let labels = labels.set(ALERTNAME, &self.name).build();
        Ok(match alerting.site_changes.of(&labels).and_then(|change| change.severity.as_ref()) {
            Some(severity) => LabelsBuilder::from(labels).set(SEVERITY, severity).build(),
            None => labels,
        })
    }
}

fn number(sample: &Sample) -> f64 {
    match sample.value {
        Value::Float(value) => value,
        Value::Histogram(_) => 0.0,
    }
}

fn size_bytes(sample: &Sample) -> usize {
    let value_bytes = match &sample.value {
        Value::Float(_) => 0,
        Value::Histogram(histogram) => histogram.size_bytes(),
    };
    size_of::<Sample>() + sample.labels.size_bytes() + value_bytes
}

/// Expands the templates of one evaluation. They share the answers to their recent queries.
pub(crate) struct Expander<'a> {
    environment: Environment,
    answers: Answers,
    answer_bytes: usize,
    has_warned: bool,
    context: &'a Context,
    queries: &'a dyn Queries,
    at: At,
}

impl<'a> Expander<'a> {
    pub(crate) fn new(at: At, context: &'a Context, queries: &'a dyn Queries) -> Self {
        let environment =
            Environment { now_ms: at.tick_ms, external_url: context.external_url.clone(), ..Environment::default() };
        Self { environment, answers: Answers::new(), answer_bytes: 0, has_warned: false, context, queries, at }
    }

    pub(crate) async fn try_expand(&mut self, template: &Template, sample: &Sample) -> Result<String, template::Error> {
        let Context { external_labels, external_url } = self.context;
        let data = template::Value::alert(
            sample.labels.clone(),
            external_labels.clone(),
            external_url.as_str(),
            sample.value.clone(),
        );
        let mut has_asked = false;
        loop {
            match template.expand(&data, &self.environment, &self.answers)? {
                Expansion::Text(text) => return Ok(text),
                Expansion::Query(expression) => {
                    // An expansion begins again after each answer, and needs its own earlier ones.
                    if !std::mem::replace(&mut has_asked, true) && self.answer_bytes > KEPT_ANSWER_BYTES {
                        self.answers.clear();
                        self.answer_bytes = 0;
                    }
                    self.ask(expression).await;
                }
            }
        }
    }

    async fn ask(&mut self, expression: String) {
        let answer = match self.answer_bytes > MOST_ANSWER_BYTES {
            true => Err(TooManyAnswers.into()),
            false => self.queries.query(&expression, self.at.tick_ms).await,
        };
        self.answer_bytes += expression.len() + answer.iter().flatten().map(size_bytes).sum::<usize>();
        self.answers.insert(expression, answer.map_err(Arc::from));
    }

    async fn expand(&mut self, template: &Template, sample: &Sample) -> String {
        self.try_expand(template, sample).await.unwrap_or_else(|error| {
            if !std::mem::replace(&mut self.has_warned, true) {
                tracing::warn!(%error, "can't expand the template of an alert");
            }
            format!("<error expanding template: {error}>")
        })
    }
}
