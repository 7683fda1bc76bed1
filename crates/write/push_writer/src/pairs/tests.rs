//! Sends generated requests of a pair through the claims, the elections of a head, and the wait for undecided samples.

mod senders;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use cluster_state::{ClusterState, FEATURE_LEVEL};
use head::{Forecast, Head, HeadLimits};
use model::{METRIC_NAME, TenantId, Timestamp, Value};
use proto::entry::record::Record as Body;
use proto::entry::{Claim, RecordAnswer};
use record::PushedBatch;
use ring::Routing;
use stdx::{Clock, Instant, Rng};

use self::senders::{DELETED, Incident, Pair, SENDING, Sample, Scrape, UNPLACED};
use super::{Kept, Paired};
use crate::members::PairLabels;
use crate::undecided::{PAUSES, Scrapes, Undecided};

const SEEDS: u64 = 300;
const NAMES: PairLabels<'static> = PairLabels { cluster: "cluster", replica: "__replica__" };

#[derive(Clone, Debug)]
struct Stored {
    value: Value,
    stored_at: Timestamp,
}

/// A shard whose samples are in a map.
struct Shard {
    head: Head,
    series: BTreeMap<String, BTreeMap<Timestamp, Stored>>,
    clock: Clock,
    began: Instant,
}

impl Shard {
    fn now(&self) -> Timestamp {
        Timestamp(0).saturating_add(self.clock.now() - self.began)
    }

    /// Answers a claim as the leader of a shard does.
    fn answer(&mut self, mut claim: Claim) -> RecordAnswer {
        let tenant = TenantId::default();
        let target = record::decode_target(&claim.target_id, "").unwrap();
        let forecast = self.head.view().forecast(&tenant, target, &claim, FEATURE_LEVEL);
        claim.is_answered = matches!(forecast, Forecast::Covered(_));
        let terms = self.head.claim(&tenant, &Routing::default(), target, None, &claim, FEATURE_LEVEL).unwrap();
        if let Forecast::Covered(terms) = forecast {
            return RecordAnswer { terms, ..RecordAnswer::default() };
        }
        let undecided_ms = self.head.undecided_ms(&tenant, target, &claim, FEATURE_LEVEL);
        RecordAnswer { terms, undecided_ms, ..RecordAnswer::default() }
    }

    /// Stores the elected samples of a request.
    fn write(&mut self, series: &PushedBatch, is_final: bool) -> Kept {
        let labels = NAMES.without_replicas(series).unwrap();
        let paired = Paired::new(series, &labels, NAMES, &ClusterState::default());
        let answers = paired.claims(&TenantId::default(), is_final, None).into_iter().map(|(_, body)| match body {
            Body::Claim(claim) => self.answer(claim),
            other => panic!("{other:?} is no claim"),
        });
        let answers = Vec::from_iter(answers);
        let kept = paired.keep_elected(&answers);
        let stored_at = self.now();
        for series in kept.markers.iter().chain(kept.elected.iter()) {
            let stored = self.series.entry(series.labels.get(METRIC_NAME).unwrap().to_owned()).or_default();
            for (time, value) in series.samples {
                stored.entry(Timestamp(*time)).or_insert(Stored { value: value.clone(), stored_at });
            }
        }
        kept
    }
}

/// What a pair has sent, and what is stored of it.
struct Run {
    seed: u64,
    pair: Pair,
    scrapes: Vec<Scrape>,
    series: BTreeMap<String, BTreeMap<Timestamp, Stored>>,
}

