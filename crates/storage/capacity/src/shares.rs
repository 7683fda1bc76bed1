//! The shares of the reserve. They are *dynamic thresholds* (Choudhury and Hahne, 1998): a scope may grow to a fixed multiple of the
//! memory that is still free.
//!
//! For example, the reserve has 150 MiB, and the multiple of a metric is a half. An exploding metric stops at 50 MiB, where 100 are
//! free. A second one stops at 33 MiB. The new pod of another job needs kilobytes, and gets in.

use crate::scope::{Kind, Scope};
use crate::{Fill, Growth};

/// The multiple of each kind of scope, in quarters. Narrower kinds come first and have smaller multiples, so an exploding metric
/// reaches its share before its job, its site or its tenant do.
const QUARTERS: [(Kind, u64); 7] = [
    (Kind::LEAF, 2),
    (Kind::METRIC_OF_JOB, 3),
    (Kind::JOB_AT_SITE, 4),
    (Kind::METRIC, 6),
    (Kind::JOB, 6),
    (Kind::SITE, 8),
    (Kind::TENANT, 12),
];
/// The multiple of a scope that has all series of a node, such as its only tenant. That scope stops at 99 % of the limit.
const QUARTERS_OF_ALL: u64 = 64;
/// A scope that has less than this part of the reserve is not to blame for its refusal.
const NOTABLE_PART: u64 = 8;

/// Whether the series of a node have several tenants, sites and jobs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Variety {
    /// Whether there are several tenants.
    pub has_tenants: bool,
    /// Whether there are several sites.
    pub has_sites: bool,
    /// Whether there are several jobs.
    pub has_jobs: bool,
}

impl Variety {
    /// Whether a scope of this kind has all series of the node, so that it has no other senders to protect.
    fn is_all(self, kind: Kind) -> bool {
        !(kind.has_metric || self.has_tenants || kind.has_site && self.has_sites || kind.has_job && self.has_jobs)
    }

    /// Each kind of scope with its multiple in quarters, the narrowest first.
    fn multiples(self) -> [(Kind, u64); QUARTERS.len()] {
        QUARTERS.map(|(kind, quarters)| (kind, if self.is_all(kind) { QUARTERS_OF_ALL } else { quarters }))
    }
}

/// Why a series gets no memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Refusal {
    /// This scope of the series has used up its share.
    OverShare(Scope),
    /// The heads are full, and no scope of the series has taken much of their reserve.
    Full,
}

/// The growth as it counts against the shares.
///
/// A scope is *large* if it has half of its share. The largest of the large scopes within a wider scope does not count against that
/// wider scope, and each other one counts with at most its share. So one exploding metric takes nothing from the share of its job, but
/// twelve of them do not get twelve shares.
struct Division {
    /// What counts against each scope, of any kind.
    sizes: Growth,
    /// The large scopes that no other large scope contains, each with at most its share.
    large: Growth,
    /// The part of the growth that is in no large scope.
    outside_large: Growth,
}

impl Division {
    /// `share_of` gives the share for a multiple in quarters.
    fn new(growth: &Growth, variety: Variety, share_of: impl Fn(u64) -> u64) -> Self {
        let (mut sizes, mut outside_large, mut large) = (Growth::default(), growth.clone(), Growth::default());
        for (kind, quarters) in variety.multiples() {
            let mut sums = outside_large.sums_by(kind);
            sums.extend(large.sums_by(kind).iter());
            let counted = sums.without(&large.largest_by(kind));
            sizes.extend(counted.iter());
            // A scope that has become large takes the place of all that it contains.
            let is_large = |scope: Scope| !variety.is_all(kind) && counted.of(scope) > share_of(quarters) / 2;
            let stays = |(scope, _): &(Scope, u64)| !scope.widened_to(kind).is_some_and(is_large);
            outside_large = outside_large.iter().filter(stays).collect();
            let of_kind = sums.iter().filter(|(scope, _)| is_large(*scope));
            let of_kind = of_kind.map(|(scope, bytes)| (scope, bytes.min(share_of(quarters))));
            large = large.iter().filter(stays).chain(of_kind).collect();
        }
        Self { sizes, large, outside_large }
    }
}

