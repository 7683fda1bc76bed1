//! Sends the state of the cluster to a watcher.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Change, Scrapers, wire};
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
/// How many unchanged leaders a message repeats: a watcher forgets a leader that it could not reach.
const REPEATED_LEADERS: usize = 128;

/// What a watcher has received through its stream, so that a message has only what is new.
#[derive(Default)]
struct Sent {
    scrapers: Option<Arc<Scrapers>>,
    leaders: BTreeMap<ShardId, NodeId>,
    /// The position of the next leader to repeat.
    turn: usize,
}

impl Sent {
    /// The message for some changes.
    fn reply(&mut self, changes: impl Iterator<Item = Change>, request: &meta::WatchRequest) -> meta::WatchReply {
        let mut reply = meta::WatchReply::default();
        let before = self.scrapers.clone().filter(|_| request.takes_scraper_changes);
        for change in changes {
            if let Change::Scrapers(scrapers) = &change {
                self.scrapers = Some(scrapers.clone());
                if let Some(before) = &before {
                    reply.scrapers = Some(wire::scraper_changes(before, scrapers));
                    continue;
                }
            }
            reply.changes.push(wire::change_to_proto(&change));
        }
        reply
    }

    /// The leaders that have changed, and some of the others.
    fn leaders(&mut self, all: BTreeMap<ShardId, NodeId>) -> Vec<meta::LeaderHint> {
        let first = self.turn % all.len().max(1);
        let is_repeated = |at: usize| (at + all.len() - first) % all.len() < REPEATED_LEADERS;
        let due =
            all.iter().enumerate().filter(|(at, (id, node))| is_repeated(*at) || self.leaders.get(*id) != Some(*node));
        let hints = due.map(|(_, (shard, node))| meta::LeaderHint { shard: shard.0, node_id: node.0 }).collect();
        (self.leaders, self.turn) = (all, first + REPEATED_LEADERS);
        hints
    }
}

/// Sends a watcher the whole state and then changes, until it disconnects or this replica loses contact to its group.
pub(super) async fn send_changes(
    replica: Replica,
    request: meta::WatchRequest,
    clock: Clock,
    sender: mpsc::Sender<Result<meta::WatchReply, Status>>,
) {
    let (mut applied, mut version) = (replica.group.watch_applied(), request.version);
    let mut sent = Sent::default();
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
            let part = sent.reply(changes.by_ref().take(part), &request);
            has_more = changes.peek().is_some();
            let leaders = sent.leaders(replica.leader.shard_leaders());
            let reply = meta::WatchReply { version, whole, leaders, has_more, ..part };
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

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use cluster_state::{ScraperId, ScraperMember};

    use super::*;

    #[test]
    fn only_the_first_message_has_all_scrapers_if_the_watcher_takes_changes() {
        for takes_scraper_changes in [true, false] {
            let request = meta::WatchRequest { takes_scraper_changes, ..meta::WatchRequest::default() };
            let (mut sent, mut scrapers) = (Sent::default(), Scrapers::default());
            for number in 0..3 {
                let member = ScraperMember { incarnation: 1, address: String::new(), is_leaving: false };
                scrapers.set(ScraperId { name: number.to_string(), ..ScraperId::default() }, Some(member));
                let reply = sent.reply([Change::Scrapers(Arc::new(scrapers.clone()))].into_iter(), &request);
                let expected = if takes_scraper_changes && number > 0 { (0, Some(1)) } else { (1, None) };
                assert_eq!((reply.changes.len(), reply.scrapers.map(|changes| changes.scrapers.len())), expected);
            }
        }
    }

    #[test]
    fn a_new_leader_is_sent_at_once_and_all_others_in_turn() {
        let mut all: BTreeMap<ShardId, NodeId> = (0..1_024).map(|shard| (ShardId(shard), NodeId(1))).collect();
        let (mut sent, mut repeated) = (Sent::default(), BTreeSet::new());
        assert_eq!(sent.leaders(all.clone()).len(), all.len());
        for node_id in 2..18 {
            all.insert(ShardId(500), NodeId(node_id));
            let hints = sent.leaders(all.clone());
            assert!(hints.len() <= REPEATED_LEADERS + 1 && hints.contains(&meta::LeaderHint { shard: 500, node_id }));
            repeated.extend(hints.iter().map(|hint| hint.shard));
        }
        assert_eq!(repeated.len(), all.len());
    }
}
