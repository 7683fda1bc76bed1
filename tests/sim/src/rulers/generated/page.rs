//! The target of a sender: a few series of the metric `level`, which alternate between low and high values.

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use http_client::{Body, HttpError, Outgoing, Transport};
use stdx::Clock;

use super::dice::Dice;
use super::plan::Sender;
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
    /// For each value of the label `id`, the values by the time from which they hold.
    series: Vec<(&'static str, BTreeMap<i64, Option<i64>>)>,
}

impl Page {
    pub(super) fn generate(dice: &Dice, sender: Sender, end_ms: i64, clock: Clock) -> Self {
        let ids: &[&str] = match sender {
            Sender::Ring => &["a", GAPS, STEADY],
            Sender::Other => &["x", "y", "z"],
        };
        Self { clock, series: ids.iter().map(|id| (*id, values(dice, id, end_ms))).collect() }
    }
}

impl Transport for Page {
    fn round_trip(&self, _: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        let now_ms = self.clock.wall_ms() - START_MS;
        let lines = self.series.iter().filter_map(|(id, values)| {
            values.range(..=now_ms).next_back()?.1.map(|value| format!("level{{id=\"{id}\"}} {value}\n"))
        });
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
