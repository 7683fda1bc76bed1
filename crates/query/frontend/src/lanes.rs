//! Assigns the slices of a query to queriers, by rendezvous hashing of the tenant and the period.
//!
//! A querier gets the same periods from every other one, so that it has their pages and results in its caches. If it leaves, the
//! others keep nearly all of theirs.

use std::cmp::Reverse;
use std::collections::VecDeque;

use model::TenantId;
use simd::xxhash::xxh3_64_with_seed;

use crate::Member;
use crate::split::Slice;

/// The slices of one querier.
pub(crate) struct Lane {
    pub(crate) waiting: VecDeque<Slice>,
    pub(crate) running: usize,
}

/// The lane of this process, which gets all slices that ask shards, and then one for each other querier.
pub(crate) fn lanes(slices: &[Slice], tenant: &TenantId, members: &[Member]) -> Vec<Lane> {
    let mut lanes: Vec<Lane> = members.iter().map(|_| Lane { waiting: VecDeque::new(), running: 0 }).collect();
    // A month has too few days for hashing alone to spread them evenly.
    let most = (slices.len() * 5).div_ceil(members.len() * 4);
    for slice in slices {
        let has_room = |at: &usize| lanes[*at].waiting.len() < most;
        let at = if slice.is_history { ranking(slice, tenant, members).into_iter().find(has_room) } else { None };
        lanes[at.unwrap_or(0)].waiting.push_back(*slice);
    }
    lanes
}

/// The positions of the members, in the order in which they should get a slice.
pub(crate) fn ranking(slice: &Slice, tenant: &TenantId, members: &[Member]) -> Vec<usize> {
    ranking_by(slice.period_start_ms() as u64, tenant, members)
}

/// The positions of the members, in an order that depends only on their names, the tenant and a number.
pub(crate) fn ranking_by(number: u64, tenant: &TenantId, members: &[Member]) -> Vec<usize> {
    let seed = xxh3_64_with_seed(tenant.as_str().as_bytes(), number);
    let mut positions: Vec<usize> = (0..members.len()).collect();
    positions.sort_by_cached_key(|at| Reverse(xxh3_64_with_seed(members[*at].name.as_bytes(), seed)));
    positions
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use engine::Steps;

    use super::*;
    use crate::split::first_slice;

    const DAY: i64 = 86_400_000;

    /// The querier of each of 30 days.
    fn owners(tenant: &str, names: &[&str]) -> BTreeMap<i64, String> {
        let slice = |day| first_slice(Steps { first_ms: day * DAY, step_ms: DAY / 24, count: 24 }, DAY as u64, true);
        let member = |name: &&str| Member { name: (*name).to_owned(), address: String::new() };
        let slices: Vec<_> = (0..30).map(slice).collect();
        let members: Vec<_> = names.iter().map(member).collect();
        let lanes = lanes(&slices, &TenantId::new(tenant).unwrap(), &members).into_iter().zip(names);
        lanes
            .flat_map(|(lane, name)| lane.waiting.into_iter().map(|it| (it.steps.first_ms, (*name).to_owned())))
            .collect()
    }

    #[test]
    fn days_are_spread_evenly_and_stay_with_their_querier() {
        for tenant in 0..50 {
            let tenant = tenant.to_string();
            let all = owners(&tenant, &["a", "b", "c", "d"]);
            assert!(["a", "b", "c", "d"].iter().all(|name| all.values().filter(|it| it == name).count() <= 10));
            assert_eq!((all.len(), &all), (30, &owners(&tenant, &["c", "d", "b", "a"])));
            let fewer = owners(&tenant, &["a", "b", "c"]);
            assert!(all.iter().filter(|(day, name)| *name != "d" && fewer[day] != **name).count() <= 7);
        }
    }
}
