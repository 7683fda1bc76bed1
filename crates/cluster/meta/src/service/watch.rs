//! Sends the state of the cluster to a watcher.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Change, ClusterState, Scrapers, wire};
use model::{NodeId, ShardId};
use parking_lot::Mutex;
use proto::meta;
use ring::ShardMap;
use stdx::{Clock, Instant};
use tokio::sync::mpsc;
use tonic::Status;
use transport::{ErrorKind, RpcError};

use super::source::{Current, Source};
use super::watchers::Watchers;

/// The interval of messages without changes, which tell a watcher that the stream is alive.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// The most changes in a message: about a megabyte of the catalog.
const PART_CHANGES: usize = 5_000;
/// How many unchanged leaders a message repeats, and how often at most: a watcher forgets a leader that it could not reach.
const REPEATED_LEADERS: usize = 128;
const REPEAT_INTERVAL: Duration = Duration::from_millis(900);
/// The pause after a message for each watcher of this node, so that it sends at most 5,000 messages a second. Changes that happen
/// meanwhile share a message.
const PAUSE_PER_WATCHER: Duration = Duration::from_micros(200);
/// Shorter pauses are left out.
const SHORTEST_PAUSE: Duration = Duration::from_millis(10);
/// For how many earlier maps the changes to the newest one are kept.
const KEPT_MAP_CHANGES: usize = 16;

/// The changes from some earlier shard maps to later ones, which are the same for many watchers. Clones share them.
#[derive(Clone, Default)]
pub(super) struct MapChanges(Arc<Mutex<VecDeque<Between>>>);

/// An earlier map and a later one, and the changes.
type Between = ([Arc<ShardMap>; 2], meta::ShardMapChanges);

impl MapChanges {
    fn between(&self, old: &Arc<ShardMap>, new: &Arc<ShardMap>) -> meta::ShardMapChanges {
        let mut kept = self.0.lock();
        if let Some((_, changes)) = kept.iter().find(|([from, to], _)| Arc::ptr_eq(from, old) && Arc::ptr_eq(to, new)) {
            return changes.clone();
        }
        let changes = wire::shard_map_changes(old, new);
        kept.push_front(([old.clone(), new.clone()], changes.clone()));
        kept.truncate(KEPT_MAP_CHANGES);
        changes
    }
}

/// What a watcher has received through its stream, so that a message has only what is new.
#[derive(Default)]
struct Sent {
    scrapers: Option<Arc<Scrapers>>,
    shard_map: Option<Arc<ShardMap>>,
    leaders: Arc<BTreeMap<ShardId, NodeId>>,
    /// The next shard whose leader is repeated, and from when on.
    turn: u32,
    turn_at: Option<Instant>,
    map_changes: MapChanges,
}

impl Sent {
    /// The message for some changes, of which at most one is of the scrapers, and one of the shard map.
    fn reply(&mut self, changes: impl Iterator<Item = Change>) -> meta::WatchReply {
        let mut reply = meta::WatchReply::default();
        for change in changes {
            match &change {
                Change::Scrapers(new) => {
                    if let Some(old) = self.scrapers.replace(new.clone()) {
                        reply.scrapers = Some(wire::scraper_changes(&old, new));
                        continue;
                    }
                }
                Change::ShardMap(new) => {
                    if let Some(old) = self.shard_map.replace(new.clone()) {
                        reply.shard_map = Some(self.map_changes.between(&old, new));
                        continue;
                    }
                }
                _ => {}
            }
            reply.changes.push(wire::change_to_proto(&change));
        }
        reply
    }

    /// The leaders that have changed, and some of the others.
    fn leaders(&mut self, all: Arc<BTreeMap<ShardId, NodeId>>, now: Instant) -> Vec<meta::LeaderHint> {
        let mut due = Vec::new();
        if self.turn_at.is_none_or(|at| now >= at) {
            let in_turn = all.range(ShardId(self.turn)..).chain(all.range(..ShardId(self.turn)));
            due.extend(in_turn.take(REPEATED_LEADERS));
            self.turn = due.last().map_or(0, |(shard, _)| shard.0.wrapping_add(1));
            self.turn_at = Some(now + REPEAT_INTERVAL);
        }
        if !Arc::ptr_eq(&all, &self.leaders) {
            due.extend(all.iter().filter(|(shard, node)| self.leaders.get(shard) != Some(node)));
            due.sort_unstable();
            due.dedup();
        }
        let hints = due.into_iter().map(|(shard, node)| meta::LeaderHint { shard: shard.0, node_id: node.0 }).collect();
        self.leaders = all;
        hints
    }
}

/// With what a stream begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Start {
    /// The version after which changes are sent; 0: the whole state is.
    version: u64,
    replaces: bool,
}

impl Start {
    /// A restore restarts the process, so a watcher whose state has its `incarnation` has followed the same history.
    ///
    /// Otherwise the whole state replaces the watcher's. In the same history it is the newer one, because it has that incarnation.
    pub(super) fn of(request: &meta::WatchRequest, incarnation: u64, state: &ClusterState) -> Result<Self, RpcError> {
        if request.known_incarnations.is_empty() || request.known_incarnations.contains(&incarnation) {
            return Ok(Self { version: request.version, replaces: false });
        }
        let is_registered = state.nodes.values().any(|node| node.incarnation == incarnation);
        if !is_registered && !request.takes_last_known {
            return Err(RpcError::new(ErrorKind::Unavailable, "this node has not registered since its start"));
        }
        Ok(Self { version: 0, replaces: is_registered })
    }
}

