//! Makes up for the missed evaluations of a group, at their own time and in order.
//!
//! That happens beside the present evaluations, so that these are never late. The results are stored under ids of their own: a shard
//! refuses rows that are much older than the newest one of their target. Each gap ends with the tick after it, where the series go on
//! under their usual ids.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use model::{Labels, STALE_NAN, TargetId, Value};
use rules::{Alerts, At, Group};
use series::Consistency;
use tokio::sync::{mpsc, watch};

use crate::failure::Failure;
use crate::group_loop::{Order, Shared};
use crate::progress::{Gap, Progress, find_gaps};
use crate::queries::EngineQueries;
use crate::rule_state::{RuleState, Tick, group_id, ids_of, late_id};
use crate::schedule::Schedule;

/// The pause before the first attempt: after an outage of storage, scrapers deliver the samples that they have kept.
/// Those of earlier versions do not report that.
const SETTLE_TIME: Duration = Duration::from_secs(15);
/// The pause before a failed attempt is repeated.
const PAUSE: Duration = Duration::from_secs(10);

/// An order to make up for what was missed before a tick.
#[derive(Clone)]
pub(crate) struct Request {
    pub(crate) order: Order,
    pub(crate) until_ms: i64,
}

/// The alerts of a group as of its last missed tick.
pub(crate) struct CaughtUp {
    /// The tick after that.
    pub(crate) until_ms: i64,
    pub(crate) alerts: HashMap<TargetId, Alerts>,
}

/// Carries out requests; a newer one replaces that before it. Ends when there can be no more.
pub(crate) async fn run(
    shared: Arc<Shared>,
    mut requests: watch::Receiver<Option<Request>>,
    results: mpsc::Sender<CaughtUp>,
) {
    loop {
        let request = requests.borrow_and_update().clone();
        let work = async {
            match request {
                Some(request) => attempt(&shared, &request, &results).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = work => {}
            changed = requests.changed() => match changed {
                Ok(()) => continue,
                Err(_) => return,
            },
        }
        if requests.changed().await.is_err() {
            return;
        }
    }
}

/// Repeats a request until it is carried out.
async fn attempt(shared: &Arc<Shared>, request: &Request, results: &mpsc::Sender<CaughtUp>) {
    let Group { file, name, .. } = &*request.order.group;
    shared.clock.sleep(SETTLE_TIME).await;
    loop {
        shared.outage.backlog.before_catch_up().await;
        match catch_up(shared, request).await {
            Ok((0, _)) => return,
            Ok((count, caught_up)) => {
                tracing::info!(file, group = name, count, "missed evaluations of a rule group were made up for");
                if let Some(caught_up) = caught_up {
                    // The group's loop may have ended.
                    drop(results.send(caught_up).await);
                }
                return;
            }
            Err(error) => {
                tracing::warn!(file, group = name, %error, "can't make up for missed evaluations of a rule group yet");
                shared.clock.sleep(PAUSE).await;
            }
        }
    }
}

/// Evaluates all missing ticks. Returns their number, and the alerts if the last tick was among them.
async fn catch_up(shared: &Arc<Shared>, request: &Request) -> Result<(u64, Option<CaughtUp>), Failure> {
    let group = &request.order.group;
    let until_ms = request.until_ms;
    let interval_ms = Schedule::of(group).interval_ms;
    let mut count = 0;
    let mut caught_up = None;
    for Gap { first_ms, last_ms } in find_gaps(group, until_ms, shared).await? {
        let mut late = LateGroup::begin(shared, &request.order, first_ms).await?;
        let mut tick_ms = first_ms;
        while tick_ms <= last_ms {
            late.evaluate(tick_ms).await?;
            count += 1;
            tick_ms += interval_ms;
        }
        late.end(tick_ms).await?;
        caught_up = (tick_ms >= until_ms).then(|| CaughtUp { until_ms, alerts: late.into_alerts() });
    }
    Ok((count, caught_up))
}

/// A group in the past.
struct LateGroup<'a> {
    shared: &'a Arc<Shared>,
    order: &'a Order,
    queries: EngineQueries,
    interval_ms: i64,
    rules: Vec<LateRule>,
    progress: Progress,
    /// Why shards refused a result first, such as that it is older than what they keep.
    refused: Option<Failure>,
}

struct LateRule {
    id: TargetId,
    state: RuleState,
    /// The series of the evaluation before the gap, which end if the first one in it lacks them.
    before: Vec<Labels>,
}