impl Run {
    /// The second replica stops `second_stops_before` intervals before the incident.
    async fn new(seed: u64, incident: Incident, second_stops_before: Option<u32>) -> Self {
        let rng = Rng::from_seed(seed);
        let mut pair = Pair::generate(incident, &rng);
        pair.second_stops_at = second_stops_before.map(|count| pair.incident_at.saturating_sub(pair.interval * count));
        let scrapes = pair.scrapes(&rng);
        let clock = Clock::system();
        let (head, began) = (Head::new(HeadLimits::default()), clock.now());
        let shard = RefCell::new(Shard { head, series: BTreeMap::new(), clock: clock.clone(), began });
        let undecided = Undecided::new();
        let decide = |mut waiting: Scrapes| {
            waiting.series = shard.borrow_mut().write(&waiting.series, waiting.is_final).undecided;
            std::future::ready(waiting)
        };
        let send = async {
            for request in pair.requests(&scrapes, &rng) {
                clock.sleep_until(began + Duration::from_millis(request.arrives_at.as_ms().unsigned_abs())).await;
                let kept = shard.borrow_mut().write(&request.series, false);
                undecided.add(&TenantId::default(), kept.undecided, NAMES, kept.undecided_for);
            }
            clock.sleep(Duration::from_secs(600)).await;
        };
        tokio::select! {
            biased;
            () = undecided.run(&clock, decide) => unreachable!("it never returns"),
            () = send => {}
        }
        Self { seed, pair, scrapes, series: shard.into_inner().series }
    }

    #[track_caller]
    fn check(&self, holds: bool, metric: &str, complaint: &str) {
        let Self { seed, pair, series, .. } = self;
        assert!(holds, "seed {seed}: {metric} {complaint}\n{pair:?}\n{:?}\nup: {:?}", series[metric], series["up"]);
    }

    fn is_stored(&self, sample: &Sample) -> bool {
        let stored = self.series[sample.metric].get(&sample.time);
        stored.is_some_and(|it| matches!(it.value, Value::Float(value) if value.to_bits() == sample.value.to_bits()))
    }

    /// The scrapes whose `up` is stored.
    fn stored_scrapes(&self) -> impl Iterator<Item = &Scrape> {
        let is_stored_up =
            |it: &Sample| it.metric == "up" && self.pair.settled_times().contains(&it.time) && self.is_stored(it);
        self.scrapes.iter().filter(move |scrape| scrape.samples.iter().any(is_stored_up))
    }

    /// If `up` of a scrape is stored, so are its other samples and its markers.
    fn check_whole_scrapes(&self) {
        for sample in self.stored_scrapes().flat_map(|scrape| &scrape.samples).filter(|it| it.metric != UNPLACED) {
            // Both vmagents may have scraped in the same millisecond, each with its own time for markers.
            let is_repeated_marker = sample.value.is_nan() && self.end_of(sample.metric).is_some();
            self.check(self.is_stored(sample) || is_repeated_marker, sample.metric, &format!("lacks {sample:?}"));
        }
    }

    /// The series has no marker and no gap, and no sample of a scrape whose `up` is dropped.
    fn check_unbroken(&self, metric: &str) {
        let stored = Vec::from_iter(self.series[metric].range(self.pair.settled_times()));
        self.check(stored.iter().all(|(_, it)| matches!(it.value, Value::Float(1.0))), metric, "has a failure");
        let times = Vec::from_iter(stored.iter().map(|(time, _)| **time));
        let with_end = [&times[..], &[self.pair.settled_times().end]].concat();
        let has_gap = with_end.windows(2).any(|it| it[0].saturating_add(self.pair.interval * 2) < it[1]);
        self.check(!times.is_empty() && !has_gap, metric, "has a gap");
        // While the other replica fails, a request with nothing but reports does not wait for the result of its scrape.
        let is_excused = |time| metric.starts_with("scrape_") && self.follows_failure(time);
        let has_up = times.iter().all(|time| self.series["up"].contains_key(time) || is_excused(*time));
        self.check(has_up || metric == UNPLACED, metric, "has a sample of a dropped scrape");
    }

    /// Whether a scrape has failed at most two intervals before a time, or while the requests of that time were on their way.
    fn follows_failure(&self, time: Timestamp) -> bool {
        let near = time.saturating_sub(self.pair.interval * 2)..=time.saturating_add(SENDING);
        let mut ups = self.scrapes.iter().flat_map(|it| &it.samples).filter(|it| it.metric == "up");
        ups.any(|up| up.value == 0.0 && near.contains(&up.time))
    }

