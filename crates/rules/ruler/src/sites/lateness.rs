//! How the late rings advance.

use std::collections::BTreeMap;

use proto::meta::LateRing;

/// The time over which the speed of a ring is measured, in ms.
const MEASURED_MS: i64 = 10_000;
/// A ring that delivers this many times as fast as time passes is soon on time.
const QUICK: i64 = 2;

/// The state of a late ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lateness {
    /// The time before which all its scrapes are stored.
    pub(crate) delivered_ms: i64,
    /// When it has last delivered something.
    pub(crate) advanced_ms: i64,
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

#[derive(Default)]
pub(super) struct Tracker(BTreeMap<String, Tracked>);

struct Tracked {
    lateness: Lateness,
    /// When the measurement of its speed began, and what it had delivered then.
    measured_since: (i64, i64),
}

impl Tracker {
    /// The state of each ring of a report, by name.
    pub(super) fn update(&mut self, late: &[LateRing], now_ms: i64) -> impl Iterator<Item = (&str, Lateness)> {
        let mut before = std::mem::take(&mut self.0);
        self.0 = late.iter().map(|ring| (ring.ring.clone(), next(before.remove(&ring.ring), ring, now_ms))).collect();
        self.0.iter().map(|(ring, tracked)| (ring.as_str(), tracked.lateness))
    }
}

fn next(before: Option<Tracked>, ring: &LateRing, now_ms: i64) -> Tracked {
    let delivered_ms = ring.delivered_ms;
    let begin = |pace, advanced_ms| Tracked {
        lateness: Lateness { delivered_ms, advanced_ms, pace },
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
        Tracked { lateness: Lateness { delivered_ms, advanced_ms, pace: last.pace }, measured_since }
    }
}
