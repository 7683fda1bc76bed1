//! An agent that scrapes the site, and pushes its samples through parallel queues, as Prometheus does.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use distributor::{Distributor, PushSettings};
use futures::future::join_all;
use model::{Labels, METRIC_NAME, RingName, STALE_NAN, TenantId, Value};
use record::PushedBatch;
use stdx::Clock;

use super::dice::Dice;
use super::page::Page;
use super::plan::{LONGEST_QUEUE_PAUSE_MS, Plan, SITE, Sender};
use super::timeline::STEP_MS;
use crate::is_stored;
use crate::rulers::fleet::START_MS;
use crate::rulers::site_model::SCRAPE_INTERVAL;

/// The most samples in one request.
const BATCH: usize = 20;
/// After a shorter cut, all queues go on at once. Rulers do not notice a single queue that lags while its site is on time.
const NOTICED_CUT_MS: i64 = 16_000;

pub(super) struct Agent {
    queues: Vec<Queue>,
}

/// The samples of some series, which are sent in the order of their times.
#[derive(Default)]
struct Queue {
    /// Those of the whole run that are not sent yet, each with the time of its scrape.
    samples: VecDeque<(i64, Labels, f64)>,
    /// When it sends nothing: the link is cut, or the queue waits for its next attempt.
    pauses: Vec<Range<i64>>,
}

impl Agent {
    /// Each queue has the `up` of one target, and the other series of another target.
    pub(super) fn generate(dice: &Dice, plan: &Plan, page: &Page) -> Self {
        let targets = plan.targets(Sender::Ring);
        let mut queues: Vec<Queue> = targets.iter().map(|_| Queue::default()).collect();
        let interval_ms = SCRAPE_INTERVAL.as_millis() as i64;
        for (number, target) in targets.iter().enumerate() {
            let labels = |metric, id| {
                let of_target = [("cluster", SITE), ("job", Sender::Ring.name()), ("instance", *target)];
                let all = of_target.into_iter().chain([(METRIC_NAME, metric), ("id", id)]);
                Labels::from_pairs(all.filter(|(_, value)| !value.is_empty()))
            };
            let mut present = BTreeSet::new();
            for time_ms in (dice.between(0, interval_ms - 1)..plan.end_ms).step_by(interval_ms as usize) {
                queues[number].samples.push_back((time_ms, labels("up", ""), 1.0));
                for (id, value) in page.of(target, time_ms) {
                    let marker = present.remove(id).then_some(STALE_NAN);
                    present.extend(value.map(|_| id));
                    let sample =
                        value.map(|value| value as f64).or(marker).map(|it| (time_ms, labels("level", id), it));
                    queues[(number + 1) % targets.len()].samples.extend(sample);
                }
            }
        }
        for queue in &mut queues {
            queue.samples.make_contiguous().sort_by_key(|(time_ms, ..)| *time_ms);
            let pause = |cut: &Range<i64>| {
                let backs_off = cut.end - cut.start >= NOTICED_CUT_MS && dice.one_in(2);
                cut.start..cut.end + if backs_off { dice.between(0, LONGEST_QUEUE_PAUSE_MS) } else { 0 }
            };
            queue.pauses = plan.cuts().map(pause).collect();
        }
        Self { queues }
    }

    /// Sends the samples until the end of the run.
    pub(super) async fn run(self, receiver: &Distributor, plan: &Plan, clock: &Clock) {
        join_all(self.queues.into_iter().map(|queue| queue.run(receiver, plan, clock))).await;
    }
}

impl Queue {
    async fn run(mut self, receiver: &Distributor, plan: &Plan, clock: &Clock) {
        while let now_ms = clock.wall_ms() - START_MS
            && now_ms < plan.end_ms
        {
            let scraped = self.samples.partition_point(|(time_ms, ..)| *time_ms <= now_ms);
            if scraped == 0 || self.pauses.iter().any(|pause| pause.contains(&now_ms)) {
                clock.sleep(Duration::from_millis(STEP_MS.unsigned_abs())).await;
                continue;
            }
            let mut samples: Vec<_> = self.samples.drain(..scraped.min(BATCH)).collect();
            samples.sort_by(|a, b| a.1.cmp(&b.1));
            let mut batch = PushedBatch::default();
            for of_series in samples.chunk_by(|a, b| a.1 == b.1) {
                batch.begin(of_series[0].1.borrowed());
                for (time_ms, _, value) in of_series {
                    batch.add_sample(START_MS + time_ms, Value::Float(*value), 0);
                }
            }
            let batch = Arc::new(batch);
            let sent = receiver.push_batch(&TenantId::default(), &RingName::default(), &batch, PushSettings::default());
            for answer in sent.unwrap().await {
                assert!(answer.as_ref().is_ok_and(is_stored), "a push at {now_ms} has failed: {answer:?}");
            }
            clock.sleep(plan.latency).await;
        }
    }
}
