//! A [`Sink`] for tests, which applies rows to the state machines of real shards, without Raft and without a network.

use std::collections::BTreeMap;

use chunk::{Chunk, Kind, Markers};
use consensus::StateMachine;
use distributor::{Delivery, Outgoing, PushedSeries};
use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{BoxFuture, OptionFuture, Shared};
use head::HeadLimits;
use model::{Histogram, RingName, TargetId, TenantId, TimeRange, Value, is_stale};
use parking_lot::Mutex;
use prost::Message;
use proto::entry::{self, Outcome, RecordAnswer, Scrape, record};
use row_writer::Sink;
use shard::ShardMachine;

/// A separate shard for each part of a target.
#[derive(Debug, Default)]
pub struct FakeShard {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    shards: BTreeMap<u32, ShardMachine>,
    /// Every record, with its outcome.
    log: Vec<(Scrape, Outcome)>,
    /// Samples that were not sent in rows.
    pushed: BTreeMap<String, Samples>,
    /// Outcomes for the next records, which are not processed: emulates shards that have lost their layouts.
    answers_to_give: Vec<Outcome>,
    /// The reason for which new series are refused.
    refusal: Option<String>,
    /// What answers wait for.
    release: Option<Shared<oneshot::Receiver<()>>>,
}

/// The readable content of a series: times with values, a histogram's sum; markers are `None`.
pub type Samples = Vec<(i64, Option<f64>)>;

impl FakeShard {
    /// Removes all samples and layouts.
    pub fn forget(&self) {
        self.state.lock().shards.clear();
    }

    /// Returns these outcomes for the next records, without processing them.
    pub fn answer_next(&self, outcomes: &[Outcome]) {
        self.state.lock().answers_to_give = outcomes.iter().rev().copied().collect();
    }

    /// Refuses new series for this reason, or accepts them again.
    pub fn refuse_new_series(&self, reason: Option<&str>) {
        self.state.lock().refusal = reason.map(str::to_owned);
    }

    /// Delays all answers until the result is dropped.
    pub fn hold_answers(&self) -> oneshot::Sender<()> {
        let (held, release) = oneshot::channel();
        self.state.lock().release = Some(release.shared());
        held
    }

    /// The records since the last call, with their outcomes.
    pub fn take_log(&self) -> Vec<(Scrape, Outcome)> {
        std::mem::take(&mut self.state.lock().log)
    }

    /// All stored samples.
    pub fn read(&self) -> BTreeMap<String, Samples> {
        let mut all: BTreeMap<String, Samples> = BTreeMap::new();
        for shard in self.state.lock().shards.values() {
            for series in shard.view().select(&TenantId::default(), &[], TimeRange::ALL).map(Result::unwrap) {
                let samples = all.entry(series.labels.to_string()).or_default();
                samples.extend(series.chunks.iter().flat_map(|selected| read_chunk(&selected.times, &selected.chunk)));
                samples.sort_by_key(|sample| sample.0);
            }
        }
        all
    }

    /// The samples that were not sent in rows, in order of arrival.
    pub fn take_pushed(&self) -> BTreeMap<String, Samples> {
        std::mem::take(&mut self.state.lock().pushed)
    }

    /// The newest sample of a series; `None` if it ended, or never was.
    pub fn newest(&self, labels: &str) -> Option<f64> {
        self.read().get(labels)?.last()?.1
    }

    /// The stored metadata, a line for each family.
    pub fn metadata(&self) -> Vec<String> {
        let state = self.state.lock();
        let said = state.shards.values().flat_map(|shard| shard.view().metadata(&TenantId::default(), None));
        said.flat_map(|(name, all)| {
            all.into_iter().map(move |one| format!("{name} {} {} {}", one.metric_type, one.help, one.unit))
        })
        .collect()
    }

