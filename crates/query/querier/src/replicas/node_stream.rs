//! Streams the series of several shards with one request to a node.

use std::collections::BTreeMap;

use futures::future::{join_all, try_join_all};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use model::{Labels, ShardId};
use proto::select as wire;
use proto::select::select_frame::Frame;
use series::{Charge, QueryError, Series, SeriesStream, merge};

use super::batches::{self, Batches};
use super::error::{Fault, ReplicaError};
use super::frames::Frames;
use super::shard_stream::ShardStream;
use super::shards::{GROUPED_TIMEOUT, ShardClient};
use crate::held::{Held, held_from_header};
use crate::selection::ShardSelection;

/// The response of a node for several shards, after its headers.
pub(crate) struct NodeResponse {
    pub(crate) headers: BTreeMap<ShardId, wire::Header>,
    pub(crate) frames: Frames,
}

/// Sends one request to each node. The selections differ only in their shards.
///
/// Shards that no response has must be asked by themselves, which tries other replicas and reports errors.
pub(crate) async fn ask_nodes(
    shards: &ShardClient,
    selections: &[ShardSelection],
    request_of: impl Fn(&ShardSelection) -> wire::SelectRequest,
) -> Vec<NodeResponse> {
    // A query that reports its reads needs the time and the series of each shard.
    let Some(first) = selections.first().filter(|first| !first.budget.trace().is_timed()) else { return Vec::new() };
    let ids: Vec<ShardId> = selections.iter().map(|selection| selection.shard).collect();
    let request_of = &request_of;
    let responses = shards.by_node(&ids, first.consistency).into_iter().map(|(node, ids)| async move {
        let ids = ids.iter().map(|id| id.0).collect();
        let request = wire::SelectRequest { shards: ids, merges: true, ..request_of(first) };
        let started = shards.clock.now();
        let beginning = async {
            let mut frames = Frames::request_merged(shards, node, request, first.budget.trace()).await?;
            let Ok(Frame::Headers(headers)) = frames.next(shards).await else { return None };
            let headers = headers.shards.into_iter().filter_map(|it| Some((ShardId(it.shard), it.header?)));
            Some(NodeResponse { headers: headers.collect(), frames })
        };
        let beginning = beginning.map(|response| response.ok_or(Fault::EndedEarly));
        let response = shards.within(GROUPED_TIMEOUT, node, beginning).await?.ok()?;
        shards.metrics.header_seconds.observe((shards.clock.now() - started).as_secs_f64());
        Some(response)
    });
    join_all(responses).await.into_iter().flatten().collect()
}

/// The merged series of a node's shards. If the node fails, each shard is continued by itself.
pub(crate) struct NodeStream {
    shards: ShardClient,
    selection: ShardSelection,
    held: Vec<(ShardId, Held)>,
    frames: Frames,
    batches: Batches,
    /// The last series returned.
    last: Option<Labels>,
}

enum State {
    /// With the charge for the last batch.
    Node(Box<NodeStream>, Option<Charge>),
    Shards(SeriesStream),
}

impl NodeStream {
    /// `selection` is that of any shard of the response.
    pub(crate) fn new(shards: ShardClient, selection: ShardSelection, response: NodeResponse) -> Self {
        let held = response.headers.iter().map(|(shard, header)| (*shard, held_from_header(header))).collect();
        Self { shards, selection, held, frames: response.frames, batches: Batches::default(), last: None }
    }

    /// What each of its shards holds.
    pub(crate) fn held(&self) -> &[(ShardId, Held)] {
        &self.held
    }

    /// The series, sorted by labels.
    pub(crate) fn into_series(self) -> SeriesStream {
        stream::try_unfold(State::Node(Box::new(self), None), State::next).boxed()
    }

    async fn read(&mut self) -> Result<Option<(Vec<Series>, Charge)>, ReplicaError> {
        let describe = || self.selection.to_string();
        let batch = match self.frames.next(&self.shards).await? {
            Frame::Series(batch) => batch,
            Frame::End(_) => return Ok(None),
            Frame::Error(error) => {
                return Err(ReplicaError::from_shard_error(&error, self.selection.budget.limit(), describe));
            }
            _ => return Err(Fault::OtherRequest.into()),
        };
        let charge =
            self.selection.budget.charge(batches::size_bytes(&batch), describe).map_err(ReplicaError::Query)?;
        let batch = self.batches.read(batch).filter(|batch| !batch.is_empty()).ok_or(Fault::Malformed)?;
        self.last = batch.last().map(|series| series.labels.clone());
        Ok(Some((batch, charge)))
    }

    /// The series after the last one, from any replica of each shard.
    async fn fail_over(self, why: &Fault) -> Result<SeriesStream, QueryError> {
        tracing::info!(shards = self.held.len(), %why, "a node failed in the middle of a response");
        let Self { shards, selection, held, last, .. } = self;
        shards.metrics.failovers.inc();
        let resumed = held.into_iter().map(|(shard, held)| {
            ShardStream::resume(shards.clone(), ShardSelection { shard, ..selection.clone() }, held, last.clone())
        });
        Ok(merge(try_join_all(resumed).await?.into_iter().map(ShardStream::into_series).collect()))
    }
}

impl State {
    async fn next(self) -> Result<Option<(Vec<Series>, Self)>, QueryError> {
        let mut series = match self {
            Self::Shards(series) => series,
            Self::Node(mut node, charge) => {
                drop(charge);
                match node.read().await {
                    Ok(read) => return Ok(read.map(|(batch, charge)| (batch, Self::Node(node, Some(charge))))),
                    Err(ReplicaError::Query(error)) => return Err(error),
                    Err(ReplicaError::Replica(why)) => node.fail_over(&why).await?,
                }
            }
        };
        Ok(series.try_next().await?.map(|batch| (batch, Self::Shards(series))))
    }
}
