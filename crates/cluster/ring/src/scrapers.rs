//! The assignment of targets to scrapers.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, Hash, Hasher};
use std::sync::Arc;

use hashring::HashRing;
use model::TargetId;
use simd::xxhash::{Xxh3_64, xxh3_64};

/// Some of the 256 points that a scraper has on the ring. With so many, the most loaded of a dozen scrapers has about an eighth more
/// targets than the mean.
pub type Tokens = BTreeSet<u8>;

/// The live scrapers on a consistent hash ring.
///
/// When a scraper joins, targets move only to it. When it leaves, only its own targets move, and return to their previous
/// owners. Two rings with the same members give the same owner for every target.
#[derive(Clone)]
pub struct ScraperRing {
    epoch: u64,
    /// With the tokens that they have released.
    members: Arc<[(Box<str>, Tokens)]>,
    ring: Arc<HashRing<Token, Fixed>>,
}

impl ScraperRing {
    /// A ring of these scrapers, as of `epoch`. Duplicate names count once.
    pub fn new(epoch: u64, members: impl IntoIterator<Item = Box<str>>) -> Self {
        Self::with_released(epoch, members.into_iter().map(|name| (name, Tokens::new())))
    }

    /// The same without some tokens of each scraper. The targets of such a token belong to the next one on the ring.
    pub fn with_released(epoch: u64, members: impl IntoIterator<Item = (Box<str>, Tokens)>) -> Self {
        let members = Vec::from_iter(BTreeMap::from_iter(members));
        let mut ring = HashRing::with_hasher(Fixed);
        let tokens = (0u32..).zip(&members).flat_map(|(member, (name, released))| {
            let name = xxh3_64(name.as_bytes());
            (0..=u8::MAX).filter(|number| !released.contains(number)).map(move |number| Token { name, number, member })
        });
        ring.batch_add(tokens.collect());
        Self { epoch, members: members.into(), ring: Arc::new(ring) }
    }

    /// The version of the membership. Increases with each change.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The names of the scrapers, ascending.
    pub fn members(&self) -> impl Iterator<Item = &str> {
        self.members.iter().map(|(name, _)| &**name)
    }

    /// The same, each with the tokens that it has released.
    pub fn released(&self) -> &[(Box<str>, Tokens)] {
        &self.members
    }

    /// The name of the scraper that owns a target; `None` when there are no scrapers.
    pub fn owner(&self, target: TargetId) -> Option<&str> {
        self.token(target).map(|(name, _)| name)
    }

    /// The owner of a target, and the token through which it has that.
    pub fn token(&self, target: TargetId) -> Option<(&str, u8)> {
        let token = self.ring.get(&Key(target))?;
        Some((&self.members.get(token.member as usize)?.0, token.number))
    }
}

/// A point of a scraper on the ring.
#[derive(Clone, Copy, Debug)]
struct Token {
    name: u64,
    number: u8,
    /// The index of its scraper. Not part of its position.
    member: u32,
}

impl Hash for Token {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // Fixed bytes instead of the standard library's hash of a tuple, which may differ between versions.
        state.write(&self.name.to_le_bytes());
        state.write(&u32::from(self.number).to_le_bytes());
    }
}

/// The position of a target on the ring.
struct Key(TargetId);

impl Hash for Key {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write(&self.0.0.to_le_bytes());
    }
}

/// xxh3 with its default seed: the same in every process.
#[derive(Clone, Copy, Debug, Default)]
struct Fixed;

impl BuildHasher for Fixed {
    type Hasher = Xxh3_64;

    fn build_hasher(&self) -> Xxh3_64 {
        Xxh3_64::new()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn ring(names: &[&str]) -> ScraperRing {
        ScraperRing::new(1, names.iter().map(|name| (*name).into()))
    }

    fn targets() -> impl Iterator<Item = TargetId> {
        (0u64..20_000).map(|number| TargetId(simd::xxhash::xxh3_128(&number.to_le_bytes())))
    }

    #[test]
    fn an_empty_ring_has_no_owners() {
        assert_eq!(ring(&[]).owner(TargetId(7)), None);
    }

    #[test]
    fn targets_are_spread_evenly() {
        let names: Vec<String> = (0..12).map(|number| format!("scraper-{number}")).collect();
        let ring = ring(&names.iter().map(String::as_str).collect::<Vec<_>>());
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for target in targets() {
            *counts.entry(ring.owner(target).unwrap()).or_default() += 1;
        }
        let mean = 20_000 / 12;
        assert_eq!(counts.len(), 12);
        assert!(counts.values().all(|count| (mean * 8 / 10..mean * 13 / 10).contains(count)), "{counts:?}");
    }

    #[test]
    fn a_new_scraper_takes_targets_and_moves_none_between_others() {
        let before = ring(&["a", "b", "c"]);
        let after = ring(&["a", "b", "c", "d"]);
        let moved: Vec<_> = targets().filter(|target| before.owner(*target) != after.owner(*target)).collect();
        assert!(moved.iter().all(|target| after.owner(*target) == Some("d")));
        assert!((4_000..6_000).contains(&moved.len()), "{}", moved.len());
    }

    #[test]
    fn owners_never_change_between_versions() {
        let ring = ring(&["a", "b", "c"]);
        let owners: String = targets().take(24).filter_map(|target| ring.owner(target)).collect();
        assert_eq!(owners, "bbbbbccbabaacaababbcabca");
    }
}