    /// Processes one record.
    pub fn apply(&self, scrape: &Scrape) -> RecordAnswer {
        let mut state = self.state.lock();
        let answer = match state.answers_to_give.pop() {
            Some(outcome) => RecordAnswer { outcome: outcome.into(), ..RecordAnswer::default() },
            None => {
                let new = || ShardMachine::new(HeadLimits::default());
                let refusal = state.refusal.clone();
                append(state.shards.entry(scrape.part).or_insert_with(new), scrape, refusal)
            }
        };
        assert_ne!(answer.outcome(), Outcome::Malformed, "{}", answer.reason);
        state.log.push((scrape.clone(), answer.outcome()));
        answer
    }
}

impl Sink for FakeShard {
    fn append(&self, records: Vec<Outgoing>) -> BoxFuture<'static, Vec<Delivery>> {
        let deliveries = records.into_iter().map(|outgoing| {
            let Some(record::Record::Scrape(scrape)) = &outgoing.record.record else {
                panic!("the record is not a row")
            };
            assert_eq!(outgoing.slot, ring::slot_of_target(target_of(scrape), scrape.part));
            Ok(self.apply(scrape))
        });
        let deliveries: Vec<Delivery> = deliveries.collect();
        let release = OptionFuture::from(self.state.lock().release.clone());
        release.map(|_| deliveries).boxed()
    }

    fn push(&self, _: &TenantId, _: &RingName, series: &[PushedSeries]) -> BoxFuture<'static, Vec<Delivery>> {
        for PushedSeries { labels, samples, .. } in series {
            let samples = samples.iter().map(|sample| match sample.value {
                Value::Float(value) => (sample.timestamp.as_ms(), Some(value)),
                Value::Histogram(histogram) => (sample.timestamp.as_ms(), Some(histogram.sum)),
            });
            self.state.lock().pushed.entry(labels.to_string()).or_default().extend(samples);
        }
        async { vec![Ok(RecordAnswer::default())] }.boxed()
    }

    fn is_ready(&self) -> bool {
        true
    }
}

fn target_of(scrape: &Scrape) -> TargetId {
    TargetId(u128::from_be_bytes(scrape.target_id[..].try_into().unwrap()))
}

fn append(shard: &mut ShardMachine, scrape: &Scrape, refusal: Option<String>) -> RecordAnswer {
    let record = record::Record::Scrape(scrape.clone());
    let record = entry::Record {
        tenant: TenantId::DEFAULT.to_owned(),
        record: Some(record),
        ring: String::new(),
        slots: None,
        verdict: refusal.map(|refuse_new_series| entry::Verdict { refuse_new_series, ..entry::Verdict::default() }),
        placement: None,
        site: String::new(),
        feature_level: 0,
    };
    let batch =
        entry::Batch { records: vec![record], feature_level: cluster_state::FEATURE_LEVEL, ..entry::Batch::default() };
    let command = entry::Entry { entry: Some(entry::entry::Entry::Batch(batch)) };
    let answer = shard.apply(1, command.encode_to_vec().into()).unwrap();
    entry::Answer::decode(answer).unwrap().records.remove(0)
}

fn read_chunk(times: &[u8], bytes: &[u8]) -> Samples {
    let mut row_times = Vec::new();
    chunk::times::Times::parse(times).unwrap().0.decode(&mut row_times).unwrap();
    let parsed = Chunk::parse(bytes).unwrap();
    let mut times = Vec::new();
    let values: Vec<f64> = match parsed.kind() {
        Kind::Floats => {
            let mut values: Vec<f64> = Vec::new();
            parsed.read_into(&row_times, TimeRange::ALL, Markers::Keep, &mut times, &mut values).unwrap();
            values
        }
        Kind::Histograms => {
            let mut values: Vec<Histogram> = Vec::new();
            parsed.read_into(&row_times, TimeRange::ALL, Markers::Keep, &mut times, &mut values).unwrap();
            values.iter().map(|value| value.sum).collect()
        }
    };
    times.into_iter().zip(values.into_iter().map(|value| (!is_stale(value)).then_some(value))).collect()
}
