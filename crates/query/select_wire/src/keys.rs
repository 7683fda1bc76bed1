//! Key ranges.

use bytes::Bytes;
use model::Labels;
use proto::select as wire;
use series::KeyRange;

/// The message for a key range.
pub fn keys_to_wire(keys: &KeyRange) -> wire::KeyRange {
    let encode = |labels: &Labels| Bytes::copy_from_slice(labels.canonical_bytes());
    wire::KeyRange { from: keys.from.as_ref().map(encode), before: keys.before.as_ref().map(encode) }
}

/// The key range of a message. `None` if it is malformed.
pub fn keys_of_wire(keys: &wire::KeyRange) -> Option<KeyRange> {
    let decode = |bound: &Option<Bytes>| match bound {
        Some(bytes) => Labels::from_canonical_bytes(bytes).map(Some),
        None => Some(None),
    };
    Some(KeyRange { from: decode(&keys.from)?, before: decode(&keys.before)? })
}
