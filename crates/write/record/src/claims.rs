//! The claims of the replicas of HA pairs.

use proto::entry::{Claim, Term};

/// Whether the terms of a claim's replica have all its times.
pub fn is_elected_throughout(claim: &Claim, terms: &[Term]) -> bool {
    let mut times = claim.times_ms.iter().chain(&claim.failed_times_ms).chain(&claim.unknown_times_ms);
    times.all(|time| terms.iter().any(|term| (term.first_ms..=term.last_ms).contains(time)))
}
