//! Makes up for the missed evaluations of a group, at their own time and in order.
//!
//! That happens beside the present evaluations, so that these are never late. The results are stored under ids of their own: a shard
//! refuses rows that are much older than the newest one of their target. Each gap ends with the tick after it, where the series go on
//! under their usual ids. The gap of a site that is still late is *open*: it ends where its delivered samples do, and grows.
//! It stays open after the return of the site while some rules wait for it, until it has reached the present.

mod inputs;
mod late_group;

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use model::TargetId;
use parking_lot::Mutex;
use rules::{Alerts, At, Group};
use stdx::Instant;
use tokio::sync::{Notify, watch};

use self::inputs::Inputs;
use self::late_group::{LateGroup, Step};
use crate::division::Part;
use crate::failure::Failure;
use crate::group_loop::{Order, Shared};
use crate::progress::{Gap, find_gaps};
use crate::schedule::Schedule;
use crate::sites::Pace;

/// The pause before the first attempt: after an outage of storage, scrapers deliver the samples that they have kept.
/// Those of earlier versions do not report that.
const SETTLE_TIME: Duration = Duration::from_secs(15);
/// The pause before a failed attempt is repeated.
const PAUSE: Duration = Duration::from_secs(10);
/// The pause while the groups that a part reads have not caught up.
const INPUT_PAUSE: Duration = Duration::from_secs(1);
/// How far back the ticks of a late site are filled in: as far as shards take a backlog.
const LONGEST_BACKLOG: Duration = Duration::from_secs(7 * 86_400);

/// An order to make up for what a part has missed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Wanted {
    since_ms: i64,
    until_ms: i64,
    /// Whether the next ticks will be missing, too.
    is_open: bool,
    due: Instant,
}

/// The alerts of a part as of its last missed tick.
pub(crate) struct CaughtUp {
    /// The tick after that.
    pub(crate) until_ms: i64,
    pub(crate) alerts: HashMap<TargetId, Alerts>,
    /// Whether the gap goes on.
    pub(crate) is_open: bool,
}

/// What the loop of a group and its catch-up tell each other.
#[derive(Default)]
pub(crate) struct Requests {
    wanted: Mutex<BTreeMap<Part, Wanted>>,
    changed: Notify,
    results: Mutex<BTreeMap<Part, CaughtUp>>,
}

impl Wanted {
    /// The ticks before `until_ms` that no ruler or no storage was there for.
    pub(crate) fn after_outage(until_ms: i64, shared: &Shared) -> Self {
        Self {
            since_ms: before(until_ms, shared.max_catch_up),
            until_ms,
            is_open: false,
            due: shared.clock.now() + SETTLE_TIME,
        }
    }

    /// The same for a part whose samples have been late since a time.
    pub(crate) fn of_late_part(since_ms: i64, until_ms: i64, shared: &Shared) -> Self {
        let since_ms = since_ms.max(before(until_ms, LONGEST_BACKLOG)).min(before(until_ms, shared.max_catch_up));
        Self { since_ms, until_ms, is_open: false, due: shared.clock.now() }
    }

    /// The same with the present tick, at which the part is on time but some of its rules wait.
    pub(crate) fn up_to_present(since_ms: i64, tick_ms: i64, shared: &Shared) -> Self {
        Self { is_open: true, ..Self::of_late_part(since_ms, tick_ms + 1, shared) }
    }
}

fn before(time_ms: i64, duration: Duration) -> i64 {
    time_ms.saturating_sub(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)).max(0)
}

impl Requests {
    /// A newer request for a part includes the one before.
    pub(crate) fn add(&self, part: &Part, new: Wanted) {
        let mut wanted = self.wanted.lock();
        let since_ms = wanted.get(part).map_or(new.since_ms, |earlier| earlier.since_ms.min(new.since_ms));
        wanted.insert(part.clone(), Wanted { since_ms, ..new });
        self.changed.notify_one();
    }

    pub(crate) fn take_result(&self, part: &Part) -> Option<CaughtUp> {
        self.results.lock().remove(part)
    }

