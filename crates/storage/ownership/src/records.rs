//! The records in the bucket of who owns the data of a cluster: docs/formats/owners.md.
//!
//! ```text
//! owners/<cluster>/incarnation-<number>-<token>   the newest one may change the data
//! owners/<cluster>/adopted-by-<cluster>           another cluster has the data for good
//! owners/<cluster>/heartbeat[-<token>]            overwritten while the owner runs
//! ```
//!
//! Everything is in the keys, so that one list request reads it. No two writers use the same key for different facts, so that no
//! conditional write is needed.

use std::collections::BTreeMap;

use bucket::{Bucket, BucketError, Listed, OWNERS_FOLDER};
use bytes::Bytes;
use proto::ownership::{Claim, Incarnation};
use stdx::Rng;

use crate::NotOwner;
use crate::heartbeat::{HEARTBEAT, LIMIT_BYTES};

const INCARNATION: &str = "incarnation-";
const ADOPTED_BY: &str = "adopted-by-";

/// The records of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Records {
    cluster_id: u128,
    pub(crate) incarnations: Vec<Incarnation>,
    /// The clusters that have begun to adopt its data.
    pub adopters: Vec<u128>,
    /// When its owner last wrote a record, in ms, by the clock of the store; `None`: never, as in earlier releases.
    pub ran_ms: Option<i64>,
    /// The keys of the heartbeats with a token, the newest one last.
    pub(crate) heartbeats: Vec<String>,
    pub(crate) is_first_heartbeat_retired: bool,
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
        let mut by_age = Vec::from_iter(listed);
        // The other records stay in the order of their keys.
        by_age.sort_by_key(|object| object.key.contains(HEARTBEAT).then_some(object.modified_ms));
        for object in by_age {
            let parts: Vec<&str> = object.key.split('/').collect();
            let [_, cluster, name] = parts[..] else { continue };
            let Ok(cluster_id) = u128::from_str_radix(cluster, 16) else { continue };
            let records = all.entry(cluster_id).or_insert(Self { cluster_id, ..Self::default() });
            if let Some(adopter) = name.strip_prefix(ADOPTED_BY) {
                records.adopters.extend(u128::from_str_radix(adopter, 16));
            } else {
                records.incarnations.extend(parse_incarnation(name));
                match name.strip_prefix(HEARTBEAT) {
                    Some("") => records.is_first_heartbeat_retired = object.size_bytes > LIMIT_BYTES,
                    Some(_) => records.heartbeats.push(object.key.clone()),
                    None => {}
                }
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

    /// The key of the heartbeat below feature level 7.
    pub(crate) fn first_heartbeat_key(&self) -> String {
        format!("{}/{HEARTBEAT}", folder(self.cluster_id))
    }
}

fn folder(cluster_id: u128) -> String {
    format!("{OWNERS_FOLDER}/{cluster_id:032x}")
}

fn parse_incarnation(name: &str) -> Option<Incarnation> {
    let (number, token) = name.strip_prefix(INCARNATION)?.split_once('-')?;
    Some(Incarnation { number: number.parse().ok()?, token: u64::from_str_radix(token, 16).ok()? })
}
