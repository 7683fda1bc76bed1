//! A shard without a leader affects only its own sites.

mod handovers;
mod queries;

use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterParams;
use distributor::{Config, Distributor, PushedSeries};
use futures::future::join_all;
use model::{Exemplar, Labels, METRIC_NAME, Matcher, RingName, Sample, TenantId, TimeRange, Timestamp, Value};
use ring::{SITE_LABEL, SiteLabel};
use series::{Budget, Consistency, ExemplarQuery, QueryError, Samples};
use sim::{Outsider, World, is_stored, virtual_clock};
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;

const START_MS: i64 = 1_790_000_000_000;

/// Stores one sample with an exemplar for each site.
async fn push(outsider: &Outsider, clock: &Clock, sites: &[String]) {
    let tasks = Tasks::new();
    let routes = Arc::new(outsider.client.clone());
    let nodes = outsider.nodes().clone();
    let registry = Registry::new();
    let distributor =
        Distributor::new(Config::default(), nodes, routes, clock.clone(), Rng::from_seed(7), &registry, &tasks);
    let label = outsider.client.state().site_label();
    for site in sites {
        let timestamp = Timestamp(clock.wall_ms());
        let mut samples = Samples::default();
        samples.push(&Sample { timestamp, value: Value::Float(1.0) }, 0);
        let exemplars = vec![Exemplar { labels: Labels::from_pairs([("trace", "a")]), value: 1.0, timestamp }];
        let labels = Labels::from_pairs([(METRIC_NAME, "queue"), (label.as_str(), site)]);
        let series = [PushedSeries { labels, samples, exemplars }];
        let answers = distributor.push(&TenantId::default(), &RingName::default(), &series).unwrap().await;
        assert!(answers.iter().all(|answer| answer.as_ref().is_ok_and(is_stored)), "{answers:?}");
    }
    tasks.stop();
    tasks.wait().await;
}

/// The number of a site's series with exemplars, while some shards have no leader.
async fn exemplars_of(outsider: &Outsider, site: &str) -> Result<usize, QueryError> {
    let selectors = [vec![Matcher::equal(outsider.client.state().site_label().as_str(), site)]].into();
    let query = ExemplarQuery { selectors, start: Timestamp(0), end: Timestamp::MAX };
    let budget = Budget::unlimited();
    let found = outsider.storage(Consistency::Bounded).exemplars(query, &budget).await?;
    assert_eq!(budget.trace().warnings().len(), 1);
    Ok(found.len())
}

#[tokio::test(start_paused = true)]
async fn samples_and_exemplars_of_other_sites_are_read_and_errors_name_the_affected_ones() {
    check_isolation(SITE_LABEL).await;
}

#[tokio::test(start_paused = true)]
async fn another_label_isolates_sites_in_a_cluster_that_was_formed_with_it() {
    check_isolation("site").await;
}

async fn check_isolation(label: &str) {
    let clock = virtual_clock(START_MS);
    let params = ClusterParams { shards: 9, replication: 1, block_window_ms: 7_200_000 };
    let mut world = World::new(&["a", "b", "c"], params, clock.clone());
    world.site_label = SiteLabel::new(label);
    // The tenant keeps all slots, as a large one does.
    world.sizing.shrink_after = Duration::from_secs(3600);
    let mut nodes = world.start_all().await;
    let outsider = world.outsider();
    clock.sleep(Duration::from_secs(10)).await;
    let sites: Vec<String> = (0..12).map(|number| format!("site-{number}")).collect();
    push(&outsider, &clock, &sites).await;
    clock.sleep(Duration::from_secs(10)).await;

    assert_eq!(outsider.client.state().site_label().as_str(), label);
    let without_site = outsider.read(Matcher::equal(METRIC_NAME, "queue"), TimeRange::ALL, Consistency::Strong).await;
    assert_eq!(without_site.unwrap().len(), sites.len());

    nodes.remove(2).kill().await;
    // These requests begin before meta knows of the loss.
    let early = join_all(sites.iter().map(|site| exemplars_of(&outsider, site))).await;
    clock.sleep(Duration::from_secs(5)).await;

    let mut answered = 0;
    for (site, early) in sites.iter().zip(early) {
        let samples = outsider.read(Matcher::equal(label, site), TimeRange::ALL, Consistency::Bounded).await;
        let exemplars = [early, exemplars_of(&outsider, site).await];
        match samples {
            Ok(series) => {
                assert_eq!((series.len(), exemplars.map(Result::unwrap)), (1, [1, 1]), "{site}");
                answered += 1;
            }
            Err(error) => {
                for error in exemplars.map(Result::unwrap_err).into_iter().chain([error]) {
                    assert!(error.to_string().contains(&format!("{site:?}")), "{error}");
                }
            }
        }
    }
    assert!((1..sites.len()).contains(&answered), "{answered} sites are answered");
    for node in nodes {
        node.kill().await;
    }
    outsider.stop().await;
}
