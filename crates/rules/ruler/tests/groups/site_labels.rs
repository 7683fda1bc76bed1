//! Marked recorded series get the external labels of their site, and no rule that reads them notices.

use std::time::Duration;

use model::{Labels, TenantId};

use crate::site::{Link, Site};
use crate::{Running, World};

const HOUR: Duration = Duration::from_secs(3600);
/// One group, so that all rules have the same ticks. The first two are marked.
const CENTRAL: &str = "{record: targets, expr: 'count by (cluster) (up)'}, \
                       {record: ticks, expr: 'count_over_time(targets[3m])'}, \
                       {record: mine, expr: 'ticks + count by (cluster) (up)'}, \
                       {record: asked, expr: 'sum by (cluster, environment) (targets)'}, \
                       {alert: Present, expr: targets}";

/// Starts a ruler with the central rules and one of the ring `east`.
fn start(world: &World) -> Running {
    let ruler = world.start(CENTRAL, HOUR);
    let own = "{record: of_ring, expr: 'count_over_time(targets[3m] offset 5s) + vector(0)'}";
    let mut groups = crate::parse(&format!("{{name: g, rules: [{CENTRAL}]}}, {{name: own, rules: [{own}]}}"));
    groups[0].rules[..2].iter_mut().for_each(|rule| rule.gets_site_labels = true);
    groups[1] = groups[1].clone().within(&Labels::from_pairs([("cluster", "east"), ("environment", "live")]));
    ruler.ruler.apply(&TenantId::default(), groups, rules::Context::default(), &[]);
    ruler
}

fn set_environment(world: &World, site: &str, environment: &str) {
    world.cluster.report(site, format!(r#"{{cluster="{site}", environment="{environment}"}}"#), None);
}

async fn assert_always(world: &World, ruler: &Running, minutes: i64, query: &str, value: f64) {
    let values = world.at_ticks(ruler, query, minutes * 4).await;
    assert_eq!(values, vec![Some(value); values.len()], "{query}");
}

#[tokio::test(start_paused = true)]
async fn rules_have_the_same_results_across_each_change_of_the_labels() {
    let world = World::new();
    for site in ["east", "west"] {
        Site::start(&world, site, Link::Pushing);
    }
    let mut ruler = start(&world);
    world.sleep(5).await;
    assert_always(&world, &ruler, 1, "count(targets{environment=''})", 2.0).await;
    let alerts = |ruler: &Running| {
        let alerts = ruler.groups().remove(0).rules.remove(4).alerts.into_iter();
        let mut alerts: Vec<_> = alerts.map(|alert| (alert.labels, alert.active_at_ms)).collect();
        alerts.sort();
        alerts
    };
    let before = alerts(&ruler);
    assert_eq!(before.len(), 2);

    for site in ["east", "west"] {
        set_environment(&world, site, "test");
    }
    world.sleep(2).await;
    assert_always(&world, &ruler, 1, "count({__name__=~'targets|ticks|asked', environment='test'})", 6.0).await;
    set_environment(&world, "east", "live");
    world.sleep(1).await;
    ruler.kill().await;
    ruler = start(&world);
    world.sleep(2).await;
    assert_always(&world, &ruler, 2, "count({__name__=~'targets|ticks|asked', environment='live'})", 3.0).await;
    world.cluster.remove_ring("west");
    world.sleep(2).await;

    for (query, value) in [
        ("count(targets)", 2.0),
        ("sum(ticks)", 24.0),
        ("sum(mine{environment=''})", 26.0),
        ("of_ring{cluster='east', environment='live'}", 12.0),
    ] {
        assert_always(&world, &ruler, 8, query, value).await;
    }
    assert_eq!(alerts(&ruler), before);
    assert_eq!(ruler.metric("rule_evaluation_failures"), 0.0);
}

#[tokio::test(start_paused = true)]
async fn a_silent_site_keeps_its_labels_through_a_restart() {
    let world = World::new();
    let [east, _] = ["east", "west"].map(|name| Site::start(&world, name, Link::Up));
    let ruler = start(&world);
    world.sleep(5).await;
    east.set_link(Link::Cut);
    world.sleep(2).await;
    ruler.kill().await;
    let ruler = start(&world);
    world.sleep(2).await;
    east.set_link(Link::Up);
    world.sleep(3).await;
    assert_always(&world, &ruler, 8, "ticks{environment='of east'}", 12.0).await;
    assert_always(&world, &ruler, 1, "count(last_over_time(targets[11m]))", 2.0).await;
}
