//! How old the state of a replica is while its group has no leader.

use std::sync::Arc;
use std::time::Duration;

use consensus::{Group, RaftRole};
use parking_lot::Mutex;
use stdx::{Clock, Instant, Tasks};

use crate::machine::MetaMachine;

/// How often the contact is checked, and how old it may be: longer than the pause between two heartbeats.
const INTERVAL: Duration = Duration::from_secs(1);

/// When a replica last had contact with a leader. Raft's own timers do not tell, because each election resets them.
#[derive(Clone)]
pub(super) struct LastContact {
    at: Arc<Mutex<Option<Instant>>>,
    clock: Clock,
}

impl LastContact {
    pub(super) fn follow(group: Group<MetaMachine>, clock: &Clock, tasks: &Tasks) -> Self {
        let contact = Self { at: Arc::default(), clock: clock.clone() };
        let Self { at, clock } = contact.clone();
        tasks.spawn_until_stopped("meta-contact", async move {
            loop {
                if group.is_in_touch(INTERVAL).await {
                    *at.lock() = Some(clock.now());
                }
                clock.sleep_about(INTERVAL).await;
            }
        });
        contact
    }

    /// `None`: there was no contact since the process started.
    pub(super) fn age(&self) -> Option<Duration> {
        self.at.lock().map(|at| self.clock.now().saturating_duration_since(at))
    }
}

/// Whether a replica is the leader, and most others answer it.
pub(super) async fn leads(group: &Group<MetaMachine>) -> bool {
    group.status().role == RaftRole::Leader && group.is_in_touch(INTERVAL).await
}
