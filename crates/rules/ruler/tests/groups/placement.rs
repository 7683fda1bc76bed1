//! A result is stored with the site that it names, so that a query about a site needs no other shards.

use std::time::Duration;

use crate::site::{Site, start_sender};
use crate::{Running, World};

const HOUR: Duration = Duration::from_secs(3600);
/// Divided and undivided rules, and a rule that sets the label itself.
const GROUPS: &str = "{name: a, rules: [{record: targets, expr: 'count by (cluster) (up)'}, {alert: Up, expr: up}]}, \
    {name: b, rules: [{record: probes, expr: 'count by (cluster) (probe > 0)'}, {alert: Probe, expr: 'probe > 0'}]}, \
    {name: c, rules: [{record: share, expr: 'sum by (cluster) (up) / scalar(sum(up))'}, {record: total, expr: sum(up)}]}, \
    {name: d, rules: [{alert: Fixed, expr: vector(1), labels: {cluster: west}}]}";

fn start(world: &World, groups: &str, max_catch_up: Duration) -> Running {
    let ruler = world.start("", max_catch_up);
    ruler.load(groups);
    ruler
}

#[tokio::test(start_paused = true)]
async fn no_series_of_a_site_is_stored_with_another_site_or_with_none() {
    for label in ["cluster", "site"] {
        let world = World { site_label: label, ..World::new() };
        world.storage.check_placement(label);
        let of_label = |metric| format!("label_replace({metric}, `{label}`, `$1`, `cluster`, `(.*)`)");
        // Sites are listed by their `up`, some ticks after their first results.
        let copy = format!("{{name: e, rules: [{{record: up, expr: '{}'}}]}}", of_label("age"));
        let groups = format!("{}, {copy}", GROUPS.replace("cluster", label));
        let ruler = start(&world, &groups, HOUR);
        world.sleep(1).await;
        for name in ["east", "west"] {
            Site::start_pushing(&world, name);
        }
        // A site without `up` is never listed.
        start_sender(&world, "north", "probe", |_| 1.0);
        world.sleep(3).await;
        ruler.kill().await;
        world.sleep(2).await;
        let ruler = start(&world, &groups, HOUR);
        world.sleep(2).await;
        ruler.load("");
        world.sleep(2).await;

        let placed = world.storage.placed_sites();
        assert!(placed.iter().all(|(stored_with, named)| named.iter().all(|site| site == stored_with)), "{placed:?}");
        let expected: &[&str] = if label == "cluster" { &["east", "north", "west"] } else { &["east", "west"] };
        let sites: Vec<_> = placed.values().flatten().collect();
        assert_eq!(sites, expected, "{label}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_results_of_a_site_have_no_gap_when_it_is_listed() {
    let world = World::new();
    let ruler = start(&world, GROUPS, HOUR);
    world.sleep(1).await;
    Site::start_pushing(&world, "east");
    world.sleep(5).await;
    assert_eq!(ruler.groups().remove(0).sites.unwrap().owned, ["east"]);
    for query in ["count(targets)", "count(ALERTS{alertname='Up'})", "share"] {
        assert_eq!(world.at_ticks(&ruler, query, 18).await, [Some(1.0); 18], "{query}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_series_of_a_site_without_results_end_also_if_another_ruler_has_stored_them() {
    for is_restarted in [false, true] {
        let world = World::new();
        start_sender(&world, "north", "probe", |seconds| 178.0 - seconds);
        // No catch-up ends the series instead.
        let mut ruler = start(&world, GROUPS, Duration::ZERO);
        world.sleep(3).await;
        let query = "count(probes or ALERTS{alertname='Probe'})";
        assert_eq!(world.at(query, world.clock.wall_ms()).await, Some(2.0));
        if is_restarted {
            ruler.kill().await;
            world.clock.sleep(Duration::from_secs(20)).await;
            ruler = start(&world, GROUPS, Duration::ZERO);
        }
        world.sleep(1).await;
        assert_eq!(world.at(query, world.clock.wall_ms()).await, None, "{is_restarted}");
        ruler.kill().await;
    }
}
