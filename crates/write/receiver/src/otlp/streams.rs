//! Identifies the streams of data points: by their resource, their scope, their metric and their attributes.

use prost::Message;
use simd::xxhash::{xxh3_128, xxh3_128_with_seed};

use super::messages::{Attribute, ScopeMetrics};

/// Extends the hash of a resource by one of its scopes.
pub(super) fn with_scope(resource: u128, metrics: &ScopeMetrics) -> u128 {
    let scope = metrics.scope.clone().unwrap_or_default();
    with_attributes(with_texts(resource, &[&scope.name, &scope.version]), &scope.attributes)
}

/// Extends a hash by texts.
pub(super) fn with_texts(hash: u128, texts: &[&str]) -> u128 {
    let add = |hash: u128, text: &&str| xxh3_128(&[&hash.to_le_bytes(), text.as_bytes()].concat());
    texts.iter().fold(hash, add)
}

/// Extends a hash by attributes, whose order does not matter.
pub(super) fn with_attributes(hash: u128, attributes: &[Attribute]) -> u128 {
    let hashes = attributes.iter().map(|attribute| xxh3_128_with_seed(&attribute.encode_to_vec(), hash as u64));
    xxh3_128([hash, hashes.fold(0, u128::wrapping_add)].map(u128::to_le_bytes).as_flattened())
}
