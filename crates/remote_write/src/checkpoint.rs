//! The progress of partitions in the bucket: see `docs/formats/remote-write.md`.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use bucket::{Bucket, BucketError};
use bytes::Buf;
use prost::Message;

use crate::endpoint::Endpoint;
use crate::progress::Progress;

/// The maximum size of a checkpoint: about ninety million series.
const MAX_BYTES: u64 = 1 << 30;
/// How long the bucket is retried. Sending waits for it.
const DEADLINE: Duration = Duration::from_secs(5);

/// What the writer of a checkpoint may do after it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Claim {
    /// Samples before this time may have been sent although the checkpoint does not say so.
    pub(crate) until_ms: i64,
    /// Whether the writer has stopped.
    pub(crate) is_released: bool,
}

#[derive(Clone, PartialEq, Message)]
struct Stored {
    #[prost(int64, tag = "1")]
    floor_ms: i64,
    #[prost(int64, tag = "2")]
    claimed_until_ms: i64,
    #[prost(bool, tag = "3")]
    is_released: bool,
    #[prost(message, required, tag = "4")]
    samples: Newest,
    #[prost(message, required, tag = "5")]
    exemplars: Newest,
    #[prost(int64, repeated, tag = "6")]
    slices: Vec<i64>,
    #[prost(fixed32, repeated, tag = "7")]
    metrics: Vec<u32>,
    #[prost(uint64, repeated, tag = "8")]
    counts: Vec<u64>,
}

#[derive(Clone, PartialEq, Message)]
struct Newest {
    #[prost(fixed64, repeated, tag = "1")]
    series: Vec<u64>,
    #[prost(sint64, repeated, tag = "2")]
    ages_ms: Vec<i64>,
}

pub(crate) fn encode(progress: &Progress, claim: Claim) -> Vec<u8> {
    let newest = |times: &HashMap<u64, i64>| {
        let (series, ages_ms) =
            times.iter().map(|(series, ms)| (*series, progress.position_ms.wrapping_sub(*ms))).unzip();
        Newest { series, ages_ms }
    };
    let (slices, metrics) = progress.tally.keys().copied().unzip();
    let stored = Stored {
        floor_ms: progress.floor_ms,
        claimed_until_ms: claim.until_ms,
        is_released: claim.is_released,
        samples: newest(&progress.samples),
        exemplars: newest(&progress.exemplars),
        slices,
        metrics,
        counts: progress.tally.values().copied().collect(),
    };
    let mut bytes = progress.position_ms.to_le_bytes().to_vec();
    stored.encode(&mut bytes).expect("a vector grows");
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    bytes
}

/// `None` if the bytes are damaged.
fn decode(bytes: &[u8]) -> Option<(Progress, Claim)> {
    let (mut content, checksum) = bytes.split_last_chunk()?;
    if crc32c::crc32c(content) != u32::from_le_bytes(*checksum) {
        return None;
    }
    let position_ms = content.try_get_i64_le().ok()?;
    let stored = Stored::decode(content).ok()?;
    let times = |Newest { series, ages_ms }| {
        series.into_iter().zip(ages_ms).map(|(series, age)| (series, position_ms.wrapping_sub(age))).collect()
    };
    let progress = Progress {
        position_ms,
        floor_ms: stored.floor_ms,
        samples: times(stored.samples),
        exemplars: times(stored.exemplars),
        tally: stored.slices.into_iter().zip(stored.metrics).zip(stored.counts).collect(),
    };
    Some((progress, Claim { until_ms: stored.claimed_until_ms, is_released: stored.is_released }))
}

/// The checkpoints of one partition.
pub(crate) struct Checkpoints {
    bucket: Bucket,
    /// The folder of the endpoint.
    folder: String,
    partition: u32,
    /// The versions that are known to exist, ascending.
    versions: Vec<u64>,
}

impl Checkpoints {
    pub(crate) fn new(endpoint: &Endpoint, cluster: u128, partition: u32) -> Self {
        let shared = &endpoint.shared;
        let folder = format!("remote-write/{cluster:032x}/{}/{:032x}", shared.config.tenant, endpoint.settings.id);
        Self { bucket: shared.env.bucket.with_deadline(DEADLINE), folder, partition, versions: Vec::new() }
    }

    /// The newest checkpoint, if there is one.
    pub(crate) async fn load(&mut self) -> Result<Option<(Progress, Claim)>, String> {
        let fail = |error: BucketError| format!("read the progress: {}", stdx::error_chain(&error));
        self.versions = self.list().await.map_err(fail)?.remove(&self.partition).unwrap_or_default();
        let Some(version) = self.versions.last() else { return Ok(None) };
        let key = self.key(self.partition, *version);
        let bytes = self.bucket.read(&key, MAX_BYTES).await.map_err(fail)?;
        decode(&bytes)
            .map(Some)
            .ok_or_else(|| format!("{key} in the bucket is damaged: delete it to continue with new samples"))
    }

    /// Creates the next version, and deletes the others. If that version exists, another sender has the partition.
    pub(crate) async fn save(&mut self, bytes: Vec<u8>) -> Result<(), BucketError> {
        let version = self.versions.last().map_or(1, |last| last + 1);
        self.bucket.create(&self.key(self.partition, version), bytes.into()).await?;
        self.versions.push(version);
        while let [oldest, _, ..] = self.versions[..] {
            self.bucket.delete(&self.key(self.partition, oldest)).await?;
            self.versions.remove(0);
        }
        Ok(())
    }

    pub(crate) async fn delete(&self) -> Result<(), BucketError> {
        for version in self.list().await?.remove(&self.partition).unwrap_or_default() {
            self.bucket.delete(&self.key(self.partition, version)).await?;
        }
        Ok(())
    }

    /// The lowest position of the endpoint's other partitions.
    pub(crate) async fn slowest_other_ms(&self) -> Result<i64, BucketError> {
        let mut slowest = i64::MAX;
        for (partition, versions) in self.list().await? {
            if let Some(version) = versions.last().filter(|_| partition != self.partition) {
                let mut position = self.bucket.read_range(&self.key(partition, *version), 0..8).await?;
                slowest = slowest.min(position.get_i64_le());
            }
        }
        Ok(slowest)
    }

    /// The versions of each partition, ascending.
    async fn list(&self) -> Result<BTreeMap<u32, Vec<u64>>, BucketError> {
        let parse = |key: &str| {
            let (partition, version) = key.rsplit('/').next()?.split_once('-')?;
            partition.parse().ok().zip(version.parse().ok())
        };
        let mut all: BTreeMap<u32, Vec<u64>> = BTreeMap::new();
        for (partition, version) in self.bucket.list(&self.folder).await?.iter().filter_map(|object| parse(&object.key))
        {
            all.entry(partition).or_default().push(version);
        }
        Ok(all)
    }

    fn key(&self, partition: u32, version: u64) -> String {
        format!("{}/{partition}-{version:020}", self.folder)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_stable_and_damage_is_found() {
        let progress = Progress {
            position_ms: 1000,
            floor_ms: 5,
            samples: [(7, 990)].into(),
            exemplars: [(7, 980)].into(),
            tally: [((0, 9), 3)].into(),
        };
        let claim = Claim { until_ms: 1100, is_released: true };
        let bytes = encode(&progress, claim);
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(
            hex,
            "e803000000000000080510cc081801220d0a0807000000000000001201142a0d0a0807000000000000001201283201003a040900000042010382f7712e"
        );
        assert_eq!(decode(&bytes), Some((progress, claim)));
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1;
            assert_eq!((decode(&damaged), decode(&bytes[..at])), (None, None));
        }
    }
}
