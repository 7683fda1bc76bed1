//! Streams the series of one shard, failing over between replicas.

use std::sync::Arc;

use cluster_state::wire::matcher_to_proto;
use futures::{StreamExt, TryStreamExt};
use model::{Labels, Matcher, ShardId, TenantId, TimeRange};
use proto::select as wire;
use proto::select::select_frame::Frame;
use select_wire::keys_to_wire;
use series::{Budget, Consistency, KeyRange, QueryError, Series, SeriesStream, Source};

use crate::batches::{self, Batches};
use crate::frames::Frames;
use crate::shards::{Fault, ReplicaError, Shards, to_wire};
use crate::timer::Timer;

/// The request to a shard.
#[derive(Clone)]
pub(crate) struct ShardSelection {
    pub(crate) shard: ShardId,
    pub(crate) tenant: TenantId,
    pub(crate) matchers: Arc<[Matcher]>,
    pub(crate) range: TimeRange,
    pub(crate) keys: KeyRange,
    pub(crate) labels_only: bool,
    pub(crate) newest_only: bool,
    pub(crate) pushed_only: bool,
    pub(crate) consistency: Consistency,
    pub(crate) budget: Budget,
}

/// The time from which on a replica holds all samples.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Held {
    /// Earlier samples may only be in blocks, in ms.
    pub(crate) from_ms: i64,
    /// The first version of the catalog that lists these blocks.
    pub(crate) catalog_version: u64,
    /// The replica has no sample of the tenant before this time, in ms; `None` if that is not known.
    pub(crate) oldest_ms: Option<i64>,
    /// The first version of the cluster state that has all deletions that the replica knows.
    pub(crate) deletions_version: u64,
    /// The highest number of a move of a slot, or of a resize of the tenant, that the replica took part in.
    pub(crate) last_move: u64,
}

impl Held {
    /// The version of the cluster state that a query of blocks needs.
    pub(crate) fn state_version(self) -> u64 {
        self.catalog_version.max(self.deletions_version)
    }

    /// Whether samples in a range may be missing that a replica had when it reported `before`. Late samples are dropped as soon as
    /// they are shipped, which raises only the version.
    fn may_have_dropped_since(self, before: Self, range: TimeRange) -> bool {
        let has_dropped = self.from_ms > before.from_ms || self.catalog_version > before.catalog_version;
        has_dropped && self.from_ms > range.start().as_ms()
    }
}

/// A response in progress.
pub(crate) struct ShardStream {
    shards: Shards,
    selection: ShardSelection,
    held: Held,
    response: Response,
    /// The last series returned: after a failure, the response of the next replica continues after it.
    last: Option<Labels>,
}

enum Response {
    Remote(Frames, Batches),
    Local(SeriesStream),
}

/// The outcome of reading a message in the middle of a response.
enum Next {
    Batch(Vec<Series>, u64),
    End,
}

impl ShardStream {
    /// Tries replicas until one responds, which reports the time from which on it holds all samples.
    pub(crate) async fn open(shards: Shards, selection: ShardSelection) -> Result<(Held, Self), QueryError> {
        let started = shards.clock.now();
        let (header, frames) = Frames::begin(&shards, &selection, &selection.to_wire()).await?;
        shards.metrics.header_seconds.observe((shards.clock.now() - started).as_secs_f64());
        selection.budget.trace().add_read(&Source::Shard(selection.shard), shards.clock.now() - started, 0);
        let held = held_of(&header);
        Ok((held, Self { shards, selection, held, response: Response::Remote(frames, Batches::default()), last: None }))
    }

    /// Continues after the series `last` of a response that has failed, and whose replica has reported `held`.
    pub(crate) async fn resume(
        shards: Shards,
        selection: ShardSelection,
        held: Held,
        last: Option<Labels>,
    ) -> Result<Self, QueryError> {
        let response = Response::repeat(&shards, &selection, held).await?;
        Ok(Self { shards, selection, held, response, last })
    }

    /// Reads the series of a replica in this process. If that fails, other replicas are asked for the rest.
    pub(crate) fn local(shards: Shards, selection: ShardSelection, held: Held, series: SeriesStream) -> Self {
        Self { shards, selection, held, response: Response::Local(series), last: None }
    }

    /// The series, sorted by labels.
    pub(crate) fn into_series(self) -> SeriesStream {
        let timer = Timer::new(&self.shards.clock, &self.selection.budget, Source::Shard(self.selection.shard));
        let series = futures::stream::try_unfold((self, None), |(mut stream, charge)| async move {
            // The charge for a batch is released when the next one is requested.
            drop(charge);
            let Some((batch, bytes)) = stream.next().await? else { return Ok(None) };
            let charge = stream.selection.budget.charge(bytes, || stream.selection.to_string())?;
            Ok(Some((batch, (stream, Some(charge)))))
        });
        timer.stream(series.boxed())
    }

