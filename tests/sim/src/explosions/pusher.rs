//! A client that pushes the series of an offer in each step, with one request for each pod.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use distributor::{Config, Distributor, PushSettings};
use futures::future::join_all;
use model::{Histogram, Labels, METRIC_NAME, RingName, STALE_NAN, Span, Value};
use proto::entry::Outcome;
use record::PushedBatch;
use ring::SITE_LABEL;
use stdx::Tasks;
use telemetry::Registry;

use super::ledger::Ledger;
use super::offer::{STEP, value_of};
use super::sender::{NUMBER_LABEL, Stream};
use crate::simulation::Shared;

pub(super) struct Pusher {
    client: Arc<Client>,
    tasks: Tasks,
}

struct Client {
    shared: Shared,
    stream: Stream,
    metric: &'static str,
    distributor: Distributor,
    /// Gets the acknowledged samples.
    ledger: Option<Arc<Ledger>>,
    first_refusal: OnceLock<String>,
}

impl Pusher {
    pub(super) fn start(shared: &Shared, stream: Stream, metric: &'static str, ledger: Option<Arc<Ledger>>) -> Self {
        let Shared { outsider, clock, rng, .. } = shared;
        let tasks = Tasks::new();
        let routes = Arc::new(outsider.client.clone());
        let nodes = outsider.nodes().clone();
        let distributor =
            Distributor::new(Config::default(), nodes, routes, clock.clone(), rng.fork(), &Registry::new(), &tasks);
        let client =
            Client { shared: shared.clone(), stream, metric, distributor, ledger, first_refusal: OnceLock::new() };
        let client = Arc::new(client);
        let pushing = client.clone();
        tasks.spawn_until_stopped("pusher", async move { pushing.run().await });
        Self { client, tasks }
    }

    /// The reason of the first answer with refused series.
    pub(super) fn refusal(&self) -> Option<String> {
        self.client.first_refusal.get().cloned()
    }

    pub(super) async fn stop(self) {
        self.tasks.stop();
        self.tasks.wait().await;
    }
}

impl Client {
    /// Series that are replaced get staleness markers, as from Prometheus. The others are left to their idle timeout.
    async fn run(&self) {
        let clock = &self.shared.clock;
        let offer = &self.stream.offer;
        let sends_markers = offer.last_phase().replaced > 0;
        let mut alive = Vec::<u32>::new();
        loop {
            let next_push = clock.now() + STEP;
            let time_ms = clock.wall_ms();
            let step = offer.step_at(time_ms);
            let offered = offer.series_in(step);
            let ended = alive.iter().filter(|number| sends_markers && !offered.contains(number));
            let markers = ended.map(|number| (*number, STALE_NAN));
            let mut pods = BTreeMap::<String, Vec<(u32, f64)>>::new();
            for (number, value) in markers.chain(offered.clone().map(|number| (number, value_of(number, step)))) {
                pods.entry(self.stream.pod_of(number)).or_default().push((number, value));
            }
            alive = join_all(pods.iter().map(|(pod, samples)| self.push(pod, samples, time_ms))).await.concat();
            clock.sleep_until(next_push).await;
        }
    }

    /// Pushes one sample for each series, and returns the series whose value is acknowledged.
    async fn push(&self, pod: &str, samples: &[(u32, f64)], time_ms: i64) -> Vec<u32> {
        let mut batch = PushedBatch::default();
        let mut hashes = BTreeMap::new();
        for (number, value) in samples {
            let labels = self.labels_of(pod, *number);
            batch.begin(labels.borrowed());
            batch.add_sample(time_ms, Value::Float(*value), 0);
            if !model::is_stale(*value) {
                hashes.insert(*number, labels.series_hash().0);
            }
            if self.stream.shape.has_histogram(*number) {
                // These series have a job of their own, because the ledger knows only floats.
                batch.begin(
                    self.labels_with(pod, *number, &[(METRIC_NAME, "seconds"), ("job", "latencies")]).borrowed(),
                );
                batch.add_sample(time_ms, histogram(model::is_stale(*value)), 0);
            }
        }
        let tenant = &self.stream.tenant;
        // The batch must outlive its delivery, because a shard may ask for its labels.
        let batch = Arc::new(batch);
        let sent = self.distributor.push_batch(tenant, &RingName::default(), &batch, PushSettings::default());
        let deliveries = sent.unwrap().await;
        let mut rejected = BTreeSet::new();
        for answer in deliveries.iter().flatten() {
            if answer.refused_series > 0 {
                self.first_refusal.get_or_init(|| answer.reason.clone());
            }
            rejected.extend(answer.rejected.iter().map(|series| series.series_hash));
        }
        // An answer does not name the series of its record, so one record without an answer leaves all series unknown.
        if !deliveries.iter().all(|delivery| delivery.as_ref().is_ok_and(|answer| answer.outcome() == Outcome::Stored))
        {
            return Vec::new();
        }
        hashes.retain(|_, hash| !rejected.contains(hash));
        if let Some(ledger) = &self.ledger {
            hashes.keys().for_each(|number| ledger.acknowledge(*number, time_ms));
        }
        hashes.into_keys().collect()
    }

    fn labels_of(&self, pod: &str, number: u32) -> Labels {
        let own = self.stream.shape.labels(self.metric, self.stream.job, number);
        self.labels_with(pod, number, &Vec::from_iter(own.iter().map(|(name, value)| (&**name, &**value))))
    }

    /// The labels of a series of the stream, with some that are added or replaced.
    fn labels_with(&self, pod: &str, number: u32, own: &[(&str, &str)]) -> Labels {
        let (Stream { site, job, .. }, number) = (&self.stream, number.to_string());
        let mut pairs = BTreeMap::from([(SITE_LABEL, *site), ("instance", pod), ("job", job), (NUMBER_LABEL, &number)]);
        pairs.extend(own.iter().copied());
        Labels::from_pairs(pairs)
    }
}

fn histogram(is_stale: bool) -> Value {
    let (positive_spans, positive_buckets) = (vec![Span { offset: 0, length: 10 }], vec![1.0; 10]);
    let with_buckets = Histogram { count: 10.0, positive_spans, positive_buckets, ..Histogram::default() };
    Value::Histogram(Arc::new(if is_stale { Histogram::stale() } else { with_buckets }))
}
