//! Divides what is left of a tenant's series limits among its shards.

use std::collections::BTreeMap;

use proto::quota::{CollectReply, Count, Growth, Room, Rooms};
use tenant_settings::{GROWTH_CLAUSE, SelectorKey, Settings};

/// The selectors that have a limit, in the order in which they are counted.
pub(super) fn limited_selectors(settings: &Settings) -> impl Iterator<Item = (&SelectorKey, u64)> {
    let all = settings.max_global_series_per_selector.iter();
    all.map(|(selector, limit)| (selector, *limit)).filter(|(_, limit)| *limit > 0)
}

/// The rooms of each shard, given what it has counted. `common` has the fields that are the same for all.
pub(super) fn rooms(settings: &Settings, counted: &[CollectReply], common: &Rooms) -> Vec<Rooms> {
    let mut all = vec![common.clone(); counted.len()];
    if let limit @ 1.. = settings.max_global_series_per_user {
        let counts: Vec<_> = counted.iter().map(|reply| reply.total.as_ref()).collect();
        let rooms = divide(limit, &counts, "max_global_series_per_user");
        all.iter_mut().zip(rooms).for_each(|(all, room)| all.total = Some(room));
    }
    for (at, (selector, limit)) in limited_selectors(settings).enumerate() {
        let counts: Vec<_> = counted.iter().map(|reply| reply.selectors.get(at)).collect();
        let rooms = divide(limit, &counts, &format!("max_global_series_per_selector for {}", selector.text));
        let matchers: Vec<_> = selector.parsed.0.iter().map(head::matcher_to_proto).collect();
        all.iter_mut()
            .zip(rooms)
            .for_each(|(all, room)| all.selectors.push(Room { matchers: matchers.clone(), ..room }));
    }
    if let limit @ 1.. = settings.max_global_series_per_metric {
        let mut metrics: BTreeMap<&str, Vec<Option<&Count>>> = BTreeMap::new();
        for (at, reply) in counted.iter().enumerate() {
            for count in &reply.metrics {
                metrics.entry(&count.metric).or_insert_with(|| vec![None; counted.len()])[at] = Some(count);
            }
        }
        // Metrics that have used at most half of the limit share the other half equally, and need not be listed.
        all.iter_mut().for_each(|all| all.per_metric = Some(limit / 2 / counted.len() as u64));
        for (metric, counts) in metrics {
            let each = || counts.iter().flatten();
            if each().map(|count| count.active).sum::<u64>() > limit / 2 || each().any(|count| asked(count) > 0) {
                let rooms = divide(limit, &counts, &format!("max_global_series_per_metric for {metric}"));
                all.iter_mut()
                    .zip(rooms)
                    .for_each(|(all, room)| all.metrics.push(Room { metric: metric.to_owned(), ..room }));
            }
        }
    }
    all
}

fn asked(count: &Count) -> u64 {
    count.wanted.saturating_add(count.reserved)
}

/// Divides one limit. Shards that ask get equal parts of what is left, up to what they ask, and all share the rest.
fn divide(limit: u64, counts: &[Option<&Count>], name: &str) -> Vec<Room> {
    let active: u64 = counts.iter().flatten().map(|count| count.active).sum();
    let mut free = limit.saturating_sub(active);
    let mut rooms = vec![Room::default(); counts.len()];
    if free == 0 {
        let growth = largest_growth(counts.iter().flatten().filter_map(|count| count.growth.as_ref()));
        let cause = growth.map_or_else(String::new, |Growth { metric, label, series }| {
            let label = if label.is_empty() { label } else { format!(", which differ mostly in the label {label}") };
            format!("{GROWTH_CLAUSE}{metric} grew most, by {series} series{label}")
        });
        let refusal = format!("the tenant's limit {name} is {limit}, and {active} series are active{cause}");
        return vec![Room { refusal, ..Room::default() }; counts.len()];
    }
    let mut asking: Vec<(usize, &Count)> = (0..).zip(counts).filter_map(|(at, count)| Some((at, (*count)?))).collect();
    asking.retain(|(_, count)| asked(count) > 0);
    // Of equal ones, those with pushed series are first: these come again at once.
    asking.sort_by_key(|(_, count)| (asked(count).min(free), count.wanted == 0));
    for (rank, (at, count)) in asking.iter().enumerate() {
        let left = asked(count).min(free.div_ceil((asking.len() - rank) as u64));
        rooms[*at] = Room { left, reserved: count.reserved.min(left), ..Room::default() };
        free -= left;
    }
    for (at, room) in rooms.iter_mut().enumerate() {
        let share = free / (counts.len() - at) as u64;
        room.left += share;
        room.low = share / 2;
        free -= share;
    }
    rooms
}

/// The metric that has grown most over several shards, with its label from the shard where it has grown most.
fn largest_growth<'a>(all: impl Iterator<Item = &'a Growth>) -> Option<Growth> {
    let mut by_metric: BTreeMap<&str, (u64, &Growth)> = BTreeMap::new();
    for growth in all {
        let (sum, largest) = by_metric.entry(&growth.metric).or_insert((0, growth));
        *sum += growth.series;
        if growth.series > largest.series {
            *largest = growth;
        }
    }
    by_metric.into_values().max_by_key(|(sum, _)| *sum).map(|(series, largest)| Growth { series, ..largest.clone() })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn exactly_the_rest_is_divided_and_first_among_those_that_ask(
            limit in 1..2000u64,
            shards in prop::collection::vec((0..200u64, prop_oneof![Just(0), 0..500u64], prop_oneof![Just(0), 0..500u64]), 1..20),
        ) {
            let counts: Vec<Count> =
                shards.into_iter().map(|(active, wanted, reserved)| Count { active, wanted, reserved, ..Count::default() }).collect();
            let rooms = divide(limit, &counts.iter().map(Some).collect::<Vec<_>>(), "x");
            let free = limit.saturating_sub(counts.iter().map(|count| count.active).sum());
            prop_assert_eq!(rooms.iter().map(|room| room.left).sum::<u64>(), free);
            prop_assert!(rooms.iter().all(|room| room.refusal.is_empty() == (free > 0)));
            let met: u64 = rooms.iter().zip(&counts).map(|(room, count)| room.left.min(asked(count))).sum();
            prop_assert_eq!(met, free.min(counts.iter().map(asked).sum()));
        }
    }
}
