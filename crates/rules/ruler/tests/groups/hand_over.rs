//! What a hand-over leaves behind in the saved state.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::TryStreamExt;
use model::{Matcher, TimeRange};
use ruler::Health;
use series::{Budget, Hints, Queryable, Samples, Select, Series};
use shared_state::{Key, Listing, SharedState, Space};
use stdx::CpuPool;

use crate::site::{Link, Site};
use crate::{INTERVAL, Running, WAIT, World, parse};

const RULES: &str = "{alert: Busy, expr: up, for: 1h}";

#[tokio::test(start_paused = true)]
async fn old_alerts_of_the_rest_do_not_replace_those_that_their_sites_have_saved() {
    let world = World::new();
    let state = SharedState::new(world.meta.clone(), CpuPool::inline(), world.clock.clone());
    // With this many sites, the group has two slices, which can have different owners.
    let sites: Vec<_> = (0..64).map(|number| Site::start(&world, format!("site-{number}").leak(), Link::Up)).collect();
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

#[tokio::test(start_paused = true)]
async fn a_ruler_that_repeats_the_first_tick_of_a_group_records_the_same_progress() {
    let world = World::new();
    let _site = Site::start(&world, "a", Link::Up);
    let start = |name| world.start_named(name, RULES, Duration::from_secs(3600));
    let mut rulers = Vec::from(["first", "second"].map(start));
    world.sleep(1).await;
    // The group is loaded just after a tick, and changes its owner before the next one.
    let new = "{name: new, rules: [{record: copy, expr: up}]}";
    let to_tick_ms = (parse(new)[0].phase().as_millis() as i64 - world.clock.wall_ms()).rem_euclid(15_000);
    world.clock.sleep(Duration::from_millis(to_tick_ms.unsigned_abs() + 500)).await;
    rulers.iter().for_each(|ruler| ruler.load(new));
    let is_owner = |ruler: &Running| ruler.groups().iter().any(|it| it.last_evaluation_ms.is_some());
    let owner = loop {
        world.clock.sleep(Duration::from_millis(100)).await;
        if let Some(owner) = rulers.iter().position(is_owner) {
            break rulers.remove(owner);
        }
    };
    world.clock.sleep(Duration::from_secs(1)).await;
    owner.ruler.drain(Duration::from_secs(5)).await;
    world.clock.sleep(Duration::from_secs(3)).await;

    // A query may return the sample of either ruler.
    let matchers = [Matcher::equal("rule_group", "rules.yml;new"), Matcher::equal("site", "a")].into();
    let select = Select { matchers, range: TimeRange::ALL, hints: Hints::default() };
    let found = world.storage.select(select, &Budget::unlimited()).await.unwrap();
    let Series { labels, chunks } = found.try_concat().await.unwrap().remove(0);
    let first_sample = |chunk| {
        let mut samples = Samples::new();
        Series { labels: labels.clone(), chunks: vec![chunk] }.read(TimeRange::ALL, &mut samples).unwrap();
        (samples.float_times[0], samples.floats[0])
    };
    let firsts: Vec<_> = chunks.into_iter().map(first_sample).collect();
    assert_eq!(firsts, [(firsts[0].0, 3615.0); 2]);
}

#[tokio::test(start_paused = true)]
async fn a_ruler_that_has_just_started_shows_the_alerts_that_it_takes_over() {
    // Without stored progress, the ruler can't tell that the last tick is one to repeat.
    for (max_catch_up, health) in [(Duration::from_secs(3600), Health::Good), (Duration::ZERO, Health::Unknown)] {
        let world = World::new();
        let _site = Site::start(&world, "a", Link::Up);
        let former = world.start_named("first", RULES, max_catch_up);
        world.sleep(1).await;
        let after_evaluation_ms = world.newest_tick(&former) + (2 * INTERVAL + WAIT).as_millis() as i64 + 2_000;
        world.clock.sleep(Duration::from_millis((after_evaluation_ms - world.clock.wall_ms()).unsigned_abs())).await;
        let former = [("first", former)];
        let before = starts(&former);
        assert_eq!(before.len(), 1);
        let next = [("second", world.start_named("second", RULES, max_catch_up))];
        former[0].1.ruler.drain(Duration::from_secs(2)).await;
        world.clock.sleep(Duration::from_secs(1)).await;
        assert_eq!(starts(&next), before);
        assert_eq!(next[0].1.groups()[0].rules[0].health, health);
    }
}

/// When the alert of each site began.
fn starts(rulers: &[(&str, Running)]) -> BTreeMap<String, i64> {
    let alerts = rulers.iter().flat_map(|(_, ruler)| ruler.groups()).flat_map(|mut it| it.rules.remove(0).alerts);
    alerts.map(|alert| (alert.labels.value("cluster").to_owned(), alert.active_at_ms)).collect()
}

#[tokio::test(start_paused = true)]
async fn an_alert_whose_ruler_is_killed_as_it_sends_the_end_stays_resolved_while_its_site_is_late() {
    const PHASE: &str = "{alert: Phase, expr: age < 200}, {record: copy, expr: age}";
    // The first alert ends at the present, and the second one in the replay.
    for link in [Link::Up, Link::Behind(30)] {
        let world = World::new();
        let site = Site::start(&world, "a", Link::Up);
        let ruler = world.start(PHASE, Duration::from_secs(3600));
        world.sleep(1).await;
        site.set_link(link);
        world.sleep(2).await;
        assert_eq!(world.alertmanager.take_starts(), ["Phase"]);
        // The group saves its alerts only when all results of the tick are stored.
        world.storage.set_write_time(Duration::from_secs(1));
        while !world.alertmanager.firing().is_empty() {
            world.clock.sleep(Duration::from_millis(1)).await;
        }
        ruler.kill().await;
        site.set_link(Link::Cut);
        // So the next ruler can't learn of the end from Alertmanager.
        world.alertmanager.restart();
        world.clock.sleep(2 * INTERVAL).await;
        let _ruler = world.start(PHASE, Duration::from_secs(3600));
        world.sleep(5).await;
        assert_eq!(world.alertmanager.take_starts(), [""; 0]);
    }
}
