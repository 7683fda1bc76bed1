//! Saves which processes run, for the next leader and for a replica without a majority.

use std::time::Duration;

use cluster_state::ClusterState;
use proto::health::{Process, Roster};
use proto::ownership::Findings;
use stdx::Instant;

use super::Leader;
use super::processes::{MAJORITY_TIMEOUT, SILENT_AFTER};

const NAME: &str = "processes";
const INTERVAL: Duration = Duration::from_secs(2);

/// What this leader has done with the roster.
#[derive(Default)]
pub(super) struct Progress {
    compared_at: Option<Instant>,
    has_taken_over: bool,
}

impl Leader {
    /// What a replica knows without a leader.
    pub(crate) async fn last_findings(&self) -> Findings {
        let (_, Roster { processes }) = self.saved(NAME).await;
        Findings { last_addresses: processes.into_iter().map(|it| it.address).collect(), ..Findings::default() }
    }

    /// Saves the list at once, because this node stops: as the next leader, it must not take that for a crash.
    pub async fn save_roster(&self) {
        let Some(led_since) = self.observed.lock().led_since else { return };
        self.observed.lock().roster.compared_at = None;
        self.keep_roster(&self.group.view().await.1.into_state(), led_since).await;
    }

    pub(super) async fn keep_roster(&self, state: &ClusterState, led_since: Instant) {
        let now = self.clock.now();
        let is_due = self.observed.lock().roster.compared_at.is_none_or(|at| now >= at + INTERVAL);
        if !is_due || !self.group.is_in_touch(MAJORITY_TIMEOUT).await {
            return;
        }
        let _turn = self.keeping_roster.lock().await;
        self.observed.lock().roster.compared_at = Some(now);
        self.keep_activities(state).await;
        let (version, saved) = self.saved::<Roster>(NAME).await;
        // This node may have crashed as the former leader.
        self.observed.lock().seen.continue_crashes(&saved.processes, self.group.own_id(), self.clock.wall_ms());
        let mut processes = self.take_over(&saved, led_since);
        let identity = |Process { address, node_id, roles, run_id, crashes_ms, is_certificate_ending, .. }| Process {
            run_id,
            crashes_ms,
            address,
            node_id,
            roles,
            is_certificate_ending,
            ..Process::default()
        };
        processes.extend(self.processes().into_iter().map(identity));
        processes.sort_by(|a, b| a.address.cmp(&b.address));
        if processes != saved.processes
            && let Err(error) = self.save(NAME, version, &Roster { processes }).await
        {
            tracing::debug!(%error, "the list of processes is saved later");
        }
    }

    /// Returns the processes of the former leader that still have time to report to this one.
    fn take_over(&self, saved: &Roster, led_since: Instant) -> Vec<Process> {
        let mut observed = self.observed.lock();
        if observed.roster.has_taken_over {
            return Vec::new();
        }
        let missing: Vec<Process> = saved.processes.iter().filter(|it| !observed.seen.has(it)).cloned().collect();
        if self.clock.now() <= led_since + SILENT_AFTER {
            return missing;
        }
        observed.roster.has_taken_over = true;
        // If all ingesters are back, the cluster was restarted, and the others may have stopped while no leader took their reports.
        if missing.iter().any(|it| it.node_id != 0) {
            observed.seen.add_missing(missing, led_since, self.clock.now());
        }
        Vec::new()
    }
}
