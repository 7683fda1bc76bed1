//! The samples of one sender that are known to be stored, and the checks of each answer.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Context, ensure};
use model::{Labels, is_stale};
use parking_lot::Mutex;

use super::offer::{step_of, value_of};
use super::sender::{METRIC, NUMBER_LABEL, PAGE_METRIC, Stream};
use crate::oracle::{Fate, Key, Moment, Oracle};

/// The answer to a push names the series that were refused, so the other samples are acknowledged. Scrapers and rulers learn only how
/// many series were refused. Their samples count as acknowledged once a query has returned them.
pub(super) struct Ledger {
    stream: Stream,
    /// Each series is a target of the oracle.
    oracle: Oracle,
    last_answer: Mutex<Answer>,
}

#[derive(Default)]
struct Answer {
    samples: BTreeMap<Key, f64>,
    /// The times and the steps of the scrapes of each pod. Pushes and rules have none.
    scrapes: BTreeMap<String, Vec<(i64, u32)>>,
}

impl Ledger {
    pub(super) fn new(stream: Stream) -> Self {
        Self { stream, oracle: Oracle::with_series(1), last_answer: Mutex::default() }
    }

    pub(super) fn acknowledge(&self, number: u32, time_ms: i64) {
        self.oracle.resolve(number, time_ms, Fate::Acknowledged);
    }

    /// The samples that are acknowledged now.
    pub(super) fn now(&self) -> Moment {
        self.oracle.now()
    }

    /// Checks that an answer has only samples that were offered, and all that were acknowledged at `moment`.
    pub(super) fn check(&self, moment: Moment, series: Vec<(Labels, Vec<(i64, f64)>)>) -> anyhow::Result<()> {
        let mut answer = Answer::default();
        for (labels, mut samples) in series {
            ensure!(samples.is_sorted_by(|one, next| one.0 < next.0), "{labels} is not in order: {samples:?}");
            samples.retain(|(_, value)| !is_stale(*value));
            if labels.metric() == PAGE_METRIC {
                let scrapes = samples.into_iter().map(|(time_ms, value)| (time_ms, step_of(value)));
                answer.scrapes.insert(labels.value("instance").to_owned(), scrapes.collect());
            } else if labels.metric().starts_with(METRIC) {
                let number = labels.value(NUMBER_LABEL).parse().with_context(|| format!("{labels} was never sent"))?;
                for (time_ms, value) in samples {
                    ensure!(
                        self.was_offered(number, time_ms, value),
                        "{labels} was never sent with {value} at {time_ms}"
                    );
                    let former = answer.samples.insert((number, 0, time_ms), value);
                    ensure!(former.is_none(), "{labels} appears twice, with a sample at {time_ms} each");
                }
            }
        }
        self.oracle.all_readable(moment, i64::MIN..i64::MAX, &answer.samples)?;
        let mut last_answer = self.last_answer.lock();
        for (number, _, time_ms) in answer.samples.keys().filter(|key| !last_answer.samples.contains_key(key)) {
            self.acknowledge(*number, *time_ms);
        }
        *last_answer = answer;
        Ok(())
    }

    /// How many of these series are not in the last answer.
    pub(super) fn count_missing(&self, numbers: Range<u32>) -> usize {
        let stored: BTreeSet<u32> = self.last_answer.lock().samples.keys().map(|(number, ..)| *number).collect();
        numbers.filter(|number| !stored.contains(number)).count()
    }

    /// Describes a series of the last answer that lacks a scrape before `end_ms`, although it was on the page and was stored earlier.
    pub(super) fn first_gap(&self, end_ms: i64) -> Option<String> {
        let answer = self.last_answer.lock();
        let mut first_times = BTreeMap::new();
        for (number, _, time_ms) in answer.samples.keys() {
            first_times.entry(*number).or_insert(*time_ms);
        }
        first_times.into_iter().find_map(|(number, first_ms)| {
            let is_missing = |(time_ms, step): &&(i64, u32)| {
                (first_ms..end_ms).contains(time_ms)
                    && self.stream.offer.series_in(*step).contains(&number)
                    && !answer.samples.contains_key(&(number, 0, *time_ms))
            };
            let (time_ms, _) = answer.scrapes.get(&self.stream.pod_of(number))?.iter().find(is_missing)?;
            Some(format!("series {number} is stored since {first_ms}, and lacks the scrape at {time_ms}"))
        })
    }

    fn was_offered(&self, number: u32, time_ms: i64, value: f64) -> bool {
        let offer = &self.stream.offer;
        let step = step_of(value);
        // A page is made shortly after the time of its scrape, which may be in the next step.
        let is_on_time = step.abs_diff(offer.step_at(time_ms)) <= 1;
        is_on_time && value == value_of(number, step) && offer.series_in(step).contains(&number)
    }
}
