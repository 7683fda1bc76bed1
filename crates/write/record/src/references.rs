//! Pushed series that a record names without their labels: docs/adr/0026-pushes.md.

use std::collections::BTreeSet;

use model::{LabelsRef, Slot};
use proto::entry;
use ring::SiteId;
use simd::xxhash::{xxh3_64, xxh3_128};

use crate::decode::{Malformed, times};
use crate::definition::encode_series;
use crate::routing::decode_slot;

/// From this feature level on, pushed samples may name their series by references, and may come with their claim.
pub const REFERENCES: u32 = 8;

/// A 96-bit hash of a label set. Comparing the labels themselves would cost several cache misses for each. Among ten million series
/// of one tenant and shard, the probability of a collision is below 10^-15.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fingerprint([u8; 12]);

impl Fingerprint {
    /// That of a series.
    #[inline]
    pub fn of(labels: LabelsRef<'_>) -> Self {
        let [bytes @ .., _, _, _, _] = xxh3_128(labels.canonical_bytes()).to_le_bytes();
        Self(bytes)
    }

    /// 64 of its bits.
    #[inline]
    pub fn hash(self) -> u64 {
        let [bytes @ .., _, _, _, _] = self.0;
        u64::from_le_bytes(bytes)
    }

    /// The checksum of the fingerprints of a record's series without labels.
    pub fn checksum(all: impl IntoIterator<Item = Self>) -> u64 {
        xxh3_64(all.into_iter().map(|it| it.0).collect::<Vec<_>>().as_flattened())
    }
}

/// The references of a record in the log.
#[derive(Clone, Debug, Default)]
pub struct References {
    /// The places of the series without labels, in their order.
    pub places: Vec<u32>,
    /// The [`Fingerprint::checksum`] of those series.
    pub checksum: u64,
    /// The sites of all series.
    pub sites: Vec<SiteId>,
    /// The slots of all series.
    pub slots: Vec<Slot>,
}

/// Names series by their fingerprints.
pub fn refer_to(series: &[LabelsRef<'_>]) -> entry::References {
    let fingerprints: Vec<[u8; 12]> = series.iter().map(|labels| Fingerprint::of(*labels).0).collect();
    entry::References {
        series_count: series.len() as u32,
        fingerprints: fingerprints.into_flattened().into(),
        ..entry::References::default()
    }
}

/// Adds the sites and the slots of the series, by which a shard tells whether it owns them.
pub fn add_owners(references: &mut entry::References, sites: &BTreeSet<SiteId>, slots: &BTreeSet<Slot>) {
    let mut last = 0;
    references.sites = sites.iter().map(|site| site.0).collect();
    references.slots = slots.iter().map(|slot| (slot.0 - std::mem::replace(&mut last, slot.0)).into()).collect();
}

/// The slots of the series.
///
/// # Errors
/// If one does not exist.
pub fn referenced_slots(references: &entry::References) -> Result<Vec<Slot>, Malformed> {
    let mut last = 0u32;
    let next = |gap: &u32| {
        last = last.saturating_add(*gap);
        decode_slot(last).ok_or_else(|| Malformed::new(format!("there is no slot {last}")))
    };
    references.slots.iter().map(next).collect()
}

/// Adds the labels of the series at some positions to a record with references. Other positions are ignored.
pub fn add_labels<'a>(
    samples: &mut entry::Samples,
    positions: impl IntoIterator<Item = u32>,
    labels_at: impl Fn(u32) -> LabelsRef<'a>,
) {
    let Some(references) = &mut samples.references else { return };
    let before = references.labeled.len();
    references.labeled.extend(positions.into_iter().filter(|at| *at < references.series_count));
    references.labeled.sort_unstable();
    references.labeled.dedup();
    if references.labeled.len() > before {
        samples.series = Some(encode_series(&references.labeled.iter().map(|at| labels_at(*at)).collect::<Vec<_>>()));
    }
}

/// Why the fingerprints of a record can't be replaced.
#[derive(Debug)]
pub enum Unresolved {
    /// The shard has no series with the fingerprints at these positions.
    Unknown(Vec<u32>),
    /// The references are invalid.
    Malformed(Malformed),
}

