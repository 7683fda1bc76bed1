//! The records in the bucket of who owns the data of a cluster: docs/formats/owners.md.
//!
//! ```text
//! owners/<cluster>/incarnation-<number>-<token>   the newest one may change the data
//! owners/<cluster>/adopted-by-<cluster>           another cluster has the data for good
//! owners/<cluster>/heartbeat                      overwritten while the owner runs
//! ```
//!
//! Everything is in the keys, so that one list request reads it. No two writers use the same key for different facts, so that no
//! conditional write is needed.

use std::collections::BTreeMap;
use std::time::Duration;

use bucket::{Bucket, BucketError, ErrorKind, Listed, OWNERS_FOLDER};
use bytes::Bytes;
use proto::ownership::{Claim, Incarnation};
use stdx::{Clock, Rng};

use crate::NotOwner;

/// How often the owner writes its heartbeat.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);
/// An owner without a heartbeat for this long is taken to be gone. It outlasts a failed heartbeat and an election.
pub const WATCH_LIMIT: Duration = Duration::from_secs(30);
/// The pause between two looks at the heartbeat.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
const HEARTBEAT_LIMIT_BYTES: u64 = 1024;

const INCARNATION: &str = "incarnation-";
const ADOPTED_BY: &str = "adopted-by-";
const HEARTBEAT: &str = "heartbeat";

/// The records of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Records {
    cluster_id: u128,
    pub(crate) incarnations: Vec<Incarnation>,
    /// The clusters that have begun to adopt its data.
    pub adopters: Vec<u128>,
    /// When its owner last wrote a record, in ms, by the clock of the store; `None`: never, as in earlier releases.
    pub ran_ms: Option<i64>,
}

impl Records {
    /// Reads the records of a cluster.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn read(bucket: &Bucket, cluster_id: u128) -> Result<Self, BucketError> {
        let mut all = Self::parse(&bucket.list(&folder(cluster_id)).await?);
        Ok(all.remove(&cluster_id).unwrap_or(Self { cluster_id, ..Self::default() }))
    }

    /// Reads the records of all clusters.
    pub(crate) async fn read_all(bucket: &Bucket) -> Result<BTreeMap<u128, Self>, BucketError> {
        Ok(Self::parse(&bucket.list(OWNERS_FOLDER).await?))
    }

    fn parse(listed: &[Listed]) -> BTreeMap<u128, Self> {
        let mut all = BTreeMap::new();
        for object in listed {
            let parts: Vec<&str> = object.key.split('/').collect();
            let [_, cluster, name] = parts[..] else { continue };
            let Ok(cluster_id) = u128::from_str_radix(cluster, 16) else { continue };
            let records = all.entry(cluster_id).or_insert(Self { cluster_id, ..Self::default() });
            if let Some(adopter) = name.strip_prefix(ADOPTED_BY) {
                records.adopters.extend(u128::from_str_radix(adopter, 16));
            } else {
                records.incarnations.extend(parse_incarnation(name));
                records.ran_ms = records.ran_ms.max(Some(object.modified_ms));
            }
        }
        all
    }

    /// Checks that a state with this claim is the owner. The claim must have been current while the records were read.
    pub(crate) fn check(&self, claim: &Claim) -> Result<(), NotOwner> {
        if let Some(adopter) = self.adopters.last() {
            return Err(NotOwner::Adopted(*adopter));
        }
        let number = claim.current.map_or(0, |current| current.number);
        let is_own = |incarnation: &Incarnation| [claim.current, claim.next].contains(&Some(*incarnation));
        let has_own = self.incarnations.iter().any(is_own);
        // A rival with the number of a confirmed incarnation came second, and withdraws.
        let is_ahead = |other: &Incarnation| other.number > number || other.number == number && !has_own;
        if self.incarnations.iter().any(|it| !is_own(it) && is_ahead(it)) {
            return Err(NotOwner::Outdated);
        }
        if claim.current.is_some() && !has_own { Err(NotOwner::OtherBucket) } else { Ok(()) }
    }

    /// An incarnation that is later than the recorded ones, than those of a claim, and than a successor that is being written.
    pub fn superseding(&self, claim: &Claim, rng: &Rng) -> Incarnation {
        let known = self.incarnations.iter().chain(&claim.current).chain(&claim.next);
        Incarnation { number: known.map(|it| it.number).max().unwrap_or(0).saturating_add(2), token: rng.u64() }
    }

    /// The key of an incarnation of the cluster.
    pub fn key_of(&self, incarnation: Incarnation) -> String {
        format!("{}/{INCARNATION}{:020}-{:016x}", folder(self.cluster_id), incarnation.number, incarnation.token)
    }

    /// Records an incarnation. All states of the cluster with earlier ones only read from then on.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn write(&self, bucket: &Bucket, incarnation: Incarnation) -> Result<(), BucketError> {
        bucket.create(&self.key_of(incarnation), Bytes::new()).await
    }

    /// Records that another cluster adopts the data. All states of this one only read from then on.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn write_adoption(&self, bucket: &Bucket, adopter: u128) -> Result<(), BucketError> {
        bucket.create(&self.adoption_key(adopter), Bytes::new()).await
    }

    /// The key of that record.
    pub fn adoption_key(&self, adopter: u128) -> String {
        format!("{}/{ADOPTED_BY}{adopter:032x}", folder(self.cluster_id))
    }

    /// Whether the cluster has run at a feature level with owners.
    pub fn has_incarnation(&self) -> bool {
        !self.incarnations.is_empty()
    }

    /// Whether an incarnation other than `own`, or an adoption, was recorded since the `earlier` records were read.
    pub fn has_others_than(&self, earlier: &Self, own: Incarnation) -> bool {
        self.adopters != earlier.adopters
            || self.incarnations.iter().any(|it| *it != own && !earlier.incarnations.contains(it))
    }

    pub(crate) async fn write_heartbeat(&self, bucket: &Bucket, rng: &Rng) -> Result<(), BucketError> {
        bucket.overwrite(&heartbeat_key(self.cluster_id), format!("{:016x}\n", rng.u64()).into()).await
    }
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
    heartbeat: Option<Bytes>,
}

impl Activity {
    async fn read(bucket: &Bucket, cluster_id: u128) -> Result<Self, BucketError> {
        let heartbeat = match bucket.read(&heartbeat_key(cluster_id), HEARTBEAT_LIMIT_BYTES).await {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            read => Some(read?),
        };
        Ok(Self { incarnations: Records::read(bucket, cluster_id).await?.incarnations, heartbeat })
    }
}

fn folder(cluster_id: u128) -> String {
    format!("{OWNERS_FOLDER}/{cluster_id:032x}")
}

fn heartbeat_key(cluster_id: u128) -> String {
    format!("{}/{HEARTBEAT}", folder(cluster_id))
}

fn parse_incarnation(name: &str) -> Option<Incarnation> {
    let (number, token) = name.strip_prefix(INCARNATION)?.split_once('-')?;
    Some(Incarnation { number: number.parse().ok()?, token: u64::from_str_radix(token, 16).ok()? })
}
