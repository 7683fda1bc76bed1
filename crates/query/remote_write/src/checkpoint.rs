//! The saved progress of partitions: see `docs/formats/remote-write.md`.

use bytes::{Buf, Bytes};
use prost::Message;
use proto::remote_write::{self as stored, Newest};
use shared_state::{Key, SharedState, Space, StateError, Version};
use simd::xxhash::xxh3_64;

use crate::census::{CLASSES, Census};
use crate::endpoint::Endpoint;
use crate::progress::Progress;
use crate::selection::PARTITIONS;
use crate::settled::{Period, Settled};

/// How many of its own checkpoints a sender recognizes. One whose answer was lost may be the current one.
const OWN_CHECKPOINTS: usize = 64;

/// What a checkpoint says about sent samples.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    /// The newest one of each series, in a checkpoint from below feature level 5.
    Series,
    /// The census.
    Census,
}

/// What the writer of a checkpoint may do after it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Claim {
    /// Samples before this time may have been sent although the checkpoint does not say so.
    pub(crate) until_ms: i64,
    /// Whether the writer has stopped.
    pub(crate) is_released: bool,
}

pub(crate) fn encode(progress: &Progress, claim: Claim) -> Vec<u8> {
    let Census { complete_from_ms, recent_from_ms, ref periods } = progress.census;
    let starts_ms = periods.keys().copied().collect();
    let counts = periods.values().flatten().copied().collect();
    let settled = progress.settled.0.iter().map(|(start_ms, period)| stored::SettledPeriod {
        start_ms: *start_ms,
        counts: period.counts.to_vec(),
        fingerprint: period.fingerprint,
    });
    let stored = stored::Checkpoint {
        floor_ms: progress.floor_ms,
        claimed_until_ms: claim.until_ms,
        is_released: claim.is_released,
        samples: Some(Newest::default()),
        exemplars: Some(Newest::default()),
        census: Some(stored::Census { complete_from_ms, recent_from_ms, starts_ms, counts }),
        settled: settled.collect(),
        ..Default::default()
    };
    let mut bytes = progress.position_ms.to_le_bytes().to_vec();
    stored.encode(&mut bytes).expect("a vector grows");
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    bytes
}

/// `None` if the bytes are damaged.
fn decode(bytes: &[u8]) -> Option<(Progress, Claim, Detail)> {
    let (mut content, checksum) = bytes.split_last_chunk()?;
    if crc32c::crc32c(content) != u32::from_le_bytes(*checksum) {
        return None;
    }
    let position_ms = content.try_get_i64_le().ok()?;
    let stored = stored::Checkpoint::decode(content).ok()?;
    let times = |Newest { series, ages_ms }| {
        series.into_iter().zip(ages_ms).map(|(series, age)| (series, position_ms.wrapping_sub(age))).collect()
    };
    let (census, detail) = match stored.census {
        Some(stored::Census { complete_from_ms, recent_from_ms, starts_ms, counts }) => {
            let periods = starts_ms.into_iter().zip(counts.as_chunks::<CLASSES>().0.iter().copied()).collect();
            (Census { complete_from_ms, recent_from_ms, periods }, Detail::Census)
        }
        None => (Census::starting_at(position_ms, position_ms), Detail::Series),
    };
    let settled = stored.settled.into_iter().map(|stored::SettledPeriod { start_ms, counts, fingerprint }| {
        Some((start_ms, Period { counts: counts.try_into().ok()?, fingerprint }))
    });
    let progress = Progress {
        census,
        settled: Settled(settled.collect::<Option<_>>()?),
        inherited_ms: 0,
        position_ms,
        floor_ms: stored.floor_ms,
        samples: times(stored.samples.unwrap_or_default()),
        exemplars: times(stored.exemplars.unwrap_or_default()),
        tally: stored.slices.into_iter().zip(stored.metrics).zip(stored.counts).collect(),
    };
    Some((progress, Claim { until_ms: stored.claimed_until_ms, is_released: stored.is_released }, detail))
}

/// The checkpoint of one partition.
pub(crate) struct Checkpoint {
    state: SharedState,
    key: Key,
    /// The names of the checkpoints of the endpoint's other partitions.
    others: Vec<String>,
    version: Version,
    /// The hashes of the one that was loaded or saved last, and of those that may have been saved since.
    own: Vec<u64>,
}

