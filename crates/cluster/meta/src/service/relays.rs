//! Chooses the ingesters that send the state to a watcher, so that no node has more watchers in a larger cluster.
//!
//! Ingesters form a tree, in which each one watches at a node with a lower id. So there is no cycle in which an old state could pass for
//! a current one. All other processes are spread over all ingesters.

use cluster_state::{ClusterState, Node};
use model::NodeId;

/// A replica sends the state itself to this many watchers.
pub(super) const DIRECT_WATCHERS: usize = 32;
/// The number of ingesters that watch at one ingester. The first so many watch at a replica.
const FAN_OUT: usize = 8;
/// How many relays a watcher tries, each in another zone if possible.
const CHOICES: usize = 3;

/// The addresses of the relays for a watcher; none if it has to watch at the replica. `turn` counts the watchers that are no ingesters.
pub(super) fn relays_for(state: &ClusterState, watcher: Option<NodeId>, turn: impl FnOnce() -> usize) -> Vec<String> {
    let eligible = state.nodes_in_service().filter(|(id, _)| watcher.is_none_or(|watcher| *id < watcher));
    let mut nodes: Vec<&Node> = eligible.map(|(_, node)| node).collect();
    let first = match watcher {
        Some(_) => (nodes.len() / FAN_OUT).checked_sub(1),
        None => turn().checked_rem(nodes.len()),
    };
    let Some(first) = first else { return Vec::new() };
    nodes.rotate_left(first);
    let mut chosen: Vec<&Node> = Vec::new();
    while chosen.len() < CHOICES && !nodes.is_empty() {
        let in_other_zone = nodes.iter().position(|node| chosen.iter().all(|other| other.zone != node.zone));
        chosen.push(nodes.remove(in_other_zone.unwrap_or(0)));
    }
    chosen.into_iter().map(|node| node.address.clone()).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use cluster_state::{Change, NodeState};

    use super::*;

    /// Nodes 1 to 200, with their ids as addresses. Each ten in a row share a zone, and node 2 is gone.
    fn cluster() -> ClusterState {
        let node = |id: u64| {
            let state = if id == 2 { NodeState::Gone } else { NodeState::Up };
            let node =
                Node { address: id.to_string(), zone: (id / 10 % 3).to_string(), incarnation: 1, state, nonce: 0 };
            Change::Node(NodeId(id), node)
        };
        let mut state = ClusterState::default();
        state.apply(1, (1..=200).map(node));
        state
    }

    #[test]
    fn ingesters_form_a_tree() {
        let state = cluster();
        let mut children = BTreeMap::<Option<u64>, usize>::new();
        for (id, _) in state.nodes_in_service() {
            let relays: Vec<u64> = relays_for(&state, Some(id), || 0).iter().map(|it| it.parse().unwrap()).collect();
            assert!(relays.iter().all(|relay| *relay < id.0 && *relay != 2), "{id}: {relays:?}");
            *children.entry(relays.first().copied()).or_default() += 1;
        }
        assert_eq!(children.values().max(), Some(&FAN_OUT));
    }

    #[test]
    fn other_watchers_take_turns_and_get_three_zones() {
        let relays = |turn| relays_for(&cluster(), None, || turn);
        assert_eq!([relays(0), relays(1), relays(198)], [["1", "10", "20"], ["3", "10", "20"], ["200", "1", "10"]]);
        assert!(relays_for(&ClusterState::default(), None, || 5).is_empty());
    }
}
