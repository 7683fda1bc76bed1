//! A site runs the same recording rule as the centre, and pushes its results.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, STALE_NAN, TenantId};
use parking_lot::Mutex;
use stdx::Rng;

use crate::{Running, World};

const HOUR: Duration = Duration::from_secs(3600);
const RULE: &str = "{record: cores, expr: 'sum by (cluster, namespace) (requested)'}";
/// Rules of the centre alone that read `cores`.
const READERS: &str = "{record: share, expr: 'cores / sum by (cluster, namespace) (requested)'}, \
                       {record: asked, expr: 'sum by (cluster, prometheus) (cores)'}, \
                       {alert: Large, expr: cores > 1, for: 1m}";
const UP: &str = "up,job=state,instance=a 1";
const RAW: &str = "requested,job=state,instance=a,namespace=shop,pod=a 6";
const RECORDED: &str = "cores,namespace=shop 6";

/// A Prometheus that pushes some series every ten seconds. A series is written as `metric,name=value value`.
#[derive(Clone)]
struct Sender(Arc<Mutex<SenderState>>);

struct SenderState {
    external: &'static str,
    series: Vec<&'static str>,
    /// The series that get a staleness marker with the next push.
    ending: Vec<&'static str>,
    is_cut_off: bool,
}

impl Sender {
    fn start(world: &World, external: &'static str, series: &[&'static str]) -> Self {
        Self::start_for(world, TenantId::default(), external, series)
    }

    fn start_for(world: &World, tenant: TenantId, external: &'static str, series: &[&'static str]) -> Self {
        let state = SenderState { external, series: series.to_vec(), ending: Vec::new(), is_cut_off: false };
        let sender = Self(Arc::new(Mutex::new(state)));
        let (this, clock, storage) = (sender.clone(), world.clock.clone(), world.storage.clone());
        world.scrapers.spawn("sender", async move {
            let mut queue = VecDeque::new();
            loop {
                queue.push_back((clock.wall_ms(), this.next_samples()));
                let is_connected = !this.0.lock().is_cut_off;
                while is_connected && let Some((time_ms, samples)) = queue.pop_front() {
                    storage.push_samples(&tenant, time_ms, &samples);
                }
                clock.sleep(Duration::from_secs(10)).await;
            }
        });
        sender
    }

    fn next_samples(&self) -> Vec<(Labels, f64)> {
        let mut state = self.0.lock();
        let ending = std::mem::take(&mut state.ending);
        let parse = |text: &str| {
            let (series, value) = text.split_once(' ').unwrap();
            let pairs = format!("__name__={series},{}", state.external);
            (Labels::from_pairs(pairs.split(',').map(|pair| pair.split_once('=').unwrap())), value.parse().unwrap())
        };
        let markers = ending.into_iter().map(|text| (parse(text).0, STALE_NAN));
        state.series.iter().map(|text| parse(text)).chain(markers).collect()
    }

    fn begin(&self, series: &'static str) {
        self.0.lock().series.push(series);
    }

    /// Stops sending a series, without a staleness marker.
    fn forget(&self, series: &str) {
        self.0.lock().series.retain(|other| *other != series);
    }

    fn end(&self, series: &'static str) {
        self.forget(series);
        self.0.lock().ending.push(series);
    }
}

const EAST: &str = "cluster=east,prometheus=main";

fn omitted(ruler: &Running) -> BTreeMap<String, u64> {
    ruler.groups().remove(0).rules.remove(0).omitted
}

async fn assert_always(world: &World, ruler: &Running, minutes: i64, query: &str, value: Option<f64>) {
    let values = world.at_ticks(ruler, query, minutes * 4).await;
    assert_eq!(values, vec![value; values.len()], "{query}");
}

