//! Work for shards, and the frames with their parts of its result.

use proto::select as wire;
use proto::select::select_frame::Frame;
use series::{
    CountPart, GroupOrder, PairsPart, PartialAggregate, PartialGroup, PushDownQuery, ShardPart, ShardWork, SiteQuery,
};

use crate::batches::batches;
use crate::counted::{add_counted, counted_to_wire};
use crate::pairs::{add_pairs, identities_of_wire, identities_to_wire, pairs_to_wire};
use crate::partial::{groups_of_wire, groups_to_wire, partial_of_wire, partial_to_wire};

/// The approximate size of a message with groups. Queued messages are not charged to the query's memory budget.
const GROUPS_BYTES: usize = 1 << 17;

/// A request has invalid work.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the identities of the series to count are malformed")]
pub struct MalformedWork;

/// Makes a request for series a request for work on them.
pub fn with_work(mut request: wire::SelectRequest, work: &ShardWork) -> wire::SelectRequest {
    match work {
        ShardWork::Aggregate(query) => request.push_down = Some(query_to_wire(query)),
        ShardWork::BySite(SiteQuery { query, label, reads_annotations }) => {
            request.push_down = Some(query_to_wire(query));
            request.by_site = Some(wire::BySite { label: label.clone(), reads_annotations: *reads_annotations });
        }
        ShardWork::Count { by } => request.count = Some(wire::CountQuery { by: by.to_vec() }),
        ShardWork::Pairs { only } => request.pairs = Some(wire::PairsQuery { only: identities_to_wire(only) }),
    }
    request
}

/// The work of a request; `None` if it asks for the series.
///
/// # Errors
/// If the work is malformed.
pub fn work_of_wire(request: &wire::SelectRequest) -> Result<Option<ShardWork>, MalformedWork> {
    Ok(match (&request.push_down, &request.count, &request.pairs) {
        (Some(query), ..) => Some(match request.by_site.clone() {
            Some(wire::BySite { label, reads_annotations }) => {
                ShardWork::BySite(SiteQuery { query: query_of_wire(query), label, reads_annotations })
            }
            None => ShardWork::Aggregate(query_of_wire(query)),
        }),
        (None, Some(query), _) => Some(ShardWork::Count { by: query.by.as_slice().into() }),
        (None, None, Some(query)) => {
            Some(ShardWork::Pairs { only: identities_of_wire(&query.only).ok_or(MalformedWork)?.into() })
        }
        (None, None, None) => None,
    })
}

/// The frames that answer a request with a part, each of which is encoded when it is needed. An aggregate is moved into its frames.
pub fn part_to_wire(part: &mut ShardPart) -> Box<dyn Iterator<Item = Frame> + Send + '_> {
    match part {
        ShardPart::Aggregate(partial) => {
            let groups =
                batches(std::mem::take(&mut partial.groups).into_iter(), GROUPS_BYTES, PartialGroup::size_bytes);
            let groups = groups.map(|groups| Frame::Groups(groups_to_wire(groups)));
            Box::new(groups.chain([Frame::Partial(partial_to_wire(std::mem::take(partial)))]))
        }
        ShardPart::Count(part) => Box::new(counted_to_wire(part).map(Frame::Counted)),
        ShardPart::Pairs(part) => Box::new(pairs_to_wire(part).map(Frame::Pairs)),
    }
}

/// The part of a shard before its first frame.
pub fn empty_part(work: &ShardWork) -> ShardPart {
    match work {
        ShardWork::Aggregate(_) | ShardWork::BySite(_) => ShardPart::Aggregate(PartialAggregate::default()),
        ShardWork::Count { .. } => ShardPart::Count(CountPart::default()),
        ShardWork::Pairs { .. } => ShardPart::Pairs(PairsPart::default()),
    }
}

/// Adds a frame to a part, and returns about how many bytes that takes. `None` if it is malformed, or for another kind of work.
pub fn add_frame(frame: Frame, part: &mut ShardPart) -> Option<usize> {
    match (frame, part) {
        (Frame::Groups(batch), ShardPart::Aggregate(partial)) => {
            let before = partial.groups.len();
            partial.groups.extend(groups_of_wire(batch)?);
            Some(partial.groups[before..].iter().map(PartialGroup::size_bytes).sum())
        }
        (Frame::Partial(rest), ShardPart::Aggregate(partial)) => {
            *partial = partial_of_wire(rest, std::mem::take(&mut partial.groups))?;
            Some(size_of_val(partial.series.as_slice()))
        }
        (Frame::Counted(batch), ShardPart::Count(part)) => add_counted(&batch, part),
        (Frame::Pairs(batch), ShardPart::Pairs(part)) => add_pairs(batch, part),
        _ => None,
    }
}

fn query_to_wire(query: &PushDownQuery) -> wire::PushDownQuery {
    wire::PushDownQuery {
        text: query.text.clone(),
        start_ms: query.start_ms,
        end_ms: query.end_ms,
        step_ms: query.step_ms,
        lookback_ms: query.lookback_ms,
        subquery_step_ms: query.subquery_step_ms,
        timeout_ms: query.timeout_ms,
        max_samples: query.max_samples,
        features: query.features.clone(),
        stage: query.stage,
        scope_matchers: query.scope_matchers,
        restricting_matchers: query.restricting_matchers,
        is_unordered: query.order == GroupOrder::Any,
    }
}

fn query_of_wire(query: &wire::PushDownQuery) -> PushDownQuery {
    PushDownQuery {
        text: query.text.clone(),
        start_ms: query.start_ms,
        end_ms: query.end_ms,
        step_ms: query.step_ms,
        lookback_ms: query.lookback_ms,
        subquery_step_ms: query.subquery_step_ms,
        timeout_ms: query.timeout_ms,
        max_samples: query.max_samples,
        features: query.features.clone(),
        stage: query.stage,
        scope_matchers: query.scope_matchers,
        restricting_matchers: query.restricting_matchers,
        order: if query.is_unordered { GroupOrder::Any } else { GroupOrder::FirstSeries },
    }
}
