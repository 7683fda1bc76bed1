//! Stores a sample of an HA pair unless another replica has covered its time.
//!
//! A term is a time in which its replica has sent every scrape. It covers that time, and less than one interval before and after it.
//! Any replica may fill the rest, at any later moment: the time after the last term, and that between two.
//! Replicas that fail in turn cover nothing for each other, because each of them has the scrapes that the other one lacks.

use proto::entry::{Claim, Term};
use proto::head::Probe;
use record::{FAILED_SCRAPES, WHOLE_SCRAPES};

use super::state::{AWAITED_RESULTS, DEFAULT_INTERVAL_MS, Election, PROBE_TIMES, keep_last};

/// How many terms are kept. The time of an older one is not covered, so that a backlog for it is stored, if need be twice.
pub(super) const TERMS: usize = 32;
/// For how many replicas the interval is measured. The names of replicas may change with each restart.
pub(super) const PROBES: usize = 4;

impl Election {
    /// Adds the successful scrapes of a claim to the terms, unless they are covered. Returns the terms of the claiming replica.
    pub(super) fn cover(&mut self, claim: &Claim, feature_level: u32) -> Vec<Term> {
        self.measure_replica(claim, feature_level);
        let mut terms = std::mem::take(&mut self.past);
        terms.push(self.current);
        let interval_ms = self.interval_ms.unsigned_abs();
        let last = self.last_scrapes.iter().find(|it| it.replica == claim.replica);
        let last_failed_ms = last.and_then(|it| it.failed_ms);
        let claimed_ms = if feature_level >= WHOLE_SCRAPES { last.and_then(|it| it.succeeded_ms) } else { None };
        for time_ms in &claim.times_ms {
            if claimed_ms.is_some_and(|claimed_ms| is_decided(&terms, claim.replica, *time_ms, claimed_ms)) {
                continue;
            }
            let earlier = &claim.failed_times_ms[..claim.failed_times_ms.partition_point(|failed| failed < time_ms)];
            let failed_ms = earlier.last().copied().max(last_failed_ms.filter(|failed| failed < time_ms));
            let is_last_scrape = |failed: i64| failed.abs_diff(*time_ms) < interval_ms.saturating_add(interval_ms / 2);
            let follows_failure = feature_level >= FAILED_SCRAPES && failed_ms.is_some_and(is_last_scrape);
            add_time(&mut terms, claim.replica, *time_ms, interval_ms, follows_failure);
        }
        let own = terms.iter().copied().filter(|term| term.replica == claim.replica).collect();
        keep_last(&mut terms, TERMS);
        self.current = terms.pop().expect("an election has a term");
        terms.shrink_to_fit();
        self.past = terms;
        own
    }

    /// Measures the interval at every replica, elected or not: with too short an estimate they would be elected in turn.
    pub(super) fn measure_replica(&mut self, claim: &Claim, feature_level: u32) {
        let distances = |probe: &Probe| {
            // vmagent ends a removed target at any time between two scrapes.
            let is_marker = |time: &i64| feature_level >= AWAITED_RESULTS && claim.unknown_times_ms.contains(time);
            let scrape_count = probe.times_ms.len() - usize::from(probe.times_ms.last().is_some_and(is_marker));
            let pairs = probe.times_ms[..scrape_count].windows(2);
            pairs.map(|pair| pair[1].saturating_sub(pair[0])).collect::<Vec<_>>()
        };
        let was_measured = self.probes.iter().any(|probe| probe.times_ms.len() > 1);
        let known = self.probes.iter().position(|probe| probe.replica == claim.replica);
        let known = known.map(|at| self.probes.remove(at)).filter(|probe| probe.series <= claim.probe);
        let mut probe = known.unwrap_or(Probe { replica: claim.replica, series: claim.probe, times_ms: Vec::new() });
        if probe.series == claim.probe {
            for time in &claim.probe_times_ms {
                if probe.times_ms.last().is_none_or(|last| last < time) {
                    probe.times_ms.push(*time);
                    keep_last(&mut probe.times_ms, PROBE_TIMES);
                }
            }
            self.interval_ms = match distances(&probe)[..] {
                // A single distance may be an outage.
                [only] if was_measured => only.min(self.interval_ms),
                ref all => all.iter().copied().min().unwrap_or(self.interval_ms),
            };
        }
        self.probes.push(probe);
        keep_last(&mut self.probes, PROBES);
    }
}

