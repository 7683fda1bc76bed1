//! The rooms that a shard may keep whether or not a round ends: the lower of its old and its new ones.

use std::collections::BTreeMap;

use proto::quota::{Room, Rooms};

/// The rooms that a shard holds, with none above the one that it will be granted. `None` if they are so already.
pub(super) fn lowered(held: &Rooms, granted: &Rooms) -> Option<Rooms> {
    if held.limits != granted.limits {
        // The limits may be changed back.
        return (held.limits != 0).then(|| Rooms { limits: 0, ..held.clone() });
    }
    let mut kept = held.clone();
    let totals = kept.total.iter_mut().zip(&granted.total);
    for (room, new) in totals.chain(kept.selectors.iter_mut().zip(&granted.selectors)) {
        room.left = room.left.min(new.left);
    }
    if let Some((old_default, new_default)) = held.per_metric.zip(granted.per_metric) {
        kept.per_metric = Some(old_default.min(new_default));
        kept.metrics = lowered_metrics(&held.metrics, old_default, &granted.metrics, new_default);
    }
    (kept != *held).then_some(kept)
}

/// A metric that is not listed has the default.
fn lowered_metrics(held: &[Room], old_default: u64, granted: &[Room], new_default: u64) -> Vec<Room> {
    let new: BTreeMap<&str, u64> = granted.iter().map(|room| (&*room.metric, room.left)).collect();
    let mut kept: BTreeMap<&str, Room> = held.iter().map(|room| (&*room.metric, room.clone())).collect();
    for (metric, _) in new.iter().filter(|(_, left)| **left < old_default) {
        kept.entry(metric).or_insert_with(|| Room {
            metric: (*metric).to_owned(),
            left: old_default,
            ..Room::default()
        });
    }
    let lower = |(metric, room): (&str, Room)| {
        let left = room.left.min(new.get(metric).copied().unwrap_or(new_default));
        Room { left, ..room }
    };
    kept.into_iter().map(lower).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rooms(total: u64, per_metric: u64, metrics: &[(&str, u64)]) -> Rooms {
        let room = |metric: &str, left| Room { metric: metric.to_owned(), left, ..Room::default() };
        let metrics = metrics.iter().map(|(metric, left)| room(metric, *left)).collect();
        Rooms { limits: 7, total: Some(room("", total)), per_metric: Some(per_metric), metrics, ..Rooms::default() }
    }

    #[test]
    fn no_room_stays_above_the_old_or_the_new_one() {
        let held = rooms(10, 5, &[("a", 9), ("b", 1), ("c", 8)]);
        let granted = rooms(20, 5, &[("a", 2), ("b", 7), ("d", 3), ("e", 6)]);
        assert_eq!(lowered(&held, &granted), Some(rooms(10, 5, &[("a", 2), ("b", 1), ("c", 5), ("d", 3)])));
        assert_eq!(lowered(&rooms(10, 5, &[]), &rooms(4, 5, &[])), Some(rooms(4, 5, &[])));
    }

    #[test]
    fn a_shard_that_only_gains_takes_no_step() {
        assert_eq!(lowered(&rooms(10, 5, &[("a", 1)]), &rooms(20, 5, &[("a", 2), ("b", 6)])), None);
        assert_eq!(lowered(&Rooms::default(), &rooms(20, 5, &[])), None);
    }

    #[test]
    fn the_rooms_of_other_limits_are_given_up() {
        let held = Rooms { limits: 6, ..rooms(1, 1, &[]) };
        assert_eq!(lowered(&held, &rooms(20, 5, &[])).unwrap().limits, 0);
    }
}
