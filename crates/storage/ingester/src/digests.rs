//! Hashes of a shard's state, to detect a replica that differs from the others.
//!
//! The leader writes an entry that requests one, every replica hashes its state as of that entry, and meta compares the hashes
//! that their nodes report.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use proto::entry;
use proto::entry::entry::Entry as Command;
use stdx::CpuPool;

use crate::replica::Replica;

/// How often to check for a requested digest.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A hash of the state right after an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Digest {
    /// How many entries had been applied.
    pub(crate) count: u64,
    pub(crate) hash: u128,
}

/// Hashes the state whenever the log requests it. While this node leads and entries are applied, requests a digest at the
/// interval `every`. Never returns.
pub(crate) async fn keep(replica: Arc<Replica>, every: Duration, hashing: CpuPool) {
    let clock = replica.clock().clone();
    let mut due = clock.now() + every;
    let mut asked_at = 0;
    loop {
        clock.sleep_about(CHECK_INTERVAL.min(every)).await;
        let (applied, view) = replica.group.view().await;
        if let Some(mark) = view.take_mark() {
            drop(view);
            let count = mark.log_index + 1;
            let hash = hashing.run(move || mark.digest()).await;
            replica.note_digest(Digest { count, hash });
        }
        if clock.now() < due || applied == asked_at || !replica.leads() {
            continue;
        }
        due = clock.now() + every;
        let entry = entry::Entry { entry: Some(Command::Digest(entry::Digest {})) };
        match replica.group.propose(Bytes::from(entry.encode_to_vec())).await {
            Ok(proposed) => asked_at = proposed.log_index + 1,
            Err(error) => tracing::debug!(shard = %replica.shard, %error, "can't request a digest"),
        }
    }
}