/// How far a time is outside of a term, in ms.
pub(super) fn distance(term: &Term, time_ms: i64) -> u64 {
    time_ms.abs_diff(time_ms.max(term.first_ms).min(term.last_ms))
}

/// Whether an earlier request has decided about a scrape of a replica, whose newest one was at `claimed_ms`.
///
/// A scrape spans several requests. The first one decides for all, also if a later one shows that the interval is shorter.
fn is_decided(terms: &[Term], replica: u64, time_ms: i64, claimed_ms: i64) -> bool {
    let first = &terms[0];
    let is_forgotten = terms.len() >= TERMS && time_ms < first.first_ms;
    // The assumed interval may have covered several scrapes of one request.
    let is_early = first.replica != replica && time_ms.abs_diff(first.first_ms) < DEFAULT_INTERVAL_MS.unsigned_abs();
    !is_forgotten && (time_ms == claimed_ms || time_ms < claimed_ms && is_early)
}

/// Whether a term is a single scrape, and its replica has another single one two intervals away.
fn is_in_turn(term: &Term, terms: &[Term], interval_ms: u64) -> bool {
    let is_single = |it: &Term| it.replica == term.replica && it.first_ms == it.last_ms;
    let is_near = |it: &Term| (1..interval_ms.saturating_mul(5) / 2).contains(&distance(it, term.first_ms));
    is_single(term) && terms.iter().any(|it| is_single(it) && is_near(it))
}

/// Adds a time to the terms of a replica, unless another one has covered it. `follows_failure`: its last scrape has failed.
pub(super) fn add_time(terms: &mut Vec<Term>, replica: u64, time_ms: i64, interval_ms: u64, follows_failure: bool) {
    let at = terms.partition_point(|term| term.first_ms <= time_ms);
    let before = at.checked_sub(1).map(|before| terms[before]);
    let after = terms.get(at).copied();
    let distance = |term: &Term| distance(term, time_ms);
    // One failure of each replica may be one failure of the target, after which both have the same scrapes.
    let is_near =
        |term: &Term| distance(term) < interval_ms && !(follows_failure && is_in_turn(term, terms, interval_ms));
    let covers = |term: &Term| distance(term) == 0 || term.replica != replica && is_near(term);
    if before.iter().chain(&after).any(covers) {
        return;
    }
    // In a shorter gap, the replica would cover every sample of another one anyway.
    let is_continued = |term: &Term| term.replica == replica && distance(term) < interval_ms.saturating_mul(2);
    let before = before.filter(|term| is_continued(term) && !follows_failure);
    let after = after.filter(is_continued);
    let first_ms = before.map_or(time_ms, |term| term.first_ms);
    let last_ms = after.map_or(time_ms, |term| term.last_ms);
    let replaced = at - usize::from(before.is_some())..at + usize::from(after.is_some());
    terms.splice(replaced, [Term { replica, first_ms, last_ms }]);
}

#[cfg(test)]
mod tests {
    use imbl::OrdMap;
    use model::TargetId;
    use proptest::prelude::*;

    use super::*;
    use crate::election::{Forecast, claim, forecast};

