//! The scrapers of all rings, as a whole and as changes.

use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use model::RingName;
use proto::meta;

use super::{WireError, ring_from_proto};
use crate::scrapers::{Ring, ScraperMember, Scrapers};

pub fn scrapers_to_proto(scrapers: &Scrapers) -> meta::Scrapers {
    let members = scrapers
        .rings()
        .flat_map(|(ring, it)| it.members.iter().map(move |(name, member)| member_to_proto(ring, name, member)));
    // Binaries without rings must not receive them.
    let rings = scrapers.rings().filter(|_| scrapers.has_named_rings());
    let rings = rings.map(|(name, ring)| meta::Ring { name: name.as_str().to_owned(), epoch: ring.epoch });
    meta::Scrapers { epoch: scrapers.epoch(), scrapers: members.collect(), rings: rings.collect() }
}

pub fn scrapers_from_proto(message: meta::Scrapers) -> Result<Scrapers, WireError> {
    let meta::Scrapers { epoch, scrapers, mut rings } = message;
    if rings.is_empty() {
        rings.push(meta::Ring { name: String::new(), epoch });
    }
    changed_scrapers(&Scrapers::default(), meta::ScraperChanges { epoch, rings, scrapers, ..Default::default() })
}

/// The changes that lead from `old` to `new`. If one was made from the other, the time depends only on their number.
pub fn scraper_changes(old: &Scrapers, new: &Scrapers) -> meta::ScraperChanges {
    let mut changes = meta::ScraperChanges { epoch: new.epoch(), ..Default::default() };
    let none = OrdMap::new();
    for changed in old.by_name().diff(new.by_name()) {
        let (name, before, ring) = match changed {
            DiffItem::Add(name, ring) => (name, &none, ring),
            DiffItem::Update { old: (_, before), new: (name, ring) } => (name, &before.members, ring),
            DiffItem::Remove(name, _) => {
                changes.removed_rings.push(name.as_str().to_owned());
                continue;
            }
        };
        changes.rings.push(meta::Ring { name: name.as_str().to_owned(), epoch: ring.epoch });
        for changed in before.diff(&ring.members) {
            match changed {
                DiffItem::Add(scraper, member) | DiffItem::Update { new: (scraper, member), .. } => {
                    changes.scrapers.push(member_to_proto(name, scraper, member));
                }
                DiffItem::Remove(scraper, member) => changes.removed.push(member_to_proto(name, scraper, member)),
            }
        }
    }
    changes
}

/// The scrapers after some changes.
pub fn changed_scrapers(old: &Scrapers, changes: meta::ScraperChanges) -> Result<Scrapers, WireError> {
    let mut rings = old.by_name().clone();
    for name in &changes.removed_rings {
        rings.remove(&ring_from_proto(name)?);
    }
    for ring in &changes.rings {
        ring_in(&mut rings, &ring.name)?.epoch = ring.epoch;
    }
    for scraper in &changes.removed {
        ring_in(&mut rings, &scraper.ring)?.members.remove(&scraper.name);
    }
    for scraper in changes.scrapers {
        let meta::Scraper { name, incarnation, address, leaving, ring, released_tokens, longest_extension_ms } =
            scraper;
        let released = released_tokens.into_iter().collect();
        let member = ScraperMember { incarnation, address, is_leaving: leaving, released, longest_extension_ms };
        ring_in(&mut rings, &ring)?.members.insert(name, member);
    }
    Ok(Scrapers::from_rings(changes.epoch, rings))
}

fn ring_in<'a>(rings: &'a mut OrdMap<RingName, Ring>, name: &str) -> Result<&'a mut Ring, WireError> {
    Ok(rings.entry(ring_from_proto(name)?).or_default())
}

fn member_to_proto(ring: &RingName, name: &str, member: &ScraperMember) -> meta::Scraper {
    meta::Scraper {
        name: name.to_owned(),
        incarnation: member.incarnation,
        address: member.address.clone(),
        leaving: member.is_leaving,
        released_tokens: member.released.iter().copied().collect(),
        ring: ring.as_str().to_owned(),
        longest_extension_ms: member.longest_extension_ms,
    }
}

#[cfg(test)]
mod tests {
    use stdx::Rng;

    use super::*;
    use crate::ScraperId;

    fn set(scrapers: &mut Scrapers, ring: &str, number: u64, incarnation: Option<u64>) {
        let id = ScraperId { ring: RingName::new(ring).unwrap(), name: format!("scraper-{number}") };
        let member = |incarnation| ScraperMember {
            incarnation,
            address: format!("10.0.0.{number}"),
            is_leaving: false,
            released: [].into(),
            longest_extension_ms: number as u32,
        };
        scrapers.set(id, incarnation.map(member));
    }

    #[test]
    fn changes_lead_to_the_new_scrapers() {
        let rng = Rng::from_seed(1);
        let mut sent = Scrapers::default();
        let mut received = Scrapers::default();
        for _ in 0..500 {
            let old = sent.clone();
            for _ in 0..rng.below(20) {
                let ring = ["", "east", "west"][rng.below(3) as usize];
                match rng.below(300) {
                    0 => sent.remove_ring(&RingName::new(ring).unwrap()),
                    dice => set(&mut sent, ring, rng.below(200), (dice % 3 > 0).then_some(dice)),
                }
            }
            received = changed_scrapers(&received, scraper_changes(&old, &sent)).unwrap();
            let whole = scrapers_to_proto(&sent);
            assert_eq!(scrapers_to_proto(&received), whole);
            assert_eq!(scrapers_to_proto(&scrapers_from_proto(whole.clone()).unwrap()), whole);
        }
    }

    #[test]
    fn the_restart_of_one_of_many_scrapers_is_one_change() {
        let mut old = Scrapers::default();
        (0..2_000).for_each(|number| set(&mut old, ["", "east"][number as usize % 2], number, Some(1)));
        let mut new = old.clone();
        set(&mut new, "east", 7, Some(2));
        let changes = scraper_changes(&old, &new);
        assert_eq!([changes.rings.len(), changes.scrapers.len(), changes.removed.len()], [1, 1, 0]);
    }
}