    /// Waits until some requests are due, and returns these.
    async fn due(&self, shared: &Shared) -> BTreeMap<Part, Wanted> {
        loop {
            let mut wanted = self.wanted.lock().clone();
            let now = shared.clock.now();
            match wanted.values().map(|it| it.due).min() {
                Some(first) if first <= now => {
                    wanted.retain(|_, it| it.due <= now);
                    return wanted;
                }
                Some(first) => drop(shared.clock.timeout(first - now, self.changed.notified()).await),
                None => self.changed.notified().await,
            }
        }
    }

    /// Removes a request unless there is a newer one.
    fn finish(&self, part: &Part, done: Wanted) {
        self.wanted.lock().retain(|other, wanted| other != part || *wanted != done);
    }
}

/// Carries out requests. Never returns.
pub(crate) async fn run(shared: Arc<Shared>, orders: watch::Receiver<Order>, requests: &Requests) {
    let mut late: Option<LateGroup> = None;
    let mut inputs = Inputs::default();
    loop {
        requests.due(&shared).await;
        shared.outage.backlog.before_catch_up().await;
        let wanted = requests.due(&shared).await;
        let order = orders.borrow().clone();
        late.take_if(|late| !late.is_for(&order));
        let group = late.get_or_insert_with(|| LateGroup::new(&order));
        let round = Round { shared: &shared, order: &order, orders: &orders, requests };
        let Group { file, name, .. } = &*order.group;
        match round.run(&wanted, group, &mut inputs).await {
            Ok(Outcome { closed_ticks, is_blocked }) => {
                if closed_ticks > 0 {
                    tracing::info!(
                        file,
                        group = name,
                        count = closed_ticks,
                        "missed evaluations of a rule group were made up for"
                    );
                }
                if is_blocked {
                    shared.clock.sleep(INPUT_PAUSE).await;
                }
            }
            Err(error) => {
                tracing::warn!(file, group = name, %error, "can't make up for missed evaluations of a rule group yet");
                late = None;
                shared.clock.sleep(PAUSE).await;
            }
        }
    }
}

/// One attempt to carry out the requests that are due.
struct Round<'a> {
    shared: &'a Arc<Shared>,
    order: &'a Order,
    orders: &'a watch::Receiver<Order>,
    requests: &'a Requests,
}

#[derive(Default)]
struct Outcome {
    /// How many ticks were evaluated for parts that are on time again.
    closed_ticks: u64,
    /// Whether some part waits for another group.
    is_blocked: bool,
}

/// What is left to do for a part.
struct Work {
    wanted: Wanted,
    gaps: VecDeque<Gap>,
    /// The end of the ticks that have their samples.
    until_ms: i64,
    is_late: bool,
    /// The first tick for which another group has not stored its results yet.
    blocked_from_ms: i64,
}