    /// Which of these scrapes, each with its replica and its time in seconds, are stored.
    fn stored(scrapes: &[(u64, i64)]) -> Vec<(u64, i64)> {
        let mut elections = OrdMap::new();
        let is_stored = |(replica, second): &(u64, i64)| {
            let time = second * 1000;
            let sent =
                Claim { replica: *replica, times_ms: vec![time], probe_times_ms: vec![time], ..Claim::default() };
            claim(&mut elections, TargetId(1), &sent, FAILED_SCRAPES)
                .iter()
                .any(|term| (term.first_ms..=term.last_ms).contains(&time))
        };
        scrapes.iter().copied().filter(is_stored).collect()
    }

    #[test]
    fn the_other_replica_is_stored_from_the_first_interval_without_a_scrape() {
        let scrapes = [(1, 0), (2, 3), (1, 10), (2, 13), (2, 23), (1, 30), (2, 33), (1, 10)];
        assert_eq!(stored(&scrapes), [(1, 0), (1, 10), (2, 23), (2, 33), (1, 10)]);
    }

    #[test]
    fn a_backlog_fills_the_time_that_a_restarted_replica_has_lost() {
        let before = [(1, 0), (2, 3), (1, 10), (2, 13)];
        let after = [(2, 53), (1, 20), (1, 30), (1, 40), (1, 50), (1, 60)];
        assert_eq!(stored(&[&before[..], &after].concat())[2..], [(2, 53), (1, 20), (1, 30), (1, 40)]);
        // The elected replica restarts.
        let after = [(1, 60), (2, 23), (2, 33), (2, 43), (2, 53), (2, 63)];
        assert_eq!(stored(&[&before[..], &after].concat())[2..], [(1, 60), (2, 23), (2, 33), (2, 43)]);
    }

    #[test]
    fn the_first_replica_does_not_cover_the_time_before_its_first_scrape() {
        assert_eq!(stored(&[(1, 100), (1, 110), (2, 83), (2, 93)]), [(1, 100), (1, 110), (2, 83)]);
    }

    #[test]
    fn replicas_are_not_elected_in_turn_at_any_interval_or_after_it_has_changed() {
        let pair = |from: i64, interval: i64, quarters: i64| {
            let times = (0..10).map(move |scrape| from + scrape * interval);
            times.flat_map(move |time| [(1, time), (2, time + interval * quarters / 4)])
        };
        let intervals = [4, 15, 60, 240, 300, 3600];
        for (before, after) in intervals.into_iter().flat_map(|before| intervals.map(|after| (before, after))) {
            for quarters in 1..4 {
                let scrapes = pair(0, before, quarters).chain(pair(10 * before, after, quarters));
                let stored = stored(&scrapes.collect::<Vec<_>>());
                // Until a longer interval is measured, both replicas may be stored.
                assert!((19..=23).contains(&stored.len()), "{before} s, then {after} s: {stored:?}");
            }
        }
    }

    #[test]
    fn a_scrape_of_which_a_part_was_dropped_does_not_hide_that_of_the_other_replica() {
        let mut elections = OrdMap::new();
        let mut is_stored = |(replica, time, has_up): (u64, i64, bool)| {
            let probe = u64::from(!has_up);
            let sent = Claim { replica, probe, times_ms: vec![time], probe_times_ms: vec![time], ..Claim::default() };
            claim(&mut elections, TargetId(1), &sent, WHOLE_SCRAPES).iter().any(|term| distance(term, time) == 0)
        };
        let parts = [
            (1, 0, true),
            (2, 100, true),
            (2, 15_100, false),
            (2, 15_100, true),
            (1, 15_000, false),
            (1, 15_000, true),
        ];
        assert_eq!(parts.map(&mut is_stored), [true, false, false, false, true, true]);
    }

    /// How many of these scrapes are stored, which a request has for the series `up` or for another one.
    fn count_stored(elections: &mut OrdMap<TargetId, Election>, replica: u64, seconds: &[i64], is_up: bool) -> usize {
        let times_ms: Vec<i64> = seconds.iter().map(|second| second * 1000).collect();
        let probe = u64::from(!is_up);
        let sent = Claim { replica, probe, probe_times_ms: times_ms.clone(), times_ms, ..Claim::default() };
        let terms = claim(elections, TargetId(1), &sent, WHOLE_SCRAPES);
        sent.times_ms.iter().filter(|time| terms.iter().any(|term| distance(term, **time) == 0)).count()
    }