/// Replaces the fingerprints of a record by places. `find` returns the place of each fingerprint.
///
/// # Errors
/// If the record has to be sent again, or is invalid. It is unchanged then.
pub fn resolve(
    references: &mut entry::References,
    find: impl FnOnce(&[Fingerprint]) -> Vec<Option<u32>>,
) -> Result<(), Unresolved> {
    let (all, rest) = references.fingerprints.as_chunks();
    if all.len() != references.series_count as usize || !rest.is_empty() {
        let (bytes, count) = (references.fingerprints.len(), references.series_count);
        return Err(Unresolved::Malformed(Malformed::new(format!("{bytes} bytes of fingerprints for {count} series"))));
    }
    check(references).map_err(Unresolved::Malformed)?;
    let mut labeled = references.labeled.iter().peekable();
    let unlabeled = (0u32..).zip(all).filter(|(at, _)| labeled.next_if_eq(&at).is_none());
    let (positions, fingerprints): (Vec<u32>, Vec<Fingerprint>) =
        unlabeled.map(|(at, it)| (at, Fingerprint(*it))).unzip();
    let found = find(&fingerprints);
    let Some(places) = found.iter().map(|place| place.map(i64::from)).collect::<Option<Vec<i64>>>() else {
        let unknown = positions.into_iter().zip(found).filter(|(_, place)| place.is_none());
        return Err(Unresolved::Unknown(unknown.map(|(at, _)| at).collect()));
    };
    let mut column = Vec::new();
    chunk::times::encode(&places, &mut column);
    references.places = column.into();
    references.checksum = Fingerprint::checksum(fingerprints);
    references.fingerprints.clear();
    Ok(())
}

/// Decodes the references of a record in the log.
///
/// # Errors
/// If they are invalid.
pub fn decode_references(references: &entry::References) -> Result<References, Malformed> {
    check(references)?;
    let column = times(&references.places, references.series_count as usize - references.labeled.len())?;
    let place = |number: i64| u32::try_from(number).map_err(|_| Malformed::new(format!("there is no place {number}")));
    Ok(References {
        places: column.into_iter().map(place).collect::<Result<_, _>>()?,
        checksum: references.checksum,
        sites: references.sites.iter().copied().map(SiteId).collect(),
        slots: referenced_slots(references)?,
    })
}

/// The labels of all series of a record, given those that it has. The others are empty.
pub(crate) fn with_unlabeled<'a>(
    references: &entry::References,
    labeled: Vec<LabelsRef<'a>>,
) -> Result<Vec<LabelsRef<'a>>, Malformed> {
    check(references)?;
    if labeled.len() != references.labeled.len() || labeled.iter().any(|labels| labels.is_empty()) {
        return Err(Malformed::new(format!("{} series should have labels", references.labeled.len())));
    }
    let mut all = vec![LabelsRef::EMPTY; references.series_count as usize];
    references.labeled.iter().zip(labeled).for_each(|(at, labels)| all[*at as usize] = labels);
    Ok(all)
}

fn check(entry::References { series_count, labeled, .. }: &entry::References) -> Result<(), Malformed> {
    let are_positions = labeled.is_sorted_by(|a, b| a < b) && labeled.last().is_none_or(|last| last < series_count);
    if *series_count as usize > chunk::MAX_ROWS || !are_positions {
        return Err(Malformed::new(format!("invalid references to {series_count} series")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use model::Labels;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_unknown_series_get_their_labels() {
        let labels = ["a", "b", "c"].map(|name| Labels::from_pairs([("__name__", name)]));
        let series = labels.each_ref().map(Labels::borrowed);
        let known = [(Fingerprint::of(series[0]), 70), (Fingerprint::of(series[2]), 5)];
        let find = |all: &[Fingerprint]| -> Vec<Option<u32>> {
            all.iter().map(|it| known.iter().find(|(other, _)| other == it).map(|(_, place)| *place)).collect()
        };
        let mut samples = entry::Samples { references: Some(refer_to(&series)), ..entry::Samples::default() };
        let Err(Unresolved::Unknown(unknown)) = resolve(samples.references.as_mut().unwrap(), find) else { panic!() };
        assert_eq!(unknown, [1]);
        add_labels(&mut samples, unknown, |at| series[at as usize]);
        let references = samples.references.as_mut().unwrap();
        resolve(references, find).unwrap();
        let logged = decode_references(references).unwrap();
        assert_eq!((logged.places, logged.checksum), (vec![70, 5], Fingerprint::checksum(known.map(|(it, _)| it))));
        assert!(references.fingerprints.is_empty());
        assert_eq!(
            with_unlabeled(references, vec![series[1]]).unwrap(),
            [LabelsRef::EMPTY, series[1], LabelsRef::EMPTY]
        );
    }

    #[test]
    fn fingerprints_never_change_between_versions() {
        let labels = Labels::from_pairs([("a", "b")]);
        assert_eq!(Fingerprint::of(labels.borrowed()).0, xxh3_128(b"\x01\x01ab").to_le_bytes()[..12]);
    }

    proptest! {
        #[test]
        fn arbitrary_references_are_decoded_or_rejected(
            series_count in 0u32..4,
            labeled in prop::collection::vec(0u32..5, 0..4),
            bytes in prop::collection::vec(any::<u8>(), 0..40),
            slots: Vec<u32>,
        ) {
            let bytes = bytes::Bytes::from(bytes);
            let mut references =
                entry::References { series_count, labeled, fingerprints: bytes.clone(), places: bytes, slots, ..Default::default() };
            if let Ok(decoded) = decode_references(&references) {
                prop_assert_eq!(decoded.places.len() + references.labeled.len(), series_count as usize);
            }
            drop(resolve(&mut references, |all| vec![Some(1); all.len()]));
        }
    }
}
