//! Every slot move is completed, and each slot belongs to one shard.

use std::time::Duration;

use proto::entry::{Outcome, Record};
use ring::ShardMap;

use crate::oracle::SERIES;
use crate::plan::TARGETS;
use crate::simulation::Shared;
use crate::{Event, FakeTarget, Oracle};

/// How long moves may take in a healthy cluster.
const LIMIT: Duration = Duration::from_secs(20);

pub(super) async fn check(shared: &Shared) {
    let until = shared.clock.now() + LIMIT;
    loop {
        let state = shared.outsider.client.state();
        let map = state.shard_map.as_ref().expect("a cluster that was written to has a map");
        if map.moves.is_empty() && map.resizing.is_none() {
            shared.world.coverage.add(Event::SlotMoved, map.moved.len() as u64);
            shared.world.coverage.add(Event::TenantResized, map.tenants.len() as u64);
            are_fenced(shared, map).await;
            return are_of_one_shard(shared, map).await;
        }
        if shared.clock.now() > until {
            return shared.violated(format!("slots are still moving: {:?}, {:?}", map.moves, map.resizing));
        }
        shared.clock.sleep(Duration::from_millis(100)).await;
    }
}

/// A shard refuses scrapes of a slot that it gave away, even from a client with an old map.
async fn are_of_one_shard(shared: &Shared, map: &ShardMap) {
    for number in 0..TARGETS {
        let target = FakeTarget::new(number, SERIES);
        let Some((last, _)) = map.moved.get(&target.slot()) else { continue };
        let tick = shared.clock.wall_ms();
        let values: Vec<f64> = (0..SERIES).map(|series| Oracle::value((number, series, tick))).collect();
        let record = target.scrape(tick, &values);
        for node in map.replicas(last.from) {
            let taken = shared.outsider.append_to(*node, last.from, &record).await;
            if let Some(answer) = taken.filter(|answer| answer.outcome() != Outcome::Moved) {
                let outcome = answer.outcome();
                shared.violated(format!(
                    "shard {} answered {outcome:?} for target {number}, whose slot it gave away",
                    last.from
                ));
            }
        }
    }
}

/// No shard accepts a record of a resized tenant from a client that still assumes all slots.
async fn are_fenced(shared: &Shared, map: &ShardMap) {
    let target = FakeTarget::new(0, 1);
    let shard = map.shard_of(target.slot());
    for tenant in map.tenants.keys() {
        let record = Record { tenant: tenant.to_string(), ..target.scrape(shared.clock.wall_ms(), &[0.0]) };
        for node in map.replicas(shard) {
            let answer = shared.outsider.append_to(*node, shard, &record).await;
            if answer.is_some_and(|answer| crate::is_stored(&answer)) {
                shared
                    .violated(format!("shard {shard} stored a record of tenant {tenant} that was routed by old slots"));
            }
        }
    }
}
