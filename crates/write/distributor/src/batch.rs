//! Records in delivery, and their outcome.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use model::{ShardId, Slot};
use prost::Message;
use proto::entry::{Outcome, Record, RecordAnswer, Scrape, record};
use proto::ingest::AppendRequest;
use tokio::sync::oneshot;
use tokio::time::Instant;
use transport::RECEIVERS;

use crate::lane::Lane;
use crate::pushed::Source;
use crate::repair::Repair;
use crate::slot_order::{BatchOrder, Queued};

/// A record to be delivered.
#[derive(Clone, Debug)]
pub struct Outgoing {
    /// The slot of the record if its tenant has all slots.
    pub slot: Slot,
    /// The record.
    pub record: Record,
    /// The number of its samples, to count dropped ones.
    pub samples: u32,
    /// Keeps a scrape before later ones of its target, even if its shard lacks its layout or reference.
    pub repair: Option<Arc<dyn Repair>>,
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
    /// The record is of a push, and its shard does not answer. The client has to repeat it.
    #[error("their shard has not answered for {STALLED_AFTER:?}")]
    ShardStalled,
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
            Self::ShardStalled => "shard_stalled",
            Self::Stopped => "stopped",
        }
    }
}

/// A shard whose batch has waited for this long is not just electing a leader.
pub(crate) const STALLED_AFTER: Duration = Duration::from_secs(10);

/// Half of the largest message that an ingester accepts. A larger record would break every stream that it is sent on.
pub(crate) const MAX_RECORD_BYTES: usize = 32 << 20;

/// The memory of a record in addition to its encoded size, including the memory of the caller that waits for its answer.
pub const RECORD_OVERHEAD: usize = 1 << 10;

/// How the shard of a record was chosen.
#[derive(Clone, Debug)]
pub(crate) struct Routed {
    /// The version of the shard map.
    pub(crate) by: u64,
    /// Its place among the records of its slot; `None`: its series may belong to several slots.
    pub(crate) queued: Option<Arc<Queued>>,
}

/// What can be added to a record if its shard lacks it.
#[derive(Debug)]
pub(crate) enum Supplement {
    /// See [`Outgoing::repair`].
    Scrape(Arc<dyn Repair>),
    /// The labels of pushed series.
    Labels(Source),
}

/// A record that waits for its answer.
#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) routed: Routed,
    pub(crate) record: Record,
    pub(crate) samples: u32,
    pub(crate) supplement: Option<Supplement>,
    /// The encoded size.
    pub(crate) bytes: usize,
    /// The encoded size before repairs, which only add what the producer keeps anyway.
    first_bytes: usize,
    /// When it was appended.
    pub(crate) since: Instant,
    /// When it is sent at the latest, unless a batch of its shard is in flight.
    pub(crate) due: Instant,
    trace_parent: Option<String>,
    answer: oneshot::Sender<Delivery>,
}

impl Waiting {
    pub(crate) fn new(
        routed: Routed,
        record: Record,
        samples: u32,
        since: Instant,
        due: Instant,
    ) -> (Self, oneshot::Receiver<Delivery>) {
        let (answer, delivery) = oneshot::channel();
        let bytes = record.encoded_len();
        let trace_parent = telemetry::trace_parent();
        (
            Self {
                routed,
                record,
                samples,
                supplement: None,
                bytes,
                first_bytes: bytes,
                since,
                due,
                trace_parent,
                answer,
            },
            delivery,
        )
    }

    /// Its lane in a shard.
    pub(crate) fn lane_in(&self, shard: ShardId) -> Lane {
        Lane { shard, number: self.routed.queued.as_ref().map(|queued| queued.lane).unwrap_or_default() }
    }

    /// Its approximate size in memory.
    pub(crate) fn held_bytes(&self) -> usize {
        self.first_bytes + RECORD_OVERHEAD
    }

    /// The record, if it is a scrape.
    pub(crate) fn scrape(&self) -> Option<&Scrape> {
        match &self.record.record {
            Some(record::Record::Scrape(scrape)) => Some(scrape),
            _ => None,
        }
    }

    /// Whether the record is of a client's request. The client repeats that until it is stored, so the buffer need not keep it.
    pub(crate) fn is_of_push(&self) -> bool {
        self.record.ring == RECEIVERS && self.scrape().is_none()
    }

    /// Whether it is of a request that has failed already.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.answer.is_closed() && self.is_of_push()
    }

    /// Adds to the record what its shard lacks. Returns whether it has to be sent again.
    pub(crate) fn repair(&mut self, answer: &RecordAnswer) -> bool {
        let is_repaired = match (&self.supplement, &mut self.record.record) {
            (Some(Supplement::Scrape(repair)), Some(record::Record::Scrape(scrape))) => {
                repair.repair(answer.outcome(), scrape)
            }
            (Some(Supplement::Labels(source)), Some(record::Record::Samples(samples))) => {
                answer.outcome() == Outcome::UnknownReference
                    && source.add_labels(samples, answer.unknown_series.iter().copied())
            }
            _ => false,
        };
        if !is_repaired {
            return false;
        }
        let bytes = self.record.encoded_len();
        let fits = bytes <= MAX_RECORD_BYTES;
        if fits {
            self.bytes = bytes;
        }
        fits
    }

    /// Adds the labels of all pushed series, which decide their shards. Those of a push that is over stay missing.
    pub(crate) fn add_all_labels(&mut self) {
        if let (Some(Supplement::Labels(source)), Some(record::Record::Samples(samples))) =
            (&self.supplement, &mut self.record.record)
        {
            let count = samples.references.as_ref().map_or(0, |references| references.series_count);
            source.add_labels(samples, 0..count);
        }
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
    pub(crate) fn to_request(&self, shard: ShardId, map_epoch: u64) -> AppendRequest {
        let records = self.records.iter().map(|waiting| waiting.record.clone()).collect();
        let traced: BTreeSet<_> = self.records.iter().filter_map(|waiting| waiting.trace_parent.clone()).collect();
        AppendRequest {
            shard: shard.0,
            map_epoch,
            records,
            trace_parents: Vec::from_iter(traced),
            ..AppendRequest::default()
        }
    }

    /// Removes the records that would reach a shard before earlier ones of their queues.
    pub(crate) fn take_overtaking(&mut self, shard: ShardId) -> Vec<Waiting> {
        let mut order = BatchOrder::default();
        let mut taken = Vec::new();
        for waiting in std::mem::take(self).records {
            if waiting.routed.queued.as_ref().is_none_or(|queued| order.admit(queued, shard)) {
                self.push(waiting);
            } else {
                taken.push(waiting);
            }
        }
        taken
    }

    /// Removes the records that are not finished by their outcomes, and their answers.
    pub(crate) fn take_if(
        &mut self,
        answers: &mut Vec<RecordAnswer>,
        mut is_taken: impl FnMut(&mut Waiting, &RecordAnswer) -> bool,
    ) -> Vec<Waiting> {
        let mut taken = Vec::new();
        if answers.iter().all(|answer| answer.outcome() == Outcome::Stored) {
            return taken;
        }
        let mut given = std::mem::take(answers).into_iter();
        for mut waiting in std::mem::take(self).records {
            match given.next() {
                Some(answer) if is_taken(&mut waiting, &answer) => taken.push(waiting),
                answer => {
                    answers.extend(answer);
                    self.push(waiting);
                }
            }
        }
        taken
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
