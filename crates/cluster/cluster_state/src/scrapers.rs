//! The scrapers with a lease, by ring.

use std::fmt;

use imbl::OrdMap;
use model::RingName;
use ring::ScraperRing;

/// A scraper. Names are unique within a ring.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ScraperId {
    /// Its ring.
    pub ring: RingName,
    /// Its name, the same after a restart.
    pub name: String,
}

impl fmt::Display for ScraperId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.ring.is_named() { write!(f, "{} of ring {}", self.name, self.ring) } else { f.write_str(&self.name) }
    }
}

/// A scraper with a lease.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScraperMember {
    /// The id of its process.
    pub incarnation: u64,
    /// The address of its HTTP server.
    pub address: String,
    /// It is shutting down and owns no targets.
    pub is_leaving: bool,
    /// The tokens that it leaves to others, because its targets cost more than theirs.
    pub released: ring::Tokens,
    /// By how much its lease may be extended, in ms.
    pub longest_extension_ms: u32,
}

impl ScraperMember {
    /// A scraper that asks for a lease.
    pub fn asked_for(request: &proto::meta::LeaseRequest) -> Self {
        let proto::meta::LeaseRequest { incarnation, address, leaving, .. } = request;
        let released = request.released_tokens.iter().copied().collect();
        let longest_extension_ms = request.longest_extension_ms;
        Self {
            incarnation: *incarnation,
            address: address.clone(),
            is_leaving: *leaving,
            released,
            longest_extension_ms,
        }
    }
}

/// The scrapers of one ring.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ring {
    /// The version of the membership. Increases with each change.
    pub epoch: u64,
    /// The scrapers with a lease, by name.
    pub members: OrdMap<String, ScraperMember>,
}

impl Ring {
    /// The hash ring of the scrapers that are not leaving.
    pub fn hash_ring(&self) -> ScraperRing {
        let staying = self.members.iter().filter(|(_, member)| !member.is_leaving);
        ScraperRing::with_released(
            self.epoch,
            staying.map(|(name, member)| (name.as_str().into(), member.released.clone())),
        )
    }
}

/// All rings with their scrapers. The ring without a name always exists; one with a name stays when its last scraper has left,
/// until an operator removes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scrapers {
    /// The newest version of any ring. All rings take their versions from this counter, because shards compare the versions of
    /// a target's owners.
    epoch: u64,
    rings: OrdMap<RingName, Ring>,
}

impl Default for Scrapers {
    fn default() -> Self {
        Self { epoch: 0, rings: OrdMap::unit(RingName::default(), Ring::default()) }
    }
}

impl Scrapers {
    /// These rings.
    pub(crate) fn from_rings(epoch: u64, mut rings: OrdMap<RingName, Ring>) -> Self {
        rings.entry(RingName::default()).or_default();
        Self { epoch, rings }
    }

    pub(crate) fn by_name(&self) -> &OrdMap<RingName, Ring> {
        &self.rings
    }

    /// One ring of these, and the empty one without a name.
    pub(crate) fn only(all: &Self, ring: &RingName) -> Self {
        let rings = all.rings.get_key_value(ring).map(|(name, ring)| (name.clone(), ring.clone()));
        Self::from_rings(all.epoch_of(ring), rings.into_iter().collect())
    }

    /// The newest version of any ring.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// All rings, by name.
    pub fn rings(&self) -> impl Iterator<Item = (&RingName, &Ring)> {
        self.rings.iter()
    }

    /// Whether there is a ring with a name.
    pub fn has_named_rings(&self) -> bool {
        self.rings.len() > 1
    }

    /// A ring; `None` if it never had a scraper.
    pub fn ring(&self, name: &RingName) -> Option<&Ring> {
        self.rings.get(name)
    }

    /// The version of a ring's membership; 0 if it never had a scraper.
    pub fn epoch_of(&self, ring: &RingName) -> u64 {
        self.ring(ring).map_or(0, |ring| ring.epoch)
    }

    /// A scraper with a lease.
    pub fn get(&self, id: &ScraperId) -> Option<&ScraperMember> {
        self.ring(&id.ring)?.members.get(&id.name)
    }

    /// All scrapers.
    pub fn iter(&self) -> impl Iterator<Item = (ScraperId, &ScraperMember)> {
        let id = |ring: &RingName, name: &String| ScraperId { ring: ring.clone(), name: name.clone() };
        self.rings
            .iter()
            .flat_map(move |(ring, members)| members.members.iter().map(move |(name, member)| (id(ring, name), member)))
    }

    /// Adds or replaces a scraper, or removes it if `member` is `None`.
    pub fn set(&mut self, id: ScraperId, member: Option<ScraperMember>) {
        self.epoch += 1;
        let ring = self.rings.entry(id.ring).or_default();
        ring.epoch = self.epoch;
        match member {
            Some(member) => drop(ring.members.insert(id.name, member)),
            None => drop(ring.members.remove(&id.name)),
        }
    }

    /// Makes all later versions higher than this one.
    pub fn skip_past(&mut self, epoch: u64) {
        self.epoch = self.epoch.max(epoch);
    }

    /// Removes a ring with a name.
    pub fn remove_ring(&mut self, ring: &RingName) {
        if ring.is_named() {
            self.epoch += 1;
            self.rings.remove(ring);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(ring: &str, name: &str) -> ScraperId {
        ScraperId { ring: RingName::new(ring).unwrap(), name: name.to_owned() }
    }

    #[test]
    fn rings_change_independently_and_share_a_counter() {
        let member = || Some(ScraperMember { incarnation: 1, ..ScraperMember::default() });
        let mut scrapers = Scrapers::default();
        scrapers.set(id("", "a"), member());
        scrapers.set(id("east", "a"), member());
        scrapers.set(id("east", "b"), member());
        let epochs = |scrapers: &Scrapers| ["", "east"].map(|ring| scrapers.epoch_of(&RingName::new(ring).unwrap()));
        assert_eq!((epochs(&scrapers), scrapers.epoch()), ([1, 3], 3));
        assert_eq!(scrapers.ring(&id("", "").ring).unwrap().hash_ring().members().collect::<Vec<_>>(), ["a"]);
        scrapers.set(id("", "a"), None);
        assert_eq!((epochs(&scrapers), scrapers.iter().count()), ([4, 3], 2));
        scrapers.remove_ring(&id("east", "").ring);
        scrapers.remove_ring(&RingName::default());
        assert_eq!((epochs(&scrapers), scrapers.epoch(), scrapers.has_named_rings()), ([4, 0], 5, false));
    }
}
