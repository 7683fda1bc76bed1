//! The objects that change while an owner runs: docs/formats/owners.md.

use std::time::Duration;

use bucket::{Bucket, BucketError, ErrorKind};
use bytes::Bytes;
use proto::ownership::Incarnation;
use stdx::{Clock, Rng, event};

use crate::Records;

/// How often the owner writes its heartbeat.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);
/// An owner without a heartbeat for this long is taken to be gone. It outlasts a failed heartbeat and an election.
pub const WATCH_LIMIT: Duration = Duration::from_secs(30);
/// The pause between two looks at the heartbeat.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// The name of the only heartbeat below feature level 7, and the beginning of the names from then on.
pub(crate) const HEARTBEAT: &str = "heartbeat";
/// All releases refuse to read a larger heartbeat.
pub(crate) const LIMIT_BYTES: u64 = 1024;
/// How often a key is written in a row. Stores limit the versions of an object, and some rewrite all of them for a new one.
const MOST_VERSIONS: u32 = 60;
/// How many keys take turns. In a versioned bucket a deleted key leaves a marker, which each listing has to read.
const KEYS: u64 = 64;
/// With this many records of a kind, the store does not delete them, so no more are written in place of a heartbeat.
pub(crate) const MOST_RECORDS: usize = 8;
const NOTICE: &str = "This cluster has feature level 7 or higher. Releases before 0.4.0 can't tell whether it runs.\n";

/// The heartbeat of a leader of meta.
#[derive(Default)]
pub(crate) struct Heartbeat {
    /// The key that it writes, and how often it has done that.
    key: Option<(String, u32)>,
    /// The last refusal of a key, and the version that was refused. It lasts until another key has got further.
    refusal: Option<(BucketError, u32)>,
}

impl Heartbeat {
    /// Why the key had to be replaced, while the store is likely to refuse the present one, too.
    pub(crate) fn refusal(&self) -> Option<&BucketError> {
        self.refusal.as_ref().map(|(error, _)| error)
    }

    /// Overwrites the present key. The next one follows after a while. If the store refuses a key, a new set of keys begins.
    pub(crate) async fn write(&mut self, records: &Records, bucket: &Bucket, rng: &Rng) -> Result<(), BucketError> {
        let may_add = records.heartbeats.len() < MOST_RECORDS;
        if !may_add && self.key.is_none() {
            self.key = records.heartbeats.last().map(|key| (key.clone(), 0));
        }
        if may_add && self.key.as_ref().is_none_or(|(_, versions)| *versions >= MOST_VERSIONS) {
            let last = self.key.as_ref().map(|(key, _)| key).or(records.heartbeats.last());
            self.key = last.and_then(|key| key_after(key)).map(|key| (key, 0));
        }
        let mut refusal = None;
        if let Some((key, versions)) = &mut self.key {
            let version = versions.saturating_add(1);
            match bucket.overwrite(key, content(rng)).await {
                Err(error) if error.kind() == ErrorKind::Rejected && may_add => {
                    refusal = Some((error, version));
                }
                Err(error) => return Err(error),
                Ok(()) => {
                    *versions = version;
                    self.refusal.take_if(|(_, refused)| version >= *refused);
                    if version == 1 {
                        delete_others(key, records, bucket).await;
                    }
                    return Ok(());
                }
            }
        }
        self.key = None;
        let key = format!("{}-{:016x}", records.first_heartbeat_key(), rng.u64());
        bucket.overwrite(&key, content(rng)).await?;
        delete_others(&key, records, bucket).await;
        self.key = Some((key, 1));
        if let Some((error, _)) = &refusal {
            tracing::warn!(name: event::LIMIT, %error, "the bucket refuses a version of the heartbeat; using another key");
        }
        // A store that refuses the new key, too, has another fault, which ends with the next success.
        self.refusal = refusal.or(self.refusal.take());
        Ok(())
    }
}

/// The next key of the set that a key belongs to; `None` if it has no valid token.
fn key_after(key: &str) -> Option<String> {
    let (name, token) = key.rsplit_once('-')?;
    let token = u64::from_str_radix(token, 16).ok()?;
    Some(format!("{name}-{:016x}", token - token % KEYS + token.wrapping_add(1) % KEYS))
}

/// Deletes the newest ones first: a key with too many versions may not even take a delete marker.
async fn delete_others(key: &str, records: &Records, bucket: &Bucket) {
    for earlier in records.heartbeats.iter().rev().filter(|other| *other != key) {
        if let Err(error) = bucket.delete(earlier).await {
            tracing::debug!(%error, "can't delete an earlier heartbeat");
            break;
        }
    }
}

/// Makes the heartbeat that releases before 0.4.0 watch too large for them. A copy of the cluster that still runs such a release
/// then fails, instead of taking the owner for stopped and deleting its data.
pub(crate) async fn retire_first(records: &Records, bucket: &Bucket) -> Result<(), BucketError> {
    if records.is_first_heartbeat_retired {
        return Ok(());
    }
    let padded = format!("{NOTICE:width$}\n", width = LIMIT_BYTES as usize);
    bucket.overwrite(&records.first_heartbeat_key(), padded.into()).await
}

fn content(rng: &Rng) -> Bytes {
    format!("{:016x}\n", rng.u64()).into()
}

/// Whether the owner of a cluster's data runs: watches its records until they change, for [`WATCH_LIMIT`] at most. Compares no
/// clocks. A cluster without records, which an earlier release has run, counts as stopped.
///
/// # Errors
/// If a request fails.
pub async fn is_running(bucket: &Bucket, cluster_id: u128, clock: &Clock) -> Result<bool, BucketError> {
    let first = Activity::read(bucket, cluster_id).await?;
    if first == Activity::default() {
        return Ok(false);
    }
    let end = clock.now() + WATCH_LIMIT;
    while clock.now() < end {
        clock.sleep(WATCH_INTERVAL).await;
        if Activity::read(bucket, cluster_id).await? != first {
            return Ok(true);
        }
    }
    Ok(false)
}

/// What changes while an owner runs.
#[derive(Default, PartialEq)]
struct Activity {
    incarnations: Vec<Incarnation>,
    heartbeats: Vec<Bytes>,
}

impl Activity {
    async fn read(bucket: &Bucket, cluster_id: u128) -> Result<Self, BucketError> {
        let records = Records::read(bucket, cluster_id).await?;
        let mut heartbeats = Vec::new();
        let first = (!records.is_first_heartbeat_retired).then(|| records.first_heartbeat_key());
        for key in records.heartbeats.iter().chain(&first) {
            // The first one may have been retired since the listing.
            match bucket.read(key, 2 * LIMIT_BYTES).await {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                read => heartbeats.push(read?),
            }
        }
        heartbeats.sort();
        Ok(Self { incarnations: records.incarnations, heartbeats })
    }
}
