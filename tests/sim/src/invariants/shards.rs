//! The wanted number of shards is reached, and retired shards are removed.

use std::time::Duration;

use ring::{ShardCount, Stage};

use crate::Event;
use crate::plan::SHARDS;
use crate::simulation::Shared;

/// How long it may take to move most slots, and to ship the last window.
const LIMIT: Duration = Duration::from_secs(300);

pub(super) async fn check(shared: &Shared) {
    let until = shared.clock.now() + LIMIT;
    loop {
        let state = shared.outsider.client.state();
        let map = state.shard_map.as_ref().expect("a cluster that was written to has a map");
        let ShardCount::Fixed(wanted) = map.scaling.wanted else { return };
        let serving = map.shards_in(Stage::Serving).count();
        if !map.scaling.is_balancing && serving == wanted as usize && map.data_shards().count() == serving {
            let last = map.data_shards().map(|shard| shard.0).fold(map.scaling.last_removed, u32::max);
            shared.world.coverage.add(Event::ShardAdded, (last - SHARDS).into());
            return shared.world.coverage.add(Event::ShardRemoved, (last - wanted).into());
        }
        if shared.clock.now() > until {
            return shared.violated(format!("there are not {wanted} shards: {:?}, {:?}", map.shards, map.scaling));
        }
        shared.clock.sleep(Duration::from_millis(500)).await;
    }
}
