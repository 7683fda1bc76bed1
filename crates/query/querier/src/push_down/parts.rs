//! Assembles the parts of shards from the frames of one response.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use model::ShardId;
use proto::select::select_frame::Frame;
use select_wire::{add_frame, empty_part};
use series::{Budget, Charge, ShardPart, ShardWork};

use crate::replicas::error::{Fault, ReplicaError};

/// The parts that are not whole yet.
///
/// An aggregate has a last frame, and the frames of several may interleave. Counts end where the next part begins, or with the
/// response.
pub(super) struct UnfinishedResults<'a> {
    work: &'a ShardWork,
    budget: &'a Budget,
    unfinished: BTreeMap<ShardId, (ShardPart, Charge)>,
    have_begun: bool,
    are_over: bool,
}

impl<'a> UnfinishedResults<'a> {
    pub(super) fn new(work: &'a ShardWork, budget: &'a Budget) -> Self {
        Self { work, budget, unfinished: BTreeMap::new(), have_begun: false, are_over: false }
    }

    /// Whether the response has ended.
    pub(super) fn are_over(&self) -> bool {
        self.are_over
    }

    /// Takes the next frame. Returns the part that it makes whole, whose charge ends.
    pub(super) fn add(&mut self, shard: ShardId, frame: Frame) -> Result<Option<(ShardId, ShardPart)>, ReadError> {
        let is_aggregate = self.work.is_query();
        let whole = match frame {
            Frame::Working(_) => None,
            Frame::Declined(_) | Frame::Series(_) => return Err(ReadError::Declined),
            Frame::End(_) if is_aggregate && (!self.have_begun || !self.unfinished.is_empty()) => {
                return Err(ReadError::Declined);
            }
            Frame::End(_) => {
                self.are_over = true;
                self.unfinished.pop_first()
            }
            Frame::Error(error) => {
                return Err(ReplicaError::from_shard_error(&error, self.budget.limit(), String::new).into());
            }
            Frame::Header(_) | Frame::Headers(_) => return Err(ReadError::Replica(Fault::TwoHeaders)),
            Frame::Groups(_) => {
                self.extend(shard, frame)?;
                None
            }
            Frame::Partial(_) => {
                self.extend(shard, frame)?;
                self.unfinished.remove_entry(&shard)
            }
            Frame::Counted(_) | Frame::Pairs(_) => {
                let previous = if self.unfinished.contains_key(&shard) { None } else { self.unfinished.pop_first() };
                self.extend(shard, frame)?;
                previous
            }
        };
        Ok(whole.map(|(shard, (part, _))| (shard, part)))
    }

    fn extend(&mut self, shard: ShardId, frame: Frame) -> Result<(), ReplicaError> {
        self.have_begun = true;
        let (part, charge) = match self.unfinished.entry(shard) {
            Entry::Occupied(begun) => begun.into_mut(),
            Entry::Vacant(new) => {
                new.insert((empty_part(self.work), self.budget.charge(0, String::new).map_err(ReplicaError::Query)?))
            }
        };
        let bytes = add_frame(frame, part).ok_or(Fault::Malformed)?;
        charge.grow(bytes as u64, String::new).map_err(ReplicaError::Query)
    }
}

/// Why a response ends early.
#[derive(Debug)]
pub(super) enum ReadError {
    Declined,
    /// Another replica may succeed.
    Replica(Fault),
}

impl From<ReplicaError> for ReadError {
    fn from(error: ReplicaError) -> Self {
        match error {
            ReplicaError::Replica(why) => Self::Replica(why),
            // The selection reports it, if it fails alike.
            ReplicaError::Query(_) => Self::Declined,
        }
    }
}

#[cfg(test)]
mod tests {
    use proto::select as wire;

    use super::*;

    const END: Frame = Frame::End(wire::End {});

    fn aggregate() -> ShardWork {
        let request = wire::SelectRequest { push_down: Some(wire::PushDownQuery::default()), ..Default::default() };
        select_wire::work_of_wire(&request).unwrap().unwrap()
    }

    /// For each frame, the shard whose part it makes whole.
    fn read(work: &ShardWork, frames: &[(u32, &Frame)]) -> Result<Vec<Option<u32>>, ReadError> {
        let budget = Budget::unlimited();
        let mut parts = UnfinishedResults::new(work, &budget);
        let whole = frames
            .iter()
            .map(|&(shard, frame)| Ok(parts.add(ShardId(shard), frame.clone())?.map(|(shard, _)| shard.0)));
        whole.collect()
    }

    #[test]
    fn aggregates_may_interleave_and_need_their_last_frame() {
        let dictionary = Some(wire::LabelDictionary::default());
        let groups = &Frame::Groups(wire::GroupBatch { groups: Vec::new(), dictionary });
        let last = &Frame::Partial(wire::PartialAggregate::default());
        let whole = read(&aggregate(), &[(1, groups), (2, groups), (2, last), (1, last), (0, &END)]);
        assert_eq!(whole.unwrap(), [None, None, Some(2), Some(1), None]);
        assert!(matches!(read(&aggregate(), &[(1, groups), (0, &END)]), Err(ReadError::Declined)));
    }

    #[test]
    fn counts_end_where_the_next_part_begins() {
        let pairs = &Frame::Pairs(wire::PairsBatch::default());
        let frames = [(2, pairs), (1, &Frame::Working(wire::Working {})), (2, pairs), (1, pairs), (0, &END)];
        assert_eq!(read(&ShardWork::Pairs { only: [].into() }, &frames).unwrap(), [None, None, None, Some(2), Some(1)]);
        assert!(matches!(read(&aggregate(), &frames), Err(ReadError::Replica(Fault::Malformed))));
    }

    #[test]
    fn a_response_without_parts_declines_the_work() {
        let series = &Frame::Series(wire::SeriesBatch::default());
        assert!(matches!(read(&ShardWork::Count { by: [].into() }, &[(1, series)]), Err(ReadError::Declined)));
        assert!(matches!(read(&aggregate(), &[(1, &END)]), Err(ReadError::Declined)));
    }
}
