//! Targets whose owner has not discovered them.
//!
//! Scrapers of one ring should discover the same targets. If they do not, for example because their configurations differ, the
//! owner of a target may not know it. Another scraper then scrapes it in place of the owner.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, ScraperId};
use model::TargetId;
use proto::meta::LeaseRequest;
use ring::ScraperRing;

use super::{Leader, LeaderObservations, Lease, is_reusable};

/// How long the targets of scrapers must differ: discovery is not simultaneous.
const LASTING: Duration = Duration::from_secs(10);

/// The targets that a scraper knows.
pub(super) type Known = Arc<BTreeSet<TargetId>>;

impl Leader {
    /// Whether the scrapers of a ring have discovered different targets for some time, and those that `id` has to scrape in place
    /// of their owners. `None`: as before, because not all scrapers have sent their targets, or `id` has not just sent its own.
    /// Comparing all targets takes too long for each renewal.
    pub(crate) fn stand_in_targets(
        &self,
        state: &ClusterState,
        id: &ScraperId,
        has_targets: bool,
    ) -> (bool, Option<Vec<TargetId>>) {
        let Some(ring) = state.scrapers.ring(&id.ring) else { return (false, None) };
        let now = self.clock.now();
        let mut observed = self.observed.lock();
        let LeaderObservations { leases, rings, .. } = &mut *observed;
        let lease_of = |name: &String| leases.get(&ScraperId { ring: id.ring.clone(), name: name.clone() });
        // A scraper without a lease at this leader renews it soon.
        let all_leases = || -> Option<Vec<(&str, &Lease)>> {
            let members = ring.members.iter().filter(|(_, member)| !member.is_leaving);
            members.map(|(name, _)| Some((name.as_str(), lease_of(name)?))).collect()
        };
        let seen = rings.entry(id.ring.clone()).or_default();
        if !seen.compared_at.is_some_and(|at| is_reusable(at, now, ring.members.len())) {
            seen.compared_at = Some(now);
            let Some(leases) = all_leases() else { return (false, None) };
            let mut digests = leases.iter().map(|(_, lease)| (lease.request.discovered, lease.request.discovered_hash));
            let first = digests.next();
            let differ = digests.any(|digest| Some(digest) != first);
            seen.differing_since = differ.then(|| seen.differing_since.unwrap_or(now));
        }
        if seen.differing_since.is_none_or(|since| now.duration_since(since) < LASTING) {
            return (false, None);
        }
        if !has_targets {
            return (true, None);
        }
        let known: Option<BTreeMap<&str, Known>> =
            all_leases().and_then(|all| all.into_iter().map(|(name, it)| Some((name, it.known.clone()?))).collect());
        drop(observed);
        (true, known.map(|known| stand_ins_of(&id.name, &ring.hash_ring(), &known)))
    }
}

/// The targets of a lease request; `None` if it has none although the scraper knows some.
pub(super) fn known_targets(request: &LeaseRequest) -> Option<Known> {
    let (ids, rest) = request.known_targets.as_chunks::<16>();
    let is_complete = ids.len() == request.discovered as usize && rest.is_empty();
    is_complete.then(|| Arc::new(ids.iter().map(|id| TargetId(u128::from_be_bytes(*id))).collect()))
}

/// The targets that a scraper has to scrape in place of their owners: those whose owner does not know them, if it is the first one
/// that does.
fn stand_ins_of(scraper: &str, ring: &ScraperRing, known: &BTreeMap<&str, Known>) -> Vec<TargetId> {
    let knows = |name: &str, target: TargetId| known.get(name).is_some_and(|known| known.contains(&target));
    let is_missed = |target: &TargetId| !ring.owner(*target).is_some_and(|owner| knows(owner, *target));
    let is_first = |target: &TargetId| known.keys().find(|name| knows(name, *target)) == Some(&scraper);
    let own = known.get(scraper).into_iter().flat_map(|known| known.iter().copied());
    own.filter(|target| is_missed(target) && is_first(target)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_target_is_scraped_by_one_scraper_that_knows_it() {
        let names = ["a", "b", "c"];
        let ring = ScraperRing::new(1, names.map(Box::from));
        let targets =
            |from: u128, to: u128| -> Known { Arc::new((from..to).map(|id| TargetId(id << 64 | id)).collect()) };
        let known = BTreeMap::from([("a", targets(0, 60)), ("b", targets(40, 100)), ("c", targets(0, 100))]);
        let mut scraped: Vec<TargetId> = Vec::new();
        for name in names {
            let stand_ins = stand_ins_of(name, &ring, &known);
            assert!(stand_ins.iter().all(|target| ring.owner(*target) != Some(name) && known[name].contains(target)));
            assert_eq!(stand_ins.is_empty(), name == "c", "a or b knows each target and comes before c");
            scraped.extend(stand_ins);
            scraped.extend(known[name].iter().filter(|target| ring.owner(**target) == Some(name)));
        }
        scraped.sort_unstable();
        assert_eq!(scraped, targets(0, 100).iter().copied().collect::<Vec<_>>());
    }
}
