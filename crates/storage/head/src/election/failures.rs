//! Stores a failed scrape of an HA pair only if the other replica does not reach the target either.
//!
//! Failed scrapes cover no time for successful ones. They have terms of their own, so that only one replica's are stored.
//!
//! A scrape arrives in many requests, in any order. Staleness markers and series such as `scrape_duration_seconds` do not show whether
//! their scrape has succeeded, so a request with nothing else waits until a request with `up` or with a scraped sample has shown that.

use proto::entry::{Claim, Term};
use proto::head::LastScrapes;

use super::coverage::{PROBES, TERMS, add_time, distance};
use super::state::{AWAITED_RESULTS, Election, keep_last};

/// How much later than those of the other the samples of a working replica may arrive, in ms. Prometheus waits five seconds for a
/// full request.
const SENDING_MS: i64 = 10_000;

/// What happens to the samples of a time for which a claim shows no successful scrape.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Stored,
    /// The samples are stored, unless a failed scrape of the other replica is stored for their time.
    Failure,
    /// The receiver keeps the samples, and repeats the claim.
    Undecided,
    Dropped,
}

impl Election {
    /// Returns the times of a claim without a successful scrape that are stored.
    pub(super) fn judge_failures(&mut self, claim: &Claim, feature_level: u32) -> Vec<Term> {
        let replica = claim.replica;
        self.note_scrapes(claim);
        let mut stored = Vec::new();
        for time_ms in times_without_success(claim) {
            let is_stored = match self.verdict(claim, time_ms, feature_level) {
                Verdict::Stored => true,
                Verdict::Failure => {
                    add_time(&mut self.failures, replica, time_ms, self.interval_ms.unsigned_abs(), false);
                    self.failures.iter().any(|term| term.replica == replica && distance(term, time_ms) == 0)
                }
                Verdict::Undecided | Verdict::Dropped => false,
            };
            stored.extend(is_stored.then_some(Term { replica, first_ms: time_ms, last_ms: time_ms }));
        }
        keep_last(&mut self.failures, TERMS);
        stored
    }

    /// For how many ms at most a claim has to be repeated; 0: its answer is final.
    ///
    /// The other replica may have stopped. That shows once this one has sent two more scrapes.
    pub(crate) fn undecided_ms(&self, claim: &Claim, feature_level: u32) -> u64 {
        let is_undecided = |time_ms| self.verdict(claim, time_ms, feature_level) == Verdict::Undecided;
        if times_without_success(claim).any(is_undecided) {
            self.overdue_ms().saturating_mul(2).unsigned_abs()
        } else {
            0
        }
    }

    pub(super) fn note_scrapes(&mut self, claim: &Claim) {
        let known = self.last_scrapes.iter().position(|last| last.replica == claim.replica);
        let before = known.map(|at| self.last_scrapes.remove(at)).unwrap_or_default();
        self.last_scrapes.push(LastScrapes {
            replica: claim.replica,
            succeeded_ms: before.succeeded_ms.max(claim.times_ms.last().copied()),
            failed_ms: before.failed_ms.max(claim.failed_times_ms.last().copied()),
        });
        keep_last(&mut self.last_scrapes, PROBES);
    }

    fn verdict(&self, claim: &Claim, time_ms: i64, feature_level: u32) -> Verdict {
        if feature_level < AWAITED_RESULTS {
            return self.legacy_verdict(claim, time_ms);
        }
        let replica = claim.replica;
        // vmagent rounds the time of a scrape by up to a tenth of the interval, but gives its markers the exact time.
        let rounding_ms = self.interval_ms / 10;
        if self.terms().any(|term| term.replica == replica && distance(&term, time_ms) <= rounding_ms.unsigned_abs()) {
            return Verdict::Stored;
        }
        // The last success of this replica may cover the other one's next scrape, so that only the scrape after that one is stored.
        let takeover_ms = time_ms.saturating_add(self.interval_ms).saturating_add(self.overdue_ms());
        let recent = self.oldest_recent_ms(replica, time_ms)..=takeover_ms;
        let others = self.last_scrapes.iter().filter(|last| last.replica != replica);
        let working = others.filter(|last| last.succeeded_ms > self.lost_target_ms(last));
        let other_success_ms = working.filter_map(|last| last.succeeded_ms).filter(|it| recent.contains(it)).max();
        // The next scrape of the other replica counts even if it is not stored, because that of this replica has arrived first.
        let has_continued = other_success_ms > Some(time_ms) && self.current.last_ms > time_ms;
        if has_continued || self.is_covered(replica, time_ms) {
            return Verdict::Dropped;
        }
        let has_failed =
            self.lost_target_ms(&self.last_scrapes_of(replica)) >= Some(time_ms.saturating_sub(rounding_ms));
        // A success would be stored beside a failure of the other replica, and a failure would not.
        let needs_result = !has_failed && self.failures.iter().any(|term| self.covers(term, replica, time_ms));
        if !claim.is_final && (other_success_ms.is_some() || needs_result) {
            Verdict::Undecided
        } else if has_failed {
            Verdict::Failure
        } else {
            Verdict::Stored
        }
    }

