//! Sites that push samples. They appear, grow, pause and return, so that their slots change while the cluster has faults of its own.
//! A query about some of them skips shards, and must still return every acknowledged sample.
//!
//! Series are sent by their fingerprints. Some come so rarely that shards drop them, and give their places to others. Each series has a
//! value of its own, so a sample that has reached another series shows.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use distributor::{Config, Distributor, PushSettings};
use futures::future::join_all;
use model::{Labels, METRIC_NAME, MatchOp, Matcher, RingName, TenantId, TimeRange, Value};
use parking_lot::Mutex;
use record::PushedBatch;
use ring::SITE_LABEL;
use series::Consistency;
use stdx::{Instant, Tasks};
use telemetry::Registry;

use crate::simulation::Shared;
use crate::{Event, is_stored};

const TENANT: &str = "fleet";
const SITES: u64 = 8;
/// The longest time between two pushes of a site, and the longest pause. Shards drop a site during a long one.
const LONGEST_STEP: Duration = Duration::from_secs(4);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// Each push has two of these series.
const RARE: Range<u64> = 100_000..100_024;
/// How long a push or a read may take in a healthy cluster.
const LIMIT: Duration = Duration::from_secs(60);

/// The number of a series of a site, and a time in ms.
type Pushed = (u64, i64);

pub(crate) struct PushingSites {
    shared: Shared,
    tenant: TenantId,
    distributor: Distributor,
    tasks: Tasks,
    acknowledged: Mutex<BTreeMap<String, BTreeSet<Pushed>>>,
}

impl PushingSites {
    /// Pushes and reads until a time.
    pub(crate) async fn run_until(shared: &Shared, until: Instant) -> Self {
        let Shared { outsider, clock, rng, .. } = shared;
        let tasks = Tasks::new();
        let routes = Arc::new(outsider.client.clone());
        let nodes = outsider.nodes().clone();
        let distributor =
            Distributor::new(Config::default(), nodes, routes, clock.clone(), rng.fork(), &Registry::new(), &tasks);
        let tenant = TenantId::new(TENANT).unwrap();
        let sites = Self { shared: shared.clone(), tenant, distributor, tasks, acknowledged: Mutex::default() };
        let pushing = join_all((0..SITES).map(|number| sites.run_site(number, until)));
        tokio::select! {
            _ = pushing => {}
            () = clock.sleep_until(until) => {}
        }
        sites
    }

    async fn run_site(&self, number: u64, until: Instant) {
        let Shared { clock, rng, .. } = &self.shared;
        let name = format!("site-{number}");
        let mut series = 1 + rng.below(8);
        clock.sleep(rng.duration(Duration::ZERO, until.saturating_duration_since(clock.now()) / 2)).await;
        while !self.shared.is_over() {
            self.push(&name, series).await;
            self.check(std::slice::from_ref(&name)).await;
            self.check(&[name.clone(), format!("site-{}", rng.below(SITES))]).await;
            // Every second site grows beyond one slot.
            series += number % 2 * rng.below(12);
            clock
                .sleep(
                    rng.duration(
                        Duration::from_millis(1),
                        if rng.below(12) == 0 { LONGEST_PAUSE } else { LONGEST_STEP },
                    ),
                )
                .await;
        }
    }

    async fn push(&self, site: &str, count: u64) {
        let time_ms = self.shared.clock.wall_ms();
        let rare = || RARE.start + self.shared.rng.below(RARE.end - RARE.start);
        let numbers: BTreeSet<u64> = (0..count).chain([rare(), rare()]).collect();
        let mut batch = PushedBatch::default();
        for number in &numbers {
            let labels = labels_of(site, *number);
            batch.begin(labels.borrowed());
            batch.add_sample(time_ms, Value::Float(value_of(&labels)), 0);
        }
        let batch = Arc::new(batch);
        let sent = self.distributor.push_batch(&self.tenant, &RingName::default(), &batch, PushSettings::default());
        let answers = sent.unwrap().await;
        // A push that has waited for long may be too old.
        if answers.iter().all(|answer| answer.as_ref().is_ok_and(|it| is_stored(it) && it.rejected.is_empty())) {
            self.acknowledged
                .lock()
                .entry(site.to_owned())
                .or_default()
                .extend(numbers.into_iter().map(|number| (number, time_ms)));
        }
    }

    /// Reads some sites. Returns whether there was an answer.
    async fn check(&self, sites: &[String]) -> bool {
        let mut missing = self.acknowledged.lock().clone();
        missing.retain(|site, _| sites.contains(site));
        let matcher = Matcher::new(MatchOp::Regex, SITE_LABEL, &sites.join("|")).unwrap();
        let read = self.shared.outsider.read_tenant(&self.tenant, matcher, TimeRange::ALL, Consistency::Strong).await;
        let Ok(read) = read else { return false };
        for (labels, samples) in read {
            let number = labels.value("number").parse().unwrap();
            if let Some((time_ms, _)) = samples.iter().find(|(_, value)| *value != value_of(&labels)) {
                self.shared.violated(format!("{labels} has the sample of another series at {time_ms}"));
            }
            if let Some(missing) = missing.get_mut(labels.value(SITE_LABEL)) {
                samples.into_iter().for_each(|(time_ms, _)| _ = missing.remove(&(number, time_ms)));
            }
        }
        if let Some((site, missing)) = missing.iter().find(|(_, missing)| !missing.is_empty()) {
            self.shared.violated(format!(
                "a read of {site} lacks {} samples, first {:?}",
                missing.len(),
                missing.first()
            ));
        }
        self.shared.world.coverage.note(Event::SiteRead);
        true
    }

    /// Checks that every site can be read.
    pub(crate) async fn finish(self) {
        let Shared { clock, outsider, world, .. } = &self.shared;
        let until = clock.now() + LIMIT;
        for site in (0..SITES).map(|number| format!("site-{number}")) {
            while !self.shared.is_over() && !self.check(std::slice::from_ref(&site)).await {
                if clock.now() > until {
                    self.shared.violated(format!("{site} can't be read after the last fault"));
                }
                clock.sleep(Duration::from_secs(1)).await;
            }
        }
        if outsider.client.state().shard_map.as_ref().is_some_and(|map| map.sites.version > Some(0)) {
            world.coverage.note(Event::SiteResized);
        }
        self.distributor.drain(LIMIT).await;
        self.tasks.stop();
        self.tasks.wait().await;
    }
}

/// Every third series has no target.
fn labels_of(site: &str, number: u64) -> Labels {
    let instance = if number.is_multiple_of(3) { String::new() } else { (number / 8).to_string() };
    let number = number.to_string();
    Labels::from_pairs([
        (METRIC_NAME, "queue"),
        (SITE_LABEL, site),
        ("instance", &instance),
        ("job", "a"),
        ("number", &number),
    ])
}

fn value_of(labels: &Labels) -> f64 {
    f64::from(labels.series_hash().0 as u32)
}
