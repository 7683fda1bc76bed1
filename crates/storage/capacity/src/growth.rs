//! A table of memory by scope.

use std::collections::BTreeMap;

use crate::scope::{Kind, Scope};

/// The most scopes of a bounded table, unless it has more tenants. Nodes exchange their tables with each probe.
const MOST_SCOPES: usize = 256;

/// The memory that the series of some scopes have taken. Each byte is listed once, usually under its leaf.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Growth(BTreeMap<Scope, u64>);

impl Growth {
    /// Adds memory to a scope.
    pub fn add(&mut self, scope: Scope, bytes: u64) {
        if bytes > 0 {
            let sum = self.0.entry(scope).or_default();
            *sum = sum.saturating_add(bytes);
        }
    }

    /// The memory that is listed under exactly this scope.
    pub fn of(&self, scope: Scope) -> u64 {
        self.0.get(&scope).copied().unwrap_or(0)
    }

    /// Each scope with its memory.
    pub fn iter(&self) -> impl Iterator<Item = (Scope, u64)> {
        self.0.iter().map(|(scope, bytes)| (*scope, *bytes))
    }

    /// The memory of all scopes.
    pub fn total_bytes(&self) -> u64 {
        self.0.values().copied().fold(0, u64::saturating_add)
    }

    /// Keeps the table small: the smallest leaves are listed under their job, then the smallest jobs under their site, and so on.
    pub fn bound(&mut self) {
        for kind in [Kind::JOB_AT_SITE, Kind::SITE, Kind::TENANT] {
            if self.0.len() <= MOST_SCOPES {
                return;
            }
            let mut sizes = Vec::from_iter(self.0.values().copied());
            let (_, largest_merged, _) = sizes.select_nth_unstable(self.0.len() - MOST_SCOPES / 2);
            let merged = |(scope, bytes): (Scope, u64)| match scope.widened_to(kind) {
                Some(wider) if bytes <= *largest_merged => (wider, bytes),
                _ => (scope, bytes),
            };
            *self = self.iter().map(merged).collect();
        }
    }

    /// The sums by the scopes of a kind. Memory that is listed under a wider scope is left out.
    pub(crate) fn sums_by(&self, kind: Kind) -> Self {
        self.iter().filter_map(|(scope, bytes)| Some((scope.widened_to(kind)?, bytes))).collect()
    }

    /// For each scope of a kind: the memory of the largest scope that it contains.
    pub(crate) fn largest_by(&self, kind: Kind) -> Self {
        let mut largest = BTreeMap::<Scope, u64>::new();
        for (wider, bytes) in self.iter().filter_map(|(scope, bytes)| Some((scope.widened_to(kind)?, bytes))) {
            largest.entry(wider).and_modify(|most| *most = bytes.max(*most)).or_insert(bytes);
        }
        Self(largest)
    }

    /// Reduces all scopes by the same factor, so that they have at most `most_bytes` together.
    pub(crate) fn scaled_to(&self, most_bytes: u64) -> Self {
        let total_bytes = u128::from(self.total_bytes().max(most_bytes));
        let scaled = |bytes: u64| (u128::from(bytes) * u128::from(most_bytes) / total_bytes) as u64;
        self.iter().map(|(scope, bytes)| (scope, scaled(bytes))).collect()
    }

    /// Subtracts another table, scope by scope.
    pub(crate) fn without(&self, other: &Self) -> Self {
        self.iter().map(|(scope, bytes)| (scope, bytes.saturating_sub(other.of(scope)))).collect()
    }
}

impl Extend<(Scope, u64)> for Growth {
    fn extend<I: IntoIterator<Item = (Scope, u64)>>(&mut self, scopes: I) {
        scopes.into_iter().for_each(|(scope, bytes)| self.add(scope, bytes));
    }
}

impl FromIterator<(Scope, u64)> for Growth {
    fn from_iter<I: IntoIterator<Item = (Scope, u64)>>(scopes: I) -> Self {
        let mut growth = Self::default();
        growth.extend(scopes);
        growth
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NameHash;

    #[test]
    fn a_bounded_table_keeps_its_large_leaves_and_all_its_bytes() {
        let leaf = |job, metric| Scope {
            tenant: NameHash(1),
            site: Some(NameHash(1)),
            job: Some(NameHash(job)),
            metric: Some(NameHash(metric)),
        };
        let mut growth: Growth = (0..5_000).map(|number| (leaf(number / 5, number), 600)).collect();
        growth.add(leaf(7, 1), 60_000);
        growth.bound();
        assert!(growth.iter().count() <= MOST_SCOPES);
        assert_eq!((growth.of(leaf(7, 1)), growth.total_bytes()), (60_000, 5_100 * 600));
    }
}
