//! Sends the state of the cluster to a watcher.

use std::time::Duration;

use cluster_state::{Change, wire};
use model::{NodeId, ShardId};
use proto::meta;
use stdx::Clock;
use tokio::sync::mpsc;
use tonic::Status;
use transport::{ErrorKind, RpcError};

use super::Replica;
use crate::MetaView;

/// The interval of messages without changes, which tell a watcher that the stream is alive.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// A replica without contact to its group for this long closes its watches. Longer than an election takes.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(3);
/// The most changes in a message: about a megabyte of the catalog.
const PART_CHANGES: usize = 5_000;

/// Sends a watcher the whole state and then changes, until it disconnects or this replica loses contact to its group.
pub(super) async fn send_changes(
    replica: Replica,
    request: meta::WatchRequest,
    clock: Clock,
    sender: mpsc::Sender<Result<meta::WatchReply, Status>>,
) {
    let (mut applied, mut version) = (replica.group.watch_applied(), request.version);
    loop {
        applied.borrow_and_update();
        if !replica.group.is_in_touch(CONTACT_TIMEOUT).await {
            // The state of this replica may be stale.
            let lost = RpcError::new(ErrorKind::Unavailable, "this metadata replica has no contact to its group");
            drop(sender.send(Err(lost.into())).await);
            return;
        }
        let view = replica.group.view().await.1;
        let (whole, changes) = changes_since(&view, version, request.catalog);
        let mut changes = changes.peekable();
        let part = if request.takes_parts { PART_CHANGES } else { usize::MAX };
        version = view.state().version;
        let mut has_more = true;
        while has_more {
            let part = changes.by_ref().take(part).map(|change| wire::change_to_proto(&change)).collect();
            has_more = changes.peek().is_some();
            let reply = meta::WatchReply { version, whole, changes: part, leaders: leaders(&replica), has_more };
            if sender.send(Ok(reply)).await.is_err() {
                return;
            }
        }
        let changed = async {
            // Changes of shared state are frequent, and watchers are not told about them.
            while applied.changed().await.is_ok() {
                if replica.group.view().await.1.state().version != version {
                    return true;
                }
            }
            false
        };
        tokio::select! {
            is_running = changed => if !is_running { return },
            () = clock.sleep(WATCH_INTERVAL) => {}
            () = sender.closed() => return,
        }
    }
}

/// Whether the watcher needs the whole state, and the changes for it.
fn changes_since(view: &MetaView, version: u64, catalog: bool) -> (bool, Box<dyn Iterator<Item = Change> + Send>) {
    let Some(recent) = view.changes_since(version).filter(|_| version > 0) else {
        return (true, Box::new(view.state().whole(catalog)));
    };
    let is_wanted = move |change: &Change| catalog || !change.is_of_catalog();
    (false, Box::new(recent.into_iter().flat_map(|changes| changes.to_vec()).filter(is_wanted)))
}

fn leaders(replica: &Replica) -> Vec<meta::LeaderHint> {
    let hint = |(shard, node): (ShardId, NodeId)| meta::LeaderHint { shard: shard.0, node_id: node.0 };
    replica.leader.shard_leaders().into_iter().map(hint).collect()
}
