//! Encodes layouts for sending.

use std::collections::HashMap;

use bytes::Bytes;
use model::{Labels, LayoutHash, Metadata};
use proto::entry;
use record::encode_definition;
use xxhash_rust::xxh3::Xxh3;

/// What a shard has of a layout.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum LayoutState {
    /// Nothing, possibly: rows are sent with its definition.
    Undefined,
    /// The layout that it differs from: rows are sent with the difference.
    Changed(entry::LayoutDelta),
    /// The layout: rows are sent with its hash only.
    Known,
}

/// An encoded layout. It is compressed, so that it takes little memory.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Definition {
    pub(crate) message: entry::LayoutDefinition,
    /// The hash of the layout when it is sent as a full definition.
    pub(crate) name: LayoutHash,
}

impl Definition {
    /// Encodes the definition of series in this order.
    pub(crate) fn new(series: &[&Labels], families: &[(Box<str>, Metadata)]) -> Self {
        let definition = split(series, families);
        let name = definition.hash();
        Self { message: encode_definition(&definition), name }
    }

    /// The complete labels of its series, in order.
    pub(crate) fn series(&self) -> Vec<Labels> {
        let definition = record::decode_definition(&self.message).expect("it was encoded by this process");
        let common = &definition.common;
        let whole = definition.series.iter().map(|own| Labels::from_pairs(common.iter().chain(own.iter())));
        whole.collect()
    }
}

/// Encodes a delta. Also returns the hash of the resulting layout.
pub(crate) fn delta(
    base: LayoutHash,
    removed: Vec<u32>,
    appended: &[&Labels],
    families: &[(Box<str>, Metadata)],
) -> (LayoutHash, entry::LayoutDelta) {
    let appended = split(appended, families);
    let name = appended.hash_as_delta(base, &removed);
    let base = Bytes::copy_from_slice(&base.0.to_be_bytes());
    (name, entry::LayoutDelta { base, removed_slots: removed, appended: Some(encode_definition(&appended)) })
}

/// A hash of the metadata of a result's families.
pub(crate) fn families_hash(families: &[(Box<str>, Metadata)]) -> u128 {
    let mut hash = Xxh3::new();
    for (name, metadata) in families {
        for text in [name, metadata.metric_type.as_str(), &metadata.help, &metadata.unit] {
            hash.update(&(text.len() as u64).to_le_bytes());
            hash.update(text.as_bytes());
        }
    }
    hash.digest128()
}

/// Separates the labels that all series share.
fn split(series: &[&Labels], families: &[(Box<str>, Metadata)]) -> record::LayoutDefinition {
    let common = match series {
        [] => Labels::empty(),
        // The metric name is never a common label, not even of a single series.
        [first, others @ ..] => {
            let shared = |pair: &(&str, &str)| others.iter().all(|labels| labels.get(pair.0) == Some(pair.1));
            Labels::from_sorted(first.iter().filter(|(name, _)| *name != model::METRIC_NAME).filter(shared))
        }
    };
    let names: Vec<&str> = common.iter().map(|(name, _)| name).collect();
    let own = series.iter().map(|labels| labels.without(&names)).collect();
    record::LayoutDefinition { common, series: own, families: families.to_vec() }
}

/// The slots of series by labels.
pub(crate) fn places(series: &[Labels]) -> HashMap<&Labels, u32> {
    series.iter().zip(0u32..).collect()
}