    /// The verdict below the feature level [`AWAITED_RESULTS`], where a scrape without a result has that of the last scrape.
    fn legacy_verdict(&self, claim: &Claim, time_ms: i64) -> Verdict {
        let own = self.last_scrapes_of(claim.replica);
        let has_failed = claim.failed_times_ms.binary_search(&time_ms).is_ok()
            || own.failed_ms == Some(time_ms)
            || own.failed_ms > own.succeeded_ms;
        let recent = self.oldest_recent_ms(claim.replica, time_ms)..=time_ms;
        let others = self.last_scrapes.iter().filter(|last| last.replica != claim.replica);
        let working = others.filter(|last| last.succeeded_ms > last.failed_ms);
        if self.is_covered(claim.replica, time_ms) {
            Verdict::Dropped
        } else if !has_failed {
            Verdict::Stored
        } else if !claim.is_final && working.filter_map(|last| last.succeeded_ms).any(|it| recent.contains(&it)) {
            Verdict::Undecided
        } else {
            Verdict::Failure
        }
    }

    fn last_scrapes_of(&self, replica: u64) -> LastScrapes {
        self.last_scrapes.iter().copied().find(|last| last.replica == replica).unwrap_or_default()
    }

    /// The time of a replica's last failed scrape, or of the staleness marker that has ended its probe, in ms.
    ///
    /// A removed target has a marker instead of the value 0 in `up`, and a series with an election of its own has no `up` at all.
    fn lost_target_ms(&self, last: &LastScrapes) -> Option<i64> {
        let probe = self.probes.iter().find(|probe| probe.replica == last.replica);
        let probed_ms = probe.and_then(|probe| probe.times_ms.last().copied());
        if probed_ms > last.succeeded_ms { probed_ms.max(last.failed_ms) } else { last.failed_ms }
    }

    /// Whether a successful scrape of another replica is stored less than an interval away.
    fn is_covered(&self, replica: u64, time_ms: i64) -> bool {
        self.terms().any(|term| self.covers(&term, replica, time_ms))
    }

    /// Whether a term is of another replica, and less than an interval away.
    fn covers(&self, term: &Term, replica: u64, time_ms: i64) -> bool {
        term.replica != replica && distance(term, time_ms) < self.interval_ms.unsigned_abs()
    }

    /// How long after a scrape of a working replica its next scrape has arrived, in ms.
    fn overdue_ms(&self) -> i64 {
        self.interval_ms.saturating_add(SENDING_MS)
    }

    /// Another replica has stopped if its last scrape is older than this time, judged by the newest scrape of `replica`.
    fn oldest_recent_ms(&self, replica: u64, time_ms: i64) -> i64 {
        let own = self.last_scrapes_of(replica);
        let newest_ms = own.succeeded_ms.max(own.failed_ms).map_or(time_ms, |newest_ms| newest_ms.max(time_ms));
        newest_ms.saturating_sub(self.interval_ms).saturating_sub(SENDING_MS)
    }
}

