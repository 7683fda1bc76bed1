//! Generates the requests of an HA pair that scrapes one target.

use std::ops::Range;
use std::time::Duration;

use model::{Labels, STALE_NAN, Timestamp, Value};
use record::PushedBatch;
use stdx::Rng;

/// How long a sender holds a sample at most: the default `batch_send_deadline` of Prometheus.
pub(super) const SENDING: Duration = Duration::from_secs(5);
/// How many scrapes a replica makes at most.
const ROUNDS: u32 = 16;
/// The incident begins in this round. The election has measured the interval by then.
const INCIDENT_ROUND: u32 = 7;

/// The series that ends if a pod is deleted.
pub(super) const DELETED: &str = "deleted_pod";
/// A scraped series without `instance`, which has an election of its own.
pub(super) const UNPLACED: &str = "without_instance";
const SCRAPED: [&str; 8] = ["pod_0", "pod_1", DELETED, "pod_2", "pod_3", UNPLACED, "pod_4", "pod_5"];

/// What happens to the target, or to the first replica.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Incident {
    FailsForOne { scrapes: u32 },
    RemovedFromOne,
    OneStops,
    PodDeleted,
    FailsForBoth,
    RemovedFromBoth,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Program {
    /// Spreads the series over queues, each of which keeps its order.
    Prometheus { queues: usize },
    /// Sends its requests in any order. Both replicas scrape within the same few milliseconds.
    Vmagent,
}

/// The settings of a pair, and its incident.
#[derive(Debug)]
pub(super) struct Pair {
    program: Program,
    samples_per_request: usize,
    pub(super) interval: Duration,
    /// The times of the replicas' first scrapes.
    first_scrapes: [Timestamp; 2],
    pub(super) incident: Incident,
    pub(super) incident_at: Timestamp,
    /// When the second replica stops, if it does.
    pub(super) second_stops_at: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) metric: &'static str,
    pub(super) time: Timestamp,
    pub(super) value: f64,
}

/// The samples of a scrape, or the markers of a removed target, in the order in which their sender produces them.
pub(super) struct Scrape {
    replica: usize,
    pub(super) produced_at: Timestamp,
    pub(super) samples: Vec<Sample>,
}

pub(super) struct Request {
    pub(super) arrives_at: Timestamp,
    pub(super) series: PushedBatch,
}

impl Pair {
    pub(super) fn generate(incident: Incident, rng: &Rng) -> Self {
        let pick = |choices: &[usize]| choices[rng.below(choices.len() as u64) as usize];
        let interval = Duration::from_secs(pick(&[10, 15, 30, 60]) as u64);
        let program =
            if rng.below(3) == 0 { Program::Vmagent } else { Program::Prometheus { queues: pick(&[1, 2, 5, 50]) } };
        let spread = if program == Program::Vmagent { Duration::from_millis(4) } else { interval };
        let after = |from: Duration, spread| Timestamp(0).saturating_add(rng.duration(from, from + spread));
        Self {
            program,
            samples_per_request: pick(&[1, 2, 3, 7, 100]),
            interval,
            first_scrapes: [(); 2].map(|()| after(Duration::ZERO, spread)),
            incident,
            incident_at: after(interval * INCIDENT_ROUND + spread, interval - Duration::from_millis(5)),
            second_stops_at: None,
        }
    }

    /// The times in which the interval is measured, and both replicas have still sent all that decides about a scrape.
    pub(super) fn settled_times(&self) -> Range<Timestamp> {
        let round = |count| Timestamp(0).saturating_add(self.interval * count);
        round(4)..round(ROUNDS - 1)
    }

    /// All scrapes of both replicas.
    pub(super) fn scrapes(&self, rng: &Rng) -> Vec<Scrape> {
        (0..2).flat_map(|replica| self.scrapes_of(replica, rng)).collect()
    }