/// Sends a watcher the whole state and then changes, until it disconnects or the source loses contact to meta.
pub(super) async fn send_changes(
    mut source: Source,
    map_changes: MapChanges,
    request: meta::WatchRequest,
    start: Start,
    watchers: &Watchers,
    clock: Clock,
    sender: mpsc::Sender<Result<meta::WatchReply, Status>>,
) {
    let mut sent = Sent { map_changes, ..Sent::default() };
    let Start { mut version, mut replaces } = start;
    loop {
        let mut current = match source.current(version, request.takes_last_known).await {
            Ok(current) => current,
            Err(lost) => return drop(sender.send(Err(lost.into())).await),
        };
        let (whole, changes) = changes_since(&mut current, version, request.catalog);
        let mut changes = changes.peekable();
        version = current.state.version;
        let settings_version = current.settings_version;
        let mut has_more = true;
        while has_more {
            let part = sent.reply(changes.by_ref().take(PART_CHANGES));
            has_more = changes.peek().is_some();
            let leaders = sent.leaders(current.leaders.clone(), clock.now());
            let reply = meta::WatchReply { version, whole, replaces, leaders, has_more, settings_version, ..part };
            if sender.send(Ok(reply)).await.is_err() {
                return;
            }
        }
        replaces = false;
        if request.takes_last_known {
            return;
        }
        let changed = async {
            // Changes of shared state are frequent, and watchers are notified only of changed settings.
            loop {
                let pause = PAUSE_PER_WATCHER.saturating_mul(watchers.len() as u32);
                if pause >= SHORTEST_PAUSE {
                    clock.sleep(pause).await;
                }
                match source.next_versions().await {
                    Some(next) if next == (version, settings_version) => {}
                    next => return next.is_some(),
                }
            }
        };
        tokio::select! {
            is_running = changed => if !is_running { return },
            () = clock.sleep_about(WATCH_INTERVAL) => {}
            () = sender.closed() => return,
        }
    }
}

/// Whether the watcher needs the whole state, and the changes for it.
fn changes_since(
    current: &mut Current,
    version: u64,
    catalog: bool,
) -> (bool, Box<dyn Iterator<Item = Change> + Send>) {
    let Some(recent) = current.changes.take().filter(|_| version > 0) else {
        return (true, Box::new(current.state.whole(catalog)));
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
    fn only_the_first_message_has_all_scrapers() {
        let mut sent = Sent::default();
        let mut scrapers = Scrapers::default();
        for number in 0..3 {
            let member = ScraperMember { incarnation: 1, ..ScraperMember::default() };
            scrapers.set(ScraperId { name: number.to_string(), ..ScraperId::default() }, Some(member));
            let reply = sent.reply([Change::Scrapers(Arc::new(scrapers.clone()))].into_iter());
            let expected = if number > 0 { (0, Some(1)) } else { (1, None) };
            assert_eq!((reply.changes.len(), reply.scrapers.map(|changes| changes.scrapers.len())), expected);
        }
    }

    #[test]
    fn only_the_first_message_has_the_whole_map() {
        let shards = (0..3).map(|id| (ShardId(id), ring::Shard::initial(vec![NodeId(1)])));
        let mut sent = Sent::default();
        let mut map = ShardMap::initial(shards.collect());
        for number in 0..3 {
            map.shards.insert(ShardId(3 + number), ring::Shard::initial(vec![NodeId(2)]));
            let reply = sent.reply([Change::ShardMap(Arc::new(map.clone()))].into_iter());
            let expected = if number > 0 { (0, Some(1)) } else { (1, None) };
            assert_eq!((reply.changes.len(), reply.shard_map.and_then(|it| Some(it.map?.shards.len()))), expected);
        }
    }

    #[test]
    fn a_process_that_the_watcher_does_not_know_replaces_its_state_once_it_has_registered() {
        let request = meta::WatchRequest { version: 9, known_incarnations: vec![1], ..meta::WatchRequest::default() };
        let state = cluster_state::NodeState::Up;
        let node = cluster_state::Node { address: String::new(), zone: String::new(), incarnation: 2, state, nonce: 0 };
        let state = ClusterState { version: 5, nodes: Arc::new([(NodeId(1), node)].into()), ..ClusterState::default() };
        assert_eq!(Start::of(&request, 1, &state), Ok(Start { version: 9, replaces: false }));
        assert_eq!(Start::of(&request, 2, &state), Ok(Start { version: 0, replaces: true }));
        assert_eq!(Start::of(&request, 3, &state).unwrap_err().kind, ErrorKind::Unavailable);
    }

    #[test]
    fn a_new_leader_is_sent_at_once_and_all_others_in_turn() {
        let mut all: BTreeMap<ShardId, NodeId> = (0..1_024).map(|shard| (ShardId(shard), NodeId(1))).collect();
        let mut sent = Sent::default();
        let mut repeated = BTreeSet::new();
        let mut now = Clock::system().now();
        assert_eq!(sent.leaders(Arc::new(all.clone()), now).len(), all.len());
        assert_eq!(sent.leaders(Arc::new(all.clone()), now), []);
        for node_id in 2..18 {
            all.insert(ShardId(500), NodeId(node_id));
            now += WATCH_INTERVAL;
            let hints = sent.leaders(Arc::new(all.clone()), now);
            assert!(hints.len() <= REPEATED_LEADERS + 1 && hints.contains(&meta::LeaderHint { shard: 500, node_id }));
            repeated.extend(hints.iter().map(|hint| hint.shard));
        }
        assert_eq!(repeated.len(), all.len());
    }
}