impl Checkpoint {
    pub(crate) fn new(endpoint: &Endpoint, partition: u32) -> Self {
        let shared = &endpoint.shared;
        let name = |partition| format!("{:032x}/{partition}", endpoint.settings.id);
        Self {
            state: shared.env.state.clone(),
            key: Key { space: Space::RemoteWrite, tenant: endpoint.settings.tenant.clone(), name: name(partition) },
            others: (0..PARTITIONS).filter(|other| *other != partition).map(name).collect(),
            version: Version::Absent,
            own: Vec::new(),
        }
    }

    /// Reads it, if there is one.
    ///
    /// # Errors
    /// After [`StateError::Damaged`], it can be replaced.
    pub(crate) async fn load(&mut self) -> Result<Option<(Progress, Claim, Detail)>, StateError> {
        let Some(entry) = self.state.get(&self.key).await? else { return Ok(None) };
        self.version = entry.version;
        self.own = vec![xxh3_64(&entry.value)];
        let damaged = || StateError::Damaged(entry.version, "the checkpoint is damaged".to_owned());
        decode(&entry.value).map(Some).ok_or_else(damaged)
    }

    /// Replaces it.
    ///
    /// # Errors
    /// [`StateError::Conflict`] if another sender has the partition.
    pub(crate) async fn save(&mut self, bytes: Bytes) -> Result<(), StateError> {
        let hash = xxh3_64(&bytes);
        if self.own.len() >= OWN_CHECKPOINTS {
            self.own.remove(1);
        }
        self.own.push(hash);
        let mut swapped = self.state.swap(&self.key, self.version, Some(bytes.clone())).await;
        if swapped == Err(StateError::Conflict) {
            // The version also changes if an answer was lost.
            let current = self.state.get(&self.key).await?;
            if current.as_ref().is_none_or(|current| self.own.contains(&xxh3_64(&current.value))) {
                swapped =
                    self.state.swap(&self.key, current.map_or(Version::Absent, |it| it.version), Some(bytes)).await;
            }
        }
        self.version = swapped?;
        self.own = vec![hash];
        Ok(())
    }

    pub(crate) async fn delete(&self) -> Result<(), StateError> {
        self.state.put(&self.key, None).await
    }

    /// The lowest position of the endpoint's other partitions.
    pub(crate) async fn slowest_other_ms(&self) -> Result<i64, StateError> {
        let others = self.state.get_many(Space::RemoteWrite, &self.key.tenant, self.others.clone()).await?;
        let positions = others.entries.into_values().filter_map(|mut entry| entry.value.try_get_i64_le().ok());
        Ok(positions.min().unwrap_or(i64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(progress: Progress, detail: Detail, golden: &str) {
        let claim = Claim { until_ms: 1100, is_released: true };
        let byte = |at| u8::from_str_radix(&golden[at..at + 2], 16).unwrap();
        let bytes: Vec<u8> = (0..golden.len()).step_by(2).map(byte).collect();
        if detail == Detail::Census {
            assert_eq!(encode(&progress, claim), bytes);
        }
        assert_eq!(decode(&bytes), Some((progress, claim, detail)));
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1;
            assert_eq!((decode(&damaged), decode(&bytes[..at])), (None, None));
        }
    }

    #[test]
    fn the_formats_are_stable_and_damage_is_found() {
        let empty =
            Progress { position_ms: 1000, floor_ms: 5, census: Census::starting_at(1000, 1000), ..Progress::default() };
        let samples = [(7, 990)].into();
        let exemplars = [(7, 980)].into();
        let tally = [((0, 9), 3)].into();
        check(
            Progress { samples, exemplars, tally, ..empty.clone() },
            Detail::Series,
            "e803000000000000080510cc081801220d0a0807000000000000001201142a0d0a0807000000000000001201283201003a040900000042010382f7712e",
        );
        let mut census = Census { complete_from_ms: 1, recent_from_ms: 5000, ..Census::default() };
        census.add(2, &[980, 990]);
        let golden =
            format!("e803000000000000080510cc08180122002a004a4a08011088271a01002240000002{}637e2c02", "00".repeat(61));
        check(Progress { census: census.clone(), ..empty.clone() }, Detail::Census, &golden);
        let settled = Settled([(2, Period { counts: [1; CLASSES], fingerprint: 3 })].into());
        let golden =
            format!("{}524d08021240{}190300000000000000eb7ca982", &golden[..golden.len() - 8], "01".repeat(64));
        check(Progress { census, settled, ..empty }, Detail::Census, &golden);
    }
}
