//! Elects the replica of an HA pair whose samples are stored for a target.
//!
//! Before a receiver stores the samples of a replica, it sends a *claim* with their times. The answer is a list of *terms*: spans
//! of time in which the samples of that replica are stored. They have nothing to do with the terms of Raft. Only the timestamps of
//! samples decide, so that a repeated or late request is judged by the time at which it was scraped.
//!
//! [`coverage`] has the rules for successful scrapes, and [`failures`] those for failed ones.

mod coverage;
mod failures;
mod legacy;
pub(crate) mod state;

use imbl::OrdMap;
use model::TargetId;
use proto::entry::{Claim, Term};
use proto::head::Probe;
use record::{COVERED_TIMES, FAILED_SCRAPES};
use ring::SiteId;

use self::coverage::distance;
use self::state::{Election, PROBE_TIMES};

/// The elections of one tenant, by target.
pub(crate) type Elections = OrdMap<TargetId, Election>;

/// The outcome of a claim if it were the next record.
#[derive(Debug, PartialEq)]
pub enum Forecast {
    /// The replica is elected for all times of the claim.
    Elected,
    /// Other replicas have covered all times of the claim, which no later record changes. These are the terms of the claiming replica.
    Covered(Vec<Term>),
    /// The log has to decide.
    Open,
}

/// Applies the claim of a record, and returns the terms of its replica.
pub(crate) fn apply_claim(
    elections: &mut Elections,
    target: TargetId,
    site: Option<SiteId>,
    sent: &Claim,
    feature_level: u32,
) -> Vec<Term> {
    if feature_level < COVERED_TIMES {
        let election = elections.entry(target).or_insert_with(|| Election::from_legacy_claim(sent));
        return election.decide_legacy_claim(sent, feature_level);
    }
    let terms = claim(elections, target, sent, feature_level);
    if let Some(election) = elections.get_mut(&target) {
        // These tell which shard the election belongs to when slots move.
        election.site = site.or(election.site);
        election.key = record::key_of_claim(sent).or(election.key);
    }
    terms
}

/// The outcome of a claim for an election, which is not changed.
pub(crate) fn forecast(election: Option<&Election>, target: TargetId, sent: &Claim, feature_level: u32) -> Forecast {
    let mut copy: Elections = election.map(|it| (target, it.clone())).into_iter().collect();
    let terms = claim(&mut copy, target, sent, feature_level);
    if record::is_elected_throughout(sent, &terms) {
        return Forecast::Elected;
    }
    // An assumed interval may turn out to cover too much.
    let is_measured = |probe: &Probe| probe.replica == sent.replica && probe.times_ms.len() == PROBE_TIMES;
    let is_standby = election.is_some_and(|it| it.probes.iter().any(is_measured));
    let is_stored = |time_ms: &i64| terms.iter().any(|term| distance(term, *time_ms) == 0);
    let has_failed = !sent.failed_times_ms.is_empty()
        || copy.get(&target).is_some_and(|it| it.undecided_ms(sent, feature_level) > 0);
    let is_covered = is_standby && !has_failed && !sent.times_ms.iter().chain(&sent.unknown_times_ms).any(is_stored);
    if is_covered { Forecast::Covered(terms) } else { Forecast::Open }
}

/// Gives the replica of a claim the times that no other one has covered. Returns the terms of that replica.
fn claim(elections: &mut Elections, target: TargetId, claim: &Claim, feature_level: u32) -> Vec<Term> {
    if claim.is_answered {
        // The sender has got a forecast as its answer, and has dropped the samples. So the claim must not elect its replica.
        if let Some(election) = elections.get_mut(&target) {
            election.measure_replica(claim, feature_level);
            election.note_scrapes(claim);
        }
        return Vec::new();
    }
    let has_others = !claim.failed_times_ms.is_empty() || !claim.unknown_times_ms.is_empty();
    // An election needs a term. The earliest time covers nothing.
    let first_ms = claim.times_ms.first().copied().or(has_others.then_some(i64::MIN));
    if !elections.contains_key(&target)
        && let Some(first_ms) = first_ms
    {
        elections.insert(target, Election::new(Term { replica: claim.replica, first_ms, last_ms: first_ms }));
    }
    let Some(election) = elections.get_mut(&target) else { return Vec::new() };
    let mut terms = election.cover(claim, feature_level);
    if feature_level >= FAILED_SCRAPES {
        terms.extend(election.judge_failures(claim, feature_level));
    }
    terms
}