    #[test]
    fn a_request_decides_for_all_its_early_scrapes() {
        let mut elections = OrdMap::new();
        let requests: [(u64, &[i64], bool); 5] =
            [(1, &[0], true), (2, &[1], true), (2, &[16, 31], false), (2, &[16, 31], true), (1, &[15, 30], true)];
        let counts = requests.map(|(replica, seconds, is_up)| count_stored(&mut elections, replica, seconds, is_up));
        assert_eq!(counts, [1, 0, 0, 0, 2]);
    }

    #[test]
    fn all_requests_of_a_backlog_before_the_kept_terms_are_stored() {
        let mut elections = OrdMap::new();
        for gap in 0..=TERMS as i64 {
            assert_eq!(count_stored(&mut elections, 1, &[300, 315, 330].map(|second| second + gap * 75), true), 3);
        }
        for second in [48, 63] {
            assert_eq!([false, true].map(|is_up| count_stored(&mut elections, 2, &[second], is_up)), [1, 1]);
        }
    }

    #[test]
    fn a_standby_is_answered_without_the_log_until_the_elected_replica_misses_a_scrape() {
        let mut elections = OrdMap::new();
        let mut send = |(replica, second): (u64, i64)| {
            let times_ms = vec![second * 1000];
            let mut sent = Claim { replica, probe_times_ms: times_ms.clone(), times_ms, ..Claim::default() };
            let forecast = forecast(elections.get(&TargetId(1)), TargetId(1), &sent, WHOLE_SCRAPES);
            sent.is_answered = matches!(forecast, Forecast::Covered(_));
            claim(&mut elections, TargetId(1), &sent, WHOLE_SCRAPES);
            forecast
        };
        for second in [0, 10, 20] {
            assert_eq!([(1, second), (2, second + 3)].map(&mut send), [Forecast::Elected, Forecast::Open]);
        }
        let later = [(1, 30), (2, 33), (2, 43)].map(&mut send);
        assert_eq!(later, [Forecast::Elected, Forecast::Covered(Vec::new()), Forecast::Elected]);
    }

    #[test]
    fn an_answered_claim_elects_nobody() {
        let mut elections = OrdMap::new();
        for (replica, time, is_answered) in [(2, 0, true), (1, 5, false), (2, 900_000, true)] {
            let sent = Claim { replica, times_ms: vec![time], is_answered, ..Claim::default() };
            claim(&mut elections, TargetId(1), &sent, WHOLE_SCRAPES);
        }
        let election = &elections[&TargetId(1)];
        assert_eq!(election.terms().collect::<Vec<_>>(), [Term { replica: 1, first_ms: 5, last_ms: 5 }]);
        assert_eq!(election.last_scrapes.last().unwrap().succeeded_ms, Some(900_000));
    }

    proptest! {
        #[test]
        fn each_time_is_stored_or_covered_and_no_interval_has_both_replicas(
            scrapes in prop::collection::vec((0u64..3, 0i64..40), 1..120),
        ) {
            let mut terms = Vec::new();
            let mut kept: Vec<(u64, i64)> = Vec::new();
            for (replica, tick) in scrapes {
                let time = tick * 10 + replica as i64 * 3;
                add_time(&mut terms, replica, time, 10, false);
                let is_covered = kept.iter().any(|(other, at)| *other != replica && at.abs_diff(time) < 10);
                let has = |term: &Term| term.replica == replica && (term.first_ms..=term.last_ms).contains(&time);
                prop_assert_eq!(terms.iter().any(has), !is_covered, "{} in {:?}", time, terms);
                kept.extend((!is_covered).then_some((replica, time)));
            }
        }
    }
}
