//! The timing of a group.

use std::time::Duration;

/// How many entries a log usually keeps that its snapshot has as well.
pub const LOG_TAIL: u64 = 256;

/// How fast a group detects the loss of its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// The interval of a leader's heartbeats.
    pub heartbeat: Duration,
    /// A follower without a heartbeat for this long, up to twice as long, campaigns.
    ///
    /// It must stay well above the longest stall of an fsync, since a leader that can't write can't send heartbeats.
    pub election_timeout: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self { heartbeat: Duration::from_millis(200), election_timeout: Duration::from_millis(800) }
    }
}

impl Timing {
    /// For how long after a request its acknowledgement lets a leader accept proposals: the longest election timeout.
    pub(crate) fn lease(self) -> Duration {
        self.election_timeout * 2
    }

    /// openraft's configuration.
    pub(crate) fn to_openraft(self) -> openraft::Config {
        let heartbeat = self.heartbeat.as_millis() as u64;
        let election = self.election_timeout.as_millis() as u64;
        openraft::Config {
            cluster_name: "ringwood".to_owned(),
            heartbeat_interval: heartbeat,
            // A recently acknowledged append proves as much as a heartbeat.
            heartbeat_min_interval: Some(heartbeat / 2),
            election_timeout_min: election,
            election_timeout_max: self.lease().as_millis() as u64,
            // Size limits a message, not the number of entries: see raftlog's reads.
            max_payload_entries: 4096,
            // Snapshots are taken when the log has grown by so many bytes, which openraft does not count.
            snapshot_policy: openraft::SnapshotPolicy::Never,
            // A snapshot costs a follower only the files it lacks, so no entries are kept for followers that are far behind.
            replication_lag_threshold: 20_000,
            // `Retention` decides what is purged.
            max_in_snapshot_log_to_keep: u64::MAX,
            install_snapshot_timeout: Duration::from_secs(600).as_millis() as u64,
            enable_pre_vote: Some(true),
            ..openraft::Config::default()
        }
    }
}