impl Round<'_> {
    /// Evaluates the missing ticks in order. Parts that lack the same tick share its queries.
    async fn run(
        &self,
        wanted: &BTreeMap<Part, Wanted>,
        late: &mut LateGroup,
        inputs: &mut Inputs,
    ) -> Result<Outcome, Failure> {
        let Self { shared, order, requests, .. } = *self;
        let interval_ms = Schedule::of(&order.group).interval_ms;
        let mut work = self.find_work(wanted, inputs).await?;
        let mut outcome = Outcome::default();
        loop {
            let newest = self.orders.borrow().clone();
            if !late.is_for(&newest) {
                return Ok(outcome);
            }
            late.keep(&newest.parts);
            let is_done = |part: &Part, work: &mut Work| work.gaps.is_empty() || !newest.parts.contains(part);
            for (part, done) in work.extract_if(.., is_done).collect::<Vec<_>>() {
                if !done.is_late && !done.wanted.is_open && newest.parts.contains(&part) {
                    self.close(&part, done.until_ms, late).await?;
                }
                requests.finish(&part, done.wanted);
            }
            let next = |work: &Work| work.gaps.front().copied().filter(|gap| gap.first_ms < work.blocked_from_ms);
            let Some(tick_ms) = work.values().filter_map(next).map(|gap| gap.first_ms).min() else {
                return Ok(Outcome { is_blocked: !work.is_empty(), ..outcome });
            };
            let step_of = |(part, work): (&Part, &Work)| {
                let end_ms = next(work).filter(|gap| gap.first_ms == tick_ms)?.last_ms + interval_ms;
                let is_open = (work.is_late || work.wanted.is_open) && end_ms >= work.until_ms;
                // A marker at the present tick might be stored before the result of a rule that is on time.
                let of_open = (!work.is_late).then_some(end_ms - 2 * interval_ms);
                Some((part.clone(), Step { is_open, fence_ms: if is_open { of_open } else { Some(end_ms) } }))
            };
            let steps: BTreeMap<Part, Step> = work.iter().filter_map(step_of).collect();
            late.evaluate(&steps, tick_ms, order, shared).await?;
            outcome.closed_ticks +=
                u64::from(steps.values().any(|step| step.fence_ms.is_some_and(|fence_ms| fence_ms > tick_ms)));
            let next_ms = tick_ms + interval_ms;
            let mut ended = Vec::new();
            for (part, work) in work.iter_mut().filter(|(part, _)| steps.contains_key(part)) {
                work.gaps[0].first_ms = next_ms;
                if work.gaps.pop_front_if(|gap| gap.first_ms > gap.last_ms).is_none() {
                    continue;
                }
                let is_open = steps[part].is_open;
                if next_ms >= work.until_ms {
                    let caught_up = CaughtUp { until_ms: next_ms, alerts: late.alerts_of(part), is_open };
                    requests.results.lock().insert(part.clone(), caught_up);
                }
                ended.extend((!is_open).then(|| part.clone()));
            }
            late.end(&ended, next_ms, order, shared).await?;
        }
    }

    /// Ends the series of an open gap that has reached the present, and so has no tick left with which it would end.
    async fn close(&self, part: &Part, until_ms: i64, late: &mut LateGroup) -> Result<(), Failure> {
        let Self { shared, order, .. } = *self;
        let was_late = || shared.sites.get().is_some_and(|sites| sites.late_period(&order.group, part).is_some());
        let end_ms = match late.next_ms(part) {
            Some(next_ms) => next_ms,
            // Another ruler may have left a gap open. Shards ignore the end of series that have ended.
            None if was_late() => {
                late.add(part, shared);
                until_ms
            }
            None => return Ok(()),
        };
        late.end(std::slice::from_ref(part), end_ms, order, shared).await
    }

    async fn find_work(
        &self,
        wanted: &BTreeMap<Part, Wanted>,
        inputs: &mut Inputs,
    ) -> Result<BTreeMap<Part, Work>, Failure> {
        let Self { shared, order, .. } = *self;
        let sites = shared.sites.get().unwrap_or_default();
        let mut work = BTreeMap::new();
        let mut ranges = BTreeMap::new();
        for (part, wanted) in wanted {
            let lateness = sites.lateness(&order.group, part);
            let until_ms = lateness.map_or(wanted.until_ms, |lateness| lateness.delivered_ms.min(wanted.until_ms));
            // Otherwise the loop of the group asks again once the part trails or is on time.
            if order.parts.contains(part) && lateness.is_none_or(|lateness| lateness.pace == Pace::Trailing) {
                ranges.insert(part.clone(), (wanted.since_ms, until_ms));
            }
            let is_late = lateness.is_some();
            let gaps = VecDeque::new();
            work.insert(part.clone(), Work { wanted: *wanted, gaps, until_ms, is_late, blocked_from_ms: i64::MAX });
        }
        let gaps = find_gaps(&order.group, &ranges, shared).await?;
        let blocked = inputs.blocked_from(&gaps, order, shared).await?;
        for (part, work) in &mut work {
            work.gaps.extend(gaps.get(part).into_iter().flatten());
            work.blocked_from_ms = blocked.get(part).copied().unwrap_or(i64::MAX);
        }
        Ok(work)
    }
}

pub(crate) fn at(group: &Group, tick_ms: i64) -> At {
    At { tick_ms, time_ms: tick_ms - i64::try_from(group.query_offset.as_millis()).unwrap_or(0) }
}
