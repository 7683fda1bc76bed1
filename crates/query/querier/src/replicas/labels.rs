//! Label names and values from all shards.

use std::collections::BTreeMap;

use cluster_state::wire::matcher_to_proto;
use futures::future::{join_all, try_join_all};
use model::{METRIC_NAME, MatchOp, Matcher, ShardId, TenantId, TimeRange};
use proto::select as wire;
use proto::select::select_client::SelectClient;
use series::{Budget, Consistency, LabelQuery, QueryError, Texts};
use transport::Client as Connection;

use super::error::{Fault, ReplicaError};
use super::shards::{GROUPED_TIMEOUT, MESSAGE_BYTES, ShardClient};
use crate::held::{Held, held_from_header};
use crate::selection::{AskedShards, to_wire};

/// The largest answer of a shard that is sent together with those of others.
const GROUPED_BYTES: u64 = 256 << 10;

/// The texts of a shard.
pub(crate) type Answer = (Texts, (ShardId, Held));
/// What each shard holds, and its label names or values.
pub(crate) type Answered = (Vec<(ShardId, Held)>, Vec<Texts>, Vec<series::Charge>);

/// The request to each shard.
pub(crate) struct LabelSource<'a> {
    pub(crate) shards: &'a ShardClient,
    pub(crate) tenant: &'a TenantId,
    pub(crate) consistency: Consistency,
    /// The label whose values are requested; `None` requests label names.
    pub(crate) name: Option<&'a str>,
}

impl<'a> LabelSource<'a> {
    /// The request for the names of metrics.
    pub(crate) fn metric_names(shards: &'a ShardClient, tenant: &'a TenantId, consistency: Consistency) -> Self {
        Self { shards, tenant, consistency, name: Some(METRIC_NAME) }
    }

    /// What each of these shards holds.
    pub(crate) async fn held(&self, shards: &[ShardId]) -> Result<Vec<(ShardId, Held)>, QueryError> {
        // Only the headers of the answers are needed. Shards answer this request with a single lookup.
        let matcher = Matcher::new(MatchOp::Regex, METRIC_NAME, "up").expect("the expression is valid");
        let query =
            LabelQuery { matchers: [matcher].into(), range: TimeRange::ALL, limit: 0, budget: Budget::unlimited() };
        Ok(self.several(shards, &query).await?.into_iter().map(|(_, held)| held).collect())
    }

    /// What the asked shards hold, together with what is known of the other shards.
    pub(crate) async fn held_by(
        &self,
        AskedShards { shards, others }: AskedShards,
    ) -> Result<Vec<(ShardId, Held)>, QueryError> {
        Ok(self.held(&shards).await?.into_iter().chain(others).collect())
    }

    async fn one(&self, shard: ShardId, query: &LabelQuery) -> Result<Answer, QueryError> {
        let ask = |_, connection| async move {
            read(self.send(connection, &[shard], query, false).await?.pop().ok_or(Fault::Malformed)?, query)
        };
        self.shards.ask(shard, self.consistency, ask).await
    }

    /// The answer of each shard.
    pub(crate) async fn several(&self, shards: &[ShardId], query: &LabelQuery) -> Result<Vec<Answer>, QueryError> {
        self.each(shards, query, false, Ok).await
    }

    /// What each shard holds, and the texts of all, charged to a budget.
    pub(crate) async fn charged(
        &self,
        shards: &[ShardId],
        query: &LabelQuery,
        budget: &Budget,
    ) -> Result<Answered, QueryError> {
        let charged = |(texts, held): Answer| query.charge(budget, &texts).map(|charge| (held, texts, charge));
        Ok(self.each(shards, query, true, charged).await?.into_iter().collect())
    }

    /// What `take` makes of the answer of each shard, with one request per node. If it `merges`, one answer of each node has the
    /// texts of all its shards. Otherwise only small answers come with that request.
    async fn each<T>(
        &self,
        shards: &[ShardId],
        query: &LabelQuery,
        merges: bool,
        take: impl Fn(Answer) -> Result<T, QueryError>,
    ) -> Result<Vec<T>, QueryError> {
        let limit_bytes = if merges { query.budget.limit() } else { query.budget.limit().min(GROUPED_BYTES) };
        let of_node = &LabelQuery { budget: query.budget.sibling(limit_bytes), ..query.clone() };
        let grouped = self.shards.by_node(shards, self.consistency).into_iter().map(|(node, shards)| async move {
            let sent = self.send(self.shards.nodes.short_client(node)?, &shards, of_node, merges);
            let replies = self.shards.within(GROUPED_TIMEOUT, node, sent).await?.ok()?;
            let answers = replies.into_iter().map(|reply| Some((ShardId(reply.shard), read(reply, of_node).ok()?)));
            // An error in a merged reply may stand for the texts of all shards.
            if merges { answers.collect() } else { Some(answers.flatten().collect::<Vec<_>>()) }
        });
        let mut known: BTreeMap<ShardId, Answer> = join_all(grouped).await.into_iter().flatten().flatten().collect();
        // Shards without an answer are asked by themselves, which tries other replicas and reports errors.
        let answers: Vec<_> =
            shards.iter().map(|shard| self.complete(*shard, known.remove(shard), query, &take)).collect();
        try_join_all(answers).await
    }

    async fn complete<T>(
        &self,
        shard: ShardId,
        known: Option<Answer>,
        query: &LabelQuery,
        take: &impl Fn(Answer) -> Result<T, QueryError>,
    ) -> Result<T, QueryError> {
        match known {
            Some(answer) => take(answer),
            None => take(Box::pin(self.one(shard, query)).await?),
        }
    }

    async fn send(
        &self,
        connection: Connection,
        shards: &[ShardId],
        query: &LabelQuery,
        merges: bool,
    ) -> Result<Vec<wire::ShardLabels>, ReplicaError> {
        let request = wire::LabelsRequest {
            shards: shards.iter().map(|shard| shard.0).collect(),
            tenant: self.tenant.as_str().to_owned(),
            matchers: query.matchers.iter().map(matcher_to_proto).collect(),
            start_ms: query.range.start().as_ms(),
            end_ms: query.range.end().as_ms(),
            consistency: to_wire(self.consistency).into(),
            name: self.name.unwrap_or_default().to_owned(),
            limit: query.limit as u64,
            limit_bytes: query.budget.limit(),
            // Ingesters of release 0.6.0 send separate strings without this field.
            takes_joined: true,
            merges,
        };
        let mut client = SelectClient::new(connection).max_decoding_message_size(MESSAGE_BYTES);
        let reply = match self.name {
            Some(_) => client.label_values(request).await?,
            None => client.label_names(request).await?,
        };
        Ok(reply.into_inner().shards)
    }
}

pub(crate) fn read(reply: wire::ShardLabels, query: &LabelQuery) -> Result<Answer, ReplicaError> {
    if let Some(error) = &reply.error {
        return Err(ReplicaError::from_shard_error(error, query.budget.limit(), || query.to_string()));
    }
    let held = held_from_header(&reply.header.ok_or(Fault::Malformed)?);
    let texts = Texts::from_joined(reply.joined, reply.lengths).ok_or(Fault::Malformed)?;
    Ok((texts.cut_before(reply.truncated), (ShardId(reply.shard), held)))
}
