//! Encodes layouts for sending.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use model::{Labels, LayoutHash, Metadata};
use proto::entry;
use record::encode_definition;
use simd::xxhash::Xxh3_128;

/// What a shard has of a layout.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum LayoutState {
    /// Nothing, possibly: rows are sent with its definition.
    Undefined,
    /// The layout that it differs from: rows are sent with the difference.
    Changed(Arc<entry::LayoutDelta>),
    /// The layout: rows are sent with its hash only.
    Known,
}

/// A layout is encoded again after this many deltas.
const MAX_DELTAS: usize = 128;

/// An encoded layout. It is compressed, so that it takes little memory. Deltas are applied only when the whole is needed.
#[derive(Debug)]
pub(crate) struct Definition {
    base: Whole,
    deltas: Vec<Arc<entry::LayoutDelta>>,
    applied: OnceLock<Whole>,
}

#[derive(Clone, Debug)]
struct Whole {
    message: entry::LayoutDefinition,
    name: LayoutHash,
}

impl Definition {
    /// Encodes the definition of series in this order.
    pub(crate) fn new(series: &[&Labels], families: &[(Box<str>, Metadata)]) -> Self {
        let definition = split(series, families);
        Self::encoded(encode_definition(&definition), definition.hash())
    }

    /// A definition that this process has encoded.
    pub(crate) fn encoded(message: entry::LayoutDefinition, name: LayoutHash) -> Self {
        Self { base: Whole { message, name }, deltas: Vec::new(), applied: OnceLock::new() }
    }

    /// The definition after a delta.
    pub(crate) fn changed(&self, delta: Arc<entry::LayoutDelta>) -> Self {
        let appended: u32 = self.appended().map(|message| message.series_count).sum();
        let is_due = self.deltas.len() >= MAX_DELTAS || appended > self.base.message.series_count;
        let applied = if is_due { Some(self.whole()) } else { self.applied.get() };
        let earlier = self.deltas.iter().filter(|_| applied.is_none()).cloned();
        Self {
            base: applied.unwrap_or(&self.base).clone(),
            deltas: earlier.chain([delta]).collect(),
            applied: OnceLock::new(),
        }
    }

    /// The memory of the encoded layout and its deltas, in bytes.
    pub(crate) fn size_bytes(&self) -> usize {
        let wholes = [&self.base].into_iter().chain(self.applied.get()).map(|whole| &whole.message);
        let removed: usize = self.deltas.iter().map(|delta| size_of_val(&delta.removed_slots[..])).sum();
        let size_of_message = |message: &entry::LayoutDefinition| {
            size_of_val(message) + message.common_labels.len() + message.series.len() + message.families.len()
        };
        removed + wholes.chain(self.appended()).map(size_of_message).sum::<usize>()
    }

    /// The full definition.
    pub(crate) fn message(&self) -> &entry::LayoutDefinition {
        &self.whole().message
    }

    /// The hash of the layout when it is sent as a full definition.
    pub(crate) fn name(&self) -> LayoutHash {
        self.whole().name
    }

    /// The complete labels of its series, in order.
    pub(crate) fn series(&self) -> Vec<Labels> {
        let mut series = series_of(&self.base.message);
        for delta in &self.deltas {
            series = record::without_slots(series, &delta.removed_slots);
            series.extend(delta.appended.iter().flat_map(series_of));
        }
        series
    }

    /// The metadata of its families. A delta without any keeps those of its base.
    pub(crate) fn families(&self) -> Vec<(Box<str>, Metadata)> {
        let last = self.appended().rfind(|message| !message.families.is_empty()).unwrap_or(&self.base.message);
        decoded(&entry::LayoutDefinition { families: last.families.clone(), ..Default::default() }).families
    }

    fn appended(&self) -> impl DoubleEndedIterator<Item = &entry::LayoutDefinition> {
        self.deltas.iter().flat_map(|delta| &delta.appended)
    }

    fn whole(&self) -> &Whole {
        if self.deltas.is_empty() {
            return &self.base;
        }
        self.applied.get_or_init(|| Self::new(&Vec::from_iter(&self.series()), &self.families()).base)
    }
}

fn decoded(message: &entry::LayoutDefinition) -> record::LayoutDefinition {
    record::decode_definition(message).expect("it was encoded by this process")
}

fn series_of(message: &entry::LayoutDefinition) -> Vec<Labels> {
    let record::LayoutDefinition { common, series, .. } = decoded(message);
    series.iter().map(|own| Labels::from_pairs(common.iter().chain(own.iter()))).collect()
}

/// Encodes a delta. Also returns the hash of the resulting layout.
pub(crate) fn delta(
    base: LayoutHash,
    removed: Vec<u32>,
    appended: &[&Labels],
    families: &[(Box<str>, Metadata)],
) -> (LayoutHash, Arc<entry::LayoutDelta>) {
    let appended = split(appended, families);
    let name = appended.hash_as_delta(base, &removed);
    let base = Bytes::copy_from_slice(&base.0.to_be_bytes());
    (name, Arc::new(entry::LayoutDelta { base, removed_slots: removed, appended: Some(encode_definition(&appended)) }))
}

/// A hash of the metadata of a result's families.
pub(crate) fn families_hash(families: &[(Box<str>, Metadata)]) -> u128 {
    let mut hash = Xxh3_128::new();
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
