//! Partial aggregates.

use bytes::Bytes;
use model::Labels;
use proto::select as wire;
use series::{NoCounter, PartialAggregate, PartialCounts, PartialGroup, PartialName};

use crate::dictionary::{ReceivedLabels, dictionary_of};

/// The message for some groups.
pub(crate) fn groups_to_wire(groups: Vec<PartialGroup>) -> wire::GroupBatch {
    let messages = groups.iter().map(without_labels).collect();
    let labels: Vec<Labels> = groups.into_iter().map(|group| group.labels).collect();
    wire::GroupBatch { groups: messages, dictionary: Some(dictionary_of(&labels)) }
}

/// The groups of a message. `None` if it is malformed.
pub(crate) fn groups_of_wire(batch: wire::GroupBatch) -> Option<Vec<PartialGroup>> {
    let labels = ReceivedLabels::new(batch.dictionary.as_ref()?).filter(|labels| labels.len() == batch.groups.len())?;
    batch.groups.iter().zip(labels).map(|(group, labels)| with_labels(group, labels)).collect()
}

/// The message for a group.
pub fn group_to_wire(group: &PartialGroup) -> wire::Group {
    wire::Group { labels: Bytes::copy_from_slice(group.labels.canonical_bytes()), ..without_labels(group) }
}

fn without_labels(group: &PartialGroup) -> wire::Group {
    let encode = |(at, column): (usize, &Vec<f64>)| -> Bytes {
        // The compensation terms of whole numbers are all zero: such a column is sent empty.
        if at > 0 && column.iter().all(|value| value.to_bits() == 0) {
            return Bytes::new();
        }
        let mut bytes = vec![0; size_of_val(column.as_slice())];
        let (words, _) = bytes.as_chunks_mut::<8>();
        words.iter_mut().zip(column).for_each(|(word, value)| *word = value.to_le_bytes());
        bytes.into()
    };
    let name = match group.name {
        PartialName::Kept => wire::group::Name::Kept,
        PartialName::ToDrop => wire::group::Name::ToDrop,
        PartialName::Gone => wire::group::Name::Gone,
    };
    wire::Group {
        labels: Bytes::new(),
        name: name.into(),
        first_step: group.first_step,
        columns: group.columns.iter().enumerate().map(encode).collect(),
    }
}

/// The message for everything of a partial aggregate but its groups.
pub fn partial_to_wire(partial: PartialAggregate) -> wire::PartialAggregate {
    let PartialAggregate { groups: _, series, is_projected, metadata, counts, remark, sites } = partial;
    let counts = counts.into_iter().map(|counts| {
        let PartialCounts { changes, size, peak, rest, alike, queryable, new } = counts;
        wire::Counts { changes, size, peak, rest, alike, queryable, new }
    });
    wire::PartialAggregate {
        series: series.iter().flat_map(|hash| hash.to_le_bytes()).collect::<Vec<u8>>().into(),
        is_projected,
        metadata: metadata.map_or_else(Vec::new, Vec::from),
        counts: counts.collect(),
        remark: remark.map(|NoCounter { metric, metric_type }| wire::NoCounter { metric, metric_type }),
        sites,
    }
}

/// The group of a message. `None` if it is malformed.
pub fn group_of_wire(group: wire::Group) -> Option<PartialGroup> {
    with_labels(&group, Labels::from_canonical_bytes(&group.labels)?)
}

fn with_labels(group: &wire::Group, labels: Labels) -> Option<PartialGroup> {
    let mut columns = Vec::with_capacity(group.columns.len());
    for bytes in &group.columns {
        columns.push(words(bytes)?.map(f64::from_bits).collect());
    }
    let name = match group.name() {
        wire::group::Name::Kept => PartialName::Kept,
        wire::group::Name::ToDrop => PartialName::ToDrop,
        wire::group::Name::Gone => PartialName::Gone,
    };
    Some(PartialGroup { labels, name, first_step: group.first_step, columns })
}

/// The partial aggregate of a message, with these groups. `None` if it is malformed.
pub fn partial_of_wire(partial: wire::PartialAggregate, groups: Vec<PartialGroup>) -> Option<PartialAggregate> {
    let metadata = match partial.metadata.as_slice() {
        [] => None,
        [name, metric_type, unit] => Some([name.clone(), metric_type.clone(), unit.clone()]),
        _ => return None,
    };
    let counts = partial.counts.into_iter().map(|counts| {
        let wire::Counts { changes, size, peak, rest, alike, queryable, new } = counts;
        PartialCounts { changes, size, peak, rest, alike, queryable, new }
    });
    let remark = partial.remark.map(|wire::NoCounter { metric, metric_type }| NoCounter { metric, metric_type });
    Some(PartialAggregate {
        groups,
        series: words(&partial.series)?.collect(),
        is_projected: partial.is_projected,
        metadata,
        counts: counts.collect(),
        remark,
        sites: partial.sites,
    })
}

/// Decodes little-endian 64-bit numbers; `None` if the length does not fit.
fn words(bytes: &[u8]) -> Option<impl Iterator<Item = u64>> {
    let (words, rest) = bytes.as_chunks::<8>();
    rest.is_empty().then(|| words.iter().map(|word| u64::from_le_bytes(*word)))
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    fn groups() -> Vec<PartialGroup> {
        let group = |number: u32| PartialGroup {
            labels: Labels::from_pairs([("namespace", &*"n".repeat(60)), ("pod", &*number.to_string())]),
            name: PartialName::Gone,
            first_step: number,
            columns: vec![vec![number.into()]],
        };
        (0..50).map(group).collect()
    }

    #[test]
    fn groups_arrive_unchanged_and_a_dictionary_has_each_label_once() {
        let batch = groups_to_wire(groups());
        let plain_bytes: usize = groups().iter().map(|group| group_to_wire(group).encoded_len()).sum();
        assert!(batch.encoded_len() * 3 < plain_bytes);
        assert_eq!(groups_of_wire(batch), Some(groups()));
    }

    #[test]
    fn a_dictionary_must_have_the_labels_of_all_groups() {
        let mut batch = groups_to_wire(groups());
        batch.groups.push(wire::Group::default());
        assert_eq!(groups_of_wire(batch), None);
    }
}