    async fn next(&mut self) -> Result<Option<(Vec<Series>, u64)>, QueryError> {
        loop {
            match self.read().await {
                Ok(Next::End) => return Ok(None),
                Ok(Next::Batch(mut batch, bytes)) => {
                    if let Some(last) = &self.last {
                        batch.drain(..batch.partition_point(|series| series.labels <= *last));
                    }
                    if let Some(series) = batch.last() {
                        self.last = Some(series.labels.clone());
                        return Ok(Some((batch, bytes)));
                    }
                }
                Err(ReplicaError::Query(error)) => return Err(error),
                Err(ReplicaError::Replica(why)) => self.fail_over(&why).await?,
            }
        }
    }

    async fn read(&mut self) -> Result<Next, ReplicaError> {
        let (frames, batches) = match &mut self.response {
            Response::Remote(frames, batches) => (frames, batches),
            Response::Local(series) => {
                let batch = series.try_next().await.map_err(Fault::Local)?;
                return Ok(batch.map_or(Next::End, |batch| {
                    let bytes = batch.iter().map(Series::size_bytes).sum::<usize>();
                    Next::Batch(batch, bytes as u64)
                }));
            }
        };
        match frames.next(&self.shards).await? {
            Frame::Series(batch) => {
                let bytes = batches::size_bytes(&batch);
                Ok(Next::Batch(batches.read(batch).ok_or(Fault::Malformed)?, bytes))
            }
            Frame::End(_) => Ok(Next::End),
            Frame::Error(error) => {
                Err(ReplicaError::of_shard(&error, self.selection.budget.limit(), || self.selection.to_string()))
            }
            Frame::Header(_) => Err(Fault::TwoHeaders.into()),
            Frame::Headers(_)
            | Frame::Counted(_)
            | Frame::Pairs(_)
            | Frame::Groups(_)
            | Frame::Partial(_)
            | Frame::Declined(_)
            | Frame::Working(_) => Err(Fault::OtherRequest.into()),
        }
    }

    /// Continues with another replica, or retries the same one.
    async fn fail_over(&mut self, why: &Fault) -> Result<(), QueryError> {
        tracing::info!(shard = %self.selection.shard, %why, "a replica failed in the middle of a response");
        self.shards.metrics.failovers.inc();
        self.response = Response::repeat(&self.shards, &self.selection, self.held).await?;
        Ok(())
    }
}

impl Response {
    /// Another response with all samples that a replica had which has reported `before`.
    async fn repeat(shards: &Shards, selection: &ShardSelection, before: Held) -> Result<Self, QueryError> {
        let (header, frames) = Frames::begin(shards, selection, &selection.to_wire()).await?;
        if held_of(&header).may_have_dropped_since(before, selection.range) {
            let message = format!("shard {} dropped data while it was read: retry the query", selection.shard);
            return Err(QueryError::Unavailable(message));
        }
        Ok(Self::Remote(frames, Batches::default()))
    }
}

pub(crate) fn held_of(header: &wire::Header) -> Held {
    let from_ms = if stdx::bug_injected("read no blocks") { i64::MIN } else { header.held_from_ms };
    let wire::Header { catalog_version, oldest_ms, deletions_version, last_move, .. } = *header;
    Held { from_ms, catalog_version, oldest_ms, deletions_version, last_move }
}

impl ShardSelection {
    /// The request in wire format. The remaining budget limits the response.
    pub(crate) fn to_wire(&self) -> wire::SelectRequest {
        wire::SelectRequest {
            is_heavy: stdx::Account::current_if_heavy().is_some(),
            shards: vec![self.shard.0],
            tenant: self.tenant.as_str().to_owned(),
            matchers: self.matchers.iter().map(matcher_to_proto).collect(),
            start_ms: self.range.start().as_ms(),
            end_ms: self.range.end().as_ms(),
            consistency: to_wire(self.consistency).into(),
            labels_only: self.labels_only,
            limit_bytes: self.budget.limit().saturating_sub(self.budget.used()),
            push_down: None,
            newest_only: self.newest_only,
            pushed_only: self.pushed_only,
            takes_joined: true,
            takes_dictionary: true,
            takes_group_dictionary: true,
            merges: false,
            count: None,
            pairs: None,
            by_site: None,
            keys: (!self.keys.is_all()).then(|| keys_to_wire(&self.keys)),
        }
    }
}

/// The selector in PromQL notation.
impl std::fmt::Display for ShardSelection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("{")?;
        for (at, matcher) in self.matchers.iter().enumerate() {
            write!(f, "{}{matcher}", if at == 0 { "" } else { "," })?;
        }
        f.write_str("}")
    }
}

#[cfg(test)]
mod tests {
    use model::Timestamp;

    use super::*;

    #[test]
    fn a_replica_that_has_shipped_late_samples_continues_only_responses_about_recent_times() {
        let held = |held_from_ms, catalog_version| {
            held_of(&wire::Header { held_from_ms, catalog_version, ..Default::default() })
        };
        let dropped = |now: Held, start_ms| {
            now.may_have_dropped_since(held(100, 7), TimeRange::new(Timestamp(start_ms), Timestamp::MAX))
        };
        assert!(dropped(held(100, 8), 99) && dropped(held(200, 7), 100));
        assert!(!dropped(held(100, 8), 100) && !dropped(held(100, 7), 0) && !dropped(held(50, 6), 0));
    }
}
