//! Which exemplars a shard shows, and these as messages.

use bytes::Bytes;
use cluster_state::DELETED_EXEMPLARS;
use head::HeadView;
use model::{Exemplar, Labels, Timestamp};
use prost::Message;
use proto::select;
use proto::select::shard_error::Kind;

/// The largest reply: it is one message, whose size is limited (see `node`).
pub(super) const MAX_REPLY_BYTES: u64 = 48 << 20;

/// The time from which a head shows its exemplars.
///
/// Queriers hide the exemplars of a deletion until it is completed, which it is when the heads have dropped its samples. Exemplars
/// outlive their samples, so those before the local retention may have been deleted. After an early drop, the leader
/// [removes](crate::upkeep::deletions::remove_exemplars) the deleted ones within the local retention.
pub(super) fn first_shown(view: &HeadView, feature_level: u32) -> Timestamp {
    if view.deletions_version() == 0 {
        return Timestamp::MIN;
    }
    Timestamp(if feature_level >= DELETED_EXEMPLARS { view.retained_from_ms() } else { view.held_from().0 })
}

/// The reply of a shard, or an error if it exceeds the limit.
pub(super) fn reply(found: Vec<(Labels, Vec<Exemplar>)>, limit_bytes: u64) -> select::ExemplarsReply {
    let series = found.into_iter().map(|(labels, exemplars)| select::SeriesExemplars {
        labels: Bytes::copy_from_slice(labels.canonical_bytes()),
        exemplars: exemplars.iter().map(exemplar).collect(),
    });
    let reply = select::ExemplarsReply { series: series.collect(), error: None };
    let limit = if limit_bytes == 0 { MAX_REPLY_BYTES } else { limit_bytes.min(MAX_REPLY_BYTES) };
    let bytes = reply.encoded_len() as u64;
    if bytes <= limit {
        return reply;
    }
    let message = format!("exemplars of {bytes} bytes exceed the limit of {limit} bytes");
    let error = select::ShardError { kind: Kind::TooLarge.into(), message };
    select::ExemplarsReply { series: Vec::new(), error: Some(error) }
}

fn exemplar(exemplar: &Exemplar) -> select::Exemplar {
    select::Exemplar {
        labels: Bytes::copy_from_slice(exemplar.labels.canonical_bytes()),
        value: exemplar.value,
        timestamp_ms: exemplar.timestamp.as_ms(),
    }
}