    /// When the series was ended: the time at which the first of the markers after its last sample was stored.
    fn end_of(&self, metric: &str) -> Option<Timestamp> {
        let markers = self.series[metric].values().rev().take_while(|it| it.value.is_stale());
        markers.map(|it| it.stored_at).min()
    }

    /// The series has ended at most `wait` after the last sender has produced its marker.
    fn check_ended(&self, metric: &str, wait: Duration) {
        let has_marker = |scrape: &&Scrape| scrape.samples.iter().any(|it| it.metric == metric && it.value.is_nan());
        let produced_at = self.scrapes.iter().filter(has_marker).map(|scrape| scrape.produced_at).max().unwrap();
        let is_prompt = self.end_of(metric).is_some_and(|end| end <= produced_at.saturating_add(wait));
        self.check(is_prompt, metric, "does not end in time");
    }

    /// The series that end with the target. If the target only fails, its `up` and its reports continue.
    fn ending_series(&self) -> impl Iterator<Item = &str> {
        let is_report = |metric: &str| metric == "up" || metric.starts_with("scrape_");
        let metrics = self.series.keys().map(String::as_str);
        metrics.filter(move |metric| self.pair.incident == Incident::RemovedFromBoth || !is_report(metric))
    }
}

/// How long a marker takes if no replica has stopped: its way to the receiver, and one pause there.
const PROMPT: Duration = SENDING.saturating_add(PAUSES.1).saturating_add(Duration::from_millis(100));

#[tokio::test(start_paused = true)]
async fn no_series_ends_or_lacks_a_sample_while_one_replica_reaches_the_target() {
    let failures = [1, 2, 100].map(|scrapes| Incident::FailsForOne { scrapes });
    for incident in failures.into_iter().chain([Incident::RemovedFromOne, Incident::OneStops]) {
        for seed in 0..SEEDS {
            let run = Run::new(seed, incident, None).await;
            run.check_whole_scrapes();
            run.series.keys().for_each(|metric| run.check_unbroken(metric));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_series_of_a_deleted_pod_ends_promptly_and_alone() {
    for seed in 0..SEEDS {
        let run = Run::new(seed, Incident::PodDeleted, None).await;
        run.check_whole_scrapes();
        run.series.keys().filter(|metric| *metric != DELETED).for_each(|metric| run.check_unbroken(metric));
        // If the election changes just then, both scrapes with the marker are dropped.
        if run.stored_scrapes().flat_map(|it| &it.samples).any(|it| it.metric == DELETED && it.value.is_nan()) {
            run.check_ended(DELETED, PROMPT);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn all_series_end_promptly_if_both_replicas_lose_the_target() {
    for incident in [Incident::FailsForBoth, Incident::RemovedFromBoth] {
        for seed in 0..SEEDS {
            let run = Run::new(seed, incident, None).await;
            run.check_whole_scrapes();
            run.ending_series().for_each(|metric| run.check_ended(metric, PROMPT));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn all_series_end_if_one_replica_loses_the_target_and_the_other_one_has_stopped() {
    for incident in [Incident::FailsForBoth, Incident::RemovedFromBoth] {
        for seed in 0..SEEDS {
            let long_ago = Run::new(seed, incident, Some(3)).await;
            long_ago.check_whole_scrapes();
            long_ago.ending_series().for_each(|metric| long_ago.check_ended(metric, SENDING));
            let just_now = Run::new(seed, incident, Some(1)).await;
            let longest_wait = (just_now.pair.interval + Duration::from_secs(10)) * 2;
            just_now.check_whole_scrapes();
            just_now.ending_series().for_each(|metric| just_now.check_ended(metric, PROMPT + longest_wait));
        }
    }
}