impl<'a> LateGroup<'a> {
    /// The group as it was before `first_ms`.
    async fn begin(shared: &'a Arc<Shared>, order: &'a Order, first_ms: i64) -> Result<Self, Failure> {
        let group = &order.group;
        let interval_ms = Schedule::of(group).interval_ms;
        let queries = shared.storage.queries(Consistency::Strong);
        let at = at(group, first_ms - interval_ms);
        let mut rules = Vec::with_capacity(group.rules.len());
        for (id, rule) in ids_of(group).into_iter().zip(&group.rules) {
            let _permit = shared.late_permits.acquire().await;
            let mut state = RuleState::new(shared, late_id(id));
            state.restore_from_series(rule, order, at, shared, &queries).await?;
            let before = match state.results(rule, group, at, shared, &queries).await {
                Ok(series) => series.into_iter().map(|(labels, _)| labels).collect(),
                Err(failure) if failure.is_temporary => return Err(failure),
                Err(_) => Vec::new(),
            };
            rules.push(LateRule { id, state, before });
        }
        let progress = Progress::new(shared, late_id(group_id(group)));
        Ok(Self { shared, order, queries, interval_ms, rules, progress, refused: None })
    }

    async fn evaluate(&mut self, tick_ms: i64) -> Result<(), Failure> {
        let group = &self.order.group;
        let tick = self.tick(tick_ms);
        // All groups take turns, one tick each, so that none waits for another with a longer gap.
        let _permit = self.shared.late_permits.acquire().await;
        for (late, rule) in self.rules.iter_mut().zip(&group.rules) {
            let outcome = late.evaluate(rule, group, tick, self.shared, &self.queries).await;
            match outcome {
                Err(failure) if failure.is_temporary => return Err(failure),
                Err(error) => {
                    let labels = self.shared.metrics.labels_of(group);
                    self.shared.metrics.failures.get_or_create(&labels).inc();
                    tracing::debug!(file = group.file, group = group.name, rule = rule.name, %error, tick_ms, "evaluating a rule failed");
                }
                Ok(()) => {}
            }
        }
        keep_permanent(self.progress.record_late(group, tick, self.shared).await, &mut self.refused)?;
        let labels = self.shared.metrics.labels_of(group);
        self.shared.metrics.evaluations.get_or_create(&labels).inc_by(self.rules.len() as u64);
        self.shared.metrics.caught_up.get_or_create(&labels).inc();
        Ok(())
    }

    /// Ends the series at the tick after the gap. Those that have a sample there go on.
    async fn end(&mut self, next_ms: i64) -> Result<(), Failure> {
        let tick = self.tick(next_ms);
        for late in &mut self.rules {
            keep_permanent(late.state.store(Vec::new(), tick, self.shared).await, &mut self.refused)?;
        }
        keep_permanent(self.progress.end(tick.without_offset(), self.shared).await, &mut self.refused)?;
        if let Some(error) = &self.refused {
            let Group { file, name, .. } = &*self.order.group;
            tracing::warn!(file, group = name, %error, "some late evaluations of a rule group could not be stored");
        }
        Ok(())
    }

    fn into_alerts(self) -> HashMap<TargetId, Alerts> {
        self.rules.into_iter().map(|late| (late.id, late.state.into_alerts())).collect()
    }

    fn tick(&self, tick_ms: i64) -> Tick {
        Tick {
            at: at(&self.order.group, tick_ms),
            interval_ms: self.interval_ms,
            owner_epoch: self.order.owner_epoch,
            may_wait: Duration::ZERO,
        }
    }
}

impl LateRule {
    async fn evaluate(
        &mut self,
        rule: &rules::Rule,
        group: &Group,
        tick: Tick,
        shared: &Arc<Shared>,
        queries: &EngineQueries,
    ) -> Result<(), Failure> {
        let mut series = self.state.results(rule, group, tick.at, shared, queries).await?;
        let present: BTreeSet<Labels> = series.iter().map(|(labels, _)| labels.clone()).collect();
        let ended = std::mem::take(&mut self.before).into_iter().filter(|labels| !present.contains(labels));
        series.extend(ended.map(|labels| (labels, Value::Float(STALE_NAN))));
        self.state.store(series, tick, shared).await
    }
}

/// Keeps the first failure that another attempt would not avoid, instead of returning it.
fn keep_permanent(outcome: Result<(), Failure>, refused: &mut Option<Failure>) -> Result<(), Failure> {
    match outcome {
        Err(failure) if !failure.is_temporary => {
            refused.get_or_insert(failure);
            Ok(())
        }
        outcome => outcome,
    }
}

pub(crate) fn at(group: &Group, tick_ms: i64) -> At {
    At { tick_ms, time_ms: tick_ms - i64::try_from(group.query_offset.as_millis()).unwrap_or(0) }
}
