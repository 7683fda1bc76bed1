//! Records in delivery, and their outcome.

use std::sync::Arc;

use model::Slot;
use prost::Message;
use proto::entry::{Outcome, Record, RecordAnswer};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::slot_order::Queued;

/// A record to be delivered.
#[derive(Clone, Debug)]
pub struct Outgoing {
    /// The slot of the record if its tenant has all slots.
    pub slot: Slot,
    /// The record.
    pub record: Record,
    /// The number of its samples, to count dropped ones.
    pub samples: u32,
}

/// The outcome of a record: the answer of its shard, or why it was dropped.
pub type Delivery = Result<RecordAnswer, Dropped>;

/// Why a record was dropped. If it was sent before, it may be stored nevertheless.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Dropped {
    /// The buffer was full, and this was the oldest record.
    #[error("the buffer was full")]
    BufferFull,
    /// The record is larger than an ingester accepts.
    #[error("the record is too large")]
    TooLarge,
    /// The shard map is not loaded yet.
    #[error("the shard map is not loaded yet")]
    NoShardMap,
    /// The distributor was stopped before the record could be delivered.
    #[error("the distributor was stopped")]
    Stopped,
}

impl Dropped {
    /// The value of the label `reason`.
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Self::BufferFull => "buffer_full",
            Self::TooLarge => "too_large",
            Self::NoShardMap => "no_shard_map",
            Self::Stopped => "stopped",
        }
    }
}

/// The memory of a record in addition to its encoded size, including the memory of the caller that waits for its answer.
pub const RECORD_OVERHEAD: usize = 1 << 10;

/// How the shard of a record was chosen.
#[derive(Clone, Debug)]
pub(crate) struct Routed {
    /// The slot of the record; `None`: its series may belong to several slots.
    pub(crate) slot: Option<Slot>,
    /// The version of the shard map.
    pub(crate) by: u64,
    /// Makes later records of the slot follow this one.
    pub(crate) queued: Option<Arc<Queued>>,
}

/// A record that waits for its answer.
#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) routed: Routed,
    pub(crate) record: Record,
    pub(crate) samples: u32,
    /// The encoded size.
    pub(crate) bytes: usize,
    /// When it was appended.
    pub(crate) since: Instant,
    /// When it is sent at the latest, unless a batch of its shard is in flight.
    pub(crate) due: Instant,
    answer: oneshot::Sender<Delivery>,
}

impl Waiting {
    pub(crate) fn new(
        routed: Routed,
        record: Record,
        samples: u32,
        (since, due): (Instant, Instant),
    ) -> (Self, oneshot::Receiver<Delivery>) {
        let (answer, delivery) = oneshot::channel();
        let bytes = record.encoded_len();
        (Self { routed, record, samples, bytes, since, due, answer }, delivery)
    }

    /// Its approximate size in memory.
    pub(crate) fn held_bytes(&self) -> usize {
        self.bytes + RECORD_OVERHEAD
    }

    /// Sends the outcome to the caller, which may have stopped waiting.
    pub(crate) fn finish(self, delivery: Delivery) {
        let _ = self.answer.send(delivery);
    }
}

/// Records that are sent together, in order of age, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) records: Vec<Waiting>,
    /// The encoded size.
    pub(crate) bytes: usize,
}

impl Batch {
    pub(crate) fn push(&mut self, waiting: Waiting) {
        self.bytes += waiting.bytes;
        self.records.push(waiting);
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.records.iter().map(Waiting::held_bytes).sum()
    }

    /// The records to send. Their payloads are shared, not copied.
    pub(crate) fn to_records(&self) -> Vec<Record> {
        self.records.iter().map(|waiting| waiting.record.clone()).collect()
    }

    /// Removes the records whose slots were moved to another shard, and their answers.
    pub(crate) fn take_moved(&mut self, answers: &mut Vec<RecordAnswer>) -> Vec<Waiting> {
        let mut moved = Vec::new();
        let has_moved = |answer: &RecordAnswer| answer.outcome() == Outcome::Moved;
        if !answers.iter().any(has_moved) {
            return moved;
        }
        let outcomes: Vec<bool> = answers.iter().map(has_moved).collect();
        let mut outcomes = outcomes.into_iter().chain(std::iter::repeat(false));
        answers.retain(|answer| !has_moved(answer));
        for waiting in std::mem::take(&mut self.records) {
            if outcomes.next().unwrap_or(false) {
                self.bytes -= waiting.bytes;
                moved.push(waiting);
            } else {
                self.records.push(waiting);
            }
        }
        moved
    }

    /// Sends the answers of a shard to the callers.
    pub(crate) fn finish(self, answers: Vec<RecordAnswer>) {
        let missing = || RecordAnswer {
            outcome: Outcome::Malformed.into(),
            reason: "the shard returned fewer answers than records were sent".to_owned(),
            ..RecordAnswer::default()
        };
        let answers = answers.into_iter().chain(std::iter::repeat_with(missing));
        for (waiting, answer) in self.records.into_iter().zip(answers) {
            waiting.finish(Ok(answer));
        }
    }
}
