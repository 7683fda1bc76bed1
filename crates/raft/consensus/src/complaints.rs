//! Finds leaders that answer the other voters, but that senders can't reach.

use std::collections::BTreeMap;
use std::time::Duration;

use model::NodeId;
use stdx::Instant;

/// Complaints count once they have gone on for this long. A connection that breaks once causes only one.
const LEAST_SPAN: Duration = Duration::from_secs(3);
/// The longest pause between them: a sender gives up a connection after four seconds, and then pauses for up to one.
const LONGEST_PAUSE: Duration = Duration::from_secs(6);
/// How long such a node gets no leadership after the last complaint. Senders renew their complaints while the fault lasts.
const AVOIDED_FOR: Duration = Duration::from_secs(300);

/// The first and the last complaint of the latest series about each node.
#[derive(Debug, Default)]
pub(crate) struct Complaints(BTreeMap<NodeId, (Instant, Instant)>);

impl Complaints {
    pub(crate) fn add(&mut self, node: NodeId, now: Instant) {
        let goes_on = |(_, last): &&(Instant, Instant)| now <= *last + LONGEST_PAUSE || self.is_unreachable(node, now);
        let first = self.0.get(&node).filter(goes_on).map_or(now, |(first, _)| *first);
        self.0.insert(node, (first, now));
    }

    /// Goes on avoiding a node. A node that is not avoided is not affected: a sender may just not have tried it since its restart.
    pub(crate) fn renew(&mut self, node: NodeId, now: Instant) {
        if self.is_unreachable(node, now) {
            self.add(node, now);
        }
    }

    /// Keeps only those about nodes that answer this one. The others are down, and may lead again when they return.
    pub(crate) fn retain(&mut self, answers: impl Fn(NodeId) -> bool) {
        self.0.retain(|node, _| answers(*node));
    }

    pub(crate) fn is_unreachable(&self, node: NodeId, now: Instant) -> bool {
        self.0.get(&node).is_some_and(|(first, last)| *last >= *first + LEAST_SPAN && now < *last + AVOIDED_FOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complaints_that_go_on_count_and_only_for_a_while() {
        let start = stdx::Clock::system().now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (times, asked, expected) in [
            (&[0, 1, 2][..], 9, false),
            (&[0, 7, 14], 14, false),
            (&[0, 4], 300, true),
            (&[0, 4], 304, false),
            (&[0, 4, 100], 304, true),
            (&[0, 4, 400], 400, false),
        ] {
            let mut complaints = Complaints::default();
            times.iter().for_each(|time| complaints.add(NodeId(1), at(*time)));
            assert_eq!(complaints.is_unreachable(NodeId(1), at(asked)), expected, "{times:?} {asked}");
            complaints.retain(|_| false);
            assert!(!complaints.is_unreachable(NodeId(1), at(asked)));
        }
    }

    #[test]
    fn a_renewal_prolongs_the_avoidance_but_begins_none() {
        let start = stdx::Clock::system().now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut complaints = Complaints::default();
        for (node, time) in [(1, 0), (1, 4), (2, 0)] {
            complaints.add(NodeId(node), at(time));
        }
        for time in [4, 8, 200, 400] {
            complaints.renew(NodeId(1), at(time));
            complaints.renew(NodeId(2), at(time));
            assert!(!complaints.is_unreachable(NodeId(2), at(time)));
        }
        assert!(complaints.is_unreachable(NodeId(1), at(699)));
        assert!(!complaints.is_unreachable(NodeId(1), at(700)));
    }
}
