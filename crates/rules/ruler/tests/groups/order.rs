//! What a rule sees of the other rules of its group.

use std::time::Duration;

use crate::{START, World};

#[tokio::test(start_paused = true)]
async fn a_rule_sees_this_tick_of_earlier_rules_and_the_previous_tick_of_later_ones() {
    let world = World::new();
    // `first` has no results for two minutes.
    let rules = format!(
        "{{record: first, expr: 'vector(time()) > {}'}}, {{record: second, expr: first}}, \
         {{record: age, expr: second - last}}, {{record: last, expr: vector(time())}}",
        START + 120
    );
    let running = world.start(&rules, Duration::ZERO);
    world.sleep(3).await;
    assert_eq!(world.at_ticks(&running, "age", 5).await, [None, Some(15.0), Some(15.0), Some(15.0), Some(15.0)]);
}