    fn scrapes_of(&self, replica: usize, rng: &Rng) -> Vec<Scrape> {
        let mut scrapes = Vec::new();
        let mut page: Vec<&str> = Vec::new();
        for round in 0..ROUNDS {
            let time = self.first_scrapes[replica].saturating_add(self.interval * round);
            let lasts = |scrapes| time < self.incident_at.saturating_add(self.interval * scrapes);
            let incident = if time < self.incident_at { None } else { Some(self.incident) };
            let next_page = match (incident, replica) {
                (Some(Incident::OneStops), 0) => break,
                (Some(Incident::RemovedFromOne), 0) | (Some(Incident::RemovedFromBoth), _) => {
                    scrapes.push(self.removal(replica, time, &page, rng));
                    break;
                }
                (Some(Incident::FailsForOne { scrapes }), 0) if lasts(scrapes) => Vec::new(),
                (Some(Incident::FailsForBoth), _) => Vec::new(),
                (Some(Incident::PodDeleted), _) => SCRAPED.into_iter().filter(|metric| *metric != DELETED).collect(),
                _ => SCRAPED.to_vec(),
            };
            scrapes.push(self.scrape(replica, time, &page, &next_page, rng));
            page = next_page;
        }
        scrapes.retain(|it| replica == 0 || self.second_stops_at.is_none_or(|stops_at| it.produced_at < stops_at));
        scrapes
    }

    /// A scrape with an empty page has failed.
    fn scrape(
        &self,
        replica: usize,
        time: Timestamp,
        before: &[&'static str],
        page: &[&'static str],
        rng: &Rng,
    ) -> Scrape {
        let rounding = if self.program == Program::Vmagent { self.interval / 100 } else { Duration::ZERO };
        let exact_time = time.saturating_add(rounding.mul_f64(rng.unit()));
        let scraped = page.iter().map(|&metric| Sample { metric, time, value: 1.0 });
        let ended = before.iter().filter(|metric| !page.contains(metric));
        let markers = ended.map(|&metric| Sample { metric, time: exact_time, value: STALE_NAN });
        let reports = self.reports().iter().map(|&metric| Sample { metric, time, value: f64::from(!page.is_empty()) });
        Scrape { replica, produced_at: exact_time, samples: scraped.chain(markers).chain(reports).collect() }
    }

    /// The markers of a target that was removed before its scrape at `missed`.
    fn removal(&self, replica: usize, missed: Timestamp, page: &[&'static str], rng: &Rng) -> Scrape {
        // Prometheus waits for a target with the same labels. vmagent sends its markers as soon as it has learnt of the removal.
        let (time, produced_at) = if self.program == Program::Vmagent {
            let now = missed.saturating_sub(rng.duration(Duration::ZERO, self.interval * 4 / 5));
            (now, now)
        } else {
            (missed, missed.saturating_add(self.interval * 11 / 10))
        };
        let markers = page.iter().chain(self.reports()).map(|&metric| Sample { metric, time, value: STALE_NAN });
        Scrape { replica, produced_at, samples: markers.collect() }
    }

    fn reports(&self) -> &'static [&'static str] {
        match self.program {
            Program::Prometheus { .. } => &["up", "scrape_duration_seconds", "scrape_samples_scraped"],
            Program::Vmagent => &["scrape_duration_seconds", "scrape_response_size_bytes", "up"],
        }
    }

    /// The requests for the scrapes, in the order of their arrival.
    pub(super) fn requests(&self, scrapes: &[Scrape], rng: &Rng) -> Vec<Request> {
        let queues = if let Program::Prometheus { queues } = self.program { queues } else { 1 };
        let mut requests = Vec::new();
        for scrape in scrapes {
            for queue in 0..queues {
                let is_in_queue =
                    |sample: &&Sample| labels(sample.metric, scrape.replica).series_hash().0 as usize % queues == queue;
                let samples = Vec::from_iter(scrape.samples.iter().filter(is_in_queue));
                let batches = samples.chunks(self.samples_per_request);
                let mut delays = Vec::from_iter(batches.clone().map(|_| rng.duration(Duration::ZERO, SENDING)));
                if self.program != Program::Vmagent {
                    delays.sort_unstable();
                }
                for (batch, delay) in batches.zip(delays) {
                    let mut series = PushedBatch::default();
                    for sample in batch {
                        series.begin(labels(sample.metric, scrape.replica).borrowed());
                        series.add_sample(sample.time.as_ms(), Value::Float(sample.value), 0);
                    }
                    requests.push(Request { arrives_at: scrape.produced_at.saturating_add(delay), series });
                }
            }
        }
        requests.sort_by_key(|request| request.arrives_at);
        requests
    }
}

fn labels(metric: &str, replica: usize) -> Labels {
    let common = [("__name__", metric), ("__replica__", ["a", "b"][replica]), ("cluster", "east"), ("job", "state")];
    Labels::from_pairs(common.into_iter().chain((metric != UNPLACED).then_some(("instance", "one"))))
}
