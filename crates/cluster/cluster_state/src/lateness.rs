//! The times on which scrapers, meta and rulers agree when they judge whether a ring is late.

/// A ring is late if what it has delivered is older than this, in ms: longer than an election and the period of leases.
pub const LATE_AFTER_MS: i64 = 5_000;
/// How long after a ring is on time again its rules may still wait for their replay, in ms.
pub const LONGEST_REPLAY_MS: i64 = 600_000;
/// A worker whose clock is off by more does no work, because the wrong timestamps would block later samples. In ms.
pub const EXCESSIVE_SKEW_MS: i64 = 30_000;
