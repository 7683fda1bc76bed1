//! Compares the targets that a configuration finds with those of a real Prometheus.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

mod answers;
mod azure;
mod cloud;
mod consul;
mod digitalocean;
mod docker;
mod dockerswarm;
mod ecs;
mod gce;
mod hetzner;
mod kubernetes;
mod lists;
mod log;
mod objects;
mod openstack;
mod prometheus;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ::kubernetes::{Environment, Kubernetes};
use config::{Mode, RealFiles};
use discovery::{Context, Discovered, Discoverer, Metrics, Variables};
use http_client::Transport;
use prometheus::Prometheus;
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;
use tokio::sync::watch;

/// The labels of each target, in order.
type Targets = Vec<BTreeMap<String, String>>;

/// How long to wait for both to have the same targets.
const PATIENCE: Duration = Duration::from_secs(60);

/// Ringwood has the assigned addresses in this label, and Prometheus has the requested one.
const LOAD_BALANCER_IP: &str = "__meta_kubernetes_service_loadbalancer_ip";

/// A configuration with these settings of a mechanism, each in a scrape pool with its name. It drops all targets, because nothing may
/// be scraped.
fn configuration(mechanism: &str, common: &str, settings: &[(&str, &str)]) -> String {
    let pools = settings.iter().map(|(name, settings)| {
        format!(
            "- job_name: {name}\n  {mechanism}_sd_configs: [{{{common}, {settings}}}]\n  relabel_configs: [{{action: drop}}]\n"
        )
    });
    format!("scrape_configs:\n{}", pools.collect::<String>())
}

/// A scrape pool's discoverer.
struct Pool {
    name: String,
    discovered: watch::Receiver<Discovered>,
    _discoverer: Discoverer,
}

fn start(text: &str) -> Vec<Pool> {
    start_with(text, &[], None).0
}

/// Starts the pools of a configuration with these environment variables, and returns them with their metrics.
fn start_with(text: &str, variables: &[(&str, &str)], transport: Option<Arc<dyn Transport>>) -> (Vec<Pool>, Registry) {
    let loaded = config::parse(text, Path::new("/etc/prometheus.yml"), Mode::Server, &RealFiles).unwrap();
    assert_eq!(loaded.notices, []);
    let clock = Clock::system();
    let tasks = Tasks::new();
    let registry = Registry::new();
    let environment =
        Environment { clock: clock.clone(), rng: Rng::from_seed(1), tasks: tasks.clone(), service_account: None };
    let kubernetes = Kubernetes::new(environment, &registry);
    let variables = Variables::new(variables.iter().map(|&(name, value)| (name.into(), value.into())).collect());
    let context = Context {
        sharing: Default::default(),
        clock,
        tasks,
        metrics: Metrics::register(&registry),
        transport,
        kubernetes,
        variables,
    };
    let pools = loaded.scrape_configs.iter().map(|config| {
        let discoverer = Discoverer::start(&config.job_name, config.discovery.mechanisms(), context.clone());
        Pool { name: config.job_name.clone(), discovered: discoverer.discovered(), _discoverer: discoverer }
    });
    (pools.collect(), registry)
}

/// The targets of all pools, after each has found all of its objects.
async fn complete(pools: &[Pool]) -> BTreeMap<String, Targets> {
    let mut found = BTreeMap::new();
    for pool in pools {
        let mut discovered = pool.discovered.clone();
        let waiting = discovered.wait_for(|discovered| discovered.is_complete);
        let is_complete = Clock::system().timeout(PATIENCE, waiting).await.is_some();
        assert!(is_complete, "{}\n{}", pool.name, log::take());
        found.insert(pool.name.clone(), pool.targets());
    }
    found
}

/// Waits until the pools and Prometheus have the expected targets.
async fn compare(expected: &BTreeMap<String, Targets>, pools: &[Pool], prometheus: &Prometheus, again: impl Fn()) {
    let clock = Clock::system();
    let end = clock.now() + PATIENCE;
    let comparable = without_assigned_addresses(expected.clone());
    loop {
        let mut theirs = without_assigned_addresses(prometheus.targets().await);
        for pool in expected.keys() {
            theirs.entry(pool.clone()).or_default();
        }
        let ours: BTreeMap<_, _> = pools.iter().map(|pool| (pool.name.clone(), pool.targets())).collect();
        if ours == *expected && theirs == comparable {
            return;
        }
        assert!(
            clock.now() < end,
            "{}{}",
            expected
                .keys()
                .map(|pool| {
                    difference(pool, "the running pool", &expected[pool], &ours[pool])
                        + &difference(pool, "Prometheus", &comparable[pool], &theirs[pool])
                })
                .collect::<String>(),
            prometheus.log()
        );
        again();
        clock.sleep(Duration::from_secs(1)).await;
    }
}

/// Removes [`LOAD_BALANCER_IP`] from the targets whose load balancer has assigned addresses.
fn without_assigned_addresses(mut pools: BTreeMap<String, Targets>) -> BTreeMap<String, Targets> {
    for targets in pools.values_mut() {
        for target in targets.iter_mut().filter(|target| target.contains_key(&format!("{LOAD_BALANCER_IP}s"))) {
            target.remove(LOAD_BALANCER_IP);
        }
        targets.sort();
    }
    pools
}

/// The values of a label in the targets that have it.
fn values_of<'a>(targets: &'a Targets, label: &str) -> Vec<&'a str> {
    targets.iter().filter_map(|target| target.get(label)).map(String::as_str).collect()
}

impl Pool {
    fn targets(&self) -> Targets {
        let discovered = self.discovered.borrow();
        let sets = discovered.groups.iter().flat_map(|group| group.label_sets());
        let mut targets: Targets = sets
            .map(|labels| labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
            .collect();
        targets.sort();
        targets
    }
}

/// How the targets of a pool differ, with the first target that is missing and the first that is wrong.
fn difference(pool: &str, name: &str, expected: &Targets, found: &Targets) -> String {
    if expected == found {
        return String::new();
    }
    let short = |target: &BTreeMap<String, String>| format!("{target:?}").replace("__meta_kubernetes_", "");
    let first = |these: &Targets, others: &Targets| these.iter().find(|target| !others.contains(target)).map(short);
    let missing = first(expected, found);
    let wrong = first(found, expected);
    format!(
        "{pool}: {} targets, {name} has {}\n  missing: {missing:?}\n  wrong: {wrong:?}\n",
        expected.len(),
        found.len()
    )
}