fn times_without_success(claim: &Claim) -> impl Iterator<Item = i64> {
    claim.failed_times_ms.iter().chain(&claim.unknown_times_ms).copied()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use imbl::OrdMap;
    use model::TargetId;
    use proptest::prelude::*;

    use super::*;
    use crate::election::claim;

    #[derive(Clone, Copy, Debug, PartialEq)]
    enum Sent {
        Success,
        Failure,
        Markers,
    }
    use Sent::*;

    fn is_stored(elections: &mut OrdMap<TargetId, Election>, request: (u64, i64, Sent)) -> bool {
        is_stored_at_level(elections, request, AWAITED_RESULTS)
    }

    fn is_stored_at_level(
        elections: &mut OrdMap<TargetId, Election>,
        (replica, second, sent): (u64, i64, Sent),
        feature_level: u32,
    ) -> bool {
        let times = |kinds: &[Sent]| Vec::from_iter(kinds.contains(&sent).then_some(second * 1000));
        let sent = Claim {
            replica,
            times_ms: times(&[Success]),
            failed_times_ms: times(&[Failure]),
            unknown_times_ms: times(&[Markers]),
            probe_times_ms: times(&[Success, Failure]),
            ..Claim::default()
        };
        claim(elections, TargetId(1), &sent, feature_level).iter().any(|term| distance(term, second * 1000) == 0)
    }

    /// Which of these requests, each with its replica and its time in seconds, are stored.
    fn stored(requests: &[(u64, i64, Sent)]) -> Vec<(u64, i64, Sent)> {
        let mut elections = OrdMap::new();
        requests.iter().copied().filter(|request| is_stored(&mut elections, *request)).collect()
    }

    const BEGINNING: [(u64, i64, Sent); 4] = [(1, 0, Success), (2, 3, Success), (1, 10, Success), (2, 13, Success)];

    fn stored_next(requests: &[(u64, i64, Sent)]) -> Vec<(u64, i64, Sent)> {
        stored(&[&BEGINNING[..], requests].concat()).split_off(2)
    }

    #[test]
    fn a_replica_that_can_not_reach_its_target_gives_way() {
        let requests = [(1, 20, Failure), (1, 20, Markers), (2, 23, Success), (1, 30, Failure), (2, 33, Success)];
        assert_eq!(stored_next(&requests), [(2, 23, Success), (2, 33, Success)]);
    }

    #[test]
    fn a_target_that_is_down_is_stored_once_with_its_markers() {
        let requests = [
            (1, 20, Failure),
            (1, 20, Markers),
            (2, 23, Failure),
            (2, 23, Markers),
            (1, 30, Failure),
            (2, 33, Failure),
        ];
        assert_eq!(stored_next(&requests), [(2, 23, Failure), (2, 23, Markers), (2, 33, Failure)]);
        assert_eq!(stored(&[(1, 0, Failure), (2, 3, Failure), (1, 10, Failure)]), [(1, 0, Failure), (1, 10, Failure)]);
    }

    #[test]
    fn failures_are_stored_once_the_other_replica_is_overdue() {
        assert_eq!(stored_next(&[(1, 20, Failure), (1, 30, Failure), (1, 40, Failure)]), [(1, 40, Failure)]);
    }

    #[test]
    fn a_repeated_failure_is_stored_only_if_the_other_replica_has_stopped() {
        let first = [(1, 20, Failure), (1, 20, Markers)];
        let later = [(1, 30, Success), (1, 40, Success)];
        assert_eq!(stored_next(&[first, later, first].concat()), [later, first].concat());
        let other = [(2, 23, Success), (2, 33, Success)];
        assert_eq!(stored_next(&[first, other, first].concat()), other);
    }

    #[test]
    fn a_series_that_ends_gets_the_marker_of_the_elected_replica() {
        // The receiver repeats the first request.
        let requests = [(1, 20, Markers), (1, 20, Success), (1, 20, Markers), (2, 23, Markers), (2, 23, Success)];
        assert_eq!(stored_next(&requests), [(1, 20, Success), (1, 20, Markers)]);
    }

    #[test]
    fn a_failure_gives_way_to_a_replica_whose_next_scrape_was_overtaken() {
        let requests = [(1, 20, Failure), (1, 30, Success), (2, 23, Success), (1, 20, Failure)];
        assert_eq!(stored_next(&requests), [(1, 30, Success)]);
    }

    #[test]
    fn the_entries_of_an_earlier_level_keep_their_results() {
        let requests = [
            ((1, 20, Markers), true),
            ((1, 20, Failure), false),
            ((1, 20, Markers), false),
            ((1, 30, Success), true),
            ((2, 23, Success), false),
            ((1, 20, Failure), true),
            ((1, 40, Failure), false),
            ((2, 43, Failure), true),
            ((1, 50, Markers), false),
            ((2, 53, Markers), true),
        ];
        let mut elections = OrdMap::new();
        let mut is_stored = |request| is_stored_at_level(&mut elections, request, AWAITED_RESULTS - 1);
        assert_eq!(BEGINNING.map(&mut is_stored), [true, false, true, false]);
        assert_eq!(requests.map(|(request, _)| (request, is_stored(request))), requests);
    }

    #[test]
    fn replicas_that_fail_in_turn_store_a_scrape_in_each_round() {
        for (offset, delay) in (1..10).flat_map(|offset| [0, 35, 200].map(|delay| (offset, delay))) {
            let sent = |has_succeeded| if has_succeeded { Success } else { Failure };
            let round = |at: i64| [(1, at * 10, sent(at % 2 == 0)), (2, at * 10 + offset, sent(at % 2 == 1))];
            let mut requests: Vec<_> = (0..14).flat_map(round).collect();
            requests.sort_by_key(|(replica, second, _)| second + if *replica == 1 { delay } else { 0 });
            let kept = stored(&requests);
            let rounds: BTreeSet<i64> = kept.iter().filter(|it| it.2 == Success).map(|it| it.1 / 10).collect();
            // The first rounds look like one failure of the target.
            assert!((4..14).all(|round| rounds.contains(&round)), "offset {offset}, delay {delay}: {kept:?}");
        }
    }

    #[test]
    fn one_failure_of_the_target_is_not_taken_for_failures_in_turn() {
        let requests = [(1, 20, Failure), (2, 23, Failure), (1, 30, Success), (2, 33, Success), (1, 40, Success)];
        assert_eq!(stored_next(&requests), [(2, 23, Failure), (1, 30, Success), (1, 40, Success)]);
    }

    /// A replica from a start to its end.
    #[derive(Clone, Debug)]
    struct Life {
        /// The seconds between the last scrape of the life before and the first one of this life.
        pause: i64,
        has_new_name: bool,
        /// How many seconds its requests take.
        delay: i64,
        /// Whether each scrape succeeds, and for how many seconds a restart of the receiver holds up its request, if it does.
        scrapes: Vec<(bool, Option<i64>)>,
    }

    fn lives() -> impl Strategy<Value = Vec<Life>> {
        let scrapes = prop::collection::vec((prop::bool::weighted(0.7), prop::option::weighted(0.1, 1i64..60)), 3..7);
        let life = (10i64..70, any::<bool>(), 0i64..100, scrapes);
        let life = life.prop_map(|(pause, has_new_name, delay, scrapes)| Life { pause, has_new_name, delay, scrapes });
        prop::collection::vec(life, 1..4)
    }

    /// The requests of a replica with the second of their arrival, and whether their receiver lives to store what it has claimed.
    fn requests_of(mut replica: u64, mut second: i64, lives: &[Life]) -> Vec<(i64, bool, (u64, i64, Sent))> {
        let mut requests = Vec::new();
        let mut arrival = 0;
        for life in lives {
            replica += 2 * u64::from(life.has_new_name);
            second += life.pause - 10;
            for (has_succeeded, restart) in &life.scrapes {
                second += 10;
                let request = (replica, second, if *has_succeeded { Success } else { Failure });
                arrival = arrival.max(second + life.delay);
                if let Some(seconds) = restart {
                    requests.push((arrival, false, request));
                    arrival += seconds;
                }
                requests.push((arrival, true, request));
            }
        }
        requests
    }

    proptest! {
        #[test]
        fn outages_restarts_blindness_and_delays_leave_no_gap_that_a_replica_could_fill(
            first in lives(),
            second in lives(),
        ) {
            let mut arrivals = [requests_of(1, 10, &first), requests_of(2, 13, &second)].concat();
            arrivals.sort_by_key(|(arrival, ..)| *arrival);
            let mut elections = OrdMap::new();
            let mut kept: Vec<_> = BEGINNING.into_iter().filter(|it| is_stored(&mut elections, *it)).collect();
            for (_, is_delivered, request) in &arrivals {
                if is_stored(&mut elections, *request) && *is_delivered && request.2 == Success {
                    kept.push(*request);
                }
            }
            for (_, _, (_, second, _)) in arrivals.iter().filter(|(_, _, request)| request.2 == Success) {
                prop_assert!(kept.iter().any(|(_, at, _)| at.abs_diff(*second) < 10), "{} in {:?}", second, kept);
            }
        }

        #[test]
        fn no_successful_scrape_is_lost_to_a_failed_one(
            scrapes in prop::collection::vec((any::<bool>(), any::<bool>()), 1..24),
            delays in (0i64..100, 0i64..100),
        ) {
            let mut requests = Vec::new();
            for (tick, (first, second)) in (2..).zip(scrapes) {
                let sent = |has_succeeded| if has_succeeded { Success } else { Failure };
                requests.extend([(1, tick * 10, sent(first)), (2, tick * 10 + 3, sent(second))]);
            }
            requests.sort_by_key(|(replica, second, _)| second + if *replica == 1 { delays.0 } else { delays.1 });
            let mut kept = stored(&[&BEGINNING[..], &requests].concat());
            kept.retain(|(_, _, sent)| *sent == Success);
            for (_, second, _) in requests.iter().filter(|(_, _, sent)| *sent == Success) {
                prop_assert!(kept.iter().any(|(_, at, _)| at.abs_diff(*second) < 10), "{} in {:?}", second, kept);
            }
        }
    }
}