/// What would be free if the large scopes had grown one after the other, each as far as its share allows.
fn free_in_turns(reserve_bytes: u64, growth: &Growth, variety: Variety) -> u64 {
    let most_bytes = |free_bytes: u64, quarters: u64| free_bytes.saturating_mul(quarters) / (4 + quarters);
    let Division { large, outside_large, .. } = Division::new(growth, variety, |it| most_bytes(reserve_bytes, it));
    let mut free_bytes = reserve_bytes.saturating_sub(outside_large.total_bytes());
    for (kind, quarters) in variety.multiples() {
        for (_, bytes) in large.iter().filter(|(scope, _)| scope.kind() == kind) {
            free_bytes -= bytes.min(most_bytes(free_bytes, quarters));
        }
    }
    free_bytes
}

fn share_bytes(free_bytes: u64, quarters: u64) -> u64 {
    free_bytes.saturating_mul(quarters) / 4
}

/// The reserve of a node while one record is decided.
pub(crate) struct Shares {
    variety: Variety,
    reserve_bytes: u64,
    free_bytes: u64,
    sizes: Growth,
}

impl Shares {
    /// Only `growth` counts against the reserve. The copies of a split or a move do not, because nothing could refuse them.
    /// `others_bytes` is the part of the growth that other leaders have admitted.
    pub(crate) fn new(reserve_bytes: u64, growth: &Growth, others_bytes: u64, variety: Variety) -> Self {
        // Leaders that admit in the same instant all give away shares of the same memory. The excess must not be missing for other
        // senders, so the heads may exceed their limit by it.
        let own_bytes = growth.total_bytes().saturating_sub(others_bytes);
        let left_bytes = reserve_bytes.saturating_sub(growth.total_bytes());
        let free_bytes =
            free_in_turns(reserve_bytes, growth, variety).min(reserve_bytes.saturating_sub(own_bytes)).max(left_bytes);

        let sizes = Division::new(growth, variety, |quarters| share_bytes(free_bytes, quarters)).sizes;
        Self { variety, reserve_bytes, free_bytes, sizes }
    }

    /// Takes memory of the reserve for a series, if each of its scopes stays within its share.
    pub(crate) fn take(&mut self, leaf: Scope, bytes: u64) -> Result<(), Refusal> {
        let free_bytes = self.free_bytes.saturating_sub(bytes);
        let with_share = |(kind, quarters)| Some((leaf.widened_to(kind)?, share_bytes(free_bytes, quarters)));
        let scopes = self.variety.multiples().into_iter().filter_map(with_share);
        let mut exceeded = scopes.clone().filter(|(scope, share)| self.sizes.of(*scope) + bytes > *share).peekable();
        if exceeded.peek().is_some() {
            let is_to_blame = |scope: &Scope| {
                !self.variety.is_all(scope.kind()) && self.sizes.of(*scope) + bytes >= self.reserve_bytes / NOTABLE_PART
            };
            return Err(exceeded.map(|(scope, _)| scope).find(is_to_blame).map_or(Refusal::Full, Refusal::OverShare));
        }
        self.free_bytes = free_bytes;
        self.sizes.extend(scopes.map(|(scope, _)| (scope, bytes)));
        Ok(())
    }
}

/// The growth that remains when the heads have freed memory: at most what they still have in their reserve.
///
/// Large scopes lose their growth last. Otherwise an explosion would get a new share whenever the pods of other jobs have ended.
pub fn without_freed(growth: &Growth, fill: Fill, variety: Variety) -> Growth {
    let held_bytes = fill.in_reserve_bytes();
    if growth.total_bytes() <= held_bytes {
        return growth.clone();
    }
    let free_bytes = fill.reserve_bytes().saturating_sub(held_bytes);
    let small = Division::new(growth, variety, |quarters| share_bytes(free_bytes, quarters)).outside_large;
    let mut kept = growth.without(&small).scaled_to(held_bytes);
    kept.extend(small.scaled_to(held_bytes - kept.total_bytes()).iter());
    kept
}
