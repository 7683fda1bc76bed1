//! The targets of a sender: a few series of the metric `level`, which alternate between low and high values.

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use http_client::{Body, HttpError, Outgoing, Transport};
use stdx::Clock;

use super::dice::Dice;
use super::plan::{Plan, Sender};
use crate::rulers::fleet::START_MS;

/// Lies between the low and the high values. No average equals it, so rounding decides no comparison.
pub(super) const THRESHOLD: f64 = 4.5137;
/// This series is always high, ...
const STEADY: &str = "steady";
/// ... and this one is missing instead of low.
const GAPS: &str = "gaps";

#[derive(Debug)]
pub(super) struct Page {
    clock: Clock,
    /// The addresses of the targets, to which the series belong in turn.
    targets: &'static [&'static str],
    /// For each value of the label `id`, the values by the time from which they hold.
    series: Vec<(&'static str, BTreeMap<i64, Option<i64>>)>,
}

impl Page {
    pub(super) fn generate(dice: &Dice, sender: Sender, plan: &Plan, clock: Clock) -> Self {
        let ids: &[&str] = match sender {
            Sender::Ring => &["a", GAPS, STEADY],
            Sender::Other => &["x", "y", "z"],
        };
        let series = ids.iter().map(|id| (*id, values(dice, id, plan.end_ms))).collect();
        Self { clock, targets: plan.targets(sender), series }
    }

    /// The label `id` of each series of a target, with its value at a time unless it is missing then.
    pub(super) fn of(&self, target: &str, time_ms: i64) -> Vec<(&'static str, Option<i64>)> {
        let own = self.series.iter().zip(self.targets.iter().cycle()).filter(|(_, owner)| **owner == target);
        own.map(|((id, values), _)| (*id, values.range(..=time_ms).next_back().and_then(|(_, value)| *value))).collect()
    }
}

impl Transport for Page {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        let now_ms = self.clock.wall_ms() - START_MS;
        let target = format!("{}:80", outgoing.request.uri().host().unwrap());
        let series = self.of(&target, now_ms).into_iter();
        let lines = series.filter_map(|(id, value)| Some(format!("level{{id=\"{id}\"}} {}\n", value?)));
        crate::scrapers::respond("text/plain", lines.collect())
    }
}

fn values(dice: &Dice, id: &str, end_ms: i64) -> BTreeMap<i64, Option<i64>> {
    let (mut values, mut time_ms, mut is_high) = (BTreeMap::new(), 0, dice.one_in(2));
    while time_ms < end_ms {
        let value =
            if is_high || id == STEADY { Some(dice.between(6, 9)) } else { (id != GAPS).then(|| dice.between(0, 3)) };
        values.insert(time_ms, value);
        time_ms += if dice.one_in(3) { dice.between(2_000, 8_000) } else { dice.between(12_000, 45_000) };
        is_high = !is_high;
    }
    values
}
