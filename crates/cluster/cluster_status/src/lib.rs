//! The status of a cluster, as `/api/v1/status/cluster` and `ctl --output=json` show it, and as `ctl` reads it.

mod checks;
mod compaction;
mod drops;
mod events;
mod liveness;
mod missing;
mod problems;
mod pushing_sites;
mod refusals;
mod rings;
mod seen;
mod states;
mod status;
mod tenants;

pub use checks::CHECKS_OF_EDGES;
pub use compaction::{CompactionStatus, CompactionWorker};
pub use drops::DroppedSeries;
pub use events::{Event, add_events};
pub use meta::{EXPECTED, PUSHING_SITES, REMOVED_RINGS, activity_id, decode_removed_rings, forget};
pub use problems::{Problem, ProcessStatus};
pub use pushing_sites::{LATE_PUSHES, PushOutage, PushingSites};
pub use refusals::LabelExplosion;
pub use rings::{RingReport, RingStatus, Shortfall};
pub use states::{NodeState, ShardStage};
pub use status::{Blocks, ClusterStatus, NodeStatus, ReplicaStatus, ScraperStatus, ShardStatus, SlotMove};
pub use tenants::TenantStatus;
