//! The file `meta.json` of a block.

use std::collections::BTreeMap;

use model::{BlockId, Labels, TimeRange, Timestamp};
use serde::Deserialize;

use crate::MetaError;

/// The hints of blocks that have only some of the samples of their time range.
const PARTIAL_HINTS: [&str; 3] = ["from-out-of-order", "from-stale-series", "from-selected-series"];

/// What a block says about itself.
#[derive(Clone, Debug)]
pub struct BlockMeta {
    /// Its ULID.
    pub id: BlockId,
    /// The time range of its samples.
    pub range: TimeRange,
    /// The number of its samples, including deleted ones.
    pub sample_count: u64,
    /// The blocks that were written from a head, and whose samples it has.
    pub sources: Vec<BlockId>,
    /// The blocks that it was compacted from.
    pub parents: Vec<BlockId>,
    /// Whether Prometheus is about to delete it.
    pub is_deletable: bool,
    /// Whether it has only out-of-order samples, or only some series, so that the head may have others of the same time.
    pub is_partial: bool,
    /// Its external labels, if Thanos, Mimir or Cortex has written it.
    pub external_labels: Option<Labels>,
    /// The interval to which Thanos has downsampled it, in ms; 0 for raw samples.
    pub resolution_ms: i64,
    /// Which of the series of its sources it has, if the compactor of Cortex has divided them.
    pub partition: Option<Partition>,
}

/// The series whose hash leaves the remainder `id` when it is divided by `count`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Partition {
    /// The number of the partition.
    #[serde(rename = "partition_id")]
    pub id: u64,
    /// The number of all partitions.
    #[serde(rename = "partition_count")]
    pub count: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Json {
    ulid: String,
    min_time: i64,
    max_time: i64,
    version: u32,
    stats: Option<Stats>,
    compaction: Option<Compaction>,
    thanos: Option<Thanos>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Stats {
    num_samples: u64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Compaction {
    sources: Option<Vec<String>>,
    parents: Option<Vec<Parent>>,
    deletable: bool,
    hints: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Parent {
    ulid: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Thanos {
    labels: Option<BTreeMap<String, String>>,
    downsample: Downsample,
    /// Each system that builds on Thanos has its own.
    extensions: serde_json::Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Downsample {
    resolution: i64,
}

impl BlockMeta {
    /// Parses a `meta.json`.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn parse(bytes: &[u8]) -> Result<Self, MetaError> {
        let json: Json = serde_json::from_slice(bytes)?;
        if json.version != 1 {
            return Err(MetaError::Version(json.version));
        }
        if json.max_time < json.min_time {
            return Err(MetaError::ReversedRange);
        }
        let id = |text: &String| BlockId::parse(text).ok_or_else(|| MetaError::Id(text.clone()));
        let compaction = json.compaction.unwrap_or_default();
        let labels =
            |thanos: &Thanos| thanos.labels.iter().flatten().map(|(name, value)| (&**name, &**value)).collect();
        let partition = json.thanos.as_ref().map(|thanos| &thanos.extensions["partition_info"]);
        let partition = partition.map(Option::<Partition>::deserialize).transpose()?.flatten();
        Ok(Self {
            partition: partition.filter(|partition| partition.count != 1),
            id: id(&json.ulid)?,
            range: TimeRange::new(Timestamp(json.min_time), Timestamp(json.max_time)),
            sample_count: json.stats.unwrap_or_default().num_samples,
            sources: compaction.sources.iter().flatten().map(id).collect::<Result<_, _>>()?,
            parents: compaction.parents.iter().flatten().map(|parent| id(&parent.ulid)).collect::<Result<_, _>>()?,
            is_deletable: compaction.deletable,
            is_partial: compaction.hints.iter().flatten().any(|hint| PARTIAL_HINTS.contains(&hint.as_str())),
            external_labels: json.thanos.as_ref().map(labels),
            resolution_ms: json.thanos.map_or(0, |thanos| thanos.downsample.resolution),
        })
    }
}
