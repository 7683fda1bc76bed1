//! Which shards have which metrics.
//!
//! Most metrics that rules select are in few shards, or in none. One request to each node for all rules of a group replaces one to
//! each shard for each of their selectors.

use std::collections::BTreeSet;

use model::{METRIC_NAME, MatchOp, Matcher, NameScheme, ShardId, TimeRange};
use series::{LabelQuery, QueryError};
use tokio::sync::OnceCell;

use crate::labels::{Answer, LabelSource};
use crate::shard_stream::Held;

/// The shards of some metrics, as of the first call.
pub(crate) struct MetricLocations {
    metrics: BTreeSet<String>,
    answers: OnceCell<Result<Vec<Answer>, QueryError>>,
}

impl MetricLocations {
    pub(crate) fn new(mut metrics: BTreeSet<String>) -> Self {
        // These names are literal in a regular expression.
        metrics.retain(|metric| NameScheme::Legacy.allows_metric(metric));
        Self { metrics, answers: OnceCell::new() }
    }

    /// Those of `shards` whose heads are known to have no series for these matchers. `source` asks for metric names.
    pub(crate) async fn without(
        &self,
        matchers: &[Matcher],
        shards: &[ShardId],
        source: LabelSource<'_>,
    ) -> Result<Vec<(ShardId, Held)>, QueryError> {
        let is_known =
            |it: &&Matcher| it.name() == METRIC_NAME && it.op() == MatchOp::Equal && self.metrics.contains(it.value());
        let Some(metric) = matchers.iter().find(is_known) else {
            return Ok(Vec::new());
        };
        let answers = self.answers.get_or_init(|| self.ask(shards, source)).await.as_ref().map_err(Clone::clone)?;
        let lacks_it = |(names, _): &&Answer| names.iter().all(|name| name != metric.value());
        Ok(answers.iter().filter(lacks_it).map(|(_, held)| *held).collect())
    }

    async fn ask(&self, shards: &[ShardId], source: LabelSource<'_>) -> Result<Vec<Answer>, QueryError> {
        let names: Vec<&str> = self.metrics.iter().map(String::as_str).collect();
        // If the expression is too large, every selector asks all shards.
        let Ok(matcher) = Matcher::new(MatchOp::Regex, METRIC_NAME, &names.join("|")) else { return Ok(Vec::new()) };
        let query = LabelQuery {
            matchers: [matcher].into(),
            range: TimeRange::ALL,
            limit: 0,
            budget: series::Budget::unlimited(),
        };
        match source.several(shards, &query).await {
            // The error would be kept for all selectors.
            Err(_) if shards.iter().any(|shard| source.shards.is_removed(*shard)) => Ok(Vec::new()),
            answers => answers,
        }
    }
}
