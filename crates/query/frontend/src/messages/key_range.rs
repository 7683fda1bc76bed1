//! The parts of the messages that are about a key range.

use prost::Message;
use proto::select as wire;
use select_wire::{group_of_wire, group_to_wire, keys_of_wire, keys_to_wire, partial_of_wire, partial_to_wire};
use series::{Consistency, KeyRange};

use crate::key_range::RangeAggregate;

#[derive(Clone, PartialEq, Message)]
pub(super) struct KeysMessage {
    /// The position of the aggregation in the plan.
    #[prost(uint32, tag = "1")]
    stage: u32,
    #[prost(message, optional, tag = "2")]
    range: Option<wire::KeyRange>,
    /// As in the header `X-Read-Consistency`.
    #[prost(string, tag = "3")]
    consistency: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct AggregateMessage {
    #[prost(message, repeated, tag = "1")]
    groups: Vec<wire::Group>,
    #[prost(bool, tag = "2")]
    has_names_first: bool,
    #[prost(message, optional, tag = "3")]
    rest: Option<wire::PartialAggregate>,
}

impl KeysMessage {
    pub(super) fn new((stage, keys): (u32, &KeyRange), consistency: Consistency) -> Self {
        Self { stage, range: Some(keys_to_wire(keys)), consistency: consistency.name().to_owned() }
    }

    /// The stage and the range. `None` if the message is malformed.
    pub(super) fn part(&self) -> Option<(u32, KeyRange)> {
        Some((self.stage, keys_of_wire(self.range.as_ref()?)?))
    }

    pub(super) fn consistency(&self) -> Option<Consistency> {
        Consistency::find(&self.consistency)
    }
}

impl AggregateMessage {
    pub(super) fn of(RangeAggregate { partial, has_names_first }: RangeAggregate) -> Self {
        let groups = partial.groups.iter().map(group_to_wire).collect();
        Self { groups, has_names_first, rest: Some(partial_to_wire(partial)) }
    }

    /// `None` if the message is malformed.
    pub(super) fn into_aggregate(self) -> Option<RangeAggregate> {
        let groups = self.groups.into_iter().map(group_of_wire).collect::<Option<_>>()?;
        Some(RangeAggregate { partial: partial_of_wire(self.rest?, groups)?, has_names_first: self.has_names_first })
    }
}
