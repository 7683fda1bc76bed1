//! How the late rings advance.

use std::collections::BTreeMap;

use proto::meta::{LatePeriod, LateRing};

use crate::timing::LONGEST_WAIT;

/// The time over which the speed of a ring is measured, in ms.
const MEASURED_MS: i64 = 10_000;
/// A ring that delivers this many times as fast as time passes is soon on time.
const QUICK: i64 = 2;

/// Meta notes the lease of a ring that returns before it has summed up its backlog, and the first lease may have been under way for
/// seconds. So a silent ring stays late for this long after its return, in ms.
const RETURN_MS: i64 = 3_000;

/// The state of a late ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lateness {
    /// The time before which all its scrapes are stored.
    pub(crate) delivered_ms: i64,
    /// When it has last delivered something.
    pub(crate) advanced_ms: i64,
    /// While it is silent, the time of the newest scrape that may have arrived. Some arrive ahead of its backlog.
    pub(crate) heard_ms: i64,
    pub(crate) pace: Pace,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    /// It has no lease.
    Silent,
    /// It delivers, and stays late.
    Trailing,
    /// Its backlog passes quickly. Its newest samples are not the best knowledge for long, so they must start no alerts.
    CatchingUp,
}

pub(super) struct Tracker {
    late: BTreeMap<String, Tracked>,
    /// Until when each ring that was silent stays late, whatever is reported about it meanwhile.
    returning: BTreeMap<String, i64>,
    /// The last period of each ring, for as long as rules may wait for its gap.
    periods: BTreeMap<String, LatePeriod>,
    /// Whether it has seen no report.
    is_new: bool,
}

struct Tracked {
    lateness: Lateness,
    /// When the measurement of its speed began, and what it had delivered then.
    measured_since: (i64, i64),
}

impl Tracker {
    /// Continues the periods from before the start of this process.
    pub(super) fn new(periods: BTreeMap<String, LatePeriod>) -> Self {
        Self { late: BTreeMap::new(), returning: BTreeMap::new(), periods, is_new: true }
    }

    /// The state of each ring of a report, by name.
    pub(super) fn update(&mut self, late: &[LateRing], now_ms: i64) -> impl Iterator<Item = (&str, Lateness)> {
        let mut before = std::mem::take(&mut self.late);
        self.periods.retain(|ring, period| {
            before.contains_key(ring) || now_ms - period.until_ms < LONGEST_WAIT.as_millis() as i64
        });
        let is_first = std::mem::take(&mut self.is_new);
        for LateRing { ring, delivered_ms, .. } in late {
            let lasting = self.periods.get(ring).filter(|_| is_first || before.contains_key(ring));
            let since_ms = lasting.map_or(*delivered_ms, |period| period.since_ms.min(*delivered_ms));
            self.periods.insert(ring.clone(), LatePeriod { since_ms, until_ms: now_ms });
        }
        // A report may stay the same for a whole outage.
        for (_, period) in self.periods.iter_mut().filter(|(ring, _)| before.contains_key(*ring)) {
            period.until_ms = now_ms;
        }
        let was_silent = before.iter().filter(|(_, tracked)| tracked.lateness.pace == Pace::Silent);
        self.returning.extend(was_silent.map(|(ring, _)| (ring.clone(), now_ms + RETURN_MS)));
        self.late =
            late.iter().map(|ring| (ring.ring.clone(), next(before.remove(&ring.ring), ring, now_ms))).collect();
        let is_silent = |ring: &str| self.late.get(ring).is_some_and(|tracked| tracked.lateness.pace == Pace::Silent);
        self.returning.retain(|ring, until_ms| now_ms < *until_ms && !is_silent(ring));
        for (ring, mut tracked) in before.into_iter().filter(|(ring, _)| self.returning.contains_key(ring)) {
            tracked.lateness.pace = Pace::CatchingUp;
            tracked.measured_since.0 = now_ms;
            self.late.insert(ring, tracked);
        }
        self.late.iter().map(|(ring, tracked)| (ring.as_str(), tracked.lateness))
    }

    /// When the same report will give other states.
    pub(super) fn next_change_ms(&self) -> Option<i64> {
        self.returning.values().copied().min()
    }

    /// The last period of each ring that was late a short time ago, by name.
    pub(super) fn periods(&self) -> &BTreeMap<String, LatePeriod> {
        &self.periods
    }
}

fn next(before: Option<Tracked>, ring: &LateRing, now_ms: i64) -> Tracked {
    let delivered_ms = ring.delivered_ms;
    let heard_ms = match before.as_ref().map(|tracked| tracked.lateness) {
        Some(last) if last.pace == Pace::Silent && ring.is_silent && delivered_ms == last.delivered_ms => last.heard_ms,
        // It was on time until now.
        None if now_ms - delivered_ms <= MEASURED_MS => delivered_ms,
        _ => now_ms,
    };
    let begin = |pace, advanced_ms| Tracked {
        lateness: Lateness { delivered_ms, advanced_ms, heard_ms, pace },
        measured_since: (now_ms, delivered_ms),
    };
    let Some(Tracked { lateness: last, measured_since }) = before else {
        // Without a history, a large backlog is taken for that of an outage until its speed is known.
        return match ring.is_silent {
            true => begin(Pace::Silent, delivered_ms),
            false if now_ms - delivered_ms > MEASURED_MS => begin(Pace::CatchingUp, now_ms),
            false => begin(Pace::Trailing, now_ms),
        };
    };
    if ring.is_silent {
        return begin(Pace::Silent, last.advanced_ms);
    }
    if last.pace == Pace::Silent {
        return begin(Pace::CatchingUp, now_ms);
    }
    let advanced_ms = if delivered_ms > last.delivered_ms + 100 { now_ms } else { last.advanced_ms };
    let (passed_ms, gained_ms) = (now_ms - measured_since.0, delivered_ms - measured_since.1);
    if gained_ms >= QUICK * passed_ms.max(MEASURED_MS) {
        begin(Pace::CatchingUp, advanced_ms)
    } else if passed_ms >= MEASURED_MS {
        begin(Pace::Trailing, advanced_ms)
    } else {
        Tracked { lateness: Lateness { delivered_ms, advanced_ms, heard_ms, pace: last.pace }, measured_since }
    }
}
