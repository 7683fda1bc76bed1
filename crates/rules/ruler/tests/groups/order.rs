//! What a rule sees of the other rules of its group.

use std::time::Duration;

use crate::storage::UNREADABLE;
use crate::{START, WAIT, World};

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
    world.clock.sleep(WAIT).await;
    assert_eq!(world.at_ticks(&running, "age", 5).await, [None, Some(15.0), Some(15.0), Some(15.0), Some(15.0)]);
}

#[tokio::test(start_paused = true)]
async fn a_rule_that_cannot_read_storage_holds_up_only_the_rules_that_depend_on_it() {
    let world = World::new();
    let rules = format!(
        "{{record: monthly, expr: 'rate({UNREADABLE}[30d])'}}, {{record: fresh, expr: vector(1)}}, \
         {{record: of_fresh, expr: fresh}}, {{record: of_monthly, expr: monthly or vector(1)}}, \
         {{record: of_both, expr: of_monthly or of_fresh}}"
    );
    let running = world.start(&rules, Duration::ZERO);
    world.sleep(3).await;
    assert_eq!(world.at_ticks(&running, "of_fresh", 3).await, [Some(1.0); 3]);
    assert_eq!(world.at_ticks(&running, "of_monthly or of_both", 3).await, [None; 3]);
}
