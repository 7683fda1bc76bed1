//! Why the table refuses a change.

use stdx::ByteSize;
use transport::{ErrorKind, RpcError};

use crate::key::{Space, purpose};
use crate::table::{SPACE_WEIGHT, TENANT_WEIGHT};
use crate::value::{MAX_PLAIN_BYTES, MAX_WEIGHT};

/// Why a change or a snapshot of the [`Table`](crate::Table) is refused. Repeating the request does not help.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TableError {
    /// The change is of a kind that this version does not know.
    #[error("a change of shared state without content")]
    NoContent,
    /// The key is missing or invalid.
    #[error("the key of shared state is invalid")]
    InvalidKey,
    /// No space has this number.
    #[error("there is no space {0} of shared state")]
    UnknownSpace(i32),
    /// The value is not compressed as required.
    #[error("the value is not a zstd frame with its size")]
    InvalidValue,
    /// The value exceeds the limit of one value.
    #[error(
        "one of the {} may have {}, and {} compressed; this one has {plain}, and {compressed} compressed",
        purpose(*.space),
        ByteSize(MAX_PLAIN_BYTES),
        ByteSize(MAX_WEIGHT)
    )]
    ValueTooLarge {
        /// The space of the value.
        space: Space,
        /// Its size without compression.
        plain: ByteSize,
        /// Its size as it is stored.
        compressed: ByteSize,
    },
    /// The values of this tenant in the space have reached their limit.
    #[error("the {} of tenant {tenant} have reached their limit of {}", purpose(*.space), ByteSize(TENANT_WEIGHT))]
    TenantFull {
        /// The space of the value.
        space: Space,
        /// The name of the tenant.
        tenant: String,
    },
    /// The values of all tenants in the space have reached their limit.
    #[error("the {} of all tenants have reached their limit of {}", purpose(*.0), ByteSize(SPACE_WEIGHT))]
    SpaceFull(Space),
}

impl From<TableError> for RpcError {
    fn from(error: TableError) -> Self {
        Self::new(ErrorKind::Rejected, error.to_string())
    }
}
