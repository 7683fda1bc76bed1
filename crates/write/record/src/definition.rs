//! Encodes and decodes layout definitions.

use bytes::Bytes;
use model::{Labels, LabelsRef, Metadata};
use prost::Message;
use proto::entry;

use crate::row::LayoutDefinition;

/// The largest uncompressed size of a part of a definition: the labels of half a million series.
const MAX_BYTES: usize = 128 << 20;
/// The zstd level of definitions: low, because every record of pushed samples has one.
const LEVEL: i32 = 1;

/// Why a layout definition can't be decoded.
#[derive(Debug, thiserror::Error)]
#[error("invalid layout definition: {0}")]
pub struct DefinitionError(#[from] Invalid);

#[derive(Debug, thiserror::Error)]
enum Invalid {
    #[error("the common labels")]
    CommonLabels,
    #[error("the labels of series {0}")]
    Labels(usize),
    #[error("it has {found} series instead of {expected}")]
    Count { found: usize, expected: u32 },
    #[error(transparent)]
    Families(prost::DecodeError),
    #[error("{0:?} is not a metric type")]
    MetricType(String),
    #[error("{what}: not a zstd frame")]
    Frame { what: &'static str },
    #[error("{what}: {length} bytes exceed the limit of {MAX_BYTES}")]
    TooLarge { what: &'static str, length: usize },
    #[error("{what}: {source}")]
    Compression { what: &'static str, source: std::io::Error },
}

/// Encodes a definition. The cost is one pass over all labels, and their compression.
pub fn encode_definition(definition: &LayoutDefinition) -> entry::LayoutDefinition {
    let family = |(name, metadata): &(Box<str>, Metadata)| encode_family(name, metadata);
    let families = entry::Families { families: definition.families.iter().map(family).collect() }.encode_to_vec();
    entry::LayoutDefinition {
        common_labels: Bytes::copy_from_slice(definition.common.canonical_bytes()),
        families: compressed(&families),
        ..encode_series(&definition.series.iter().map(Labels::borrowed).collect::<Vec<_>>())
    }
}

/// Encodes a definition that has only series.
pub fn encode_series(series: &[LabelsRef<'_>]) -> entry::LayoutDefinition {
    let all = || series.iter().map(|labels| labels.canonical_bytes());
    let mut joined = Vec::with_capacity(all().map(|bytes| size_of::<u32>() + bytes.len()).sum());
    for bytes in all() {
        joined.extend_from_slice(&(bytes.len() as u32).to_le_bytes());
        joined.extend_from_slice(bytes);
    }
    entry::LayoutDefinition { series_count: series.len() as u32, series: compressed(&joined), ..Default::default() }
}

pub(crate) fn compressed(bytes: &[u8]) -> Bytes {
    if bytes.is_empty() {
        return Bytes::new();
    }
    // The buffer has the capacity for incompressible input, which a waiting record must not keep.
    Bytes::copy_from_slice(&zstd::bulk::compress(bytes, LEVEL).expect("memory takes all that is written"))
}

/// Decodes a definition.
///
/// # Errors
/// If the message is damaged, or its series do not match the series count.
pub fn decode_definition(message: &entry::LayoutDefinition) -> Result<LayoutDefinition, DefinitionError> {
    let mut bytes = Vec::new();
    let (series, rest) = decode_borrowed(message, &mut bytes)?;
    Ok(LayoutDefinition { series: series.into_iter().map(LabelsRef::to_labels).collect(), ..rest })
}

/// Decodes the series of a definition into `bytes`. Returns them, and the definition without them.
pub(crate) fn decode_borrowed<'a>(
    message: &entry::LayoutDefinition,
    bytes: &'a mut Vec<u8>,
) -> Result<(Vec<LabelsRef<'a>>, LayoutDefinition), DefinitionError> {
    let common = Labels::from_canonical_bytes(&message.common_labels).ok_or(Invalid::CommonLabels)?;
    *bytes = decompressed(&message.series, "the series")?;
    let mut rest = &bytes[..];
    let mut series = Vec::with_capacity((message.series_count as usize).min(rest.len() / 4));
    while let Some((length, behind)) = rest.split_first_chunk::<4>() {
        let length = u32::from_le_bytes(*length) as usize;
        let labels = behind.get(..length).and_then(LabelsRef::from_canonical_bytes);
        series.push(labels.ok_or(Invalid::Labels(series.len()))?);
        rest = &behind[length..];
    }
    if !rest.is_empty() || series.len() != message.series_count as usize {
        return Err(Invalid::Count { found: series.len(), expected: message.series_count }.into());
    }
    let families = decompressed(&message.families, "the families")?;
    let families = entry::Families::decode(&families[..]).map_err(Invalid::Families)?;
    let families = families.families.into_iter().map(decode_family).collect::<Result<_, _>>()?;
    Ok((series, LayoutDefinition { common, series: Vec::new(), families }))
}

/// Encodes the metadata of a metric family.
pub fn encode_family(name: &str, metadata: &Metadata) -> entry::Family {
    entry::Family {
        name: name.to_owned(),
        metric_type: metadata.metric_type.as_str().to_owned(),
        help: metadata.help.to_string(),
        unit: metadata.unit.to_string(),
    }
}

/// Decodes the name and the metadata of a metric family.
///
/// # Errors
/// If the type is unknown.
pub fn decode_family(family: entry::Family) -> Result<(Box<str>, Metadata), DefinitionError> {
    let metric_type = family.metric_type.parse();
    let metric_type = metric_type.map_err(|()| Invalid::MetricType(family.metric_type))?;
    let metadata = Metadata { metric_type, help: family.help.into(), unit: family.unit.into() };
    Ok((family.name.into(), metadata))
}

/// The size of the labels of all series of a definition, without decoding it; 0 if the definition is invalid.
pub fn defined_label_bytes(message: &entry::LayoutDefinition) -> u64 {
    let own_bytes = zstd::zstd_safe::get_frame_content_size(&message.series).ok().flatten().unwrap_or(0);
    own_bytes.saturating_add(u64::from(message.series_count) * message.common_labels.len() as u64)
}

fn decompressed(bytes: &[u8], what: &'static str) -> Result<Vec<u8>, Invalid> {
    if bytes.is_empty() {
        return Ok(Vec::new());
    }
    // The size in the frame header determines the allocation. The limit is a thousand times what most definitions need.
    let size = zstd::zstd_safe::get_frame_content_size(bytes).map_err(|_| Invalid::Frame { what })?;
    let length = size.map_or(MAX_BYTES, |size| usize::try_from(size).unwrap_or(usize::MAX));
    if length > MAX_BYTES {
        return Err(Invalid::TooLarge { what, length });
    }
    zstd::bulk::decompress(bytes, length).map_err(|source| Invalid::Compression { what, source })
}

#[cfg(test)]
mod tests {
    use model::MetricType;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn definitions_round_trip(names in prop::collection::vec("[a-z]{1,8}", 0..20), help in ".{0,20}") {
            let definition = LayoutDefinition {
                common: Labels::from_pairs([("job", "a")]),
                series: names.iter().map(|name| Labels::from_pairs([("__name__", name.as_str())])).collect(),
                families: names
                    .iter()
                    .map(|name| {
                        let metadata = Metadata { metric_type: MetricType::Counter, help: help.as_str().into(), unit: "".into() };
                        (name.as_str().into(), metadata)
                    })
                    .collect(),
            };
            prop_assert_eq!(decode_definition(&encode_definition(&definition)).unwrap(), definition);
        }

        #[test]
        fn arbitrary_bytes_are_decoded_or_rejected(
            series in prop::collection::vec(any::<u8>(), 0..60),
            raw in any::<bool>(),
            count in 0u32..3,
        ) {
            let series = if raw { series.clone().into() } else { compressed(&series) };
            let message = entry::LayoutDefinition { series, series_count: count, ..Default::default() };
            if let Ok(definition) = decode_definition(&message) {
                prop_assert_eq!(definition.series.len(), count as usize);
            }
        }
    }
}
