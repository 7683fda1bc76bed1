//! What a hand-over leaves behind in the saved state.

use std::collections::BTreeMap;
use std::time::Duration;

use shared_state::{Key, Listing, SharedState, Space};
use stdx::CpuPool;

use crate::site::{Link, Site};
use crate::{Running, World};

const RULES: &str = "{alert: Busy, expr: up, for: 1h}";

#[tokio::test(start_paused = true)]
async fn old_alerts_of_the_rest_do_not_replace_those_that_their_sites_have_saved() {
    let world = World::new();
    world.cluster.set_feature_level(cluster_state::WHOLE_GROUPS - 1);
    let state = SharedState::new(world.meta.clone(), &world.bucket, CpuPool::inline(), world.clock.clone());
    let sites = ["a", "b", "c", "d", "e", "f", "g", "h"].map(|name| Site::start(&world, name, Link::Up));
    let start = |name| (name, world.start_named(name, RULES, Duration::from_secs(3600)));
    let mut rulers = Vec::from(["first", "second"].map(start));
    world.sleep(3).await;
    let mut listing = Listing::default();
    state.list(Space::Alerts, None, &mut listing).await.unwrap();
    // The key of a site is that of the rest, with a suffix.
    let (key, _) = listing.versions.pop_first().unwrap();
    let old = state.get(&key).await.unwrap().unwrap().value;
    let key_of_rest = Key { name: key.name.split('-').next().unwrap().to_owned(), ..key };
    world.sleep(20).await;
    let before = starts(&rulers);
    assert_eq!(before.len(), sites.len());

    // The owner of the rest restarts, and then the other ruler, before that one has saved its sites again.
    for _ in 0..3 {
        let (name, ruler) = rulers.remove(0);
        ruler.kill().await;
        state.put(&key_of_rest, Some(old.clone())).await.unwrap();
        rulers.push(start(name));
        world.clock.sleep(Duration::from_secs(45)).await;
    }
    assert_eq!(starts(&rulers), before);
}

/// When the alert of each site began.
fn starts(rulers: &[(&str, Running)]) -> BTreeMap<String, i64> {
    let alerts = rulers.iter().flat_map(|(_, ruler)| ruler.groups()).flat_map(|mut it| it.rules.remove(0).alerts);
    alerts.map(|alert| (alert.labels.value("cluster").to_owned(), alert.active_at_ms)).collect()
}
