//! The configuration of a frontend.

use std::sync::Arc;
use std::time::Duration;

use stdx::ByteSize;

use crate::Queriers;

/// The configuration of a frontend.
#[derive(Clone, Debug)]
pub struct FrontendConfig {
    /// The length of a slice. Shorter queries are evaluated as a whole; all are if it is zero.
    pub slice: Duration,
    /// The size of the results cache; 0 disables it.
    pub cache: ByteSize,
    /// The queriers that share slices; `None`: this one evaluates all.
    pub queriers: Option<Arc<dyn Queriers>>,
    /// The fewest samples for each key range of an aggregation; 0: none is divided.
    pub key_range_samples: u64,
}

impl Default for FrontendConfig {
    fn default() -> Self {
        Self {
            // The period of a fingerprint.
            slice: Duration::from_secs(24 * 60 * 60),
            // Some hundred graphs of 30 series over a month.
            cache: ByteSize::mib(128),
            queriers: None,
            // They take several times as long as the requests of a range to all shards.
            key_range_samples: 5_000_000,
        }
    }
}