#[tokio::test(start_paused = true)]
async fn the_site_and_the_centre_take_turns_and_no_reader_notices() {
    for seed in 0..4 {
        let rng = Rng::from_seed(seed);
        let world = World::new();
        let east = Sender::start(&world, EAST, &[UP, RAW]);
        let rules = format!("{RULE}, {READERS}");
        let mut ruler = world.start(&rules, HOUR);
        world.sleep(3).await;
        let alerts = |ruler: &Running| {
            let alerts = ruler.groups().remove(0).rules.remove(3).alerts.into_iter();
            alerts.map(|alert| (alert.labels, alert.active_at_ms)).collect::<Vec<_>>()
        };
        let before = alerts(&ruler);
        assert_eq!(before.len(), 1);
        for ends_by_marker in [true, false] {
            world.clock.sleep(Duration::from_secs(rng.below(30))).await;
            east.begin(RECORDED);
            world.sleep(3).await;
            assert_eq!(omitted(&ruler), [("east".to_owned(), 1)].into());
            ruler.kill().await;
            world.clock.sleep(Duration::from_secs(rng.below(60))).await;
            ruler = world.start(&rules, HOUR);
            world.sleep(2).await;
            // The centre's series has ended with a marker, long before the lookback.
            assert_always(&world, &ruler, 4, "sum(cores)", Some(6.0)).await;
            assert_always(&world, &ruler, 4, "asked{prometheus='main'}", Some(6.0)).await;

            world.clock.sleep(Duration::from_secs(rng.below(30))).await;
            if ends_by_marker {
                east.end(RECORDED)
            } else {
                east.forget(RECORDED)
            }
            world.sleep(if ends_by_marker { 2 } else { 7 }).await;
            assert_always(&world, &ruler, if ends_by_marker { 2 } else { 8 }, "sum(cores)", Some(6.0)).await;
            assert_always(&world, &ruler, 1, "cores{prometheus=''}", Some(6.0)).await;
            assert_eq!(omitted(&ruler), [].into());
        }
        assert_always(&world, &ruler, 19, "sum(share{prometheus=''})", Some(1.0)).await;
        assert_always(&world, &ruler, 19, "count(share)", Some(1.0)).await;
        assert_eq!(alerts(&ruler), before, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_series_with_further_external_labels_replaces_a_result() {
    let cases: [(&str, &[&str], bool); 11] = [
        (EAST, &[UP, RAW, RECORDED], true),
        ("cluster=east,prometheus=main,region=eu", &[UP, RAW, RECORDED], true),
        // The site is never listed.
        (EAST, &[RAW, RECORDED], true),
        (EAST, &[UP, RAW, "cores,namespace=other 1"], false),
        (EAST, &[UP, RAW, "cores 6"], false),
        (EAST, &[UP, RAW, "other,namespace=shop 6"], false),
        // The site's rule keeps more labels than the centre's.
        (EAST, &[UP, RAW, "cores,namespace=shop,pod=a 6"], true),
        (EAST, &[UP, RAW, "cores,namespace=shop,job=state 6"], true),
        ("cluster=east", &[UP, RAW, "cores,namespace=shop,pod=a 6"], false),
        ("cluster=east", &[UP, RAW, "cores,namespace=shop,job=state 6"], false),
        ("cluster=east", &["up,pod=a 1", RAW, "cores,namespace=shop,pod=a 6", "cores,team=x 1"], false),
    ];
    for (external, series, is_omitted) in cases {
        let world = World::new();
        Sender::start(&world, external, series);
        let ruler = world.start(RULE, HOUR);
        world.sleep(3).await;
        let of_centre = "last_over_time(cores{namespace='shop', prometheus='', pod='', job=''}[1h])";
        let recorded = world.at_ticks(&ruler, of_centre, 1).await;
        assert_eq!(recorded, [(!is_omitted).then_some(6.0)], "{external} {series:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn other_sites_other_tenants_and_other_central_rules_replace_no_result() {
    let world = World::new();
    let east = "cluster=east,prometheus=main,region=eu";
    Sender::start(&world, east, &[UP, RAW, "cores,namespace=other 1"]);
    Sender::start(&world, "cluster=west,prometheus=main,region=eu", &[UP, RAW, RECORDED]);
    Sender::start_for(&world, TenantId::new("other").unwrap(), east, &[UP, RAW, RECORDED]);
    let finer = "{record: cores, expr: 'sum by (cluster, namespace, prometheus) (requested{cluster=`east`})'}";
    let ruler = world.start(&format!("{RULE}, {finer}"), HOUR);
    world.sleep(4).await;
    assert_always(&world, &ruler, 3, "count(cores{cluster='east', namespace='shop'})", Some(2.0)).await;
    assert_eq!(omitted(&ruler), [("west".to_owned(), 1)].into());
}

#[tokio::test(start_paused = true)]
async fn the_results_of_two_senders_of_a_site_stay_apart() {
    let world = World::new();
    Sender::start(&world, "cluster=east,prometheus=main,shard=0", &[UP, RAW, RECORDED]);
    let second = ["up,job=b 1", "requested,namespace=shop,pod=b 2", "cores,namespace=shop 2"];
    Sender::start(&world, "cluster=east,prometheus=main,shard=1", &second);
    // An agent has neither these labels nor rules.
    Sender::start(&world, "cluster=east", &[UP]);
    let ruler = world.start(&format!("{RULE}, {{record: total, expr: 'sum by (cluster) (cores)'}}"), HOUR);
    world.sleep(4).await;
    for query in ["sum(cores)", "total"] {
        assert_always(&world, &ruler, 3, query, Some(8.0)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_external_label_does_not_interrupt_the_omission() {
    let world = World::new();
    let east = Sender::start(&world, EAST, &[UP, RAW, RECORDED]);
    let ruler = world.start(RULE, HOUR);
    world.sleep(3).await;
    east.0.lock().external = "cluster=east,prometheus=main,region=eu";
    world.sleep(10).await;
    assert_always(&world, &ruler, 12, "cores{prometheus=''}", None).await;
    assert_eq!(omitted(&ruler), [("east".to_owned(), 1)].into());
}

#[tokio::test(start_paused = true)]
async fn a_replay_omits_what_the_site_has_recorded_during_its_outage() {
    let mut world = World::new();
    world.late_site_limit = 2 * HOUR;
    let east = Sender::start(&world, EAST, &[UP, RAW, RECORDED]);
    let rules = format!("{RULE}, {READERS}");
    let ruler = world.start(&rules, HOUR);
    world.sleep(5).await;
    east.0.lock().is_cut_off = true;
    // Longer than the search looks back without an outage.
    world.sleep(62).await;
    east.end(RECORDED);
    ruler.kill().await;
    let ruler = world.start(&rules, HOUR);
    world.sleep(4).await;
    east.0.lock().is_cut_off = false;
    world.sleep(4).await;
    assert_always(&world, &ruler, 72, "sum(cores)", Some(6.0)).await;
    assert_always(&world, &ruler, 72, "sum(share{prometheus=''})", Some(1.0)).await;
    assert_always(&world, &ruler, 7, "cores{prometheus=''}", Some(6.0)).await;
}

#[tokio::test(start_paused = true)]
async fn without_such_pushes_one_search_in_each_interval_covers_all_rules() {
    let world = World::new();
    Sender::start(&world, EAST, &[UP, RAW]);
    let rules: Vec<_> = (0..10).map(|number| RULE.replace("cores", &format!("cores{number}"))).collect();
    let ruler = world.start(&rules.join(", "), HOUR);
    world.sleep(5).await;
    let before = world.storage.pushed_selections();
    world.sleep(5).await;
    assert_eq!(world.storage.pushed_selections() - before, 20);
    assert_always(&world, &ruler, 5, "cores9", Some(6.0)).await;
}
