//! The contents of a block.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::Result;
use consensus::StateMachine;
use distributor::{Delivery, Outgoing, PushedSeries};
use futures::FutureExt;
use futures::future::BoxFuture;
use head::{CutContents, HeadLimits};
use model::{RingName, TargetId, TenantId};
use parking_lot::Mutex;
use prost::Message;
use proto::entry;
use proto::entry::entry::Entry as Command;
use row_writer::Sink;
use shard::ShardMachine;
use stdx::error_chain;

use super::BLOCK_MS;

/// A shard in memory that gets samples of one tenant, and then becomes a block. So the results of rules for the past are encoded like
/// those of a ruler.
pub(super) struct PastShard {
    tenant: TenantId,
    shard: Mutex<ShardMachine>,
    targets: AtomicU64,
}

impl PastShard {
    pub(super) fn new(tenant: TenantId) -> Arc<Self> {
        let limits = HeadLimits { window_ms: BLOCK_MS, ..HeadLimits::default() };
        Arc::new(Self { tenant, shard: Mutex::new(ShardMachine::new(limits)), targets: AtomicU64::new(0) })
    }

    pub(super) fn tenant(&self) -> &TenantId {
        &self.tenant
    }

    /// An unused id.
    pub(super) fn next_target(&self) -> TargetId {
        TargetId(u128::from(self.targets.fetch_add(1, Ordering::Relaxed)))
    }

    /// The contents of the block, whose samples are before `end_ms`; `None` if there are none.
    pub(super) fn finish(&self, end_ms: i64) -> Result<Option<CutContents>> {
        self.apply(Command::Cut(entry::Cut { cut: 1, end_ms, ..entry::Cut::default() }))?;
        let contents = self.shard.lock().view().cut_contents(1);
        Ok(contents?.pop())
    }

    fn apply(&self, command: Command) -> Result<entry::Answer> {
        let command = entry::Entry { entry: Some(command) }.encode_to_vec();
        let answer = self.shard.lock().apply(1, command.into())?;
        Ok(entry::Answer::decode(answer)?)
    }
}

impl Sink for PastShard {
    fn append(&self, records: Vec<Outgoing>) -> BoxFuture<'static, Vec<Delivery>> {
        let count = records.len();
        let records = records.into_iter().map(|outgoing| outgoing.record).collect();
        let batch = entry::Batch { records, feature_level: record::PARTS_ARE_KEPT, ..entry::Batch::default() };
        let answers = match self.apply(Command::Batch(batch)) {
            Ok(answer) => answer.records,
            Err(error) => {
                let reason = error_chain(error.as_ref());
                let outcome = entry::Outcome::Malformed.into();
                vec![entry::RecordAnswer { outcome, reason, ..entry::RecordAnswer::default() }; count]
            }
        };
        async move { answers.into_iter().map(Ok).collect() }.boxed()
    }

    /// Results are rows, so that nothing is sent this way.
    fn push(&self, _: &TenantId, _: &RingName, series: &[PushedSeries]) -> BoxFuture<'static, Vec<Delivery>> {
        let refused = entry::RecordAnswer { outcome: entry::Outcome::Malformed.into(), ..Default::default() };
        let answers = series.iter().map(|_| Ok(refused.clone())).collect();
        async move { answers }.boxed()
    }

    fn is_ready(&self) -> bool {
        true
    }
}
