//! Decides how much of a log is purged.
//!
//! A follower that receives a snapshot continues with the entries after it. openraft would purge those with the leader's next
//! snapshot, and a follower whose transfers take longer than the time between two snapshots would never catch up. The timeout of
//! a transfer limits how long entries are kept for it.

use std::sync::{Arc, Weak};

use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;

use crate::RaftGroup;
use crate::status::count_of;

/// For this many steps of the timer after a transfer, its entries are still kept. By then openraft replicates them, and does
/// not purge what it replicates.
const STEPS_AFTER_TRANSFER: u32 = 25;

/// The entries of a log that are kept although its snapshot has them.
#[derive(Debug)]
pub(crate) struct Retention {
    log_tail: u64,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The entry counts of the snapshots that are being sent.
    sending: Vec<Weak<u64>>,
    /// The entry counts of the snapshots that were sent, each with the steps that are left.
    sent: Vec<(u64, u32)>,
    /// How many entries openraft was asked to purge.
    requested: u64,
}

/// Keeps the entries after a snapshot until it is dropped.
pub(crate) struct Transfer(Arc<u64>);

impl Retention {
    /// The last `log_tail` entries of the snapshot are always kept.
    pub(crate) fn new(log_tail: u64) -> Self {
        Self { log_tail, state: Mutex::default() }
    }

    /// Starts the transfer of a snapshot of `count` entries.
    pub(crate) fn begin(&self, count: u64) -> Transfer {
        let count = Arc::new(count);
        self.state.lock().sending.push(Arc::downgrade(&count));
        Transfer(count)
    }

    /// Ends a transfer that has succeeded.
    pub(crate) fn finish(&self, transfer: Transfer) {
        self.state.lock().sent.push((*transfer.0, STEPS_AFTER_TRANSFER));
    }

    /// Takes a step of the timer. Returns how many entries to purge, if that is more than before.
    fn step(&self, snapshot_count: u64) -> Option<u64> {
        let mut state = self.state.lock();
        state.sending.retain(|count| count.strong_count() > 0);
        state.sent.retain_mut(|(_, steps)| {
            *steps -= 1;
            *steps > 0
        });
        let sending = state.sending.iter().filter_map(Weak::upgrade).map(|count| *count);
        let held = sending.chain(state.sent.iter().map(|(count, _)| *count));
        let count = held.fold(snapshot_count.saturating_sub(self.log_tail), u64::min);
        (count > state.requested).then(|| {
            state.requested = count;
            count
        })
    }
}

impl RaftGroup {
    /// Purges the entries that are no longer needed. Called at each step of the node's timer.
    pub(crate) async fn purge_log(&self) {
        let snapshot_count = count_of(self.raft().metrics().borrow_watched().snapshot);
        let Some(count) = self.retention().step(snapshot_count) else { return };
        // A group that has stopped is reported elsewhere.
        if let Err(error) = self.raft().trigger().purge_log(count - 1).await {
            tracing::debug!(group = %self.id(), %error, "could not trigger a purge of the log");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_after_a_snapshot_are_kept_during_its_transfer_and_shortly_after_it() {
        let retention = Retention::new(10);
        assert_eq!([5, 100, 100].map(|count| retention.step(count)), [None, Some(90), None]);
        let failed = retention.begin(100);
        assert_eq!([200, 300].map(|count| retention.step(count)), [Some(100), None]);
        drop(failed);
        assert_eq!(retention.step(300), Some(290));

        retention.finish(retention.begin(300));
        let purges: Vec<_> = (1..=100).filter_map(|step| Some((step, retention.step(400)?))).collect();
        assert_eq!(purges, [(1, 300), (STEPS_AFTER_TRANSFER, 390)]);
    }
}
