//! Which ruler sends the alerts of a tick that was evaluated twice.

use std::time::Duration;

use crate::storage::CopyOf;
use crate::{INTERVAL, World};

const RULE: &str = "{alert: Always, expr: vector(1)}";

#[tokio::test(start_paused = true)]
async fn a_ruler_is_silent_only_while_another_one_stores_its_ticks() {
    let world = World::new();
    world.storage.set_copies(Some(CopyOf::OtherRuler));
    let _running = world.start(RULE, Duration::ZERO);
    world.sleep(5).await;
    assert_eq!(world.alertmanager.take().len(), 1, "a new ruler sends its alerts once in any case");

    world.storage.set_copies(Some(CopyOf::SameRuler));
    world.clock.sleep(INTERVAL).await;
    assert_eq!(world.alertmanager.take().len(), 1, "what was due meanwhile is sent with the next tick");
}
