//! Compares the voters of a group by their last probes.
//!
//! No latency is too long by itself. If all nodes are slow or far apart, an election would only do harm.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use model::NodeId;

/// How long a probe waits for its reply. One without a reply counts as this long.
pub(crate) const PROBE_LIMIT: Duration = Duration::from_millis(600);
/// A leader is replaced if it is slower than a majority by this much, and gets its groups back at half of it.
const MARGIN: Duration = Duration::from_millis(250);
/// How many probes of a node must agree.
const PROBES: usize = 3;
/// About how many probes a moving average covers.
const AVERAGED: u32 = 16;

/// The result of one probe.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Probed {
    /// The round trip on the connection of this node.
    pub(crate) round_trip: Duration,
    /// The longer round trip of both connections, and a sync of the other node.
    pub(crate) latency: Duration,
}

impl Probed {
    pub(crate) const UNANSWERED: Self = Self { round_trip: PROBE_LIMIT, latency: PROBE_LIMIT };
}

/// The last probes of each node that shares a group with this one, and of this node itself.
#[derive(Debug, Default)]
pub(crate) struct Latencies(BTreeMap<NodeId, History>);

#[derive(Debug, Default)]
struct History {
    /// The newest is last.
    probes: VecDeque<Probed>,
    average: Duration,
}

impl Latencies {
    /// Adds a round of probes, and forgets all other nodes.
    pub(crate) fn add(&mut self, round: BTreeMap<NodeId, Probed>) {
        self.0.retain(|node, _| round.contains_key(node));
        for (node, probed) in round {
            let History { probes, average } = self.0.entry(node).or_default();
            *average = (*average * (AVERAGED - 1) + probed.latency.min(PROBE_LIMIT)) / AVERAGED;
            if probes.len() == PROBES {
                probes.pop_front();
            }
            probes.push_back(probed);
        }
    }

    /// The last round trip to a node; zero if there was none.
    pub(crate) fn round_trip(&self, node: NodeId) -> Duration {
        self.0.get(&node).and_then(|it| it.probes.back()).map_or(Duration::ZERO, |probed| probed.round_trip)
    }

    /// Whether a voter has been far slower, in each probe, than a majority that does not need it.
    pub(crate) fn is_far_slower(&self, node: NodeId, voters: &BTreeSet<NodeId>) -> bool {
        let others = majority_without(node, voters, |other| self.longest(other));
        self.shortest(node).zip(others).is_some_and(|(latency, others)| latency > others + MARGIN)
    }

    /// Whether a voter is about as quick as such a majority: at present, and on average, since a lossy link is often quick.
    pub(crate) fn keeps_up(&self, node: NodeId, voters: &BTreeSet<NodeId>) -> bool {
        [Self::shortest, Self::average].into_iter().all(|measure| {
            let others = majority_without(node, voters, |other| measure(self, other));
            measure(self, node).is_some_and(|latency| others.is_none_or(|others| latency <= others + MARGIN / 2))
        })
    }

    /// Whether a majority of usable voters is about as quick without one.
    pub(crate) fn can_do_without(
        &self,
        node: NodeId,
        voters: &BTreeSet<NodeId>,
        is_usable: impl Fn(NodeId) -> bool,
    ) -> bool {
        let others = majority_without(node, voters, |other| self.shortest(other).filter(|_| is_usable(other)));
        self.shortest(node).zip(others).is_some_and(|(latency, others)| others <= latency + MARGIN / 2)
    }

    fn shortest(&self, node: NodeId) -> Option<Duration> {
        self.of(node).min()
    }

    fn average(&self, node: NodeId) -> Option<Duration> {
        self.0.get(&node).map(|it| it.average)
    }

    fn longest(&self, node: NodeId) -> Option<Duration> {
        self.of(node).max()
    }

    /// There are none until the node has had all its probes. Those above the limit are equal, since some nodes may not have replied.
    fn of(&self, node: NodeId) -> impl Iterator<Item = Duration> {
        let probes = self.0.get(&node).map(|it| &it.probes).filter(|probes| probes.len() == PROBES);
        probes.into_iter().flatten().map(|probed| probed.latency.min(PROBE_LIMIT))
    }
}

/// The latency of the quickest majority that leaves out one voter.
fn majority_without(
    node: NodeId,
    voters: &BTreeSet<NodeId>,
    latency: impl Fn(NodeId) -> Option<Duration>,
) -> Option<Duration> {
    let mut others: Vec<Duration> = voters.iter().copied().filter(|other| *other != node).filter_map(latency).collect();
    others.sort_unstable();
    others.get(voters.len() / 2).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Judges the first voter. Each row is a round, in ms.
    fn judge<const VOTERS: usize>(rounds: &[[u64; VOTERS]]) -> &'static str {
        let mut latencies = Latencies::default();
        let probed = |ms| Probed { round_trip: Duration::ZERO, latency: Duration::from_millis(ms) };
        for round in rounds {
            latencies.add((1..).map(NodeId).zip(round.map(probed)).collect());
        }
        let voters = (1..).map(NodeId).take(VOTERS).collect();
        match (latencies.is_far_slower(NodeId(1), &voters), latencies.keeps_up(NodeId(1), &voters)) {
            (true, false) => "is replaced",
            (false, false) => "stays as it is",
            (false, true) => "may lead",
            (true, true) => "moves for ever",
        }
    }

    #[test]
    fn a_voter_is_compared_with_a_majority_of_the_others() {
        assert_eq!(judge(&[[300, 0, 5]; 3]), "is replaced");
        assert_eq!(judge(&[[200, 0, 5]; 3]), "stays as it is");
        assert_eq!(judge(&[[100, 0, 5]; 3]), "may lead");
        assert_eq!(judge(&[[200, 0, 200]; 3]), "may lead");
        assert_eq!(judge(&[[600, 0, 200]; 3]), "is replaced");
        assert_eq!(judge(&[[600, 0, 5, 5, 600]; 3]), "is replaced");
    }

    #[test]
    fn a_leader_stays_if_no_majority_is_quicker() {
        assert_eq!(judge(&[[2000, 0, 600]; 3]), "may lead");
        assert_eq!(judge(&[[600, 0]; 3]), "may lead");
        assert_eq!(judge(&[[600, 0, 5, 600, 600]; 3]), "may lead");
    }

    #[test]
    fn a_lossy_voter_gets_no_leadership_until_it_has_been_quick_for_a_while() {
        let mut rounds = [[500, 0, 5], [100, 0, 5], [100, 0, 5]].repeat(10);
        assert_eq!(judge(&rounds), "stays as it is");
        rounds.extend([[5, 0, 5]; 10]);
        assert_eq!(judge(&rounds), "may lead");
    }

    #[test]
    fn all_probes_must_agree() {
        assert_eq!(judge(&[[600, 0, 5]; 2]), "stays as it is");
        assert_eq!(judge(&[[600, 0, 5], [5, 0, 5], [600, 0, 5], [600, 0, 5]]), "may lead");
        assert_eq!(judge(&[[600, 0, 5], [600, 0, 500], [600, 0, 5]]), "stays as it is");
    }
}
