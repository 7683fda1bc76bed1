//! Whether a state of a cluster owns its data, and why not.

use bucket::BucketError;
use cluster_state::wire::{id_from_proto, id_to_proto};
use proto::ownership::{self as wire, CheckReply, Claim};
use runs::RunsError;
use transport::RpcError;

/// Whether a state of a cluster may change its data in the bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Ownership {
    /// The leader of meta has not compared its state with the bucket yet.
    #[default]
    Undecided,
    /// It may.
    Owner,
    /// It only reads.
    ReadOnly(NotOwner),
}

/// Why a cluster only reads its bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotOwner {
    /// The bucket has a later incarnation or catalog.
    #[error(
        "a later state of this cluster owns its data in the bucket, so this one only reads: if the other one is gone for good, \
         run `ringwood ctl catalog rebuild`"
    )]
    Outdated,
    /// The data directory is a copy of one that may still be in use.
    #[error(
        "the data directory is a copy, and the original owns the data in the bucket, so this one only reads: if the original is \
         gone for good, run `ringwood ctl catalog rebuild` (during an upgrade, after `ringwood ctl finalize`)"
    )]
    Copy,
    /// The cluster with this id has adopted the data.
    #[error(
        "cluster {0:032x} has adopted the data of this cluster in the bucket and owns them, so this one only reads"
    )]
    Adopted(u128),
    /// The bucket lacks the current incarnation.
    #[error(
        "this is not the same bucket that the cluster has written to, or it is an older copy of it, so it is only read: correct \
         --bucket.url, or run `ringwood ctl catalog rebuild` if the bucket was restored or replaced"
    )]
    OtherBucket,
}

/// Why the ownership could not be confirmed or changed.
#[derive(Debug, thiserror::Error)]
pub enum OwnershipError {
    /// The cluster only reads.
    #[error(transparent)]
    NotOwner(#[from] NotOwner),
    /// The leader of meta has not decided.
    #[error(
        "the leader of meta has not confirmed yet that the cluster owns its data: the bucket may be unreachable or full"
    )]
    Undecided,
    /// A request to the bucket failed.
    #[error("check the owner of the data: {0}")]
    Bucket(#[from] BucketError),
    /// The saved catalogs could not be listed.
    #[error("check the owner of the data: {0}")]
    Runs(#[from] RunsError),
    /// A request to meta failed.
    #[error("ask meta for the owner of the data: {0}")]
    Meta(#[from] RpcError),
}

impl Ownership {
    /// The answer to a check.
    pub fn to_proto(self, claim: Claim) -> CheckReply {
        let mut reply = CheckReply { claim: Some(claim), ..CheckReply::default() };
        let ownership = match self {
            Self::Undecided => wire::Ownership::Undecided,
            Self::Owner => wire::Ownership::Owner,
            Self::ReadOnly(NotOwner::Outdated) => wire::Ownership::Outdated,
            Self::ReadOnly(NotOwner::Copy) => wire::Ownership::Copy,
            Self::ReadOnly(NotOwner::OtherBucket) => wire::Ownership::OtherBucket,
            Self::ReadOnly(NotOwner::Adopted(adopter)) => {
                reply.adopter = id_to_proto(adopter);
                wire::Ownership::Adopted
            }
        };
        reply.set_ownership(ownership);
        reply
    }

    /// An answer that this release does not understand allows nothing.
    pub(crate) fn from_proto(reply: &CheckReply) -> Self {
        match reply.ownership() {
            wire::Ownership::Undecided => Self::Undecided,
            wire::Ownership::Owner => Self::Owner,
            wire::Ownership::Outdated => Self::ReadOnly(NotOwner::Outdated),
            wire::Ownership::Copy => Self::ReadOnly(NotOwner::Copy),
            wire::Ownership::OtherBucket => Self::ReadOnly(NotOwner::OtherBucket),
            wire::Ownership::Adopted => {
                id_from_proto(&reply.adopter).map_or(Self::Undecided, |id| Self::ReadOnly(NotOwner::Adopted(id)))
            }
        }
    }
}
