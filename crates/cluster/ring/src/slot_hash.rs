//! The hashes that spread targets and series over slots and parts.

use model::{BUCKET_LABEL, Labels, METRIC_NAME, SLOT_COUNT, Slot, TargetId, TenantId};
use simd::xxhash::xxh3_64;

/// The slot of one part of a target, if its site and its tenant have all slots: see [`Routing::slot`](crate::Routing::slot).
pub fn slot_of_target(target: TargetId, part: u32) -> Slot {
    let mut bytes = [0; 20];
    bytes[..16].copy_from_slice(&target.0.to_le_bytes());
    bytes[16..].copy_from_slice(&part.to_le_bytes());
    slot_of_key(xxh3_64(&bytes))
}

/// The slot of a pushed series while nothing is placed by site: see [`SeriesKeys`](crate::SeriesKeys).
pub fn slot_of_series(tenant: &TenantId, labels: &Labels) -> Slot {
    slot_of_pairs(tenant, labels.iter().filter(|(name, _)| *name != METRIC_NAME), &mut Vec::new())
}

/// The slot for some labels of a series. `key` is a buffer that is reused.
pub(crate) fn slot_of_pairs<'a>(
    tenant: &TenantId,
    pairs: impl Iterator<Item = (&'a str, &'a str)>,
    key: &mut Vec<u8>,
) -> Slot {
    key.clear();
    key.extend_from_slice(tenant.as_str().as_bytes());
    for (name, value) in pairs {
        // 0xff is not valid UTF-8, so it separates ("a", "bc") from ("ab", "c").
        for text in [name, value] {
            key.extend_from_slice(text.as_bytes());
            key.push(0xff);
        }
    }
    slot_of_key(xxh3_64(key))
}

/// The part of its target that a series belongs to, when the target has `parts` parts, a power of two.
///
/// Ignores the label `le` and the suffixes that distinguish the series of a classic histogram, so that a histogram stays in one
/// part.
pub fn part_of(labels: &Labels, parts: u32) -> u32 {
    debug_assert!(parts.is_power_of_two());
    if parts == 1 {
        return 0;
    }
    let name = labels.metric();
    let family = ["_bucket", "_count", "_sum"].iter().find_map(|suffix| name.strip_suffix(suffix)).unwrap_or(name);
    let mut of_family = labels.without(&[BUCKET_LABEL]);
    if family != name {
        of_family = Labels::from_pairs(of_family.iter().chain([(METRIC_NAME, family)]));
    }
    of_family.series_hash().0 as u32 & (parts - 1)
}

fn slot_of_key(key: u64) -> Slot {
    Slot((key % u64::from(SLOT_COUNT)) as u16)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_never_change_between_versions() {
        assert_eq!([0, 1].map(|part| slot_of_target(TargetId(7), part)), [Slot(1465), Slot(494)]);
        let tenant = TenantId::default();
        let up = Labels::from_pairs([(METRIC_NAME, "up"), ("job", "x")]);
        let other = Labels::from_pairs([(METRIC_NAME, "other"), ("job", "x")]);
        assert_eq!(slot_of_series(&tenant, &up), Slot(1070));
        assert_eq!(slot_of_series(&tenant, &up), slot_of_series(&tenant, &other));
        assert_ne!(slot_of_series(&tenant, &up), slot_of_series(&TenantId::new("b").unwrap(), &up));
    }

    #[test]
    fn more_parts_only_split_and_histograms_stay_together() {
        let mut counts = [0; 8];
        for number in 0..1000 {
            let handler = number.to_string();
            let series = |name: &str, le: &str| {
                Labels::from_pairs([(METRIC_NAME, name), ("handler", &handler), (BUCKET_LABEL, le)])
            };
            let bucket = series("latency_bucket", "0.5");
            let [four, eight] = [4, 8].map(|parts| part_of(&bucket, parts));
            assert!([four, four + 4].contains(&eight));
            assert_eq!(part_of(&series("latency_bucket", "+Inf"), 8), eight);
            assert_eq!(part_of(&series("latency_count", ""), 8), eight);
            assert_eq!(part_of(&bucket, 1), 0);
            counts[eight as usize] += 1;
        }
        assert!(counts.iter().all(|count| (80..170).contains(count)), "{counts:?}");
    }
}
